//! Formats decisions about messages as the output lines of test scenarios.

use baton_model::decision::{DecisionOutcome, SendStatusChange};
use jiff::Timestamp;

use crate::send_decision::{OutboxChange, SendDecision};

/// Formats a decision like `promo#2/email deferred quiet_hours next 2024-03-02T08:00 -outbox`: the journey, the visit
/// to the step (unless it is the first), the channel, the outcome and reason, the next wake time, and the change to the
/// delivery queue.
pub(crate) fn render(decision: &SendDecision) -> String {
    let visit = match decision.visit.0 {
        1 => String::new(),
        visit => format!("#{visit}"),
    };
    let (journey, rest) = match &decision.verdict {
        DecisionOutcome::Send { enrolled, channel, fate: outcome, .. } => {
            (&enrolled.journey, format!("{visit}/{channel} {}", format_outcome(outcome)))
        }
        DecisionOutcome::NoSend { enrolled, reason, .. } => {
            (&enrolled.journey, format!("{visit} no_send {}", reason.name()))
        }
        other => panic!("governance never decides {other:?}"),
    };
    let next = decision.next_wake.map_or_default(|next| format!(" next {}", format_instant(next)));
    let outbox = match decision.outbox {
        Some(OutboxChange::Release(_)) => " +outbox",
        Some(OutboxChange::Withdraw(_)) => " -outbox",
        None => "",
    };
    format!("{journey}{rest}{next}{outbox}")
}

/// Formats an instant in UTC, and omits the seconds if they are zero.
pub(crate) fn format_instant(instant: Timestamp) -> String {
    let text = instant.to_string();
    text.strip_suffix(":00Z").map_or(text.clone(), str::to_owned)
}

fn format_outcome(outcome: &SendStatusChange) -> String {
    match outcome {
        SendStatusChange::Released => "released".into(),
        SendStatusChange::Deferred(reason) => format!("deferred {}", reason.name()),
        SendStatusChange::Dropped(reason) => format!("dropped {}", reason.name()),
        SendStatusChange::Cancelled(reason) => format!("cancelled {}", reason.name()),
        SendStatusChange::Expired => "expired".into(),
        SendStatusChange::Permitted => "permitted".into(),
        SendStatusChange::Held(reason) => format!("held {}", reason.name()),
        SendStatusChange::Accepted => "accepted".into(),
        SendStatusChange::AcceptedAfterExit => "accepted_after_exit".into(),
        SendStatusChange::Failed(reason) => format!("failed {}", reason.name()),
        SendStatusChange::Unknown => "unknown".into(),
        SendStatusChange::Dead(_) => "dead".into(),
        SendStatusChange::GuardFalse => "guard_false".into(),
        SendStatusChange::RenderError(reason) => format!("render_error {}", reason.name()),
    }
}
