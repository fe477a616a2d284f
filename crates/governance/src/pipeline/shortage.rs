//! Defers a message whose journey has used up its spending budget, or whose pool of codes is empty. Both are
//! cluster-wide state, so only a delivery attempt discovers that. The message then backs off before it tries again.

use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::time::saturating_add;
use jiff::SignedDuration;

use super::StageRefusal;
use crate::context::PolicyContext;
use crate::message::RefusalAction;

/// A message backs off for as long as it has already waited, within these limits. A retry can succeed because failed
/// messages are refunded.
const BUDGET_WAIT_MIN: SignedDuration = SignedDuration::from_mins(30);
const BUDGET_WAIT_MAX: SignedDuration = SignedDuration::from_hours(24 * 7);

/// The same for codes. These limits are shorter, because an upload wakes no customer.
const CODE_WAIT_MIN: SignedDuration = SignedDuration::from_mins(5);
const CODE_WAIT_MAX: SignedDuration = SignedDuration::from_hours(2);

/// Returns the wait for a message whose attempt found a shortage. That for a budget ends with the budget's period at
/// the latest.
pub(crate) fn backoff(send: &OutboundMessage, reason: Reason, context: &PolicyContext<'_>) -> AttemptDeferral {
    let retry_at = |min, max| saturating_add(context.at, context.at.duration_since(send.defer_base).clamp(min, max));
    if reason.code == ReasonCode::NoCode {
        return AttemptDeferral { reason, wake: Some(retry_at(CODE_WAIT_MIN, CODE_WAIT_MAX)) };
    }
    let retry_at = retry_at(BUDGET_WAIT_MIN, BUDGET_WAIT_MAX);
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
    let is_backing_off = reason.code.is_shortage() && wake.is_some_and(|wake| context.at < wake);
    // The reason's text contains the amount and period, so a different text means that the budget was changed.
    let is_same_budget =
        || context.messages.budget(&send.kind).is_some_and(|budget| budget.exhausted_message() == reason.detail);
    let must_wait = is_backing_off && (reason.code == ReasonCode::NoCode || is_same_budget());
    must_wait.then(|| StageRefusal { reason: reason.clone(), action: RefusalAction::Defer, wake: *wake })
}
