//! The result of one command: the rows to write, and the effects that the shard must carry out.
//!
//! An *input* is a numbered row of the customer's history, and a *send* is one message on one channel. The *outbox*
//! lists the sends that are *released*, which means ready for delivery.

use std::ops::Range;

use baton_governance::OutboxChange;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::conversation::ConversationQueueEntry;
use baton_model::customer_set::CustomerSet;
use baton_model::decision::DecisionRecord;
use baton_model::history::InputNumber;
use baton_model::ids::{EnrolmentId, SendId};
use baton_model::profile::Profile;
use jiff::Timestamp;

use crate::{CommandResponse, DedupEntry, DeliveryPermit, HistoryRow, SegmentMemberChange, TimerKey};

/// The result of one command. It is written atomically, and no response or message may leave the node before it is
/// durable.
#[derive(Debug, Clone, PartialEq)]
pub struct Decision {
    /// The instant it was decided at: never before the customer's previous one.
    pub at: Timestamp,
    /// The response for the caller.
    pub response: CommandResponse,
    /// The sections (parts of the customer's state) to write. Empty if the state is unchanged.
    pub sections: SectionSet,
    /// The inputs to add, oldest first.
    pub history: Vec<HistoryRow>,
    /// The numbers of the inputs that are too old: remove their rows.
    pub history_removed: Range<u64>,
    /// The message ids to keep for deduplication, because this decision removes their events. Oldest first.
    pub dedup_entries: Vec<DedupEntry>,
    /// The input numbers of the deduplication rows to remove.
    pub dedup_entries_removed: Vec<InputNumber>,
    /// The decision records to add, oldest first.
    pub records: Vec<DecisionRecord>,
    /// The numbers of the records that are too old: remove their rows.
    pub records_removed: Range<u64>,
    /// The sends that are too old, or too many: remove their [render inputs](crate::RenderInputs).
    pub sends_expired: Vec<SendId>,
    /// Index rows of segment members to add and remove.
    pub memberships: Vec<SegmentMemberChange>,
    /// Changes to the index of enrolments that wait for an approval.
    pub approvals: Vec<ApprovalChange>,
    /// The index row of the conversation to replace.
    pub queue: Option<Box<ConversationRowChange>>,
    /// Index rows of addresses to add and remove.
    pub addresses: Vec<AddressChange>,
    /// The lists and groups that the customer has joined or left.
    pub sets: Vec<SetChange>,
    /// Timer rows to add and remove; a fired timer is removed. Removals come first.
    pub timers: Vec<TimerChange>,
    /// Outbox rows to add and remove.
    pub outbox: Vec<OutboxChange>,
    /// The released sends whose attachments must be downloaded first.
    pub with_attachments: Vec<SendId>,
    /// What would have been rendered for the messages that a bounce or complaint stopped: store it for a retry.
    pub suppressed: Vec<DeliveryPermit>,
    /// Work on other customers to store and carry out.
    pub requests: Vec<crate::CrossCustomerRequest>,
    /// Statistics that follow from neither the records nor the state. [`Customer::facts`](crate::Customer::facts)
    /// includes them.
    pub counted: Vec<baton_stats::CounterDelta>,
    /// Enrolments that nothing would ever wake. Any entry indicates a bug, and is counted for alerting.
    pub wake_violations: Vec<WakeViolation>,
    /// The documents with a rule that was too expensive, such as `segment buyers`.
    pub too_expensive: Vec<String>,
    /// The units of work spent on evaluating rules.
    pub work: u64,
}

/// An enrolment starts or stops waiting for an approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ApprovalChange {
    /// The enrolment.
    pub enrolment: EnrolmentId,
    /// Whether it waits after the decision.
    pub is_waiting: bool,
}

/// A change of the conversation's row in the agents' queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConversationRowChange {
    /// The row to remove.
    pub before: Option<ConversationQueueEntry>,
    /// The row to add.
    pub after: Option<ConversationQueueEntry>,
}

/// The customer gets or loses an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddressChange {
    /// The address.
    pub address: LookupAddress,
    /// Whether the customer has the address after the decision.
    pub is_current: bool,
    /// Whether it is a former email address of the customer.
    pub is_former: bool,
}

impl AddressChange {
    /// Returns the index changes between two profiles.
    pub(crate) fn between(before: &Profile, after: &Profile) -> Vec<Self> {
        let is_same = |kind: &AddressKind| before.traits.get(kind.name()) == after.traits.get(kind.name());
        if AddressKind::ALL.iter().all(is_same) && before.former_addresses == after.former_addresses {
            return Vec::new();
        }
        let old = Self::all(before);
        let new = Self::all(after);
        let lost = old.iter().filter(|old| new.iter().all(|new| new.address != old.address)).map(|old| Self {
            address: old.address.clone(),
            is_current: false,
            is_former: false,
        });
        lost.chain(new.iter().filter(|new| !old.contains(new)).cloned()).collect()
    }

    /// Returns the changes that index all addresses of a profile.
    pub fn all(profile: &Profile) -> Vec<Self> {
        let current: Vec<_> = LookupAddress::all_from_traits(&profile.traits).collect();
        let former = profile.former_emails().filter(|address| !current.contains(address)).map(|address| Self {
            address,
            is_current: false,
            is_former: true,
        });
        former
            .chain(current.iter().map(|address| Self { address: address.clone(), is_current: true, is_former: false }))
            .collect()
    }
}

/// The customer joins or leaves a list or a group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetChange {
    /// The list or group.
    pub set: CustomerSet,
    /// Whether the customer belongs to it after the decision.
    pub is_member: bool,
}

impl SetChange {
    /// Returns the index changes between two profiles.
    pub fn between(before: &Profile, after: &Profile) -> Vec<Self> {
        let old = CustomerSet::all_of(before);
        let new = CustomerSet::all_of(after);
        old.symmetric_difference(&new).map(|set| Self { set: set.clone(), is_member: new.contains(set) }).collect()
    }
}

/// A change of one timer row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TimerChange {
    /// Adds the row.
    Arm {
        /// When the timer is due.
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

/// A live enrolment that no timer, event or send would ever wake.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WakeViolation {
    /// The enrolment.
    pub enrolment: EnrolmentId,
    /// The journey, the step, and a description of what is missing.
    pub detail: String,
}

/// A bit set of the sections into which a customer's stored state is divided.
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
    /// Retention marks, which map times to row numbers.
    pub const MARKS: Self = Self(1 << 5);
    /// Armed timers.
    pub const TIMERS: Self = Self(1 << 6);
    /// Decisions that failed.
    pub const FAILURES: Self = Self(1 << 7);
    /// The incremental state of rules.
    pub const RULES: Self = Self(1 << 8);
    /// The newest event that the state of rules accounts for.
    pub const RULES_POSITION: Self = Self(1 << 9);
    /// Other ids of the same person.
    pub const IDENTITY: Self = Self(1 << 10);
    /// The position from which a load reads inputs. The state of rules accounts for the events before it.
    pub const CHECKPOINT: Self = Self(1 << 11);
    /// Every section.
    pub const ALL: Self = Self(u16::MAX);

    /// Returns the union of both sets.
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
