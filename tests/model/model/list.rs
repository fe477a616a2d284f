//! The suppression list, and the routes by which an address gets on it. See `docs/guides/suppression-list.md`.

use super::customer::State;
use super::statement::{Cause, OptIn, OptOut, Time};
use super::{Model, Truth, require};
use crate::operation::{Id, Mailbox};

/// The statements about one address.
#[derive(Clone, Default)]
pub(crate) struct AddressRecord {
    pub entries: Vec<OptOut>,
    /// For each entry that names a message, its step and the customer who was sent the message.
    pub(super) recipients: Vec<(usize, Id)>,
    /// The opt-ins of customers who had the address then.
    pub(super) opt_ins: Vec<OptIn>,
    /// The time of the last lift or START.
    pub(super) lifted_at: Option<Time>,
    /// Whether an erased customer has had the address.
    pub(super) is_erased: Truth,
}

impl AddressRecord {
    /// Whether the entry holds, and no subscription has lifted it.
    pub(super) fn is_active(&self, entry: &OptOut) -> Truth {
        if entry.cause.is_ban() { entry.holds } else { entry.holds & !entry.is_reversed_by(&self.opt_ins) }
    }
}

impl Model {
    pub(super) fn add_entry(&mut self, mailbox: Mailbox, entry: OptOut) {
        self.list_mut(mailbox).entries.push(entry);
    }

    /// A link or a report is about the address that the message went to, and about its customer.
    pub(super) fn react_to_newsletter(&mut self, mailbox: Mailbox, cause: Cause) -> Option<()> {
        let newsletter = self.newsletters.remove(&mailbox)?;
        let id = newsletter.customer;
        let opt_out = self.new_opt_out(cause);
        self.add_entry(mailbox, opt_out.clone());
        if self.customers[id as usize].erased_at < Some(Time::of_step(newsletter.step + 1)) {
            self.list_mut(mailbox).recipients.push((opt_out.step, id));
            if cause == Cause::Unsubscribe {
                self.opt_out(id, &opt_out);
            }
            return Some(());
        }
        // The erasure has removed the message, and only the report of an email names its address.
        require(!self.uses_sms || cause == Cause::Unsubscribe)?;
        if cause != Cause::Bounce {
            self.opt_out_after_erasure(id, &self.new_opt_out(Cause::Unsubscribe).holding(Truth::Maybe));
        }
        Some(())
    }

    pub(super) fn unsubscribe_by_support(&mut self, id: Id) -> Option<()> {
        require(self.customer(id).state == State::Living)?;
        let opt_out = self.new_opt_out(Cause::Unsubscribe);
        self.opt_out(id, &opt_out);
        if let Some(mailbox) = self.customer(id).address {
            self.add_entry(mailbox, opt_out);
        }
        Some(())
    }

    pub(super) fn stop(&mut self, mailbox: Mailbox) -> Option<()> {
        require(self.uses_sms)?;
        self.add_entry(mailbox, self.new_opt_out(Cause::Stop));
        Some(())
    }

    /// A START may be another person's, so what has followed a former holder of the number may stay.
    pub(super) fn start(&mut self, mailbox: Mailbox) -> Option<()> {
        require(self.uses_sms)?;
        let entries = self.list(mailbox).entries.clone();
        for customer in self.customers.iter_mut().filter(|customer| customer.former.contains_key(&mailbox)) {
            let inherited = |entry: &OptOut| OptOut { cause: Cause::Inherited, ..entry.holding(Truth::Maybe) };
            customer.opt_outs.extend(entries.iter().map(inherited));
        }
        self.lift(mailbox, |cause| matches!(cause, Cause::Stop | Cause::Complaint | Cause::Bounce));
        Some(())
    }

    /// A lift leaves the customer's own opt-outs in place.
    pub(super) fn lift(&mut self, mailbox: Mailbox, is_lifted: impl Fn(Cause) -> bool) {
        let now = self.now();
        let record = self.list_mut(mailbox);
        record.lifted_at = Some(now);
        record.entries.retain(|entry| !is_lifted(entry.cause));
        self.doubt_inherited_opt_outs();
    }

    pub(super) fn doubt_inherited_opt_outs(&mut self) {
        let opt_outs = self.customers.iter_mut().flat_map(|customer| &mut customer.opt_outs);
        for opt_out in opt_outs.filter(|opt_out| opt_out.cause == Cause::Inherited) {
            opt_out.holds = Truth::Maybe;
        }
    }
}
