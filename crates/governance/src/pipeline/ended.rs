//! Pipeline stage 2: a message that already has a final state, such as accepted or dropped, is not decided again.

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};

use super::{SendCandidate, StageRefusal, passed, refused};
use crate::message::RefusalAction;

const NAME: &str = "ended";

/// Refuses the candidate if the customer's ledger has it in a final state.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let stored = candidate.ledger.get(candidate.send.id);
    if stored.is_none_or(|send| !send.is_final()) {
        checks.push(passed(NAME, ""));
        return None;
    }
    checks.push(refused(NAME, "the message already has a final state"));
    let reason = Reason::new(ReasonCode::Internal, "the message already has a final state");
    Some(StageRefusal { reason, action: RefusalAction::Drop, wake: None })
}
