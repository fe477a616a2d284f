//! Imports of contacts and the sign-up form, which know a person by their email address. See `docs/guides/move.md` and
//! `docs/guides/recipient-pages.md`.

use super::customer::State;
use super::statement::{Cause, Grant, Proof};
use super::{Model, Truth, require};
use crate::operation::{Addresses, Id, Mailbox};

impl Model {
    /// A row is skipped if several customers share its address, or if an erased one has had it and not returned. The
    /// manual does not say which of them count.
    pub(super) fn import(&mut self, mailbox: Mailbox) -> Option<()> {
        let holders = self.match_row(mailbox)?;
        for &id in &holders {
            let has_returned = !self.list(mailbox).is_erased.is_possible() || !id.is_account();
            self.import_opt_in(id, Truth::certain_if(holders.len() == 1 && has_returned));
        }
        Some(())
    }

    /// The opt-out also follows a customer who has changed their address.
    pub(super) fn import_unsubscribed(&mut self, mailbox: Mailbox) -> Option<()> {
        let opt_out = self.new_opt_out(Cause::Unsubscribe);
        self.add_entry(mailbox, opt_out.clone());
        if self.match_row(mailbox)?.is_empty() {
            let moved: Vec<_> = self.living().filter(|id| self.customer(*id).former.contains_key(&mailbox)).collect();
            for &id in &moved {
                let holds = self.customer(id).former[&mailbox].was_theirs & Truth::certain_if(moved.len() == 1);
                self.add_entry(self.customer(id).address?, opt_out.holding(holds).through("a change of address"));
            }
        }
        Some(())
    }

    /// The row claims its address, but replaces none, and brings back no erased person.
    pub(super) fn import_as(&mut self, id: Id, mailbox: Mailbox) -> Option<()> {
        require(!self.uses_sms())?;
        let customer = self.customer(id);
        if customer.state == State::Erased || customer.address.is_some_and(|own| own != mailbox) {
            return Some(());
        }
        let holders = self.holders(mailbox);
        if customer.address.is_some() {
            require(!holders.contains(&mailbox.id()))?;
        } else {
            // What happens to the address of another account, or to that of an id that returns, is not documented.
            require(holders.iter().all(|id| !id.is_account()) && !self.has_former_holder(mailbox).is_possible())?;
            // An unproven row is refused if a subscriber has its address.
            require(holders.is_empty() || self.addresses == Addresses::Proven)?;
            if self.list(mailbox).is_erased.is_possible() {
                let is_skipped = self.list(mailbox).is_erased.is_certain() && holders.is_empty();
                return require(is_skipped && customer.erased_at.is_none());
            }
            self.customer_mut(id).state = State::Living;
            self.state_address(id, mailbox, self.now())?;
        }
        self.import_opt_in(id, Truth::Yes);
        Some(())
    }

    /// The confirmation subscribes the customer who has the address, or creates one.
    pub(super) fn sign_up(&mut self, mailbox: Mailbox) -> Option<()> {
        let is_banned = self.list(mailbox).entries.iter().any(|entry| entry.cause.is_ban());
        require(!self.uses_sms() && !is_banned)?;
        if self.holders(mailbox).is_empty() {
            require(!self.has_former_holder(mailbox).is_possible())?;
            self.create_subscriber(mailbox)?;
        }
        let [id] = self.holders(mailbox)[..] else { return None };
        let now = self.now();
        self.opt_in(id, Grant::BOTH, Proof::DoubleOptIn(mailbox), now, Truth::Yes);
        self.customer_mut(id).address_unclear_until = Some(now);
        // The person has returned, so imports may no longer skip the address.
        self.list_mut(mailbox).is_erased = self.list(mailbox).is_erased & Truth::Maybe;
        Some(())
    }

    pub(super) fn create_subscriber(&mut self, mailbox: Mailbox) -> Option<()> {
        let now = self.now();
        let subscriber = &mut self.customers[mailbox.id() as usize];
        require(subscriber.state == State::Unknown)?;
        subscriber.state = State::Living;
        subscriber.state_address(mailbox, now, now)
    }

    /// Returns who has the address of a row without an id. That is a new subscriber, unless someone has had it before.
    fn match_row(&mut self, mailbox: Mailbox) -> Option<Vec<Id>> {
        require(!self.uses_sms())?;
        if self.holders(mailbox).is_empty() {
            match self.list(mailbox).is_erased | self.has_former_holder(mailbox) {
                Truth::No => self.create_subscriber(mailbox)?,
                Truth::Maybe => return None,
                Truth::Yes => {}
            }
        }
        Some(self.holders(mailbox))
    }
}
