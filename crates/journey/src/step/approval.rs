//! An approval step: a person decides how the enrolment goes on.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;

use crate::binding::Binding;
use crate::step::Target;

/// Asks a person.
#[derive(Debug, Clone)]
pub struct Approval {
    /// Whom: a person or a team.
    pub who: String,
    /// What they are shown, by name.
    pub show: BTreeMap<String, Binding>,
    /// The longest wait for an answer.
    pub timeout: Option<CalendarSpan>,
    /// Where it goes after a yes.
    pub on_approve: Target,
    /// Where it goes after a no; `None` ends it: `rejected`.
    pub on_reject: Option<Target>,
    /// Where it goes without an answer; `None` ends it: `not_approved`.
    pub on_timeout: Option<Target>,
    /// Nothing else happens to the customer meanwhile.
    pub pauses_customer: bool,
    /// It is an `escalate` step, which opens the customer's conversation.
    pub is_escalation: bool,
    /// Only transactional messages go out until that is closed.
    pub pauses_messages: bool,
}
