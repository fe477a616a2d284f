//! The counters that statistics consist of: their keys, their values, and the deltas that decisions add.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::ids::DefinitionsVersion;
use baton_model::send::MessageStatus;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, MeasureId, PolicyId, SegmentId, StepId};
use baton_model::tracking::OpenedBy;
use jiff::Timestamp;

use crate::delivery::DeliveryOutcome;
use crate::evidence::{ExperimentCohort, ObservationHorizon, ParticipantStat};
use crate::histogram::BucketBound;
use crate::mailbox::MailboxProvider;

/// The owner of a set of counters, such as one version of a journey.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct StatsSubject {
    /// The journey, segment or other thing that the counters are about.
    pub scope: StatsScope,
    /// The version in which the journey last changed, a measure's edition, or 0 for a segment or a policy. For the
    /// participants of an adaptive split, it is the version of the fit (the learned weights) if that is newer, so that
    /// each fit is stored separately.
    pub version: DefinitionsVersion,
}

impl StatsSubject {
    /// A subject whose versions are counted together.
    pub fn unversioned(scope: StatsScope) -> Self {
        Self { scope, version: DefinitionsVersion(0) }
    }
}

/// What statistics are about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatsScope {
    /// The customers as a whole.
    Customers,
    /// A journey.
    Journey(JourneyId),
    /// A measure document.
    Measure(MeasureId),
    /// The membership of a segment.
    Segment(SegmentId),
    /// The trial of a policy.
    Policy(PolicyId),
    /// The recent [outcomes](crate::delivery) of a journey's messages.
    Delivery(JourneyId),
}

impl StatsScope {
    /// The journey, if it is one.
    pub fn journey(&self) -> Option<&JourneyId> {
        if let Self::Journey(journey) = self { Some(journey) } else { None }
    }
}

/// Identifies a variant of a `split` step.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct VariantRef {
    /// The step.
    pub split: StepId,
    /// The id of the variant.
    pub id: String,
}

/// Identifies one counter of a subject.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CounterKey {
    /// Restricts the counter to enrolments that got this variant. They also count under the key without a variant.
    pub variant: Option<VariantRef>,
    /// The step at which it counts, if any.
    pub step: Option<StepId>,
    /// The quantity that is counted.
    pub measure: CounterKind,
    /// Restricts the counter to customers who were in this segment at entry. They also count under the key without a
    /// segment.
    pub segment: Option<SegmentId>,
    /// The channel of the message. Unlike with variants and segments, the message does not also count under a key
    /// without a channel.
    pub channel: Option<ChannelId>,
    /// The mailbox provider of an email's recipient, for the outcomes of that email. As with the channel, the email
    /// does not also count under a key without one.
    pub mailbox: Option<MailboxProvider>,
    /// The weights under which the units of an experiment were assigned, if the subject's version does not determine
    /// them. The value of [`CounterKind::Units`] is then the sum of the chances with which the units got their arm.
    pub weighting: Option<Arc<AssignmentWeighting>>,
}

/// What the weights of an experiment depended on. Units are compared only with those of the same weighting.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum AssignmentWeighting {
    /// A split that learns or has guardrails.
    Fit {
        /// The number of the fit, or 0 for none.
        number: u32,
        /// The first of the segments by which it learns that the customer was in.
        group: Option<SegmentId>,
    },
    /// The trial of a policy.
    Trial {
        /// Its seed and goal.
        design: String,
        /// The share for which the policy is waived, in ten-thousandths.
        waived: u32,
    },
    /// The participants of one arm, for [`CounterKind::Participants`].
    Arm {
        /// The cohort within which they are compared.
        cohort: ExperimentCohort,
        /// The id of the variant, or the side of the hold-out.
        name: String,
    },
}

impl CounterKey {
    /// Returns the key for a whole subject, without a step, variant or other dimension.
    pub fn new(measure: CounterKind) -> Self {
        Self { variant: None, step: None, measure, segment: None, channel: None, mailbox: None, weighting: None }
    }
}

/// How a conversion is divided among the messages before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AttributionModel {
    /// The first message gets all of it.
    FirstTouch,
    /// The last message gets all of it.
    LastTouch,
    /// All messages get the same share.
    EqualShares,
}

impl AttributionModel {
    /// The count of one whole conversion, so that the shares of one add up exactly.
    pub const WHOLE: i64 = 1_000_000;

    /// The number of conversions that a count stands for.
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    pub fn conversions(count: i64) -> f64 {
        count as f64 / Self::WHOLE as f64
    }
}

