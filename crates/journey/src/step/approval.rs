//! A compiled `approval` or `escalate` step, in which a person decides how the enrolment continues.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;

use crate::binding::ValueBinding;
use crate::step::StepTarget;

/// Waits for a person's decision.
#[derive(Debug, Clone)]
pub struct ApprovalStep {
    /// The person or team that the request is assigned to.
    pub assignee: String,
    /// The values to show with the request, by name.
    pub show: BTreeMap<String, ValueBinding>,
    /// The longest wait for a decision.
    pub timeout: Option<CalendarSpan>,
    /// The target after an approval.
    pub on_approve: StepTarget,
    /// The target after a rejection. `None` ends the enrolment with the reason `rejected`.
    pub on_reject: Option<StepTarget>,
    /// The target after the timeout. `None` ends the enrolment with the reason `not_approved`.
    pub on_timeout: Option<StepTarget>,
    /// Whether all of the customer's journeys and messages are paused while the request is open.
    pub pauses_customer: bool,
    /// It is an `escalate` step, which opens the customer's conversation.
    pub is_escalation: bool,
    /// Whether only transactional messages are sent until the conversation is closed.
    pub pauses_messages: bool,
}
