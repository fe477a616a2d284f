//! One run of a customer through a journey.

use std::sync::Arc;

use baton_governance::EnrolmentData;
use baton_model::history::StoredEvent;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Run, Visit};
use baton_model::small_map::SmallMap;
use baton_model::text_id::{CorrelationKey, JourneyId, StepId};
use baton_model::value::EncodedFields;
use jiff::Timestamp;

use crate::WaitState;

/// A live enrolment. It names its journey, version and step, and never copies them.
#[derive(Debug, Clone, PartialEq)]
pub struct Enrolment {
    /// The id, fixed at entry.
    pub id: EnrolmentId,
    /// The journey.
    pub journey: JourneyId,
    /// The version it runs on.
    pub version: DefinitionsVersion,
    /// The correlation key, which distinguishes concurrent enrolments in the journey.
    pub key: Option<CorrelationKey>,
    /// The number of this entry, counted per journey and key.
    pub run: Run,
    /// When it entered.
    pub entered_at: Timestamp,
    /// When `limits.max_age` ends it.
    pub expires_at: Option<Timestamp>,
    /// The event that started it, or replaced its context since.
    pub event: Arc<StoredEvent>,
    /// The event's properties plus the values that steps have captured. `None` until a step captures one.
    pub context: Option<EncodedFields>,
    /// Its current step and wait.
    pub position: StepPosition,
    /// How often it has visited each step.
    pub visits: SmallMap<StepId, Visit>,
    /// When time alone can next change the value of an exit rule.
    pub exit_flip: Option<Timestamp>,
    /// Whether it has reached the journey's goal.
    pub goal_reached: bool,
    /// The transition that it chose while paused, which is carried out when the pause ends.
    pub paused_departure: Option<StepDeparture>,
}

/// An enrolment's current step, and its progress there.
#[derive(Debug, Clone, PartialEq)]
pub struct StepPosition {
    /// The step.
    pub step: StepId,
    /// The number of this visit to the step.
    pub visit: Visit,
    /// When the enrolment arrived at the step.
    pub entered_at: Timestamp,
    /// The instant from which the step's deadlines count: the deadline that ended the previous step, or else
    /// [`StepPosition::entered_at`].
    pub base: Timestamp,
    /// How often the step has been retried on this visit.
    pub tries: u32,
    /// What it waits for.
    pub waiting: WaitState,
}

/// A transition out of a step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StepDeparture {
    /// The step to go to; `None` is the end of the journey.
    pub to: Option<StepId>,
    /// The label of the edge for the decision record, such as `elapsed`, `timeout` or `branch 2`.
    pub edge: String,
    /// The instant from which the next step's deadlines count.
    pub base: Timestamp,
}

impl Enrolment {
    /// What rules and templates call `context`.
    pub fn context(&self) -> &EncodedFields {
        self.context.as_ref().unwrap_or(&self.event.properties)
    }

    /// Returns the event and context that its messages are rendered from.
    pub fn render_data(&self) -> EnrolmentData {
        EnrolmentData { event: Arc::clone(&self.event), context: self.context.clone() }
    }
}
