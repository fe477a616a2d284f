//! A compiled `wait_for` step.

use std::collections::BTreeMap;

use baton_model::send::MessageStatus;
use baton_model::span::CalendarSpan;
use baton_model::text_id::SegmentId;
use baton_rules::{Expression, Rule};

use crate::journey::EventPattern;
use crate::step::{StepIndex, StepTarget};

/// Waits until the condition of a branch is met, or until the timeout.
#[derive(Debug, Clone)]
pub struct WaitForStep {
    /// What it waits for; the first that is satisfied, in this order, wins. Never empty.
    pub branches: Vec<WaitBranch>,
    /// The longest wait, counted from the deadline that ended the previous step, or else from arrival.
    pub timeout: Option<CalendarSpan>,
    /// The target after the timeout.
    pub on_timeout: StepTarget,
    /// How long the wait stays open after its timeout, for events that happened in time and arrive late.
    pub grace: Option<CalendarSpan>,
}

/// One condition that a step waits for, with its target.
#[derive(Debug, Clone)]
pub struct WaitBranch {
    /// The condition to wait for.
    pub condition: WaitCondition,
    /// Where the enrolment continues when the condition is met.
    pub then: StepTarget,
    /// Values that are computed from the event and stored in the enrolment's context, by name.
    pub capture: BTreeMap<String, Expression>,
    /// Whether a matching event ends the wait or restarts its timeout.
    pub on_repeat: OnRepeat,
    /// Whether a condition that is already true on arrival counts.
    pub edge: WaitEdge,
}

/// A condition that ends a wait.
#[derive(Debug, Clone)]
pub enum WaitCondition {
    /// An event arrives.
    Event(EventPattern),
    /// A rule holds.
    When(Rule),
    /// The message of a step reaches one of the statuses.
    Message {
        /// The message step.
        step: StepIndex,
        /// Any of these; never empty.
        statuses: Vec<MessageStatus>,
    },
    /// The customer enters a segment.
    SegmentEnters(SegmentId),
    /// The customer leaves a segment.
    SegmentExits(SegmentId),
}

/// What a matching event does to a wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum OnRepeat {
    /// It ends the wait.
    #[default]
    Advance,
    /// It restarts the timeout, and the enrolment keeps waiting. Requires `timeout`.
    Reset,
}

/// Whether a condition that is already true on arrival ends a wait.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "Edge")]
pub enum WaitEdge {
    /// It ends the wait immediately.
    #[default]
    Level,
    /// The condition must become true after the enrolment has arrived.
    New,
}
