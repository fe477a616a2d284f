//! What the manual promises about one world: which messages arrive, and what the figures are.
//!
//! The model uses no code of Baton. It keeps every statement, and decides from all of them. Where the manual allows
//! either result, a statement holds only [maybe](Truth::Maybe). Where it leaves open who the customers are afterwards,
//! the model does not accept the operation, and scripts do without it.

mod cluster;
mod contacts;
mod customer;
mod erasure;
mod events;
mod ledger;
mod list;
mod permission;
mod restore;
mod statement;
mod truth;

use std::collections::BTreeMap;

use self::cluster::Copies;
use self::customer::{Customer, State};
pub(crate) use self::events::SentEvent;
pub(crate) use self::ledger::{Figures, RATES};
use self::list::AddressRecord;
pub(crate) use self::permission::{MessageKind, Verdict};
use self::statement::{Cause, Time};
pub(crate) use self::truth::Truth;
use crate::operation::{Addresses, Id, Mailbox, Operation};

#[derive(Clone, Default)]
pub(crate) struct Model {
    addresses: Addresses,
    /// The number of operations so far.
    step: usize,
    customers: [Customer; Id::ALL.len()],
    list: [AddressRecord; Mailbox::ALL.len()],
    /// The events that can be repeated, oldest first.
    sent: Vec<SentEvent>,
    /// The latest newsletter that each mailbox must have got from a known customer, unless someone has reacted to it.
    newsletters: BTreeMap<Mailbox, Newsletter>,
    /// What the statistics keep of erased customers, in cents.
    erased_revenue: i32,
    publishes: usize,
    copies: Copies,
    /// The messages that follow the last operation.
    pub verdicts: Vec<Verdict>,
}

#[derive(Clone, Copy)]
pub(crate) struct Newsletter {
    pub step: usize,
    pub customer: Id,
}

impl Model {
    pub fn new(addresses: Addresses) -> Self {
        Self { addresses, ..Self::default() }
    }

    /// Returns the model after an operation, or `None` if that is impossible now or has no defined result.
    pub fn after(&self, operation: Operation) -> Option<Self> {
        let mut next = self.clone();
        next.apply(operation)?;
        next.list_own_opt_outs();
        next.verdicts = next.judge();
        for mailbox in Mailbox::ALL {
            if let Some(customer) = next.sole_reader(mailbox) {
                next.newsletters.insert(mailbox, Newsletter { step: next.step, customer });
            }
        }
        next.step += 1;
        Some(next)
    }

    pub fn figures(&self) -> Figures {
        let ledgers = || self.living().map(|id| &self.customer(id).ledger);
        let contributed = ledgers().map(ledger::Ledger::revenue).sum();
        Figures {
            revenue: self.erased_revenue + contributed,
            contributed,
            turnover: ledgers().map(|ledger| ledger.turnover).sum(),
        }
    }

    pub fn primary(&self, id: Id) -> Id {
        if let State::Alias(primary) = self.customers[id as usize].state { primary } else { id }
    }

    /// The customer whom an id stands for.
    pub fn customer(&self, id: Id) -> &Customer {
        &self.customers[self.primary(id) as usize]
    }

    pub fn list(&self, mailbox: Mailbox) -> &AddressRecord {
        &self.list[mailbox as usize]
    }

    pub fn newsletter(&self, mailbox: Mailbox) -> Newsletter {
        self.newsletters[&mailbox]
    }

    /// The customer whose newsletter must be the one that arrives at the mailbox after the last operation.
    pub fn sole_reader(&self, mailbox: Mailbox) -> Option<Id> {
        let newsletters = self.verdicts.iter().filter(|it| it.kind == MessageKind::Newsletter && it.mailbox == mailbox);
        match newsletters.filter(|it| it.arrives.is_possible()).collect::<Vec<_>>()[..] {
            [only] if only.arrives.is_certain() => Some(only.customer),
            _ => None,
        }
    }

    pub fn rate(&self) -> i32 {
        RATES[self.publishes % RATES.len()]
    }

