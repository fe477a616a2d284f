//! What is counted.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_model::send::MessageStatus;
use baton_model::text_id::{ChannelId, CustomerId, JourneyId, MeasureId, PolicyId, SegmentId, StepId};
use jiff::Timestamp;

use crate::evidence::{Cohort, Horizon, Statistic};
use crate::histogram::Bound;

/// Whose figures.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// What is counted.
    pub scope: Scope,
    /// The version since which the journey has been as it is; a measure's edition; 0 for a segment or a policy. For the participants of a
    /// split that adapts, it is that of the fit if that is newer, so that each fit has pages of its own.
    pub version: DefinitionsVersion,
}

impl Subject {
    /// A subject whose versions are counted together.
    pub fn unversioned(scope: Scope) -> Self {
        Self { scope, version: DefinitionsVersion(0) }
    }
}

/// What statistics are about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// The customers as a whole.
    Customers,
    /// A journey.
    Journey(JourneyId),
    /// A `Measure` document.
    Measure(MeasureId),
    /// The membership of a segment.
    Segment(SegmentId),
    /// The trial of a policy.
    Policy(PolicyId),
}

impl Scope {
    /// The journey, if it is one.
    pub fn journey(&self) -> Option<&JourneyId> {
        if let Self::Journey(journey) = self { Some(journey) } else { None }
    }
}

/// A way of a `split` step.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Variant {
    /// The step.
    pub split: StepId,
    /// The id of the variant.
    pub id: String,
}

/// One number of a subject.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Figure {
    /// Only of enrolments that were given this variant. They are also in the figure without one.
    pub variant: Option<Variant>,
    /// Where.
    pub step: Option<StepId>,
    /// What.
    pub measure: Measure,
    /// Only of customers who were in this segment at entry. They are also in the figure without one.
    pub segment: Option<SegmentId>,
    /// The channel of the message. Unlike variants and segments, it divides a figure without repeating it.
    pub channel: Option<ChannelId>,
    /// The weights under which the units of an experiment were assigned, if the subject's version does not determine them. The value
    /// of [`Measure::Units`] is then the sum of the chances with which the units got their arm.
    pub weighting: Option<Arc<Weighting>>,
}

/// What the weights of an experiment depended on. Units are compared only with those of the same weighting.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weighting {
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
    /// The participants of one arm, for [`Measure::Participants`].
    Arm {
        /// Whom they are compared with.
        cohort: Cohort,
        /// The id of the variant, or the side of the hold-out.
        name: String,
    },
}

impl Figure {
    /// The figure of a whole subject.
    pub fn of(measure: Measure) -> Self {
        Self { variant: None, step: None, measure, segment: None, channel: None, weighting: None }
    }
}

/// How a conversion is divided among the messages before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Attribution {
    /// The first message gets all of it.
    FirstTouch,
    /// The last message gets all of it.
    LastTouch,
    /// All messages get the same share.
    EqualShares,
}

impl Attribution {
    /// The count of one whole conversion, so that the shares of one add up exactly.
    pub const WHOLE: i64 = 1_000_000;

    /// The number of conversions that a count stands for.
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    pub fn conversions(count: i64) -> f64 {
        count as f64 / Self::WHOLE as f64
    }
}

/// What a figure counts. Reasons are stable words or come from documents, so there are few.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    /// Enrolments that began.
    Entered,
    /// Entries that were refused.
    Refused(String),
    /// Enrolments that came to the step.
    Arrived,
    /// Enrolments that left the step.
    Left {
        /// By which way, as decision records call it.
        by: String,
        /// For which step; `None` is the end.
        to: Option<StepId>,
    },
    /// Enrolments that ended.
    Exited(String),
    /// Enrolments that reached the goal, and what that was worth.
    Goal,
    /// Messages that reached the status.
    Message(MessageStatus),
    /// Messages that a provider may or may not have accepted.
    Unknown,
    /// Times that a message began to wait for that reason.
    Held(String),
    /// Messages that ended without going out.
    NotSent(String),
    /// Units of an experiment: of the figure's variant, or else of the hold-out. They and their outcomes count for the day on which their
    /// observation window ends.
    Units {
        /// They were kept out.
        held_out: bool,
    },
    /// Those of them that reached the goal, and the value of all their conversions.
    Converted {
        /// They were kept out.
        held_out: bool,
    },
    /// Enrolments that stand on the step.
    Waiting,
    /// Those of them whose step cannot be run.
    Stuck,
    /// Those of them that wait for a person.
    Asking,
    /// Messages that wait for that reason.
    HeldNow(String),
    /// Messages that wait for a provider.
    Underway,
    /// Dead letters.
    Dead,
    /// Customers who were parked under the subject's version.
    Parked,
    /// Customers.
    Customers,
    /// In its value, the sum over the units of an experiment of the square of each unit's total value.
    Squares {
        /// They were kept out.
        held_out: bool,
    },
    /// Enrolments that left the step after waiting for at most so long, and the seconds that they waited.
    Stayed(Bound),
    /// Messages in which that link was clicked.
    Clicked(String),
    /// Shares of conversions, of which [`Attribution::WHOLE`] make one, and their value.
    Credited(Attribution),
    /// What channels charge for the messages, in millionths.
    SendingCost,
    /// What message steps say that their messages cost beyond that, in millionths.
    StepCost,
    /// Messages that waited or were dropped because of a message of that journey.
    HeldBy(JourneyId),
    /// Observations of a `Measure` document, and their sum.
    Observed {
        /// The value of its `by`.
        group: String,
        /// The bucket of the histogram.
        up_to: Bound,
    },
    /// Times that a `Measure` document began to wait for its event.
    Started,
    /// Those of them that have been followed by the event. They count for the day on which they started.
    Completed,
    /// Customers who entered a segment.
    Joined,
    /// Customers who left a segment.
    Departed,
    /// What the messages of an experiment's units cost, in millionths. Counted only for a split that adapts.
    Spent,
    /// What verdicts are drawn from.
    Participants(Horizon, Statistic),
    /// Conversions that should have had a value.
    Unvalued(Unvalued),
}

