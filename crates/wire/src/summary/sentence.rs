//! The answer to "why?" in one sentence, such as `Not sent: no consent to profiling`.

use baton_model::decision::{CheckRecord, DecisionOutcome, DecisionRecord, SendStatusChange};
use baton_model::printable::one_line;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use baton_model::text_id::{ChannelId, StepId};
use jiff::Timestamp;

use super::clock::Clock;
use super::why::{ruled, why, why_not_entered};

/// The most characters of a sentence: people read it at a glance.
const CHARS_MAX: usize = 240;

/// A message as it stands.
struct Standing {
    fate: SendStatusChange,
    at: Timestamp,
    /// The earliest instant at which it can go on by itself.
    wake: Option<Timestamp>,
    /// So many attempts are known to have failed.
    failed: u32,
}

/// What became of a message. `send` is unset if it is asked about a time that has passed; `expires` is when it has waited for too long.
pub fn of_send(
    send: Option<&OutboundMessage>,
    records: &[DecisionRecord],
    expires: Option<Timestamp>,
    clock: Clock<'_>,
) -> String {
    let decided = records.iter().rev().find_map(|record| match &record.verdict {
        DecisionOutcome::Send { fate, channel, .. } => Some((record, fate, channel)),
        _ => None,
    });
    let now = send.map(standing);
    let then = decided.map(|(record, fate, _)| {
        // What waits for an instant says so; else it is the end of its time to wait.
        let wake =
            record.next.filter(|_| matches!(fate, SendStatusChange::Deferred(reason) if is_for_a_time(reason.code)));
        Standing { fate: fate.clone(), at: record.at, wake, failed: 0 }
    });
    let channel = send.map(|send| &send.kind.channel).or(decided.map(|(.., channel)| channel));
    let (Some(standing), Some(channel)) = (with_reason(now, then), channel) else { return String::new() };
    let sentence = tell(&standing, channel, records, expires, clock);
    let bounced = send.and_then(|send| send.engagement.get().bounced);
    let bounced = bounced.map(|at| format!(", and bounced on {}", clock.moment(at))).unwrap_or_default();
    one_line(&(sentence + &bounced), CHARS_MAX)
}

/// As it is now. Why an operator has to decide only the record knows.
fn with_reason(now: Option<Standing>, then: Option<Standing>) -> Option<Standing> {
    match (now, then) {
        (Some(now), Some(Standing { fate: fate @ SendStatusChange::Dead(_), .. }))
            if matches!(now.fate, SendStatusChange::Dead(_)) =>
        {
            Some(Standing { fate, ..now })
        }
        (now, then) => now.or(then),
    }
}

fn is_for_a_time(code: ReasonCode) -> bool {
    use ReasonCode::{FrequencyCap, MinGap, QuietHours, SendTime};
    matches!(code, FrequencyCap | MinGap | QuietHours | SendTime)
}

