//! Decision records: a customer's log of journey entries, exits, steps, messages and refusals, each with the checks
//! that led to it. An *enrolment* is one run through a journey, and a *send* is one message on one channel. *Documents*
//! are the journeys, policies and other definitions that users publish.
//!
//! An event that only updates the profile writes no record. Explanations and the timeline are built from these records,
//! so they show what was actually decided.

use jiff::Timestamp;

use crate::explain::RuleExplanation;
use crate::history::InputNumber;
use crate::ids::{DefinitionsVersion, EnrolmentId, SendId, Visit};
use crate::reason::Reason;
use crate::text_id::{ChannelId, JourneyId, MessageId, SegmentId, StepId};
use crate::value::Value;

/// One decision about one customer.
#[derive(Debug, Clone, PartialEq)]
pub struct DecisionRecord {
    /// The sequence number among the customer's records, from 1 and without gaps.
    pub number: u64,
    /// When the decision was made, on the clock that rules and timers use.
    pub at: Timestamp,
    /// The number of the input that triggered the decision.
    pub input: InputNumber,
    /// The kind and origin of that input.
    pub cause: DecisionCause,
    /// The documents under which it was decided.
    pub definitions_version: DefinitionsVersion,
    /// The time zone database it was decided with.
    pub tzdb_version: String,
    /// What was decided.
    pub verdict: DecisionOutcome,
    /// Each check in the order in which it was made.
    pub checks: Vec<CheckRecord>,
    /// When the next automatic action is due, unless another input arrives first.
    pub next: Option<Timestamp>,
}

/// The input that triggered a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DecisionCause {
    /// An event.
    Event(MessageId),
    /// A timer became due at that instant.
    Timer(Timestamp),
    /// The outcome of a delivery attempt arrived.
    Outcome(SendId),
    /// Delivery requested permission for an attempt.
    Permit(SendId),
    /// The operator with this name acted.
    Operator(String),
    /// The documents changed.
    Publish(DefinitionsVersion),
}

/// What was decided.
#[derive(Debug, Clone, PartialEq)]
pub enum DecisionOutcome {
    /// The customer entered a journey.
    Entered(EnrolmentRef),
    /// An entry was refused.
    EntryRefused {
        /// The journey.
        journey: JourneyId,
        /// Why the customer did not enter.
        reason: Reason,
    },
    /// An enrolment left a step for another, or for its end.
    StepLeft {
        /// The enrolment.
        enrolled: EnrolmentRef,
        /// The step it left.
        step: StepId,
        /// The number of the enrolment's visit to that step.
        visit: Visit,
        /// The next step; `None` at the end of the journey.
        to: Option<StepId>,
        /// The edge that was taken, such as `elapsed`, `timeout`, `branch 2` or `else`.
        by: String,
    },
    /// A publish moved an enrolment to newer documents.
    Followed {
        /// The enrolment.
        enrolled: EnrolmentRef,
        /// The previous version of the documents.
        from: DefinitionsVersion,
        /// The enrolment's step in the previous version.
        step: StepId,
        /// The enrolment's step in the new version.
        to: StepId,
    },
    /// An enrolment ended.
    Exited {
        /// The enrolment.
        enrolled: EnrolmentRef,
        /// The step at which the enrolment ended.
        step: Option<StepId>,
        /// Why the enrolment ended.
        reason: String,
        /// Whether the enrolment reached the journey's goal.
        goal: bool,
    },
    /// The journey's goal event occurred for the first time for this enrolment, which may already have ended.
    GoalReached {
        /// The enrolment.
        enrolled: EnrolmentRef,
        /// The value of the conversion, if the journey defines one.
        value: Option<Value>,
    },
    /// A decision was made about a send.
    Send {
        /// The send.
        send: SendId,
        /// The enrolment that created the send.
        enrolled: EnrolmentRef,
        /// The message step.
        step: StepId,
        /// The channel.
        channel: ChannelId,
        /// The outcome for the send.
        fate: SendStatusChange,
    },
    /// A message step created no send, for example because the customer is not reachable on any channel.
    NoSend {
        /// The enrolment.
        enrolled: EnrolmentRef,
        /// The message step.
        step: StepId,
        /// Why no send was created.
        reason: Reason,
    },
    /// The customer entered or left a segment.
    Segment {
        /// The segment.
        segment: SegmentId,
        /// `true` if the customer entered, `false` if they left.
        entered: bool,
    },
    /// An operator paused or resumed the customer.
    Paused {
        /// `true` for a pause, `false` for a resume.
        held: bool,
        /// The operator and their reason.
        reason: String,
    },
    /// An action was refused because it would exceed a per-customer limit.
    BoundReached {
        /// Names the limit.
        reason: Reason,
    },
}

