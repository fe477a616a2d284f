//! The suppression list, and the routes by which an address gets on it. See `docs/guides/suppression-list.md`.

use super::customer::State;
use super::statement::{Cause, OptIn, OptOut, Proof, Time};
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
    /// The customers' own opt-outs that were certainly listed, so that a lift ends them.
    pub(super) listed: Vec<OptOut>,
    /// An entry may have another author than the model knows.
    pub(super) is_author_unclear: bool,
    /// The time of the last lift or START.
    pub(super) lifted_at: Option<Time>,
    /// Whether an erased customer has had the address.
    pub(super) is_erased: Truth,
}

impl AddressRecord {
    /// Whether the entry holds, and no opt-in of its author or of a proven holder has lifted it. An opt-in that
    /// found no entry to lift counts only while its author stays at the address.
    pub(super) fn is_active(&self, entry: &OptOut) -> Truth {
        let lifts = |opt_in: &OptIn| {
            // Only the profile has such an opt-in, where another one or an erasure can remove it.
            let is_unlisted = opt_in.step < entry.step;
            entry.is_reversed_by(&[*opt_in])
                & (opt_in.is_proven | self.is_own(entry, opt_in.author))
                & Truth::certain_if(entry.listed_in <= Some(opt_in.step) && !is_unlisted)
        };
        if entry.cause.is_ban() { entry.holds } else { entry.holds & !Truth::any(self.opt_ins.iter().map(lifts)) }
    }

    /// An opt-out keeps its time, so a later lift may have ended it already.
    pub(super) fn add_own(&mut self, mut entry: OptOut, step: usize) {
        let is_it = |known: &OptOut| known.is_same(&entry) && known.author == entry.author;
        if !entry.holds.is_possible() || self.listed.iter().any(is_it) {
            return;
        }
        let is_latest = self.lifted_at < Some(entry.at) && !entry.is_reversed_by(&self.opt_ins).is_possible();
        let known: Vec<_> = self.entries.extract_if(.., |known| is_it(known)).collect();
        entry.holds = Truth::any(known.iter().map(|it| it.holds)) | (entry.holds & Truth::certain_if(is_latest));
        entry.listed_in = known.first().map_or((entry.step < step).then_some(step), |known| known.listed_in);
        self.listed.extend(entry.holds.is_certain().then(|| entry.clone()));
        self.entries.push(entry);
    }

    /// Whether only this customer has asked for the entry. Entries that take the same away may be stored as one.
    pub(super) fn is_own(&self, entry: &OptOut, id: Id) -> Truth {
        if entry.author != Some(id) {
            return if self.is_author_unclear { Truth::Maybe } else { Truth::No };
        }
        let mut alike = self.entries.iter().filter(|it| !it.cause.is_ban() && it.grant() == entry.grant());
        Truth::certain_if(alike.all(|it| it.author == Some(id)))
    }
}

impl Model {
    /// Lists each customer's unsubscribes and withdrawals for their address, and for the subscribers at former ones.
    pub(super) fn list_own_opt_outs(&mut self) {
        for id in self.living().collect::<Vec<_>>() {
            // As for any former address, another holder's opt-in at the current one may reverse what has followed.
            let opt_ins = self.customer(id).address.map_or_default(|own| self.list(own).opt_ins.clone());
            let linked = self.customers[id as usize].opt_outs.iter_mut().filter(|it| it.is_linked);
            for opt_out in linked.filter(|it| it.is_reversed_by(&opt_ins).is_possible()) {
                opt_out.holds = opt_out.holds & Truth::Maybe;
            }
            let customer = self.customer(id).clone();
            let may_have_consented = customer.has_consented().is_possible()
                || customer.address.is_some_and(|own| self.holders(own).contains(&own.id()))
                || customer.was_erased()
                || customer.opt_outs.iter().any(|it| it.cause != Cause::Unsubscribe && !it.is_unticked.is_certain());
            for opt_out in &customer.opt_outs {
                let in_effect = customer.is_bound_by(opt_out);
                let holds = match opt_out.cause {
                    _ if opt_out.is_linked => Truth::Maybe,
                    Cause::Withdrawal if may_have_consented => in_effect & (!opt_out.is_unticked | Truth::Maybe),
                    Cause::Withdrawal => Truth::No,
                    // A subscription to one topic leaves an unsubscribe from all of them in the profile.
                    Cause::Unsubscribe => in_effect | Truth::Maybe,
                    _ => Truth::Maybe,
                };
                let cause = if opt_out.cause == Cause::Withdrawal { Cause::Withdrawal } else { Cause::Unsubscribe };
                let entry = OptOut { cause, author: Some(id), ..opt_out.clone() }.through("the list");
                let is_new = Truth::certain_if(opt_out.at == self.now());
                let formers =
                    self.former_subscribers(id).into_iter().map(|(mailbox, is_same)| (mailbox, is_same & is_new));
                // An opt-out that arrives late also reaches the address that the person had at its time.
                let given_up = customer.former.iter().filter(|(_, former)| opt_out.at < former.known_at);
                let formers = formers.chain(given_up.map(|(mailbox, _)| (*mailbox, Truth::Maybe)));
                for (mailbox, is_theirs) in formers.chain(customer.address.map(|own| (own, Truth::Yes))) {
                    self.list[mailbox as usize].add_own(entry.holding(holds & is_theirs), self.step);
                }
            }
            self.carry_opt_ins(id);
        }
    }

