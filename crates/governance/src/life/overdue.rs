//! Overdue: a restored cluster catches up, and reaches the instant at which a send would have been attempted.

use std::sync::Arc;

use baton_model::decision::CheckRecord;
use baton_model::ids::SendId;
use baton_model::send::{OutboundMessage, SendState};
use baton_rules::DecisionBudget;

use super::permit::{PermitAnswer, StepValues, permit};
use super::transition::transition;
use crate::carried::Carried;
use crate::decided::Decided;
use crate::ledger::{Ledger, Resend};
use crate::world::World;

/// Runs the checks of a permit, so that a send which would have been refused then is refused.
///
/// A send that passes is either dropped or kept. A dropped one ends as unknown, because the lost cluster has probably delivered it. A kept
/// one stays in the outbox with the values that it has now.
pub fn overdue(
    id: SendId,
    drop: bool,
    carried: Option<Carried>,
    ledger: &mut Arc<Ledger>,
    world: &World<'_>,
    budget: &mut DecisionBudget,
) -> Option<Decided> {
    let send = ledger.get(id)?;
    let mut checked = Arc::clone(ledger);
    let values = StepValues { context: carried.as_ref().map(Carried::context), ..StepValues::default() };
    let permit = permit(id, values, &mut checked, world, budget);
    if !matches!(permit.answer, PermitAnswer::Granted { .. }) {
        *ledger = checked;
        return permit.decided;
    }
    if !drop {
        Arc::make_mut(ledger).put_resend(send, Resend { of: id, carried });
        return None;
    }
    let detail =
        "dropped after a restore: it was due before the failure, so the lost cluster may have sent it".to_owned();
    let check = CheckRecord { name: "catch_up".to_owned(), passed: false, detail, explain: None };
    let before = send.state.clone();
    let send = OutboundMessage { state: SendState::Unknown { at: world.at, given_up: false }, ..send };
    Some(transition(send, Some(&before), vec![check], ledger, world))
}