    /// The backup that has not been restored yet.
    pub fn backup(&self) -> Option<&Self> {
        self.copies.backup.as_deref()
    }

    pub fn has_former_holder(&self, mailbox: Mailbox) -> Truth {
        Truth::any(self.living().filter_map(|id| Some(self.customer(id).former.get(&mailbox)?.was_theirs)))
    }

    fn apply(&mut self, operation: Operation) -> Option<()> {
        match operation {
            Operation::Send { .. } | Operation::Repeat(_) => self.send(operation)?,
            Operation::Click(mailbox) | Operation::LeaveAll(mailbox) | Operation::Report(mailbox) => {
                self.react_to_newsletter(mailbox, Cause::Unsubscribe)?;
            }
            Operation::Complain(mailbox) => self.react_to_newsletter(mailbox, Cause::Complaint)?,
            Operation::Bounce(mailbox) => self.react_to_newsletter(mailbox, Cause::Bounce)?,
            Operation::Stop(mailbox) => self.stop(mailbox)?,
            Operation::Start(mailbox) => self.start(mailbox)?,
            Operation::Support(id) => self.unsubscribe_by_support(id)?,
            Operation::Desk(mailbox) => self.unsubscribe_by_source(mailbox)?,
            Operation::Suppress(mailbox) => self.add_entry(mailbox, self.new_opt_out(Cause::Manual)),
            Operation::Lift(mailbox) => self.lift(mailbox, |_| true),
            Operation::ImportList(mailbox) => self.add_entry(mailbox, self.new_opt_out(Cause::Unsubscribe)),
            Operation::ImportUnsubscribed(mailbox) => self.import_unsubscribed(mailbox)?,
            Operation::Import(mailbox) => self.import(mailbox)?,
            Operation::ImportAs(id, mailbox) => self.import_as(id, mailbox)?,
            Operation::SignUp(mailbox) => self.sign_up(mailbox)?,
            Operation::Merge(secondary, primary) => {
                require([secondary, primary].iter().all(|id| self.living().any(|living| living == *id)))?;
                self.merge(secondary, primary);
            }
            Operation::Erase(id) => self.erase(id)?,
            Operation::Allow(id) => self.allow(id)?,
            Operation::Cluster(operation) => self.apply_to_cluster(operation)?,
        }
        Some(())
    }

    /// See "What the primary gets" in `docs/guides/merge.md`.
    fn merge(&mut self, secondary: Id, primary: Id) {
        let now = self.now();
        let absorbed = self.customer(secondary).clone();
        self.customer_mut(primary).absorb(absorbed, now);
        // The primary becomes the author of the alias's entries at the addresses that it has, now or later.
        for record in &mut self.list {
            record.is_author_unclear |= record.entries.iter().any(|entry| entry.author == Some(secondary));
        }
        for id in self.ids_of(secondary) {
            let customer = &mut self.customers[id as usize];
            *customer = Customer { state: State::Alias(primary), erased_at: customer.erased_at, ..Customer::default() };
        }
    }

    fn uses_sms(&self) -> bool {
        self.addresses == Addresses::Phones
    }

    fn now(&self) -> Time {
        Time::of_step(self.step)
    }

    fn ids_of(&self, id: Id) -> Vec<Id> {
        Id::ALL.into_iter().filter(|other| self.primary(*other) == self.primary(id)).collect()
    }

    fn customer_mut(&mut self, id: Id) -> &mut Customer {
        &mut self.customers[self.primary(id) as usize]
    }

    fn list_mut(&mut self, mailbox: Mailbox) -> &mut AddressRecord {
        &mut self.list[mailbox as usize]
    }

    /// The customers who exist, without their aliases.
    fn living(&self) -> impl Iterator<Item = Id> {
        Id::ALL.into_iter().filter(|id| self.customers[*id as usize].state == State::Living)
    }

    fn holders(&self, mailbox: Mailbox) -> Vec<Id> {
        self.living().filter(|id| self.customer(*id).address == Some(mailbox)).collect()
    }
}

/// With `?`, refuses the operation unless the condition holds.
fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}
