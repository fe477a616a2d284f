//! Tests of the one-line summaries of decision records and events.

use baton_model::decision::{CheckRecord, DecisionCause};
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::{JourneyId, SegmentId};

use super::*;
use crate::decision;

fn enrolled() -> EnrolmentRef {
    EnrolmentRef { enrolment: EnrolmentId(1), journey: JourneyId::new("tips").unwrap(), version: DefinitionsVersion(1) }
}

fn step(id: &str) -> StepId {
    StepId::new(id).unwrap()
}

fn sent(status: SendStatusChange) -> DecisionOutcome {
    let channel = ChannelId::new("push").unwrap();
    DecisionOutcome::Send { send: SendId(2), enrolled: enrolled(), step: step("nudge"), channel, fate: status }
}

fn record_with(verdict: DecisionOutcome) -> DecisionRecord {
    DecisionRecord {
        number: 1,
        at: Timestamp::UNIX_EPOCH,
        input: InputNumber(1),
        cause: DecisionCause::Operator("jo".to_owned()),
        definitions_version: DefinitionsVersion(1),
        tzdb_version: "2026a".to_owned(),
        verdict,
        checks: Vec::new(),
        next: Some("2026-05-02T06:00:00Z".parse().unwrap()),
    }
}

/// A verdict, its API name, the API name of its send's status, and its summary.
type Case = (DecisionOutcome, &'static str, &'static str, &'static str);

fn journey_cases() -> Vec<Case> {
    let segment = |entered| DecisionOutcome::Segment { segment: SegmentId::new("vip").unwrap(), entered };
    let journey = || JourneyId::new("tips").unwrap();
    let left = |visit, to: Option<&str>| DecisionOutcome::StepLeft {
        enrolled: enrolled(),
        step: step("wait"),
        visit: Visit(visit),
        to: to.map(step),
        by: "elapsed".to_owned(),
    };
    let exited = |goal| DecisionOutcome::Exited {
        enrolled: enrolled(),
        step: Some(step("wait")),
        reason: "exit_rule".to_owned(),
        goal,
    };
    vec![
        (DecisionOutcome::Entered(enrolled()), "entered", "", "entered tips"),
        (
            DecisionOutcome::EntryRefused { journey: journey(), reason: Reason::new(ReasonCode::ReentryNever, "") },
            "entry_refused",
            "",
            "did not enter tips: reentry_never",
        ),
        (left(1, Some("nudge")), "step_left", "", "tips: wait → nudge: elapsed"),
        (left(2, None), "step_left", "", "tips: wait (visit 2) → the end: elapsed"),
        (exited(false), "exited", "", "left tips at wait: exit_rule"),
        (exited(true), "exited", "", "left tips at wait: exit_rule, goal reached"),
        (
            DecisionOutcome::GoalReached { enrolled: enrolled(), value: Some(Value::Double(12.5)) },
            "goal_reached",
            "",
            "reached the goal of tips, worth 12.5",
        ),
        (
            DecisionOutcome::NoSend {
                enrolled: enrolled(),
                step: step("nudge"),
                reason: Reason::new(ReasonCode::Unreachable, ""),
            },
            "no_send",
            "",
            "no message sent at nudge: unreachable",
        ),
        (segment(true), "segment_entered", "", "entered segment vip"),
        (segment(false), "segment_left", "", "left segment vip"),
        (DecisionOutcome::Paused { held: true, reason: "jo: asked".to_owned() }, "paused", "", "paused: jo: asked"),
        (DecisionOutcome::Paused { held: false, reason: "jo".to_owned() }, "resumed", "", "resumed: jo"),
        (
            DecisionOutcome::BoundReached { reason: Reason::new(ReasonCode::LiveEnrolments, "50") },
            "bound_reached",
            "",
            "limit reached: live_enrolments: 50",
        ),
    ]
}

fn send_cases() -> Vec<Case> {
    let quiet = || Reason::new(ReasonCode::QuietHours, "");
    let caps = || Reason::new(ReasonCode::FrequencyCap, "2 of 2 in 24h");
    vec![
        (sent(SendStatusChange::Released), "send", "released", "push nudge released for delivery"),
        (
            sent(SendStatusChange::Deferred(quiet())),
            "send",
            "deferred",
            "push nudge deferred until 2026-05-02T06:00:00Z: quiet_hours",
        ),
        (
            sent(SendStatusChange::Dropped(caps())),
            "send",
            "dropped",
            "push nudge dropped: frequency_cap: 2 of 2 in 24h",
        ),
        (sent(SendStatusChange::Cancelled(quiet())), "send", "cancelled", "push nudge cancelled: quiet_hours"),
        (sent(SendStatusChange::Expired), "send", "expired", "push nudge expired: deferred for longer than max_defer"),
        (sent(SendStatusChange::Permitted), "send", "permitted", "push nudge permitted for a delivery attempt"),
        (
            sent(SendStatusChange::Held(quiet())),
            "send",
            "held",
            "push nudge held until 2026-05-02T06:00:00Z: quiet_hours",
        ),
        (sent(SendStatusChange::Accepted), "send", "accepted", "push nudge sent"),
        (
            sent(SendStatusChange::AcceptedAfterExit),
            "send",
            "accepted_after_exit",
            "push nudge sent, after its enrolment had ended",
        ),
        (sent(SendStatusChange::Failed(caps())), "send", "failed", "push nudge failed: frequency_cap: 2 of 2 in 24h"),
        (
            sent(SendStatusChange::Unknown),
            "send",
            "unknown",
            "push nudge outcome unknown: no clear response, so it counts as sent",
        ),
        (
            sent(SendStatusChange::Dead(caps())),
            "send",
            "dead",
            "push nudge is a dead letter, waiting for an operator: frequency_cap: 2 of 2 in 24h",
        ),
        (sent(SendStatusChange::GuardFalse), "send", "guard_false", "push nudge not sent: its guard was false"),
        (
            sent(SendStatusChange::RenderError(Reason::new(ReasonCode::Render, "no `name`"))),
            "send",
            "render_error",
            "push nudge not sent: render: no `name`",
        ),
    ]
}

#[test]
fn each_verdict_has_a_summary_and_api_names() {
    for (verdict, word, status, summary) in journey_cases().into_iter().chain(send_cases()) {
        let message = decision::to_pb(&record_with(verdict));
        assert_eq!((&*message.verdict, &*message.fate, &*message.summary), (word, status, summary));
    }
}

#[test]
fn event_summary_includes_key_properties() {
    let check = |kind, historical, properties: &str, traits: &str, expected: &str| {
        let event = StoredEvent {
            number: InputNumber(1),
            message_id: "m-1".parse().unwrap(),
            client_timestamp: None,
            kind,
            name: "Order Completed".parse().unwrap(),
            occurred_at: Timestamp::UNIX_EPOCH,
            received_at: Timestamp::UNIX_EPOCH,
            historical,
            origin: None,
            properties: crate::fields::pack_json(properties).unwrap(),
            context: crate::fields::pack_json("{}").unwrap(),
        };
        let traits: Fields = serde_json::from_str(traits).unwrap();
        assert_eq!(super::event(&event, &traits), expected);
    };
    check(EventKind::Track, false, "{}", "{}", "track Order Completed");
    check(EventKind::Track, false, r#"{"order_id": "o-7"}"#, "{}", "track Order Completed: order_id=o-7");
    let old = "track Order Completed (historical: triggers nothing): total=3";
    check(EventKind::Track, true, r#"{"total": 3}"#, "{}", old);
    check(EventKind::Identify, false, "{}", r#"{"plan": "pro"}"#, "identify: plan=pro");
}

#[test]
fn exit_caused_by_a_message_names_the_refusing_check() {
    let reason = Reason::for_check(ReasonCode::SuppressWhile, "require_before", "`first`");
    let check = CheckRecord { name: "message".to_owned(), passed: false, detail: reason.to_string(), explain: None };
    let exited =
        DecisionOutcome::Exited { enrolled: enrolled(), step: None, reason: "suppress_while".to_owned(), goal: false };
    let record = DecisionRecord { checks: vec![check], ..record_with(exited) };
    let message = decision::to_pb(&record);
    assert_eq!((&*message.reason, &*message.summary), ("suppress_while", "left tips: require_before: `first`"));
}

#[test]
fn a_deferral_without_an_end_names_none() {
    let record = DecisionRecord {
        next: None,
        ..record_with(sent(SendStatusChange::Deferred(Reason::new(ReasonCode::Paused, "jo"))))
    };
    assert_eq!(super::record(&record), "push nudge deferred: paused: jo");
}
