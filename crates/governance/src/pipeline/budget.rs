//! A message waits for its journey's budget. Only the cluster as a whole knows what is left of that, so an attempt finds out, and the
//! message is then held here until it is worth asking again.

use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::time::saturating_add;
use jiff::SignedDuration;

use super::Refusal;
use crate::message::OnRefusal;
use crate::world::World;

/// A message asks again after as long as it has waited so far, within these limits. Money comes back when other messages fail.
const ASK_AGAIN_MIN: SignedDuration = SignedDuration::from_mins(30);
const ASK_AGAIN_MAX: SignedDuration = SignedDuration::from_hours(24 * 7);

/// The hold of a send whose attempt has found the budget used up. It ends with the budget's period at the latest.
pub(crate) fn hold(send: &OutboundMessage, reason: Reason, world: &World<'_>) -> AttemptDeferral {
    let again = saturating_add(world.at, world.at.duration_since(send.defer_base).clamp(ASK_AGAIN_MIN, ASK_AGAIN_MAX));
    let period = world.messages.budget(&send.kind).and_then(|budget| budget.period(world.at, world.cluster_zone));
    AttemptDeferral { reason, wake: Some(period.map_or(again, |period| period.end.min(again))) }
}

/// Refuses a send for as long as that hold lasts, unless the budget has changed.
pub(super) fn refusal(send: &OutboundMessage, world: &World<'_>) -> Option<Refusal> {
    let (SendState::Deferred { reason, wake }
    | SendState::Attempting { hold: Some(AttemptDeferral { reason, wake }), .. }) = &send.state
    else {
        return None;
    };
    let lasts = reason.code == ReasonCode::Budget && wake.is_some_and(|wake| world.at < wake);
    let is_held =
        lasts && world.messages.budget(&send.kind).is_some_and(|budget| budget.exhausted_message() == reason.detail);
    is_held.then(|| Refusal { reason: reason.clone(), action: OnRefusal::Defer, wake: *wake })
}