impl DecisionOutcome {
    /// Returns the enrolment that the decision concerns, if any.
    pub fn enrolled(&self) -> Option<&EnrolmentRef> {
        match self {
            Self::Entered(enrolled)
            | Self::StepLeft { enrolled, .. }
            | Self::Followed { enrolled, .. }
            | Self::Exited { enrolled, .. }
            | Self::GoalReached { enrolled, .. }
            | Self::Send { enrolled, .. }
            | Self::NoSend { enrolled, .. } => Some(enrolled),
            Self::EntryRefused { .. } | Self::Segment { .. } | Self::Paused { .. } | Self::BoundReached { .. } => None,
        }
    }
}

/// Identifies an enrolment in a decision record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EnrolmentRef {
    /// Its id.
    pub enrolment: EnrolmentId,
    /// Its journey.
    pub journey: JourneyId,
    /// The documents that it follows.
    pub version: DefinitionsVersion,
}

/// Counters over the enrolments of a journey.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JourneyCounts {
    /// Enrolments that started.
    pub entered: u64,
    /// Messages that a provider accepted.
    pub sent: u64,
    /// Enrolments that reached the goal.
    pub goals: u64,
    /// Enrolments that ended.
    pub exited: u64,
}

impl JourneyCounts {
    /// Returns the increments for one decision, or `None` if it affects no counter.
    pub fn from_outcome(verdict: &DecisionOutcome) -> Option<Self> {
        let zero = Self::default();
        match verdict {
            DecisionOutcome::Entered(_) => Some(Self { entered: 1, ..zero }),
            DecisionOutcome::Send {
                fate: SendStatusChange::Accepted | SendStatusChange::AcceptedAfterExit, ..
            } => Some(Self { sent: 1, ..zero }),
            DecisionOutcome::GoalReached { .. } => Some(Self { goals: 1, ..zero }),
            DecisionOutcome::Exited { .. } => Some(Self { exited: 1, ..zero }),
            _ => None,
        }
    }
}

impl std::ops::AddAssign for JourneyCounts {
    fn add_assign(&mut self, other: Self) {
        let Self { entered, sent, goals, exited } = other;
        self.entered += entered;
        self.sent += sent;
        self.goals += goals;
        self.exited += exited;
    }
}

/// The outcome of a decision about a send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SendStatusChange {
    /// Every check passed, and the send is queued for delivery.
    Released,
    /// A check refused the send temporarily.
    Deferred(Reason),
    /// A check refused the send permanently.
    Dropped(Reason),
    /// The enrolment ended, or the customer opted out.
    Cancelled(Reason),
    /// It waited longer than `max_defer`.
    Expired,
    /// One delivery attempt is allowed.
    Permitted,
    /// Further attempts are suspended.
    Held(Reason),
    /// A provider accepted the send.
    Accepted,
    /// A provider accepted the send after its enrolment had ended.
    AcceptedAfterExit,
    /// A provider rejected the send permanently.
    Failed(Reason),
    /// An attempt may have been delivered.
    Unknown,
    /// Retries are exhausted.
    Dead(Reason),
    /// The step's `guard` condition was false.
    GuardFalse,
    /// Its template could not be rendered.
    RenderError(Reason),
}

/// The result of one check that contributed to a decision.
#[derive(Debug, Clone, PartialEq)]
pub struct CheckRecord {
    /// What was checked, such as `consent`, `quiet_hours`, `frequency_cap default-caps`, `entry.where`.
    pub name: String,
    /// Whether the check passed.
    pub passed: bool,
    /// Why the check failed, or the values that it saw.
    pub detail: String,
    /// The evaluation of the check's rule, if it has one.
    pub explain: Option<RuleExplanation>,
}
