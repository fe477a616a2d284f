//! Finds the journeys whose messages block another journey's message. This is only reported, and no decision depends on
//! it.

use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use baton_model::text_id::JourneyId;

use super::{SendCandidate, caps, spacing};
use crate::context::PolicyContext;
use crate::ledger::SendLedger;

/// Returns the other journeys whose messages have just caused a frequency cap or a gap to defer or drop `send`. Returns
/// none if a cap or a gap already blocked it in its previous state, `before`.
pub(crate) fn blockers(
    send: &OutboundMessage,
    before: Option<&SendState>,
    ledger: &SendLedger,
    context: &PolicyContext<'_>,
) -> Vec<JourneyId> {
    let cause = |state: &SendState| {
        let code = state.reason()?.code;
        matches!(code, ReasonCode::FrequencyCap | ReasonCode::Outranked | ReasonCode::MinGap).then_some(code)
    };
    let code = cause(&send.state).filter(|_| before.and_then(cause).is_none());
    let Some((code, message)) = code.and_then(|code| Some((code, context.message(send)?))) else { return Vec::new() };
    let candidate = SendCandidate { send, message: &message, ledger, context };
    let mut journeys =
        if code == ReasonCode::MinGap { spacing::blockers(&candidate) } else { caps::blockers(&candidate) };
    journeys.retain(|journey| *journey != send.kind.journey);
    journeys.sort();
    journeys.dedup();
    journeys
}