    /// An opt-in from a step or a merge may lift the customer's own entries at an address that they get later.
    fn carry_opt_ins(&mut self, id: Id) {
        let Some(mailbox) = self.customer(id).address else { return };
        let has_aliases = self.ids_of(id).len() > 1;
        for opt_in in self.customer(id).opt_ins.clone() {
            let carried = OptIn { author: id, is_proven: Truth::No, holds: Truth::Maybe, ..opt_in };
            if (has_aliases || opt_in.proof == Proof::JourneyStep) && !self.list(mailbox).opt_ins.contains(&carried) {
                self.list_mut(mailbox).opt_ins.push(carried);
            }
        }
    }

    pub(super) fn add_entry(&mut self, mailbox: Mailbox, entry: OptOut) {
        self.list_mut(mailbox).entries.push(entry);
    }

    /// A link or a report is about the address that the message went to, and about its customer.
    pub(super) fn react_to_newsletter(&mut self, mailbox: Mailbox, cause: Cause) -> Option<()> {
        let newsletter = self.newsletters.remove(&mailbox)?;
        let id = newsletter.customer;
        let opt_out = self.new_opt_out(cause);
        if self.customers[id as usize].erased_at < Some(Time::of_step(newsletter.step + 1)) {
            self.add_entry(mailbox, OptOut { author: Some(self.primary(id)), ..opt_out.clone() });
            self.list_mut(mailbox).recipients.push((opt_out.step, id));
            if cause == Cause::Unsubscribe {
                self.opt_out(id, &opt_out);
            }
            return Some(());
        }
        // A link still knows its customer, and a report does not.
        self.add_entry(mailbox, opt_out.clone());
        self.list_mut(mailbox).is_author_unclear = true;
        // The erasure has removed the message, and only the report of an email names its address.
        require(!self.uses_sms() || cause == Cause::Unsubscribe)?;
        if cause != Cause::Bounce {
            self.react_after_erasure(id);
        }
        Some(())
    }

    pub(super) fn unsubscribe_by_support(&mut self, id: Id) -> Option<()> {
        require(self.customer(id).state == State::Living)?;
        self.opt_out(id, &self.new_opt_out(Cause::Unsubscribe));
        Some(())
    }

    pub(super) fn unsubscribe_by_source(&mut self, mailbox: Mailbox) -> Option<()> {
        require(!self.uses_sms())?;
        let opt_out = self.new_opt_out(Cause::Unsubscribe);
        let holders = self.holders(mailbox);
        if holders.is_empty() {
            self.add_entry(mailbox, opt_out.clone());
        }
        for id in holders {
            self.opt_out(id, &opt_out);
        }
        Some(())
    }

    pub(super) fn stop(&mut self, mailbox: Mailbox) -> Option<()> {
        require(self.uses_sms())?;
        self.add_entry(mailbox, self.new_opt_out(Cause::Stop));
        Some(())
    }

    /// A START may be another person's, so what has followed a former holder of the number may stay.
    pub(super) fn start(&mut self, mailbox: Mailbox) -> Option<()> {
        require(self.uses_sms())?;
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
        let entries = self.list.iter_mut().flat_map(|record| &mut record.entries);
        for opt_out in opt_outs.chain(entries).filter(|it| it.cause == Cause::Inherited || it.is_linked) {
            opt_out.holds = Truth::Maybe;
        }
    }
}
