//! Handles *overdue* sends (outbound messages). A cluster that was restored from a backup catches up on the time since
//! then, and reaches messages that the lost cluster would already have attempted.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::ids::SendId;
use baton_model::send::{OutboundMessage, SendState};
use baton_rules::DecisionBudget;

use super::permit::{PermitVerdict, StepValues, permit};
use super::transition::transition;
use crate::context::PolicyContext;
use crate::enrolment_data::EnrolmentData;
use crate::ledger::{DetachedSend, SendLedger};
use crate::send_decision::SendDecision;

/// Runs the checks that precede an attempt, so that a send which would have been refused at the time is refused.
///
/// If the send passes and `should_drop` is set, it ends as unknown, because the lost cluster has probably delivered it.
/// Otherwise it stays in the outbox (the delivery queue), to be rendered from `enrolment_data`, and there is no
/// decision to return.
pub fn resolve_overdue(
    id: SendId,
    should_drop: bool,
    enrolment_data: Option<EnrolmentData>,
    ledger: &mut Arc<SendLedger>,
    context: &PolicyContext<'_>,
    budget: &mut DecisionBudget,
) -> Option<SendDecision> {
    let send = ledger.get(id)?;
    // Check a copy of the ledger, because a granted permit would count as an attempt.
    let mut checked = Arc::clone(ledger);
    let values = StepValues { context: enrolment_data.as_ref().map(EnrolmentData::context), ..StepValues::default() };
    let permit = permit(id, values, &mut checked, context, budget);
    if !matches!(permit.verdict, PermitVerdict::Granted { .. }) {
        *ledger = checked;
        return permit.decision;
    }
    if !should_drop {
        Arc::make_mut(ledger).put_detached(send, DetachedSend { origin: id, enrolment_data });
        return None;
    }
    let detail =
        "dropped after a restore: it was due before the failure, so the lost cluster may have sent it".to_owned();
    let check = CheckRecord { name: "catch_up".to_owned(), passed: false, detail, explain: None };
    let before = send.state.clone();
    let send = OutboundMessage { state: SendState::Unknown { at: context.at, given_up: false }, ..send };
    Some(transition(send, Some(&before), vec![check], ledger, context))
}
