//! Defers a message whose journey has used up its spending budget. The balance is cluster-wide state, so only a
//! delivery attempt discovers that. The message then backs off before it tries again.

use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::time::saturating_add;
use jiff::SignedDuration;

use super::StageRefusal;
use crate::context::PolicyContext;
use crate::message::RefusalAction;

/// A message backs off for as long as it has already waited, within these limits. A retry can succeed because failed
/// messages are refunded.
const RETRY_WAIT_MIN: SignedDuration = SignedDuration::from_mins(30);
const RETRY_WAIT_MAX: SignedDuration = SignedDuration::from_hours(24 * 7);

/// Returns the wait for a message whose attempt found the budget used up. It ends with the budget's period at the
/// latest.
pub(crate) fn backoff(send: &OutboundMessage, reason: Reason, context: &PolicyContext<'_>) -> AttemptDeferral {
    let retry_at =
        saturating_add(context.at, context.at.duration_since(send.defer_base).clamp(RETRY_WAIT_MIN, RETRY_WAIT_MAX));
    let period = context.messages.budget(&send.kind).and_then(|budget| budget.period(context.at, context.cluster_zone));
    AttemptDeferral { reason, wake: Some(period.map_or(retry_at, |period| period.end.min(retry_at))) }
}

/// Refuses a message until its [`backoff`] ends, unless the budget has been changed.
pub(super) fn refusal(send: &OutboundMessage, context: &PolicyContext<'_>) -> Option<StageRefusal> {
    let (SendState::Deferred { reason, wake }
    | SendState::Attempting { hold: Some(AttemptDeferral { reason, wake }), .. }) = &send.state
    else {
        return None;
    };
    let is_backing_off = reason.code == ReasonCode::Budget && wake.is_some_and(|wake| context.at < wake);
    // The reason's text contains the amount and period, so a different text means that the budget was changed.
    let must_wait = is_backing_off
        && context.messages.budget(&send.kind).is_some_and(|budget| budget.exhausted_message() == reason.detail);
    must_wait.then(|| StageRefusal { reason: reason.clone(), action: RefusalAction::Defer, wake: *wake })
}
