//! Opt-ins and opt-outs, and the order of their times.

use super::Truth;
use crate::operation::{Id, Mailbox};

/// A moment in a script. No two steps have the same time, so there are no ties.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Time {
    step: usize,
    /// For the timestamp of a late event, which is just before `step`, the step that sent it.
    sent_in: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Withdrawal,
    Unsubscribe,
    Stop,
    Complaint,
    Bounce,
    Manual,
    /// An entry that lists the opt-out of an erased customer for their address.
    Erasure,
    /// A person's opt-out that stems from an entry of the list, so that a lift may end it.
    Inherited,
}

#[derive(Debug, Clone)]
pub(crate) struct OptOut {
    pub cause: Cause,
    pub at: Time,
    pub holds: Truth,
    /// The step in which it arrived.
    pub step: usize,
    /// The step in which it reached an address, if that was later.
    pub listed_in: Option<usize>,
    /// The customer whose own opt-out an entry of the list is.
    pub author: Option<Id>,
    /// Whether it refuses a consent that the customer has never given.
    pub is_unticked: Truth,
    /// Whether it came as an event, whose replay after a restore creates its customer again.
    pub is_event: bool,
    /// Whether it stems from an entry of an address that an erased person had, so that what ends that may end it.
    pub is_linked: bool,
    /// What it has been through since. This explains a verdict, and changes none.
    pub via: Vec<&'static str>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct OptIn {
    pub grant: Grant,
    pub proof: Proof,
    pub author: Id,
    /// Whether it reverses the opt-outs that others have made at the customer's address.
    pub is_proven: Truth,
    pub at: Time,
    pub holds: Truth,
    /// The step in which it arrived.
    pub step: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Grant {
    Consent,
    Subscription,
}

/// See "What reverses an opt-out" in `docs/guides/suppression-list.md`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Proof {
    /// An event without a timestamp.
    Live,
    Dated,
    DoubleOptIn(Mailbox),
    /// An event without a timestamp that a restore has replayed, which may have given it one.
    Replayed,
    JourneyStep,
    Import,
}

impl Time {
    pub fn of_step(step: usize) -> Self {
        Self { step, sent_in: usize::MAX }
    }

    pub fn just_before(step: usize, sent_in: usize) -> Self {
        Self { step, sent_in }
    }
}

impl Cause {
    /// Whether an entry stops all messages to its address, and not only optional ones.
    pub fn is_ban(self) -> bool {
        matches!(self, Self::Stop | Self::Complaint | Self::Bounce | Self::Manual)
    }
}

impl OptOut {
    pub fn is_same(&self, other: &Self) -> bool {
        (self.cause, self.at, self.step) == (other.cause, other.at, other.step)
    }

    pub fn holding(&self, holds: Truth) -> Self {
        Self { holds, ..self.clone() }
    }

    pub fn through(mut self, what: &'static str) -> Self {
        if !self.via.contains(&what) {
            self.via.push(what);
        }
        self
    }

    /// Whether one of the opt-ins is a newer act of the recipient that undoes this.
    pub fn is_reversed_by(&self, opt_ins: &[OptIn]) -> Truth {
        let newer = opt_ins.iter().filter(|opt_in| opt_in.at > self.at && opt_in.proof != Proof::Import);
        Truth::any(newer.map(|opt_in| match opt_in.grant {
            grant if grant == self.grant() => opt_in.holds,
            Grant::Consent if self.cause == Cause::Erasure => opt_in.holds & Truth::Maybe,
            _ => Truth::No,
        }))
    }

    /// What it takes away.
    pub fn grant(&self) -> Grant {
        if self.cause == Cause::Withdrawal { Grant::Consent } else { Grant::Subscription }
    }
}

impl Grant {
    pub const BOTH: &[Self] = &[Self::Consent, Self::Subscription];
}
