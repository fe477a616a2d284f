//! What is counted.

use std::collections::BTreeMap;

use baton_model::ids::DefinitionsVersion;
use baton_model::send::MessageStatus;
use baton_model::text_id::{CustomerId, JourneyId, StepId};
use jiff::Timestamp;

/// Whose figures.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// `None` for what is counted of customers.
    pub journey: Option<JourneyId>,
    /// The version since which the journey has been as it is.
    pub version: DefinitionsVersion,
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
    /// Units of an experiment: of the figure's variant, or else of the hold-out.
    Units {
        /// They were kept out.
        held_out: bool,
    },
    /// Those of them that reached the goal.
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
}

impl Measure {
    /// Whether it counts what holds at the moment, and so can be counted again from the customers.
    pub fn is_gauge(&self) -> bool {
        use Measure::{Asking, Customers, Dead, HeldNow, Parked, Stuck, Underway, Waiting};
        matches!(self, Waiting | Stuck | Asking | HeldNow(_) | Underway | Dead | Parked | Customers)
    }

    /// Whether it says nothing once it is summed over steps.
    pub(crate) fn needs_step(&self) -> bool {
        matches!(self, Self::Arrived | Self::Left { .. })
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
