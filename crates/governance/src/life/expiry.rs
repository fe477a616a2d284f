//! Expiry: a send waits no longer than `max_defer`.

use baton_model::reason::ReasonCode;
use baton_model::send::{OutboundMessage, SendState};
use jiff::Timestamp;

use super::attempts::{self, Repeats};
use crate::message::Message;
use crate::world::World;

/// The last instant at which the send may still go out.
pub(crate) fn deadline(send: &OutboundMessage, message: &Message<'_>, world: &World<'_>) -> Timestamp {
    message.max_defer.after(send.defer_base, world.zone_of(message))
}

/// When a send has waited for too long; `None` for one that does not wait, or whose time stands still.
pub fn expires_at(send: &OutboundMessage, world: &World<'_>) -> Option<Timestamp> {
    let waits = matches!(send.state, SendState::Deferred { .. } | SendState::Attempting { hold: Some(_), .. });
    let message = world.message(send).filter(|_| waits && !is_paused(&send.state))?;
    Some(deadline(send, &message, world))
}

/// The last instant at which a send that is in the outbox gets a permit; `None` for any other, and for one whose attempt is never repeated.
pub fn permit_deadline(send: &OutboundMessage, world: &World<'_>) -> Option<Timestamp> {
    let in_outbox = matches!(send.state, SendState::Released { .. } | SendState::Attempting { hold: None, .. });
    let may_attempt = attempts::made(send).is_none_or(|attempts| Repeats::of(send, world).allows(&attempts));
    Some(deadline(send, &world.message(send).filter(|_| in_outbox && may_attempt)?, world))
}

/// Whether a person's pause holds the send. Its time to wait stands still; at resume it starts anew.
pub(super) fn is_paused(state: &SendState) -> bool {
    let reason = match state {
        SendState::Deferred { reason, .. } => Some(reason),
        SendState::Attempting { hold: Some(hold), .. } => Some(&hold.reason),
        _ => None,
    };
    reason.is_some_and(|reason| reason.code == ReasonCode::Paused)
}
