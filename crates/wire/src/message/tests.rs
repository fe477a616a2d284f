//! Tests of converting sends in each state to `baton.v1.Message`.

use std::sync::Arc;

use baton_model::ids::{DefinitionsVersion, EnrolmentId, Epoch, SendId, Visit};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{AttemptDeferral, MessageEngagement, SendAttributes};
use baton_model::text_id::{ChannelId, JourneyId, StepId, TemplateId};

use super::*;

fn send(state: SendState) -> OutboundMessage {
    OutboundMessage {
        id: SendId(0xab),
        enrolment: EnrolmentId(1),
        visit: Visit(2),
        kind: Arc::new(SendAttributes {
            journey: JourneyId::new("tips").unwrap(),
            version: DefinitionsVersion(3),
            corrected_in: None,
            step: StepId::new("nudge").unwrap(),
            channel: ChannelId::new("push").unwrap(),
            template: TemplateId::new("tip_1").unwrap(),
            category: Category::Service,
            priority: 50,
            topic: None,
            purpose: None,
            role: None,
        }),
        decided_at: instant(1),
        defer_base: instant(1),
        state,
        engagement: MessageEngagement { opened: Some(instant(9)), ..MessageEngagement::default() }.into(),
        went_to: None,
    }
}

fn instant(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

#[test]
fn each_state_has_its_name_time_and_reason() {
    let at = instant(5);
    let reason = || Reason::new(ReasonCode::QuietHours, "22:00-08:00");
    let hold = Some(AttemptDeferral { reason: reason(), wake: None });
    let attempting = |hold| SendState::Attempting { since: at, epoch: Epoch(1), attempts: 1, refused: 0, hold };
    let cases = [
        (SendState::Deferred { wake: Some(at), reason: reason() }, "deferred", Some(5), "quiet_hours"),
        (SendState::Deferred { wake: None, reason: reason() }, "deferred", None, "quiet_hours"),
        (SendState::Released { at, epoch: Epoch(1) }, "released", Some(5), ""),
        (attempting(None), "attempting", Some(5), ""),
        (attempting(hold), "attempting", Some(5), "quiet_hours"),
        (SendState::Accepted { at, after_exit: false }, "accepted", Some(5), ""),
        (SendState::Failed { at, reason: reason() }, "failed", Some(5), "quiet_hours"),
        (SendState::Unknown { at, given_up: false }, "unknown", Some(5), ""),
        (SendState::Dead { at, maybe_delivered: true }, "dead", Some(5), ""),
        (SendState::Dropped { at, reason: reason() }, "dropped", Some(5), "quiet_hours"),
        (SendState::Cancelled { at, reason: reason() }, "cancelled", Some(5), "quiet_hours"),
        (SendState::Expired { at }, "expired", Some(5), ""),
        (SendState::GuardFalse { at }, "guard_false", Some(5), ""),
        (SendState::RenderError { at, reason: reason() }, "render_error", Some(5), "quiet_hours"),
    ];
    let mut words = Vec::new();
    for (state, word, second, reason) in cases {
        let message = to_pb(&CustomerId::new("ada").unwrap(), &send(state));
        let actual = (&*message.state, message.state_time.map(|time| time.seconds), &*message.reason);
        assert_eq!(actual, (word, second, reason));
        assert_eq!(message.detail, if reason.is_empty() { "" } else { "22:00-08:00" });
        words.push(word);
    }
    words.dedup();
    assert_eq!(words, STATES, "filters take exactly these words");
}

#[test]
fn message_includes_its_origin_and_outcome() {
    let message = to_pb(&CustomerId::new("ada").unwrap(), &send(SendState::Expired { at: instant(5) }));
    assert_eq!(message.id, "000000000000000000000000000000ab");
    assert_eq!((&*message.customer_id, &*message.journey, &*message.step, message.visit), ("ada", "tips", "nudge", 2));
    assert_eq!((&*message.channel, &*message.template, &*message.category), ("push", "tip_1", "service"));
    let seconds = |time: Option<prost_types::Timestamp>| time.map(|time| time.seconds);
    assert_eq!(seconds(message.decide_time), Some(1));
    assert_eq!(seconds(message.open_time), Some(9));
    assert_eq!(seconds(message.click_time), None);
}

#[test]
fn last_response_explains_a_dead_or_unknown_message() {
    let at = instant(5);
    let attempt = |outcome, response: &str| {
        let provider = "relay".to_owned();
        let response = response.to_owned();
        AttemptSummary { at, provider, outcome, response, count: 1 }
    };
    let attempts = [attempt("retry", "451 later"), attempt("exhausted", "452\nfull"), attempt("not_asked", "busy")];
    let dead = || SendState::Dead { at, maybe_delivered: false };
    for (state, attempts, expected) in [
        (dead(), &attempts[..], ("provider", "452 full")),
        (SendState::Unknown { at, given_up: false }, &[], ("provider", "no response was recorded")),
        (SendState::Accepted { at, after_exit: false }, &attempts, ("", "")),
    ] {
        let message = attempted_to_pb(&CustomerId::new("ada").unwrap(), &send(state), attempts);
        assert_eq!((&*message.reason, &*message.detail), expected);
        let responses: Vec<&str> = message.attempts.iter().map(|attempt| attempt.answer.as_str()).collect();
        assert_eq!(responses, ["451 later", "452 full", "busy"][..attempts.len()]);
    }
}
