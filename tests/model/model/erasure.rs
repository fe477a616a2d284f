//! What outlasts an erasure. See "Opt-outs after an erasure" in `docs/guides/privacy.md`.

use super::customer::{Customer, State};
use super::statement::{Cause, OptOut, Time};
use super::{Model, Truth, require};
use crate::operation::{Id, Mailbox};

impl Model {
    /// Erases all ids of a customer. Each keeps the person's opt-outs, and the statistics keep their counts.
    pub(super) fn erase(&mut self, id: Id) -> Option<()> {
        let id = self.primary(id);
        let customer = self.customer(id).clone();
        require(customer.state == State::Living)?;
        // Only a restore leaves an account beside a subscriber, and it may have lost the claim.
        require(!id.is_account() || customer.address.is_none_or(|own| !self.holders(own).contains(&own.id())))?;

        let inherit = |entries: Vec<OptOut>| {
            let personal = entries.into_iter().filter(|entry| entry.cause != Cause::Bounce);
            personal.map(|entry| {
                let is_personal = entry.cause != Cause::Erasure && entry.holds.is_certain();
                let is_kept = is_personal && !entry.is_reversed_by(&customer.opt_ins).is_possible();
                let cause = if entry.cause == Cause::Withdrawal { entry.cause } else { Cause::Inherited };
                OptOut { cause, holds: Truth::certain_if(is_kept), author: None, is_linked: true, ..entry }
            })
        };
        let mut kept: Vec<_> = inherit(self.entries_at_former_addresses(id)).collect();
        self.list_for_address(id, &kept);
        kept.extend(customer.opt_outs_without_opt_ins());
        kept.extend(inherit(self.entries_at_address(id)));

        let formers = customer.former.iter().map(|(mailbox, former)| (*mailbox, former.was_theirs));
        for (mailbox, was_theirs) in formers.chain(customer.address.map(|own| (own, Truth::Yes))) {
            self.list_mut(mailbox).is_erased = self.list(mailbox).is_erased | was_theirs;
        }
        let last = customer.address.map(|own| (own, Truth::Yes)).or(customer.erased_address);
        self.erased_revenue += customer.ledger.revenue();
        for erased in self.ids_of(id) {
            self.customers[erased as usize] = Customer {
                state: State::Erased,
                erased_at: Some(self.now()),
                erased_address: last.map(|(own, is_only)| (own, is_only & Truth::certain_if(erased == id))),
                opt_outs: kept.iter().map(|opt_out| opt_out.clone().through("an erasure")).collect(),
                ..Customer::default()
            };
            for record in &mut self.list {
                record.recipients.retain(|(_, recipient)| *recipient != erased);
            }
        }
        Some(())
    }

    pub(super) fn allow(&mut self, id: Id) -> Option<()> {
        require(self.customer(id).state == State::Erased)?;
        // What the last address has got since the erasure may be the opt-out of another id of the person.
        let entries = self.last_addresses(id).into_iter().flat_map(|(mailbox, _)| &self.list(mailbox).entries);
        let entries: Vec<_> = entries.filter(|entry| entry.cause != Cause::Bounce).cloned().collect();
        let customer = self.customer_mut(id);
        if entries.iter().any(|entry| customer.erased_at <= Some(Time::of_step(entry.step + 1))) {
            let follow = |entry: OptOut| {
                let cause = if entry.cause == Cause::Withdrawal { entry.cause } else { Cause::Inherited };
                OptOut { cause, holds: Truth::Maybe, author: None, is_linked: true, ..entry }
            };
            customer.opt_outs.extend(entries.into_iter().map(follow));
        }
        customer.state = State::Allowed;
        Some(())
    }

    /// An event's opt-out is kept for the id, and listed as its own for the last address even if that is shared.
    pub(super) fn opt_out_after_erasure(&mut self, id: Id, opt_out: &OptOut) {
        let opt_out = opt_out.clone().through("its arrival after an erasure");
        self.opt_out(id, &opt_out);
        self.list_for_last_address(id, &opt_out);
    }

    /// The same holds for an unsubscribe of an id that has returned, until it has an address.
    pub(super) fn opt_out_after_return(&mut self, id: Id, opt_out: &OptOut) {
        let customer = self.customer(id);
        if customer.address.is_none() && opt_out.cause == Cause::Unsubscribe {
            let is_certain = customer.former.is_empty() && opt_out.at == self.now() && self.ids_of(id).len() == 1;
            let opt_out = opt_out.holding(Truth::certain_if(is_certain)).through("its arrival after a return");
            self.list_for_last_address(self.primary(id), &opt_out);
        }
    }

    fn list_for_last_address(&mut self, id: Id, opt_out: &OptOut) {
        for (mailbox, is_recorded) in self.last_addresses(id) {
            let entry = OptOut { author: Some(id), ..opt_out.holding(opt_out.holds & is_recorded) };
            self.list[mailbox as usize].add_own(entry.through("the list"), self.step);
        }
    }

    /// A link or a report about an erased message may do the same, in the name of the erasure.
    pub(super) fn react_after_erasure(&mut self, id: Id) {
        self.opt_out(id, &self.new_opt_out(Cause::Unsubscribe).holding(Truth::Maybe));
        for (mailbox, _) in self.last_addresses(id) {
            // An address has one entry for each cause and scope, so this may take the place of an unsubscribe.
            for entry in self.list_mut(mailbox).entries.iter_mut().filter(|entry| entry.cause == Cause::Unsubscribe) {
                entry.cause = Cause::Erasure;
            }
            self.add_entry(mailbox, self.new_opt_out(Cause::Erasure).holding(Truth::Maybe));
        }
    }

    /// The address in the record of an erased id. The record of an alias may have the person's other address too.
    fn last_addresses(&self, id: Id) -> Vec<(Mailbox, Truth)> {
        let Some((last, is_only)) = self.customer(id).erased_address else { return Vec::new() };
        let possible = Mailbox::ALL.into_iter().filter(|mailbox| *mailbox == last || !is_only.is_certain());
        possible.map(|mailbox| (mailbox, Truth::certain_if(mailbox == last))).collect()
    }

    /// Lists the opt-outs of a customer's former addresses for their last one, unless another customer with that
    /// address has opted in. An entry may have the time of its opt-out, or that of the erasure.
    fn list_for_address(&mut self, id: Id, opt_outs: &[OptOut]) {
        let Some(mailbox) = self.customer(id).address else { return };
        let others = self.holders(mailbox).into_iter().filter(|other| *other != id);
        let is_alone = others.map(|other| self.customer(other)).all(|other| other.opt_ins.is_empty());
        // An unsubscribe that the address has already may stand in for them, although a subscription has undone it.
        let is_unlisted = self.list(mailbox).entries.iter().all(|entry| entry.cause.is_ban());
        for opt_out in opt_outs {
            let holds = opt_out.holds & Truth::certain_if(is_alone && is_unlisted);
            let cause = if opt_out.cause == Cause::Withdrawal { opt_out.cause } else { Cause::Erasure };
            self.add_entry(
                mailbox,
                OptOut { cause, ..opt_out.holding(holds) }.through("an erasure").through("the list"),
            );
            self.add_entry(mailbox, self.new_opt_out(cause).holding(Truth::Maybe));
        }
    }
}
