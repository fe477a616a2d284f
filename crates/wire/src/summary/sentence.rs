//! Explains the state of a message, segment membership or enrolment in one sentence, such as
//! `Not sent: no consent to profiling`.

use baton_model::decision::{CheckRecord, DecisionOutcome, DecisionRecord, SendStatusChange};
use baton_model::printable::one_line;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::text_id::{ChannelId, StepId};
use jiff::Timestamp;

use super::clock::Clock;
use super::refusal::{why_not_entered, why_not_sent, with_rule_reason};

/// The most characters of a sentence: people read it at a glance.
const CHARS_MAX: usize = 240;

/// The state of a message at one time.
struct SendSnapshot {
    status: SendStatusChange,
    at: Timestamp,
    /// The earliest time at which the message can continue by itself.
    wake: Option<Timestamp>,
    /// The number of attempts that are known to have failed.
    failed_attempts: u32,
}

/// Explains the outcome of a message. `send` is `None` for a query about a past time, and `expires` is when the message
/// has waited too long.
pub fn of_send(
    send: Option<&OutboundMessage>,
    records: &[DecisionRecord],
    expires: Option<Timestamp>,
    clock: Clock<'_>,
) -> String {
    let decided = records.iter().rev().find_map(|record| match &record.verdict {
        DecisionOutcome::Send { fate: status, channel, .. } => Some((record, status, channel)),
        _ => None,
    });
    let now = send.map(snapshot_of);
    let then = decided.map(|(record, status, _)| {
        // `next` is a wake time only for deferrals with a known end. Otherwise it is the message's expiry.
        let wake =
            record.next.filter(|_| matches!(status, SendStatusChange::Deferred(reason) if has_known_end(reason.code)));
        SendSnapshot { status: status.clone(), at: record.at, wake, failed_attempts: 0 }
    });
    let channel = send.map(|send| &send.kind.channel).or(decided.map(|(.., channel)| channel));
    let (Some(snapshot), Some(channel)) = (merge_snapshots(now, then), channel) else { return String::new() };
    let sentence = describe_send(&snapshot, channel, records, expires, clock);
    let bounced = send.and_then(|send| send.engagement.get().bounced);
    let bounced = bounced.map_or_default(|at| format!(", and bounced on {}", clock.moment(at)));
    one_line(&(sentence + &bounced), CHARS_MAX)
}

/// Prefers the current state to the recorded one, but takes the reason for a dead message from the record, which alone
/// has it.
fn merge_snapshots(now: Option<SendSnapshot>, then: Option<SendSnapshot>) -> Option<SendSnapshot> {
    match (now, then) {
        (Some(now), Some(SendSnapshot { status: status @ SendStatusChange::Dead(_), .. }))
            if matches!(now.status, SendStatusChange::Dead(_)) =>
        {
            Some(SendSnapshot { status, ..now })
        }
        (now, then) => now.or(then),
    }
}

fn has_known_end(code: ReasonCode) -> bool {
    use ReasonCode::{FrequencyCap, MinGap, QuietHours, SendTime};
    matches!(code, FrequencyCap | MinGap | QuietHours | SendTime)
}

fn snapshot_of(send: &OutboundMessage) -> SendSnapshot {
    let of = |status, at| SendSnapshot { status, at, wake: None, failed_attempts: 0 };
    match send.state.clone() {
        SendState::Deferred { wake, reason } => {
            SendSnapshot { wake, ..of(SendStatusChange::Deferred(reason), send.decided_at) }
        }
        SendState::Released { at, .. } => of(SendStatusChange::Released, at),
        SendState::Attempting { since, refused, hold: None, .. } => {
            SendSnapshot { failed_attempts: refused, ..of(SendStatusChange::Permitted, since) }
        }
        SendState::Attempting { since, hold: Some(AttemptDeferral { reason, wake }), .. } => {
            SendSnapshot { wake, ..of(SendStatusChange::Held(reason), since) }
        }
        SendState::Accepted { at, after_exit: false } => of(SendStatusChange::Accepted, at),
        SendState::Accepted { at, after_exit: true } => of(SendStatusChange::AcceptedAfterExit, at),
        SendState::Failed { at, reason } => of(SendStatusChange::Failed(reason), at),
        SendState::Unknown { at, .. } => of(SendStatusChange::Unknown, at),
        SendState::Dead { at, .. } => of(SendStatusChange::Dead(Reason::new(ReasonCode::Provider, "")), at),
        SendState::Dropped { at, reason } => of(SendStatusChange::Dropped(reason), at),
        SendState::Cancelled { at, reason } => of(SendStatusChange::Cancelled(reason), at),
        SendState::Expired { at } => of(SendStatusChange::Expired, at),
        SendState::GuardFalse { at } => of(SendStatusChange::GuardFalse, at),
        SendState::RenderError { at, reason } => of(SendStatusChange::RenderError(reason), at),
    }
}

