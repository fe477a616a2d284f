//! Chooses the final state of a pending message that is cancelled, dropped or expired.

use baton_model::send::{OutboundMessage, SendState};

use super::attempts;
use crate::context::PolicyContext;

/// Returns `if_undelivered` if no attempt was made or all are known to have failed. Otherwise the message may have been
/// delivered, so this returns `Unknown`, which frequency caps still count.
pub(super) fn final_state(send: &OutboundMessage, if_undelivered: SendState, context: &PolicyContext<'_>) -> SendState {
    if let SendState::Dead { at, maybe_delivered: true } = send.state {
        return SendState::Unknown { at, given_up: true };
    }
    match attempts::current(send) {
        Some(attempts) if attempts.may_have_delivered() => SendState::Unknown { at: context.at, given_up: true },
        _ => if_undelivered,
    }
}