/// Why a conversion has no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unvalued {
    /// The expression gives no number.
    MissingValue,
    /// There is no rate for its currency.
    UnknownCurrency,
}

impl Measure {
    /// Whether it counts what holds at the moment, and so can be counted again from the customers.
    pub fn is_gauge(&self) -> bool {
        use Measure::{Asking, Customers, Dead, HeldNow, Parked, Stuck, Underway, Waiting};
        matches!(self, Waiting | Stuck | Asking | HeldNow(_) | Underway | Dead | Parked | Customers)
    }

    /// Whether it says nothing once it is summed over steps.
    pub(crate) fn needs_step(&self) -> bool {
        matches!(self, Self::Arrived | Self::Left { .. } | Self::Stayed(_) | Self::Clicked(_))
    }

    /// Whether it belongs to the results of an experiment.
    pub fn is_of_experiment(&self) -> bool {
        matches!(
            self,
            Self::Units { .. } | Self::Converted { .. } | Self::Squares { .. } | Self::Spent | Self::Participants(..)
        )
    }

    /// Its text that comes from events or messages, and so may have any number of values.
    pub(crate) fn label(&mut self) -> Option<&mut String> {
        match self {
            Self::Clicked(label) | Self::Observed { group: label, .. } => Some(label),
            _ => None,
        }
    }
}

/// How many.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Amount {
    /// May be negative in a part.
    pub count: i64,
    /// What they are worth.
    pub value: f64,
    /// The last customer who was counted.
    pub last: Option<CustomerId>,
}

impl Amount {
    /// So many, of no value.
    pub fn of(count: i64) -> Self {
        Self { count, ..Self::default() }
    }

    /// Adds a later one.
    pub fn add(&mut self, more: &Self) {
        self.count = self.count.saturating_add(more.count);
        self.value = add_values(self.value, more.value);
        if more.last.is_some() {
            self.last.clone_from(&more.last);
        }
    }

    pub(crate) fn is_nothing(&self) -> bool {
        self.count == 0 && self.value == 0.0
    }
}

/// Values come from events: no sum of them becomes infinite.
pub(crate) fn add_values(one: f64, other: f64) -> f64 {
    (one + other).clamp(f64::MIN, f64::MAX)
}

/// The figures of one subject.
pub type Counts = BTreeMap<Figure, Amount>;

/// What one decision adds to one figure.
#[derive(Debug, Clone, PartialEq)]
pub struct Fact {
    /// Whose.
    pub subject: Subject,
    /// The instant for which it counts; `None` if only in the totals.
    pub at: Option<Timestamp>,
    /// Which.
    pub figure: Figure,
    /// How much.
    pub amount: Amount,
}

impl Fact {
    /// The fact as nodes of that format can store it, if they can.
    pub fn in_format(mut self, format: DataFormat) -> Option<Self> {
        use Measure::{Clicked, Credited, HeldBy, SendingCost, Squares, Stayed, StepCost};
        if format < DataFormat::REVENUE && matches!(self.figure.measure, Measure::Unvalued(_)) {
            return None;
        }
        if format >= DataFormat::ANALYTICS {
            return Some(self);
        }
        let is_newer = matches!(self.subject.scope, Scope::Measure(_) | Scope::Segment(_))
            || self.figure.segment.is_some()
            || matches!(
                self.figure.measure,
                Squares { .. } | Stayed(_) | Clicked(_) | Credited(_) | HeldBy(_) | SendingCost | StepCost
            );
        self.figure.channel = None;
        (!is_newer).then_some(self)
    }
}
