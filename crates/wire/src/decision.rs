//! Decision records: [`DecisionRecord`] → `baton.v1.DecisionRecord`.

use baton_model::decision::{
    CheckRecord, DecisionCause, DecisionOutcome, DecisionRecord, EnrolmentRef, SendStatusChange,
};
use baton_model::reason::Reason;

use crate::pb::v1 as pb;
use crate::{explain, fields, instant, summary};

/// Converts a decision record to its protobuf message.
pub fn to_pb(record: &DecisionRecord) -> pb::DecisionRecord {
    let message = pb::DecisionRecord {
        number: record.number,
        at: Some(instant::to_pb(record.at)),
        input: record.input.0,
        cause: cause(&record.cause),
        definitions_version: record.definitions_version.0,
        tzdb_version: record.tzdb_version.clone(),
        checks: record.checks.iter().map(check_to_pb).collect(),
        next: record.next.map(instant::to_pb),
        summary: summary::record(record),
        ..pb::DecisionRecord::default()
    };
    with_verdict(message, &record.verdict)
}

/// Returns only the fields that describe a verdict, which is much cheaper than converting its whole record.
pub fn verdict_to_pb(verdict: &DecisionOutcome) -> pb::DecisionRecord {
    with_verdict(pb::DecisionRecord::default(), verdict)
}

/// Describes the decision's input, such as `event 7f3a`.
fn cause(cause: &DecisionCause) -> String {
    match cause {
        DecisionCause::Event(message) => format!("event {message}"),
        DecisionCause::Timer(instant) => format!("timer {instant}"),
        DecisionCause::Outcome(send) => format!("outcome of send {send}"),
        DecisionCause::Permit(send) => format!("permit for send {send}"),
        DecisionCause::Operator(name) => format!("operator {name}"),
        DecisionCause::Publish(version) => format!("documents version {version}"),
    }
}

/// Converts a check, with the explanation of its rule.
pub fn check_to_pb(check: &CheckRecord) -> pb::Check {
    pb::Check {
        name: check.name.clone(),
        passed: check.passed,
        detail: check.detail.clone(),
        explain: check.explain.as_ref().map(explain::to_pb),
    }
}

/// Returns the API's name for a verdict.
fn verdict_name(verdict: &DecisionOutcome) -> &'static str {
    match verdict {
        DecisionOutcome::Entered(_) => "entered",
        DecisionOutcome::EntryRefused { .. } => "entry_refused",
        DecisionOutcome::StepLeft { .. } => "step_left",
        DecisionOutcome::Followed { .. } => "followed",
        DecisionOutcome::Exited { .. } => "exited",
        DecisionOutcome::GoalReached { .. } => "goal_reached",
        DecisionOutcome::Send { .. } => "send",
        DecisionOutcome::NoSend { .. } => "no_send",
        DecisionOutcome::Segment { entered: true, .. } => "segment_entered",
        DecisionOutcome::Segment { entered: false, .. } => "segment_left",
        DecisionOutcome::Paused { held: true, .. } => "paused",
        DecisionOutcome::Paused { held: false, .. } => "resumed",
        DecisionOutcome::BoundReached { .. } => "bound_reached",
    }
}

fn with_verdict(mut message: pb::DecisionRecord, verdict: &DecisionOutcome) -> pb::DecisionRecord {
    verdict_name(verdict).clone_into(&mut message.verdict);
    match verdict {
        DecisionOutcome::Entered(enrolled) => with_enrolled(message, enrolled),
        DecisionOutcome::EntryRefused { journey, reason } => {
            with_reason(pb::DecisionRecord { journey: journey.to_string(), ..message }, reason)
        }
        DecisionOutcome::StepLeft { enrolled, step, visit, to, by } => {
            let next_step = to.as_ref().map_or_default(ToString::to_string);
            let message =
                pb::DecisionRecord { step: step.to_string(), visit: visit.0, next_step, way: by.clone(), ..message };
            with_enrolled(message, enrolled)
        }
        DecisionOutcome::Followed { enrolled, from, step, to } => {
            let detail = format!("from version {from}");
            let message = pb::DecisionRecord { step: step.to_string(), next_step: to.to_string(), detail, ..message };
            with_enrolled(message, enrolled)
        }
        DecisionOutcome::Exited { enrolled, step, reason, goal } => {
            let step = step.as_ref().map_or_default(ToString::to_string);
            with_enrolled(pb::DecisionRecord { step, reason: reason.clone(), goal: *goal, ..message }, enrolled)
        }
        DecisionOutcome::GoalReached { enrolled, value } => {
            let goal_value = value.as_ref().map(fields::value_to_pb);
            with_enrolled(pb::DecisionRecord { goal: true, goal_value, ..message }, enrolled)
        }
        DecisionOutcome::Send { send, enrolled, step, channel, fate: status } => {
            let send = send.to_string();
            let step = step.to_string();
            let channel = channel.to_string();
            let message = with_enrolled(pb::DecisionRecord { send, step, channel, ..message }, enrolled);
            with_send_status(message, status)
        }
        DecisionOutcome::NoSend { enrolled, step, reason } => {
            let message = with_enrolled(pb::DecisionRecord { step: step.to_string(), ..message }, enrolled);
            with_reason(message, reason)
        }
        DecisionOutcome::Segment { segment, entered: _ } => {
            pb::DecisionRecord { segment: segment.to_string(), ..message }
        }
        DecisionOutcome::Paused { held: _, reason } => pb::DecisionRecord { detail: reason.clone(), ..message },
        DecisionOutcome::BoundReached { reason } => with_reason(message, reason),
    }
}

fn with_enrolled(message: pb::DecisionRecord, enrolled: &EnrolmentRef) -> pb::DecisionRecord {
    let EnrolmentRef { enrolment, journey, version } = enrolled;
    let enrolment = enrolment.to_string();
    let journey = journey.to_string();
    pb::DecisionRecord { enrolment, journey, journey_version: version.0, ..message }
}

fn with_reason(message: pb::DecisionRecord, reason: &Reason) -> pb::DecisionRecord {
    pb::DecisionRecord {
        reason: reason.code.as_str().to_owned(),
        refused_by: reason.name().to_owned(),
        detail: reason.detail.clone(),
        ..message
    }
}

fn with_send_status(mut message: pb::DecisionRecord, status: &SendStatusChange) -> pb::DecisionRecord {
    let (word, reason) = match status {
        SendStatusChange::Released => ("released", None),
        SendStatusChange::Deferred(reason) => ("deferred", Some(reason)),
        SendStatusChange::Dropped(reason) => ("dropped", Some(reason)),
        SendStatusChange::Cancelled(reason) => ("cancelled", Some(reason)),
        SendStatusChange::Expired => ("expired", None),
        SendStatusChange::Permitted => ("permitted", None),
        SendStatusChange::Held(reason) => ("held", Some(reason)),
        SendStatusChange::Accepted => ("accepted", None),
        SendStatusChange::AcceptedAfterExit => ("accepted_after_exit", None),
        SendStatusChange::Failed(reason) => ("failed", Some(reason)),
        SendStatusChange::Unknown => ("unknown", None),
        SendStatusChange::Dead(reason) => ("dead", Some(reason)),
        SendStatusChange::GuardFalse => ("guard_false", None),
        SendStatusChange::RenderError(reason) => ("render_error", Some(reason)),
    };
    word.clone_into(&mut message.fate);
    match reason {
        Some(reason) => with_reason(message, reason),
        None => message,
    }
}