fn describe_send(
    snapshot: &SendSnapshot,
    channel: &ChannelId,
    records: &[DecisionRecord],
    expires: Option<Timestamp>,
    clock: Clock<'_>,
) -> String {
    let at = clock.moment(snapshot.at);
    match &snapshot.status {
        SendStatusChange::Deferred(reason) | SendStatusChange::Held(reason) => {
            let wake = snapshot.wake.filter(|wake| expires.is_none_or(|expires| *wake <= expires));
            let (until, latest) = if wake.is_some() { (wake, "") } else { (expires, " at the latest") };
            let until = until.filter(|until| *until > clock.now);
            let until = until.map_or_default(|until| format!(" until {}{latest}", clock.deadline(until)));
            let state = if matches!(snapshot.status, SendStatusChange::Deferred(_)) { "Deferred" } else { "Waiting" };
            format!("{state}{until}: {}", why_not_sent(reason, refusals(records)))
        }
        SendStatusChange::Released | SendStatusChange::Permitted => match snapshot.failed_attempts {
            0 => format!("Being sent by {channel} since {at}"),
            1 => format!("Not sent yet: 1 attempt by {channel} has failed since {at}"),
            failed => format!("Not sent yet: {failed} attempts by {channel} have failed since {at}"),
        },
        SendStatusChange::Accepted => format!("Sent on {at} by {channel}"),
        SendStatusChange::AcceptedAfterExit => {
            format!("Sent on {at} by {channel}, after the customer had left the journey")
        }
        SendStatusChange::Unknown => {
            format!("May have been sent on {at} by {channel}: the provider gave no clear response")
        }
        SendStatusChange::Dropped(reason)
        | SendStatusChange::Cancelled(reason)
        | SendStatusChange::Failed(reason)
        | SendStatusChange::RenderError(reason) => format!("Not sent: {}", why_not_sent(reason, refusals(records))),
        SendStatusChange::Dead(reason) => {
            let detail = if reason.detail.is_empty() { String::new() } else { format!(" ({})", reason.detail) };
            format!("Not sent: every attempt failed{detail}, so an operator must retry or drop the message")
        }
        SendStatusChange::GuardFalse => {
            format!("Not sent: {}", why_not_sent(&Reason::new(ReasonCode::Guard, ""), refusals(records)))
        }
        SendStatusChange::Expired => {
            match records.iter().rev().find_map(|record| Some((deferral_reason(record)?, &record.checks))) {
                Some((reason, checks)) => format!("Not sent in time: {}", why_not_sent(reason, checks)),
                None => "Not sent: the message was deferred for too long".to_owned(),
            }
        }
    }
}

/// Returns the checks of the latest decision in which a check failed.
fn refusals(records: &[DecisionRecord]) -> &[CheckRecord] {
    let refused = records.iter().rev().find(|record| record.checks.iter().any(|check| !check.passed));
    refused.map_or(&[], |record| &record.checks)
}

/// Returns why this decision made the message wait, if it did.
fn deferral_reason(record: &DecisionRecord) -> Option<&Reason> {
    match &record.verdict {
        DecisionOutcome::Send { fate: SendStatusChange::Deferred(reason) | SendStatusChange::Held(reason), .. } => {
            Some(reason)
        }
        _ => None,
    }
}

/// Explains whether the customer is in a segment. `rule` is the rule's current result, which takes effect at the next
/// decision.
pub fn of_segment(since: Option<Timestamp>, member: bool, rule: Option<&CheckRecord>, clock: Clock<'_>) -> String {
    let since = since.map_or_default(|since| format!(" since {}", clock.moment(since)));
    let sentence = match (member, rule) {
        (true, Some(rule)) if !rule.passed => {
            format!(
                "In the segment{since}, but will leave it at the next evaluation: {}",
                with_rule_reason("", Some(rule))
            )
        }
        (true, _) => format!("In the segment{since}"),
        (false, Some(rule)) if rule.passed => "Not in the segment yet: will enter it at the next evaluation".to_owned(),
        (false, Some(rule)) => format!("Not in the segment: {}", with_rule_reason("", Some(rule))),
        (false, None) => "Not in the segment".to_owned(),
    };
    one_line(&sentence, CHARS_MAX)
}

/// Explains whether the customer is in a journey. `stay` is the start and step of their enrolment. `outlook` is the
/// current result of the entry checks, which is used if no record gives a reason.
pub fn of_journey(
    stay: Option<(Timestamp, Option<&StepId>)>,
    records: &[DecisionRecord],
    outlook: &[CheckRecord],
    clock: Clock<'_>,
) -> String {
    if let Some((since, step)) = stay {
        let step = step.map_or_default(|step| format!(", at step {step}"));
        return format!("In the journey since {}{step}", clock.moment(since));
    }
    let why = records.iter().rev().find_map(|record| match &record.verdict {
        DecisionOutcome::Exited { reason, goal, .. } => {
            let goal = if *goal { " after reaching the goal" } else { "" };
            Some(format!("left on {}{goal}: {}", clock.moment(record.at), reason.replace('_', " ")))
        }
        DecisionOutcome::EntryRefused { reason, .. } => Some(why_not_entered(reason, &record.checks)),
        _ => None,
    });
    let sentence = match why.or_else(|| outlook.iter().find(|check| !check.passed).map(describe_entry_blocker)) {
        Some(why) => format!("Not in the journey: {why}"),
        None if outlook.is_empty() => "Not in the journey".to_owned(),
        None => "Not in the journey yet: the customer now meets its entry conditions".to_owned(),
    };
    one_line(&sentence, CHARS_MAX)
}

/// Describes a check that would refuse entry now.
fn describe_entry_blocker(check: &CheckRecord) -> String {
    match check.name.parse::<ReasonCode>() {
        Ok(code) => why_not_entered(&Reason::new(code, &check.detail), std::slice::from_ref(check)),
        Err(_) if check.detail.is_empty() => with_rule_reason("", Some(check)),
        Err(_) => check.detail.replace('`', ""),
    }
}

#[cfg(test)]
mod tests;
