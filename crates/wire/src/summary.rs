//! One-line summaries of events and decision records for people. Times are in UTC.

mod clock;
mod experiment;
mod key_properties;
mod model;
mod refusal;
pub mod sentence;

use baton_model::decision::{DecisionOutcome, DecisionRecord, EnrolmentRef, SendStatusChange};
use baton_model::event::EventKind;
use baton_model::history::StoredEvent;
use baton_model::ids::Visit;
use baton_model::text_id::{ChannelId, StepId};
use baton_model::value::{Fields, Value};
use jiff::Timestamp;

pub use clock::Clock;
pub use experiment::{
    experiment_notes, insight_notes, lift_in_words, money, net_lift, verdict_in_words, verdict_lift, verdict_name,
    what_to_check,
};
use key_properties::summarise_properties;
pub use model::model_state;

/// Summarises an event, as in `track Order Completed: order_id=o-7, total=59.9`. If it set traits, they are shown
/// instead of its properties.
pub fn event(event: &StoredEvent, traits: &Fields) -> String {
    let headline = match event.kind {
        EventKind::Track | EventKind::Page | EventKind::Screen => format!("{} {}", event.kind.name(), event.name),
        EventKind::Identify | EventKind::Group | EventKind::Alias => event.kind.name().to_owned(),
    };
    let properties = event_values(event, traits);
    let about = if properties.is_empty() { String::new() } else { format!(": {properties}") };
    let historical = if event.historical { " (historical: triggers nothing)" } else { "" };
    format!("{headline}{historical}{about}")
}

/// Formats the most informative traits or properties of an event.
pub fn event_values(event: &StoredEvent, traits: &Fields) -> String {
    if traits.is_empty() { summarise_properties(&event.properties.to_fields()) } else { summarise_properties(traits) }
}

/// Summarises a decision record, as in `push tips deferred until 2026-05-02T06:00:00Z: quiet_hours`.
pub fn record(record: &DecisionRecord) -> String {
    match &record.verdict {
        DecisionOutcome::Entered(EnrolmentRef { journey, .. }) => format!("entered {journey}"),
        DecisionOutcome::EntryRefused { journey, reason } => format!("did not enter {journey}: {reason}"),
        DecisionOutcome::StepLeft { enrolled, step, visit, to, by } => {
            let journey = &enrolled.journey;
            let target = to.as_ref().map_or_else(|| "the end".to_owned(), ToString::to_string);
            format!("{journey}: {} → {target}: {by}", step_and_visit(step, *visit))
        }
        DecisionOutcome::Followed { enrolled, from, step, to } => {
            let version = record.definitions_version;
            let to = if step == to { String::new() } else { format!(" → {to}") };
            format!("{}: moved from version {from} to version {version} at {step}{to}", enrolled.journey)
        }
        DecisionOutcome::Exited { enrolled, step, reason, goal } => {
            let at_step = step.as_ref().map_or_default(|step| format!(" at {step}"));
            let goal = if *goal { ", goal reached" } else { "" };
            // If a refused message caused the exit, show the check that refused it.
            let refused = record.checks.iter().find(|check| !check.passed && check.name == "message");
            let reason = refused.map_or(reason, |check| &check.detail);
            format!("left {}{at_step}: {reason}{goal}", enrolled.journey)
        }
        DecisionOutcome::GoalReached { enrolled, value } => {
            let worth = value.as_ref().map_or_default(|value| format!(", worth {}", plain(value)));
            format!("reached the goal of {}{worth}", enrolled.journey)
        }
        DecisionOutcome::Send { channel, step, fate: status, .. } => send(channel, step, status, record.next),
        DecisionOutcome::NoSend { step, reason, .. } => format!("no message sent at {step}: {reason}"),
        DecisionOutcome::Segment { segment, entered: true } => format!("entered segment {segment}"),
        DecisionOutcome::Segment { segment, entered: false } => format!("left segment {segment}"),
        DecisionOutcome::Paused { held: true, reason } => format!("paused: {reason}"),
        DecisionOutcome::Paused { held: false, reason } => format!("resumed: {reason}"),
        DecisionOutcome::BoundReached { reason } => format!("limit reached: {reason}"),
    }
}

fn send(channel: &ChannelId, step: &StepId, status: &SendStatusChange, next: Option<Timestamp>) -> String {
    let until = next.map_or_default(|next| format!(" until {next}"));
    match status {
        SendStatusChange::Released => format!("{channel} {step} released for delivery"),
        SendStatusChange::Deferred(reason) => format!("{channel} {step} deferred{until}: {reason}"),
        SendStatusChange::Dropped(reason) => format!("{channel} {step} dropped: {reason}"),
        SendStatusChange::Cancelled(reason) => format!("{channel} {step} cancelled: {reason}"),
        SendStatusChange::Expired => format!("{channel} {step} expired: deferred for longer than max_defer"),
        SendStatusChange::Permitted => format!("{channel} {step} permitted for a delivery attempt"),
        SendStatusChange::Held(reason) => format!("{channel} {step} held{until}: {reason}"),
        SendStatusChange::Accepted => format!("{channel} {step} sent"),
        SendStatusChange::AcceptedAfterExit => format!("{channel} {step} sent, after its enrolment had ended"),
        SendStatusChange::Failed(reason) => format!("{channel} {step} failed: {reason}"),
        SendStatusChange::Unknown => {
            format!("{channel} {step} outcome unknown: no clear response, so it counts as sent")
        }
        SendStatusChange::Dead(reason) => {
            format!("{channel} {step} is a dead letter, waiting for an operator: {reason}")
        }
        SendStatusChange::GuardFalse => format!("{channel} {step} not sent: its guard was false"),
        SendStatusChange::RenderError(reason) => format!("{channel} {step} not sent: {reason}"),
    }
}

/// `remind`, and from the second visit on `remind (visit 2)`.
fn step_and_visit(step: &StepId, visit: Visit) -> String {
    if visit > Visit(1) { format!("{step} (visit {visit})") } else { step.to_string() }
}

/// Formats a string without quotes, and any other value as JSON.
fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests;
