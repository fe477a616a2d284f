//! What events do. See `docs/reference/events.md`.

use super::customer::State;
use super::statement::{Cause, Grant, OptIn, OptOut, Proof, Time};
use super::{Model, Truth, require};
use crate::operation::{Addresses, Event, Id, Mailbox, Operation};

#[derive(Clone, Copy)]
pub(crate) struct SentEvent {
    pub id: Id,
    pub event: Event,
    /// The step that first sent it, which is its message id.
    pub step: usize,
    /// Its timestamp is just before this step.
    pub before_step: Option<usize>,
}

impl Model {
    /// Returns the event that an operation sends, if it comes next.
    pub fn event_of(&self, operation: Operation) -> Option<SentEvent> {
        match operation {
            Operation::Send { id, event, late } => {
                require(late.is_none_or(|steps| steps <= self.step))?;
                Some(SentEvent { id, event, step: self.step, before_step: late.map(|steps| self.step - steps) })
            }
            Operation::Repeat(distance) => self.sent.iter().rev().nth(distance - 1).copied(),
            _ => None,
        }
    }

    pub(super) fn send(&mut self, operation: Operation) -> Option<()> {
        let sent = self.event_of(operation)?;
        if sent.step == self.step {
            self.sent.push(sent);
        }
        let at = sent.before_step.map_or(self.now(), |step| Time::just_before(step, sent.step));
        let customer = self.customer(sent.id);
        let is_before_erasure = Some(at) < customer.erased_at;
        match customer.state {
            State::Living => {}
            // Only Baton creates a customer whose id is an address.
            _ if !sent.id.is_account() => return None,
            State::Lost if is_before_erasure => return None,
            State::Erased => return self.reject(sent, at, Truth::Yes),
            State::Allowed if is_before_erasure => return self.reject(sent, at, Truth::Maybe),
            _ => self.customer_mut(sent.id).state = State::Living,
        }
        let is_new = self.customer_mut(sent.id).events.insert(sent.step);
        if is_new { self.accept(sent, at) } else { Some(()) }
    }

    /// Gives the customer an address. If a subscriber has it, a proven claim merges them.
    pub(super) fn state_address(&mut self, id: Id, mailbox: Mailbox, at: Time) -> Option<()> {
        let now = self.now();
        let is_shared = self.holders(mailbox).contains(&self.primary(id));
        self.customer_mut(id).state_address(mailbox, at, now)?;
        let is_proven = self.addresses == Addresses::Proven && self.customer(id).address == Some(mailbox);
        if is_proven && self.holders(mailbox).contains(&mailbox.id()) {
            // Only a restore leaves an account beside a subscriber, and it may have lost the claim.
            require(!is_shared)?;
            self.merge(mailbox.id(), self.primary(id));
        }
        Some(())
    }

    /// An opt-in also lifts opt-outs at the customer's current address. One with an earlier time may, and
    /// so may the customer's earlier ones, which they have made at another address.
    pub(super) fn opt_in(&mut self, id: Id, grants: &[Grant], proof: Proof, at: Time, holds: Truth) {
        for &grant in grants {
            let is_proven =
                self.is_proven(id) | if matches!(proof, Proof::DoubleOptIn(_)) { Truth::Yes } else { Truth::No };
            let opt_in = OptIn { grant, proof, author: self.primary(id), is_proven, at, holds, step: self.step };
            self.customer_mut(id).opt_ins.push(opt_in);
            if let Some(mailbox) = self.customer(id).address {
                let holds = holds & Truth::certain_if(at == self.now());
                let again = |it: &OptIn| OptIn { holds: Truth::Maybe, is_proven: it.is_proven | is_proven, ..*it };
                let own = self.customer(id).opt_ins.iter().map(again);
                let new: Vec<_> = own.filter(|it| !self.list(mailbox).opt_ins.contains(it)).collect();
                self.list_mut(mailbox).opt_ins.extend(new);
                if !is_proven.is_certain() {
                    // An entry that its author has taken back no longer keeps older opt-outs of others off the list.
                    self.list_mut(mailbox).listed.retain(|entry| entry.author == Some(opt_in.author));
                }
                self.list_mut(mailbox).opt_ins.push(OptIn { holds, ..opt_in });
            }
        }
    }

    /// Whether a customer can reverse the opt-outs of others at their address. The opt-outs of an alias are the
    /// customer's own.
    pub(super) fn is_proven(&self, id: Id) -> Truth {
        let customer = self.customer(id);
        let is_account = self.primary(id).is_account();
        if self.addresses == Addresses::Proven {
            return Truth::certain_if(customer.is_address_from_event && is_account);
        }
        let has_confirmed = customer.opt_ins.iter().any(|opt_in| matches!(opt_in.proof, Proof::DoubleOptIn(_)));
        if is_account && !has_confirmed && self.ids_of(id).len() == 1 { Truth::No } else { Truth::Maybe }
    }

