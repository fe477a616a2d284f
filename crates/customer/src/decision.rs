//! What one command changed and what it asks of the world.

use std::ops::Range;

use baton_governance::OutboxChange;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::conversation::ConversationQueueEntry;
use baton_model::decision::DecisionRecord;
use baton_model::history::InputNumber;
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::profile::Profile;
use jiff::Timestamp;

use crate::{Answer, HistoryRow, Membership, Permitted, Seen, TimerKey};

/// The outcome of one command. Everything in it belongs to one atomic write; nothing may leave before that is durable.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// The instant it was decided at: never before the customer's previous one.
    pub at: Timestamp,
    /// What to tell whoever sent the command.
    pub answer: Answer,
    /// The sections to write again. Empty means that nothing changed at all.
    pub sections: SectionSet,
    /// The inputs to add, oldest first.
    pub history: Vec<HistoryRow>,
    /// The numbers of the inputs that are too old: remove their rows.
    pub history_removed: Range<u64>,
    /// Message ids to keep for a while, of events that are removed with this decision; oldest first.
    pub seen: Vec<Seen>,
    /// The numbers of the message ids that need not be kept any more: remove their rows.
    pub seen_removed: Vec<InputNumber>,
    /// The decision records to add, oldest first.
    pub records: Vec<DecisionRecord>,
    /// The numbers of the records that are too old: remove their rows.
    pub records_removed: Range<u64>,
    /// The sends that are too old, or too many: remove their [render inputs](crate::RenderInputs).
    pub sends_expired: Vec<SendId>,
    /// Index rows of segment members to add and remove.
    pub memberships: Vec<Membership>,
    /// Index rows of enrolments that wait for a person to add and remove.
    pub approvals: Vec<ApprovalChange>,
    /// The index row of the conversation to replace.
    pub queue: Option<Box<QueueChange>>,
    /// Index rows of addresses to add and remove.
    pub addresses: Vec<AddressChange>,
    /// Timer rows to add and remove; a fired timer is removed. Removals come first.
    pub timers: Vec<TimerChange>,
    /// Outbox rows to add and remove.
    pub outbox: Vec<OutboxChange>,
    /// The released sends whose attachments must be downloaded first.
    pub with_attachments: Vec<SendId>,
    /// What would have been rendered for the messages that a bounce or complaint stopped: store it for a retry.
    pub suppressed: Vec<Permitted>,
    /// Work on other customers to store and carry out.
    pub requests: Vec<crate::Request>,
    /// Statistics that follow from neither the records nor the state. [`Customer::facts`](crate::Customer::facts) includes them.
    pub counted: Vec<baton_stats::Fact>,
    /// Enrolments that nothing would ever wake. Always empty, unless there is a fault in Baton; counted and alarmed.
    pub wake_violations: Vec<WakeViolation>,
    /// The documents with a rule that was too expensive, such as `segment buyers`.
    pub too_expensive: Vec<String>,
    /// Steps of work it took.
    pub work: u64,
}

/// An enrolment begins or ceases to wait for a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApprovalChange {
    /// Which.
    pub enrolment: EnrolmentId,
    /// It waits now.
    pub waits: bool,
}

/// A conversation changes its place in the queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueChange {
    /// The row to remove.
    pub before: Option<ConversationQueueEntry>,
    /// The row to add.
    pub after: Option<ConversationQueueEntry>,
}

/// The customer gets or loses an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressChange {
    /// Which.
    pub address: LookupAddress,
    /// The customer has it now.
    pub has: bool,
    /// It is an email address that they have given up.
    pub is_former: bool,
}

impl AddressChange {
    /// Those from one profile to another.
    pub(crate) fn between(before: &Profile, after: &Profile) -> Vec<Self> {
        let is_same = |kind: &AddressKind| before.traits.get(kind.name()) == after.traits.get(kind.name());
        if AddressKind::ALL.iter().all(is_same) && before.former_addresses == after.former_addresses {
            return Vec::new();
        }
        let old = Self::all(before);
        let new = Self::all(after);
        let lost = old.iter().filter(|old| new.iter().all(|new| new.address != old.address)).map(|old| Self {
            address: old.address.clone(),
            has: false,
            is_former: false,
        });
        lost.chain(new.iter().filter(|new| !old.contains(new)).cloned()).collect()
    }

    /// Those from no profile to this one.
    pub fn all(profile: &Profile) -> Vec<Self> {
        let current: Vec<_> = LookupAddress::all_from_traits(&profile.traits).collect();
        let former = profile.former_emails().filter(|address| !current.contains(address)).map(|address| Self {
            address,
            has: false,
            is_former: true,
        });
        former
            .chain(current.iter().map(|address| Self { address: address.clone(), has: true, is_former: false }))
            .collect()
    }
}

/// A change of one timer row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimerChange {
    /// Adds the row.
    Arm {
        /// The instant from which the customer wants to be woken.
        due: Timestamp,
        /// Which of the customer's timers.
        timer: TimerKey,
    },
    /// Removes the row.
    Disarm {
        /// The instant under which it was armed.
        due: Timestamp,
        /// Which of the customer's timers.
        timer: TimerKey,
    },
}

/// A live enrolment without a wake source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WakeViolation {
    /// The enrolment.
    pub enrolment: EnrolmentId,
    /// Where it stands and what is missing, for reading.
    pub detail: String,
}

/// A set of sections of a customer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct SectionSet(u16);

impl SectionSet {
    /// Counters; changed by every decision that writes.
    pub const HEAD: Self = Self(1);
    /// The profile.
    pub const PROFILE: Self = Self(1 << 1);
    /// Segment memberships.
    pub const SEGMENTS: Self = Self(1 << 2);
    /// Live enrolments and run counters.
    pub const ENROLMENTS: Self = Self(1 << 3);
    /// Sends.
    pub const LEDGER: Self = Self(1 << 4);
    /// Where old rows begin.
    pub const MARKS: Self = Self(1 << 5);
    /// Armed timers.
    pub const TIMERS: Self = Self(1 << 6);
    /// Decisions that failed.
    pub const FAILURES: Self = Self(1 << 7);
    /// The incremental state of rules.
    pub const RULES: Self = Self(1 << 8);
    /// The newest event that this state accounts for.
    pub const RULES_POSITION: Self = Self(1 << 9);
    /// Other ids of the same person.
    pub const IDENTITY: Self = Self(1 << 10);
    /// The position from which a load reads inputs. The state of rules accounts for the events before it.
    pub const CHECKPOINT: Self = Self(1 << 11);
    /// Every section.
    pub const ALL: Self = Self(u16::MAX);

    /// The sections of both.
    #[must_use]
    pub fn with(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    /// The sections that are not in `other`.
    #[must_use]
    pub fn without(self, other: Self) -> Self {
        Self(self.0 & !other.0)
    }

    /// Whether all sections of `other` are in it.
    pub fn contains(self, other: Self) -> bool {
        self.0 & other.0 == other.0
    }

    /// Whether no section is in it.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }
}