fn standing(send: &OutboundMessage) -> Standing {
    let of = |fate, at| Standing { fate, at, wake: None, failed: 0 };
    match send.state.clone() {
        SendState::Deferred { wake, reason } => {
            Standing { wake, ..of(SendStatusChange::Deferred(reason), send.decided_at) }
        }
        SendState::Released { at, .. } => of(SendStatusChange::Released, at),
        SendState::Attempting { since, refused, hold: None, .. } => {
            Standing { failed: refused, ..of(SendStatusChange::Permitted, since) }
        }
        SendState::Attempting { since, hold: Some(AttemptDeferral { reason, wake }), .. } => {
            Standing { wake, ..of(SendStatusChange::Held(reason), since) }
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

fn tell(
    standing: &Standing,
    channel: &ChannelId,
    records: &[DecisionRecord],
    expires: Option<Timestamp>,
    clock: Clock<'_>,
) -> String {
    let at = clock.moment(standing.at);
    match &standing.fate {
        SendStatusChange::Deferred(reason) | SendStatusChange::Held(reason) => {
            let wake = standing.wake.filter(|wake| expires.is_none_or(|expires| *wake <= expires));
            let (until, latest) = if wake.is_some() { (wake, "") } else { (expires, " at the latest") };
            let until = until.filter(|until| *until > clock.now);
            let until = until.map(|until| format!(" until {}{latest}", clock.deadline(until))).unwrap_or_default();
            let state = if matches!(standing.fate, SendStatusChange::Deferred(_)) { "Deferred" } else { "Waiting" };
            format!("{state}{until}: {}", why(reason, refusals(records)))
        }
        SendStatusChange::Released | SendStatusChange::Permitted => match standing.failed {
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
        | SendStatusChange::RenderError(reason) => format!("Not sent: {}", why(reason, refusals(records))),
        SendStatusChange::Dead(reason) => {
            let said = if reason.detail.is_empty() { String::new() } else { format!(" ({})", reason.detail) };
            format!("Not sent: every attempt failed{said}, so an operator must retry or drop the message")
        }
        SendStatusChange::GuardFalse => {
            format!("Not sent: {}", why(&Reason::new(ReasonCode::Guard, ""), refusals(records)))
        }
        SendStatusChange::Expired => {
            match records.iter().rev().find_map(|record| Some((held(record)?, &record.checks))) {
                Some((reason, checks)) => format!("Not sent in time: {}", why(reason, checks)),
                None => "Not sent: the message was deferred for too long".to_owned(),
            }
        }
    }
}

/// The checks of the newest decision in which one refused.
fn refusals(records: &[DecisionRecord]) -> &[CheckRecord] {
    let refused = records.iter().rev().find(|record| record.checks.iter().any(|check| !check.passed));
    refused.map_or(&[], |record| &record.checks)
}

/// What a message waited for since that decision.
fn held(record: &DecisionRecord) -> Option<&Reason> {
    match &record.verdict {
        DecisionOutcome::Send { fate: SendStatusChange::Deferred(reason) | SendStatusChange::Held(reason), .. } => {
            Some(reason)
        }
        _ => None,
    }
}

/// Whether the customer is in a segment, and why not. `rule` is what it says now; it counts from the next decision on.
pub fn of_segment(since: Option<Timestamp>, member: bool, rule: Option<&CheckRecord>, clock: Clock<'_>) -> String {
    let since = since.map(|since| format!(" since {}", clock.moment(since))).unwrap_or_default();
    let sentence = match (member, rule) {
        (true, Some(rule)) if !rule.passed => {
            format!("In the segment{since}, but will leave it at the next evaluation: {}", ruled("", Some(rule)))
        }
        (true, _) => format!("In the segment{since}"),
        (false, Some(rule)) if rule.passed => "Not in the segment yet: will enter it at the next evaluation".to_owned(),
        (false, Some(rule)) => format!("Not in the segment: {}", ruled("", Some(rule))),
        (false, None) => "Not in the segment".to_owned(),
    };
    one_line(&sentence, CHARS_MAX)
}

/// Whether the customer is in a journey, where, and why not. `outlook` is what its entry would say if nothing was decided yet.
pub fn of_journey(
    stay: Option<(Timestamp, Option<&StepId>)>,
    records: &[DecisionRecord],
    outlook: &[CheckRecord],
    clock: Clock<'_>,
) -> String {
    if let Some((since, step)) = stay {
        let step = step.map(|step| format!(", at step {step}")).unwrap_or_default();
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
    let sentence = match why.or_else(|| outlook.iter().find(|check| !check.passed).map(keeps_out)) {
        Some(why) => format!("Not in the journey: {why}"),
        None if outlook.is_empty() => "Not in the journey".to_owned(),
        None => "Not in the journey yet: the customer now meets its entry conditions".to_owned(),
    };
    one_line(&sentence, CHARS_MAX)
}

/// What a check says that would refuse an entry now.
fn keeps_out(check: &CheckRecord) -> String {
    match check.name.parse::<ReasonCode>() {
        Ok(code) => why_not_entered(&Reason::new(code, &check.detail), std::slice::from_ref(check)),
        Err(_) if check.detail.is_empty() => ruled("", Some(check)),
        Err(_) => check.detail.replace('`', ""),
    }
}

#[cfg(test)]
mod tests;
