//! Computes when a timer must wake a customer, to recheck their waiting messages or the rule of a policy with a
//! cool-down.

use baton_model::send::{OutboundMessage, SendState};
use baton_model::time::saturating_add;
use jiff::{SignedDuration, Timestamp};

use super::expiry;
use crate::context::PolicyContext;
use crate::ledger::{Cooldown, SendLedger};

/// The resolution of timers.
const TICK: SignedDuration = SignedDuration::from_millis(1);

/// Returns the first instant after `context.at` at which [`decide`](crate::decide) may change something without new
/// input.
pub fn next_wake(ledger: &SendLedger, context: &PolicyContext<'_>) -> Option<Timestamp> {
    let sends = ledger.pending().filter_map(|send| wake_time(send, context));
    let flips = ledger.cooldowns().values().filter_map(|cooldown| match cooldown {
        Cooldown::RuleTrue { next_flip } => *next_flip,
        Cooldown::RuleFalseSince(_) => None,
    });
    let after = saturating_add(context.at, TICK);
    sends.chain(flips).min().map(|wake| wake.max(after))
}

/// Returns when the check that blocks the send may pass or the send expires, whichever is earlier. `None` if it needs
/// no timer.
pub(super) fn wake_time(send: &OutboundMessage, context: &PolicyContext<'_>) -> Option<Timestamp> {
    let wake = match &send.state {
        SendState::Deferred { wake, .. } => *wake,
        SendState::Attempting { hold: Some(hold), .. } => hold.wake,
        SendState::Dead { .. } => None,
        _ => return None,
    };
    let deadline = context.message(send).map(|message| expiry::deadline(send, &message, context));
    let deadline = deadline.filter(|_| !expiry::is_paused(&send.state));
    wake.into_iter().chain(deadline).min()
}