/// The quantity that a counter counts. Reasons are fixed codes or come from documents, so their number is small.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum CounterKind {
    /// Enrolments that began.
    Entered,
    /// Entries that were refused for this reason.
    Refused(String),
    /// Enrolments that came to the step.
    Arrived,
    /// Enrolments that left the step.
    Left {
        /// The name of the branch, as in decision records.
        by: String,
        /// The next step, or `None` for the end of the journey.
        to: Option<StepId>,
    },
    /// Enrolments that ended for this reason.
    Exited(String),
    /// Enrolments that reached the goal, and what that was worth.
    Goal,
    /// Messages that reached the status.
    Message(MessageStatus),
    /// Messages that a provider may or may not have accepted.
    Unknown,
    /// Times that a message was deferred for this reason.
    Held(String),
    /// Messages that ended without being sent, for this reason.
    NotSent(String),
    /// Units (participants) of an experiment: of the key's variant, or else of the hold-out. They and their outcomes
    /// count for the day on which their observation window ends.
    Units {
        /// Whether they are in the hold-out group.
        held_out: bool,
    },
    /// The units that reached the goal, and the value of all their conversions.
    Converted {
        /// Whether they are in the hold-out group.
        held_out: bool,
    },
    /// Enrolments that are currently at the step.
    Waiting,
    /// Waiting enrolments whose step cannot be run.
    Stuck,
    /// Waiting enrolments that need a person's decision.
    Asking,
    /// Waiting enrolments that have no place yet.
    Queued,
    /// Messages that are currently deferred for this reason.
    HeldNow(String),
    /// Messages that wait for a provider.
    Underway,
    /// Messages that have run out of retries.
    Dead,
    /// Customers who were parked (suspended after failed decisions) under the subject's version.
    Parked,
    /// Customers.
    Customers,
    /// In its value, the sum over the units of an experiment of the square of each unit's total value.
    Squares {
        /// Whether they are in the hold-out group.
        held_out: bool,
    },
    /// Enrolments that left the step after a wait in this histogram bucket, and the seconds that they waited.
    Stayed(BucketBound),
    /// Messages in which that link was clicked.
    Clicked(String),
    /// Shares of conversions, of which [`AttributionModel::WHOLE`] make one, and their value.
    Credited(AttributionModel),
    /// What channels charge for the messages, in millionths.
    SendingCost,
    /// The additional cost that message steps declare, in millionths.
    StepCost,
    /// Messages that waited or were dropped because of a message of that journey.
    HeldBy(JourneyId),
    /// Observations of a measure document, and their sum.
    Observed {
        /// The value of its `by`.
        group: String,
        /// The bucket of the histogram.
        up_to: BucketBound,
    },
    /// Times that a measure document began to wait for its event.
    Started,
    /// Started waits whose event has arrived. They count for the day on which they started.
    Completed,
    /// Customers who entered a segment.
    Joined,
    /// Customers who left a segment.
    Departed,
    /// What the messages of an experiment's units cost, in millionths. Counted only for a split that adapts.
    Spent,
    /// A sum over the participants of an experiment, from which verdicts are computed.
    Participants(ObservationHorizon, ParticipantStat),
    /// Conversions that should have had a value.
    Unvalued(UnvaluedReason),
    /// Messages that a person has opened, or that only machines have.
    Opened(OpenedBy),
    /// Messages in which a machine has followed a link.
    ClickedByMachine,
    /// Messages of [`Self::NotSent`] with this reason that have been retried, or that have a [`Self::NotSentCause`].
    NotSentReplaced(String),
    /// Messages of [`Self::NotSent`] that have not been retried, and have this more exact cause than their reason.
    NotSentCause(String),
    /// Messages with this outcome, and the seconds until it was reported.
    Delivery {
        /// The provider that got them.
        provider: String,
        /// The start of the bucket of time in which it did.
        start: Timestamp,
        /// What became of them.
        outcome: DeliveryOutcome,
    },
}

/// Why a conversion has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum UnvaluedReason {
    /// The expression gives no number.
    MissingValue,
    /// There is no rate for its currency.
    UnknownCurrency,
}

impl CounterKind {
    /// Whether it counts current state, and can therefore be recounted from the customers.
    pub fn is_gauge(&self) -> bool {
        use CounterKind::{Asking, Customers, Dead, HeldNow, Parked, Queued, Stuck, Underway, Waiting};
        matches!(self, Waiting | Stuck | Asking | Queued | HeldNow(_) | Underway | Dead | Parked | Customers)
    }

    /// Whether a sum over steps would be meaningless.
    pub(crate) fn needs_step(&self) -> bool {
        matches!(self, Self::Arrived | Self::Left { .. } | Self::Stayed(_) | Self::Clicked(_))
    }

    /// Whether it belongs to the results of an experiment.
    pub fn belongs_to_experiment(&self) -> bool {
        matches!(
            self,
            Self::Units { .. } | Self::Converted { .. } | Self::Squares { .. } | Self::Spent | Self::Participants(..)
        )
    }

    /// Returns the label, if the kind has one that comes from events or messages and so has unbounded cardinality.
    pub(crate) fn label(&mut self) -> Option<&mut String> {
        match self {
            Self::Clicked(label) | Self::Observed { group: label, .. } => Some(label),
            _ => None,
        }
    }
}

/// The value of a counter, or a change to it.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CounterValue {
    /// The count. It can be negative in a delta or a partial sum.
    pub count: i64,
    /// The sum of the counted values, such as revenue.
    pub value: f64,
    /// The last customer who was counted.
    pub last_customer: Option<CustomerId>,
}

impl CounterValue {
    /// Returns a count with a value of zero.
    pub fn from_count(count: i64) -> Self {
        Self { count, ..Self::default() }
    }

    /// Adds a later amount.
    pub fn add(&mut self, more: &Self) {
        self.count = self.count.saturating_add(more.count);
        self.value = add_values(self.value, more.value);
        if more.last_customer.is_some() {
            self.last_customer.clone_from(&more.last_customer);
        }
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.count == 0 && self.value == 0.0
    }
}

/// Adds with saturation. Values come from events, and their sum must stay finite.
pub(crate) fn add_values(one: f64, other: f64) -> f64 {
    (one + other).clamp(f64::MIN, f64::MAX)
}

/// The counters of one subject.
pub type CounterMap = BTreeMap<CounterKey, CounterValue>;

/// The amount that one decision adds to one counter.
#[derive(Debug, Clone, PartialEq)]
pub struct CounterDelta {
    /// The owner of the counter.
    pub subject: StatsSubject,
    /// The instant for which it counts; `None` if only in the totals.
    pub at: Option<Timestamp>,
    /// The counter to change.
    pub key: CounterKey,
    /// The amount to add.
    pub amount: CounterValue,
}
