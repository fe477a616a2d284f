//! What a restored backup has of the time after it. See `docs/operations/restore.md`.
//!
//! No service sends its events again before the release, so addresses, orders and imports are those of the backup.

use super::customer::State;
use super::statement::{Cause, OptIn, OptOut, Proof, Time};
use super::{Model, SentEvent, Truth, require};
use crate::operation::{Event, Id, Mailbox};

impl Model {
    /// Without another copy, everything since the backup is lost.
    pub(super) fn restore_only_copy(&mut self) -> Option<()> {
        let backup = self.copies.backup.take()?;
        *self = Self { step: self.step, ..Self::clone(&backup) };
        self.newsletters.clear();
        Some(())
    }

    /// A newer backup or an archive supplies the suppression list, the erasures and the opt-outs, but no opt-ins or
    /// merges.
    pub(super) fn restore_older_backup(&mut self) -> Option<()> {
        let (lost, since) = self.return_to_backup()?;
        self.take_opt_outs(&lost, since);
        for id in self.living().filter(|id| self.ids_of(*id) != lost.ids_of(*id)).collect::<Vec<_>>() {
            self.take_entries_of_undone_merge(&lost, since, id);
        }
        Some(())
    }

    /// A supplement also has the merges, the double opt-ins, and the opt-ins that came as events.
    pub(super) fn restore_with_supplement(&mut self) -> Option<()> {
        let (lost, since) = self.return_to_backup()?;
        for mailbox in Mailbox::ALL {
            self.take_subscriber(&lost, since, mailbox)?;
        }
        let is_merged = |id: &Id| self.primary(*id) == *id && lost.primary(*id) != *id;
        let merged: Vec<_> = Id::ALL.into_iter().filter(is_merged).collect();
        // The result would depend on the order in which the restore repeats them.
        let sign_ups = Mailbox::ALL.into_iter().filter(|mailbox| lost.has_sign_up_since(since, *mailbox)).count();
        require(merged.is_empty() || merged.len() + sign_ups == 1)?;
        for secondary in merged {
            self.customer_mut(lost.primary(secondary)).state = State::Living;
            self.merge(secondary, lost.primary(secondary));
        }
        for id in
            lost.living().filter(|id| id.is_account() || self.customer(*id).state == State::Living).collect::<Vec<_>>()
        {
            for opt_in in lost.customer(id).opt_ins.iter().filter(|opt_in| is_supplemented(opt_in, since)) {
                let proof = if opt_in.proof == Proof::Live { Proof::Replayed } else { opt_in.proof };
                let customer = self.customer_mut(id);
                customer.state = State::Living;
                customer.opt_ins.push(OptIn { proof, ..*opt_in });
                if let Some(mailbox) = customer.address {
                    self.list_mut(mailbox).opt_ins.push(OptIn { holds: Truth::Maybe, ..*opt_in });
                }
            }
        }
        self.take_opt_outs(&lost, since);
        Some(())
    }

    /// Takes the customers from the backup, and the list and the erasures from the present. Returns the lost state, and
    /// the step of the backup.
    fn return_to_backup(&mut self) -> Option<(Self, usize)> {
        let backup = self.copies.backup.take()?;
        let lost = self.clone();
        self.customers.clone_from(&backup.customers);
        self.erased_revenue = backup.erased_revenue;
        self.publishes = backup.publishes;
        self.newsletters.clear();
        // A statement since the backup may have been replayed, which would make its repetition a duplicate.
        let is_new = |it: &SentEvent| {
            let [had_it, has_it] = [&*backup, &lost].map(|model| model.customer(it.id).events.contains(&it.step));
            it.step > backup.step || (has_it && !had_it)
        };
        self.sent.retain(|it| !is_new(it) || matches!(it.event, Event::Order(_) | Event::Refund(_)));

        let was_erased = |id: &Id| lost.customers[*id as usize].erased_at > Some(backup.now());
        for id in Id::ALL.into_iter().filter(was_erased) {
            if self.customer(id).state == State::Living {
                self.erase(id)?;
            }
            // The newer erasure keeps no opt-out that the customer had reversed by then.
            let newer = &lost.customers[id as usize];
            for opt_out in &mut self.customers[id as usize].opt_outs {
                if !newer.opt_outs.iter().any(|kept| kept.is_same(opt_out) && kept.holds.is_certain()) {
                    opt_out.holds = opt_out.holds & Truth::Maybe;
                }
            }
        }
        for id in Id::ALL {
            let newer = &lost.customers[id as usize];
            let customer = &mut self.customers[id as usize];
            customer.erased_at = newer.erased_at;
            customer.erased_address = newer.erased_address;
            match newer.state {
                State::Unknown | State::Erased | State::Allowed => customer.state = newer.state,
                _ if matches!(customer.state, State::Living | State::Alias(_)) => {}
                _ => customer.state = State::Lost,
            }
        }
        for mailbox in Mailbox::ALL {
            self.take_list(&lost, &backup, mailbox);
        }
        Some((lost, backup.step))
    }

