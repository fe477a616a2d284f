//! The compiled goal of a journey, which defines a conversion.

use std::sync::Arc;

use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::StepId;
use baton_rules::{Expression, Rule};

use crate::journey::EventPattern;
use crate::revenue::Revenue;

/// What counts as a conversion.
#[derive(Debug, Clone)]
pub struct Goal {
    /// The event or message status that reaches the goal.
    pub trigger: GoalTrigger,
    /// How long after entry the goal counts, even if the enrolment has ended. With `None`, it counts only while the
    /// enrolment is active.
    pub within: Option<CalendarSpan>,
    /// Computes the value of a conversion.
    pub value: Option<Expression>,
    /// The `Revenue` document that supplies the event and the value, if the goal uses it.
    pub revenue: Option<Arc<Revenue>>,
    /// The metric that experiments compare.
    pub outcome: GoalMetric,
}

/// The event or message status that reaches a goal.
#[derive(Debug, Clone)]
pub enum GoalTrigger {
    /// An event.
    Event(Box<EventPattern>),
    /// A report about a message of the enrolment.
    Status {
        /// The reported status.
        status: MessageStatus,
        /// The only step whose messages count, if there is one.
        step: Option<StepId>,
    },
}

/// What the experiments of a journey compare.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Outcome")]
pub enum GoalMetric {
    /// The share of participants who reach the goal.
    #[default]
    Conversion,
    /// The total `value` per participant, such as revenue per customer. All conversions within the window count.
    Value,
}

impl Goal {
    /// The name of its event, or its status.
    pub fn name(&self) -> String {
        match &self.trigger {
            GoalTrigger::Event(pattern) => pattern.event.to_string(),
            GoalTrigger::Status { status, step: None, .. } => format!("message {}", status.name()),
            GoalTrigger::Status { status, step: Some(step), .. } => format!("{step} {}", status.name()),
        }
    }

    /// The rule that its event must match.
    pub fn filter(&self) -> Option<&Rule> {
        if let GoalTrigger::Event(pattern) = &self.trigger { pattern.filter.as_ref() } else { None }
    }

    /// Whether an event counts only for the entry with the same key.
    pub fn matches_key(&self) -> bool {
        matches!(&self.trigger, GoalTrigger::Event(pattern) if pattern.match_key)
    }

    /// Whether its rule or its value reads the enrolment's context.
    pub fn reads_context(&self) -> bool {
        self.filter().is_some_and(|filter| filter.reads().context)
            || self.value.as_ref().is_some_and(|value| value.reads().context)
    }
}
