//! Computes when a send (one message to one customer on one channel) expires. It may wait for at most its journey's
//! `max_defer`.

use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use jiff::Timestamp;

use super::attempts::{self, RepeatPolicy};
use crate::context::PolicyContext;
use crate::message::MessageSpec;

/// Returns the last instant at which the send may still be attempted.
pub(crate) fn deadline(send: &OutboundMessage, message: &MessageSpec<'_>, context: &PolicyContext<'_>) -> Timestamp {
    message.max_defer.after(send.defer_base, context.zone_for(message))
}

/// Returns when a deferred or suspended send expires, or `None` if it is not waiting or is paused.
pub fn expires_at(send: &OutboundMessage, context: &PolicyContext<'_>) -> Option<Timestamp> {
    let waits = matches!(send.state, SendState::Deferred { .. } | SendState::Attempting { hold: Some(_), .. });
    let message = context.message(send).filter(|_| waits && !is_paused(&send.state))?;
    Some(deadline(send, &message, context))
}

/// Returns the last instant at which a send in the outbox (the delivery queue) may begin an attempt. Returns `None` if
/// it is not in the outbox, or its attempt must not be repeated.
pub fn permit_deadline(send: &OutboundMessage, context: &PolicyContext<'_>) -> Option<Timestamp> {
    let in_outbox = matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. });
    let may_attempt =
        attempts::current(send).is_none_or(|attempts| RepeatPolicy::for_send(send, context).allows(&attempts));
    Some(deadline(send, &context.message(send).filter(|_| in_outbox && may_attempt)?, context))
}

/// Returns whether the send waits because its customer, journey or channel is paused. A paused send does not expire,
/// and its `max_defer` starts again on resume.
pub(super) fn is_paused(state: &SendState) -> bool {
    let reason = match state {
        SendState::Deferred { reason, .. } => Some(reason),
        SendState::Attempting { hold: Some(hold), .. } => Some(&hold.reason),
        _ => None,
    };
    reason.is_some_and(|reason| reason.code == ReasonCode::Paused)
}