    /// The entries of the lost state hold. What else the backup or a repeated erasure has listed may hold too.
    fn take_list(&mut self, lost: &Self, backup: &Self, mailbox: Mailbox) {
        let newer = lost.list(mailbox);
        let record = self.list_mut(mailbox);
        record.is_erased = newer.is_erased | (record.is_erased & Truth::Maybe);
        record.entries.extend(backup.list(mailbox).entries.iter().cloned());
        record.entries.retain(|entry| !newer.entries.iter().any(|known| known.is_same(entry)));
        for entry in &mut record.entries {
            entry.holds = Truth::Maybe;
        }
        let restored = |it: &OptOut| if it.step > backup.step { it.clone().through("a restore") } else { it.clone() };
        record.entries.extend(newer.entries.iter().map(restored));
        for (step, _) in record.recipients.iter_mut().filter(|(step, _)| *step > backup.step) {
            // The customer in the backup does not know the message, so no entry counts as theirs.
            *step = backup.step;
        }
        for opt_in in record.opt_ins.iter_mut().filter(|opt_in| opt_in.step > backup.step) {
            opt_in.holds = Truth::Maybe;
        }
    }

    /// An entry that reached a person's second address through a merge still does when the restore has undone that. A
    /// ban on the other id's address since the backup must, and any other entry since then may.
    fn take_entries_of_undone_merge(&mut self, lost: &Self, since: usize, id: Id) {
        let now = self.now();
        let Some(own) = self.customer(id).address else { return };
        for mailbox in Mailbox::ALL.into_iter().filter(|mailbox| *mailbox != own) {
            let is_partners = self.holders(mailbox).into_iter().any(|other| lost.primary(other) == lost.primary(id));
            let is_clear = is_partners
                && !self.customer(id).former.contains_key(&mailbox)
                && !lost.list(mailbox).is_erased.is_possible();
            let new = lost.list(mailbox).entries.iter().filter(|it| it.step > since || it.at > Time::of_step(since));
            for entry in new.filter(|entry| entry.cause != Cause::Bounce) {
                let holds = entry.holds & Truth::certain_if(is_clear && entry.cause.is_ban() && entry.step > since);
                let cause = if entry.cause == Cause::Withdrawal { entry.cause } else { Cause::Inherited };
                let opt_out = OptOut { cause, author: None, ..entry.holding(holds) };
                self.customer_mut(id).receive(opt_out.through("an undone merge"), now);
            }
        }
    }

    /// A sign-up brings its subscriber back, but an import does not.
    fn take_subscriber(&mut self, lost: &Self, since: usize, mailbox: Mailbox) -> Option<()> {
        let id = mailbox.id();
        if lost.has_sign_up_since(since, mailbox) && self.customers[id as usize].state == State::Lost {
            // If an import has created the subscriber, the manual does not say whether they keep their address.
            let is_own = lost.customer(id).opt_ins.first().is_some_and(|first| first.proof != Proof::Import);
            require(is_own && lost.list(mailbox).entries.is_empty())?;
            self.customers[id as usize].state = State::Unknown;
            self.create_subscriber(mailbox)?;
        }
        Some(())
    }

    fn has_sign_up_since(&self, step: usize, mailbox: Mailbox) -> bool {
        self.list(mailbox).opt_ins.iter().any(|it| it.step > step && it.proof == Proof::DoubleOptIn(mailbox))
    }

    /// Each opt-out since the backup goes to all ids that its customer had in the end. One that was reversed again, or
    /// that is older and reached the id only later, may apply too.
    fn take_opt_outs(&mut self, lost: &Self, since: usize) {
        let now = self.now();
        for id in Id::ALL {
            let newer = lost.customer(id);
            for opt_out in &newer.opt_outs {
                let holds = Truth::certain_if(opt_out.step > since && newer.is_bound_by(opt_out).is_certain());
                // An opt-out that no event replays stays with the ids that the customer had when they made it. If
                // the backup lacks their profile, it may not reach their later addresses.
                let is_same_customer = self.customer(id).state != State::Lost && lost.primary(id) == self.primary(id);
                let is_restored = (opt_out.is_event || is_same_customer) && opt_out.cause != Cause::Inherited;
                let opt_out = opt_out.holding(holds & Truth::certain_if(is_restored));
                // The consent that it withdrew may have been lost.
                let opt_out = OptOut { is_unticked: Truth::Maybe, ..opt_out };
                self.customer_mut(id).receive(opt_out.through("a restore"), now);
            }
        }
        self.doubt_inherited_opt_outs();
    }
}

fn is_supplemented(opt_in: &OptIn, since: usize) -> bool {
    opt_in.step > since && !matches!(opt_in.proof, Proof::Import | Proof::JourneyStep)
}
