//! What was decided, as a line.

use baton_model::decision::{DecisionOutcome, SendStatusChange};
use jiff::Timestamp;

use crate::decided::{Decided, OutboxChange};

/// `promo/email deferred quiet_hours next 2024-03-02T08:00 -outbox`.
pub(crate) fn render(decided: &Decided) -> String {
    let visit = match decided.visit.0 {
        1 => String::new(),
        visit => format!("#{visit}"),
    };
    let (journey, rest) = match &decided.verdict {
        DecisionOutcome::Send { enrolled, channel, fate, .. } => {
            (&enrolled.journey, format!("{visit}/{channel} {}", word(fate)))
        }
        DecisionOutcome::NoSend { enrolled, reason, .. } => {
            (&enrolled.journey, format!("{visit} no_send {}", reason.name()))
        }
        other => panic!("governance never decides {other:?}"),
    };
    let next = decided.next.map(|next| format!(" next {}", short(next))).unwrap_or_default();
    let outbox = match decided.outbox {
        Some(OutboxChange::Release(_)) => " +outbox",
        Some(OutboxChange::Withdraw(_)) => " -outbox",
        None => "",
    };
    format!("{journey}{rest}{next}{outbox}")
}

/// An instant to the minute, or as exact as it is.
pub(crate) fn short(instant: Timestamp) -> String {
    let text = instant.to_string();
    text.strip_suffix(":00Z").map_or(text.clone(), str::to_owned)
}

fn word(fate: &SendStatusChange) -> String {
    match fate {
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
