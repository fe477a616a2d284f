//! `ticket`: whether support tickets are open.

use std::fmt;

use baton_model::value::Value;

use super::condition::RuleEvaluator;
use crate::outcome::RuleOutcome;
use crate::trace::EvaluationTrace;

/// Requires that a ticket with one of these severities is open or, if `open` is false, that none is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TicketCondition {
    pub(super) open: bool,
    /// If empty, any severity counts.
    pub(super) severities: Vec<String>,
}

impl RuleEvaluator<'_, '_> {
    /// Evaluates the condition against the customer's open tickets.
    pub(super) fn ticket<T: EvaluationTrace>(&mut self, ticket: &TicketCondition, trace: &mut T) -> RuleOutcome {
        let tickets = &self.facts.profile.tickets;
        if !self.budget.charge((tickets.len() * (1 + ticket.severities.len())) as u64) {
            return RuleOutcome::steady(false);
        }
        let counts = |severity: &String| ticket.severities.is_empty() || ticket.severities.contains(severity);
        let open: Vec<_> = tickets.iter().filter(|(_, open)| counts(&open.severity)).map(|(id, _)| id).collect();
        trace.operand("open", || Value::List(open.iter().map(|id| id.as_str().into()).collect()));
        RuleOutcome::steady(open.is_empty() != ticket.open)
    }
}

impl fmt::Display for TicketCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.open { "open" } else { "none open" })?;
        if !self.severities.is_empty() {
            write!(f, " of severity {}", self.severities.join(" or "))?;
        }
        Ok(())
    }
}
