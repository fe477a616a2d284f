//! What is known about one customer, and what a merge makes of two.

use std::collections::{BTreeMap, BTreeSet};

use super::ledger::Ledger;
use super::statement::{Grant, OptIn, OptOut, Proof, Time};
use super::{Truth, require};
use crate::operation::{Id, Mailbox};

#[derive(Clone, Default)]
pub(crate) struct Customer {
    pub(super) state: State,
    /// When this id was last erased.
    pub(super) erased_at: Option<Time>,
    /// The address at that erasure, and whether the record of this id has no other.
    pub(super) erased_address: Option<(Mailbox, Truth)>,
    pub(super) address: Option<Mailbox>,
    pub(super) address_at: Option<Time>,
    /// Events spell an email address in upper case, and imports and sign-ups in lower case.
    pub(super) is_address_from_event: bool,
    /// A merged customer or a sign-up has stated an address then, which may count as the customer's own statement.
    pub(super) address_unclear_until: Option<Time>,
    pub(super) former: BTreeMap<Mailbox, FormerAddress>,
    pub(super) opt_outs: Vec<OptOut>,
    pub(super) opt_ins: Vec<OptIn>,
    /// The steps whose events the customer has, and which are duplicates from now on.
    pub(super) events: BTreeSet<usize>,
    /// When the journey began that is waiting to consent and subscribe.
    pub(super) welcomed_at: Option<Time>,
    pub ledger: Ledger,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum State {
    #[default]
    Unknown,
    Living,
    Alias(Id),
    Erased,
    /// Erased, allowed again, and without an event since.
    Allowed,
    /// A restore has lost the customer, but replaying their statements may have created them again.
    Lost,
}

#[derive(Clone, Copy)]
pub(super) struct FormerAddress {
    pub was_theirs: Truth,
    /// When the person gave it up.
    pub left_at: Time,
    /// When Baton learned of that.
    pub known_at: Time,
}

impl Customer {
    pub fn was_erased(&self) -> bool {
        self.erased_at.is_some()
    }

    pub fn has_opted_in_after_erasure_since(&self, earlier: &Self) -> bool {
        self.erased_at > earlier.erased_at && !self.opt_ins.is_empty()
    }

    /// The newest statement wins, whichever arrives first.
    pub(super) fn state_address(&mut self, mailbox: Mailbox, at: Time, now: Time) -> Option<()> {
        let former = FormerAddress { was_theirs: Truth::Yes, left_at: at, known_at: now };
        if Some(at) < self.address_at {
            if self.address != Some(mailbox) {
                self.former.entry(mailbox).or_insert(FormerAddress { was_theirs: Truth::Maybe, ..former });
            }
            return Some(());
        }
        require(Some(at) >= self.address_unclear_until)?;
        self.address_at = Some(at);
        self.former.extend(self.address.replace(mailbox).map(|old| (old, former)));
        self.former.remove(&mailbox);
        Some(())
    }

    pub(super) fn has_consented(&self) -> Truth {
        Truth::any(self.opt_ins.iter().filter(|opt_in| opt_in.grant == Grant::Consent).map(|opt_in| opt_in.holds))
    }

    /// Whether the opt-out holds, and the customer has not reversed it.
    pub(super) fn is_bound_by(&self, opt_out: &OptOut) -> Truth {
        opt_out.holds & !opt_out.is_reversed_by(&self.opt_ins)
    }

    /// An opt-in without a timestamp yields to an opt-out that arrives later, whatever the timestamp of that.
    pub(super) fn receive(&mut self, mut opt_out: OptOut, now: Time) {
        if self.opt_outs.iter().any(|known| known.is_same(&opt_out) && known.holds >= opt_out.holds) {
            return;
        }
        let grant = opt_out.grant();
        let at = opt_out.at;
        let may_be_undated = |proof| matches!(proof, Proof::Live | Proof::DoubleOptIn(_) | Proof::Replayed);
        let yields = |it: &OptIn| may_be_undated(it.proof) && it.grant == grant && it.at > at;
        if let Some(yielded_at) = self.opt_ins.iter().filter(|it| yields(it)).map(|it| it.at).max() {
            if opt_out.holds.is_certain() {
                self.opt_outs = self.opt_outs_without_opt_ins();
                self.opt_ins.retain(|opt_in| !yields(opt_in) || opt_in.proof != Proof::Live);
            }
            opt_out = opt_out.through("an opt-in that arrived earlier");
            // It may count as of that opt-in, when the customer had another address, or as of its own arrival.
            self.opt_outs.extend([yielded_at, now].map(|at| OptOut { at, ..opt_out.holding(Truth::Maybe) }));
        }
        self.opt_outs.retain(|known| !known.is_same(&opt_out));
        self.opt_outs.push(opt_out);
    }

    /// The opt-outs once opt-ins are gone. One that was reversed may be gone too, or apply again.
    pub(super) fn opt_outs_without_opt_ins(&self) -> Vec<OptOut> {
        self.opt_outs.iter().map(|opt_out| opt_out.holding(self.is_bound_by(opt_out) | Truth::Maybe)).collect()
    }

    pub(super) fn absorb(&mut self, mut other: Self, now: Time) {
        if self.address.is_none() {
            self.address = other.address;
            self.address_at = other.address_at;
        }
        self.address_unclear_until = self.address_unclear_until.max(other.address_unclear_until).max(other.address_at);
        if let Some(given_up) = other.address.filter(|mailbox| Some(*mailbox) != self.address) {
            let former = FormerAddress { was_theirs: Truth::Yes, left_at: now, known_at: now };
            other.former.insert(given_up, former);
            other.forget_double_opt_ins(given_up);
        }
        for (mailbox, former) in other.former.into_iter().filter(|(mailbox, _)| Some(*mailbox) != self.address) {
            self.former.entry(mailbox).and_modify(|known| *known = known.joined(former)).or_insert(former);
        }
        self.opt_ins.extend(other.opt_ins);
        self.opt_outs.extend(other.opt_outs.into_iter().map(|opt_out| opt_out.through("a merge")));
        self.events.extend(other.events);
        self.welcomed_at = self.welcomed_at.or(other.welcomed_at);
        self.ledger.absorb(other.ledger);
    }

    /// In a merge, a double opt-in counts only for its address. It may have replaced the customer's other opt-ins.
    fn forget_double_opt_ins(&mut self, given_up: Mailbox) {
        if self.opt_ins.iter().any(|opt_in| matches!(opt_in.proof, Proof::DoubleOptIn(_))) {
            self.opt_outs = self.opt_outs_without_opt_ins();
            self.opt_ins.retain(|opt_in| opt_in.proof != Proof::DoubleOptIn(given_up));
            for opt_in in &mut self.opt_ins {
                opt_in.holds = Truth::Maybe;
            }
        }
    }
}

impl FormerAddress {
    fn joined(self, other: Self) -> Self {
        let (was_theirs, left_at) = (self.was_theirs, self.left_at).max((other.was_theirs, other.left_at));
        Self { was_theirs, left_at, known_at: self.known_at.max(other.known_at) }
    }
}