    /// An imported opt-in applies only if there is no opt-out, which may include one that was reversed.
    pub(super) fn import_opt_in(&mut self, id: Id, holds: Truth) {
        let customer = self.customer(id);
        let mut mailboxes = customer.address.iter().chain(customer.former.keys());
        let is_clear = customer.opt_outs.is_empty() && mailboxes.all(|mailbox| self.list(*mailbox).entries.is_empty());
        self.opt_in(id, Grant::BOTH, Proof::Import, self.now(), holds & Truth::certain_if(is_clear));
    }

    /// An opt-out that arrives now.
    pub(super) fn new_opt_out(&self, cause: Cause) -> OptOut {
        OptOut {
            cause,
            at: self.now(),
            holds: Truth::Yes,
            step: self.step,
            listed_in: None,
            author: None,
            is_unticked: Truth::No,
            is_event: false,
            is_linked: false,
            via: Vec::new(),
        }
    }

    /// An opt-out under an id.
    pub(super) fn opt_out(&mut self, id: Id, opt_out: &OptOut) {
        let now = self.now();
        let is_unticked = !self.customer(id).has_consented();
        self.customer_mut(id).receive(OptOut { is_unticked, ..opt_out.clone() }, now);
    }

    /// An undated event that repeats the address does not renew its time, unless it spells the address differently.
    fn send_address(&mut self, id: Id, mailbox: Mailbox, at: Time, proof: Proof) -> Option<()> {
        let before = self.customer(id).clone();
        self.state_address(id, mailbox, at)?;
        let customer = self.customer_mut(id);
        customer.is_address_from_event |= customer.address_at == Some(at);
        if proof == Proof::Live && before.address == Some(mailbox) {
            customer.address_at = before.address_at;
            if !before.is_address_from_event {
                customer.address_unclear_until = Some(at);
            }
        }
        Some(())
    }

    fn accept(&mut self, sent: SentEvent, at: Time) -> Option<()> {
        let SentEvent { id, event, before_step, .. } = sent;
        let proof = if before_step.is_some() { Proof::Dated } else { Proof::Live };
        let now = self.now();
        let rate = self.rate();
        match event {
            Event::Address(mailbox) => self.send_address(id, mailbox, at, proof)?,
            Event::Join(mailbox) => {
                self.send_address(id, mailbox, at, proof)?;
                self.opt_in(id, &[Grant::Consent], proof, at, Truth::Yes);
            }
            Event::Consent => self.opt_in(id, &[Grant::Consent], proof, at, Truth::Yes),
            Event::Subscribe => self.opt_in(id, &[Grant::Subscription], proof, at, Truth::Yes),
            Event::OptIn => self.opt_in(id, Grant::BOTH, proof, at, Truth::Yes),
            Event::HistoricalOptIn => self.import_opt_in(id, Truth::Yes),
            Event::Withdraw | Event::Unsubscribe | Event::UnsubscribeAll => {
                let opt_out = OptOut { at, ..self.new_opt_out(cause_of(event)?) };
                self.opt_out_after_return(id, &opt_out);
                self.opt_out(id, &OptOut { is_event: true, ..opt_out });
            }
            Event::Pause => self.opt_out(id, &self.new_opt_out(Cause::Unsubscribe)),
            Event::Welcome => {
                require(self.customers.iter().all(|customer| customer.welcomed_at.is_none()))?;
                self.customer_mut(id).welcomed_at = Some(at);
            }
            Event::Ship => {
                let welcomed_at = self.customer_mut(id).welcomed_at.take()?;
                self.opt_in(id, Grant::BOTH, Proof::JourneyStep, welcomed_at, Truth::Yes);
            }
            Event::Cart => self.customer_mut(id).ledger.enter(at),
            Event::Order(order) => self.customer_mut(id).ledger.order(order, at, now, rate),
            Event::Refund(order) => self.customer_mut(id).ledger.refund(order),
        }
        Some(())
    }

    /// The event of an erased customer has no effect, unless it is an opt-out.
    fn reject(&mut self, sent: SentEvent, at: Time, is_kept: Truth) -> Option<()> {
        require(!matches!(sent.event, Event::Welcome | Event::Ship))?;
        if let Some(cause) = cause_of(sent.event) {
            self.opt_out_after_erasure(sent.id, &OptOut { at, ..self.new_opt_out(cause).holding(is_kept) });
        }
        Some(())
    }
}

fn cause_of(event: Event) -> Option<Cause> {
    match event {
        Event::Withdraw => Some(Cause::Withdrawal),
        Event::Unsubscribe | Event::UnsubscribeAll => Some(Cause::Unsubscribe),
        _ => None,
    }
}
