//! Tests of the one-sentence explanations. It is 13:00 on 3 March 2026 in Berlin, and the decisions were made at 10:00.

use std::sync::Arc;

use baton_model::decision::{DecisionCause, EnrolmentRef};
use baton_model::explain::{RuleExplanation, RuleOperand};
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, Epoch, SendId, Visit};
use baton_model::send::{Category, MessageEngagement, SendAttributes, SparseBox};
use baton_model::text_id::JourneyId;
use baton_model::value::Value;

use super::*;

fn instant(text: &str) -> Timestamp {
    text.parse().unwrap()
}

fn enrolled() -> EnrolmentRef {
    EnrolmentRef { enrolment: EnrolmentId(1), journey: JourneyId::new("tips").unwrap(), version: DefinitionsVersion(1) }
}

fn record(verdict: DecisionOutcome, checks: Vec<CheckRecord>, next: Option<&str>) -> DecisionRecord {
    DecisionRecord {
        number: 1,
        at: instant("2026-03-03T09:00:00Z"),
        input: InputNumber(1),
        cause: DecisionCause::Operator("jo".to_owned()),
        definitions_version: DefinitionsVersion(1),
        tzdb_version: String::new(),
        verdict,
        checks,
        next: next.map(instant),
    }
}

fn decided(status: SendStatusChange, checks: Vec<CheckRecord>, next: Option<&str>) -> DecisionRecord {
    let step = StepId::new("nudge").unwrap();
    let channel = ChannelId::new("email").unwrap();
    record(DecisionOutcome::Send { send: SendId(2), enrolled: enrolled(), step, channel, fate: status }, checks, next)
}

fn refused(name: &str, detail: &str, explain: Option<RuleExplanation>) -> CheckRecord {
    CheckRecord { name: name.to_owned(), passed: false, detail: detail.to_owned(), explain }
}

fn send(state: SendState, bounced: Option<&str>) -> OutboundMessage {
    let kind = SendAttributes {
        journey: JourneyId::new("tips").unwrap(),
        version: DefinitionsVersion(1),
        corrected_in: None,
        step: StepId::new("nudge").unwrap(),
        channel: ChannelId::new("email").unwrap(),
        template: "tip".parse().unwrap(),
        category: Category::Marketing,
        priority: 50,
        topic: None,
        purpose: None,
        role: None,
    };
    OutboundMessage {
        id: SendId(2),
        enrolment: EnrolmentId(1),
        visit: Visit(1),
        kind: Arc::new(kind),
        decided_at: instant("2026-03-03T09:00:00Z"),
        defer_base: instant("2026-03-03T09:00:00Z"),
        state,
        engagement: SparseBox::from(MessageEngagement {
            bounced: bounced.map(instant),
            ..MessageEngagement::default()
        }),
        went_to: None,
    }
}

fn with_clock<T>(run: impl FnOnce(Clock<'_>) -> T) -> T {
    let zone = baton_model::time::zone("Europe/Berlin").unwrap();
    run(Clock { now: instant("2026-03-03T12:00:00Z"), zone: &zone })
}

#[test]
fn refusal_includes_its_numbers() {
    use ReasonCode as Code;
    let check = |reason: Reason, name: &str, seen: &str, expected: &str| {
        let records = [decided(SendStatusChange::Dropped(reason), vec![refused(name, seen, None)], None)];
        let sentence = with_clock(|clock| of_send(None, &records, None, clock));
        assert_eq!(sentence, format!("Not sent: {expected}"));
    };
    let cap = || Reason::new(Code::FrequencyCap, "`caps`: 2 in calendar month");
    check(
        cap(),
        "frequency_cap caps",
        "2 of 2 messages in March: a/b, c/d",
        "frequency cap of policy caps reached (2 of 2 messages in March)",
    );
    let charter = Reason::for_check(Code::FrequencyCap, "charter", "`promise`: 3 in rolling P7D");
    check(
        charter,
        "charter promise",
        "3 of 3 messages in 7 days: a/b",
        "frequency cap of policy promise reached (3 of 3 messages in 7 days)",
    );
    let seen = "less than 4 hours after a/b by email, so not before 2026-03-03T14:00:00Z";
    let gap = || Reason::new(Code::MinGap, "`gap`: PT4H after the last one");
    check(gap(), "min_gap gap", seen, "less than 4 hours after a/b by email");
    let consent = Reason::new(Code::Consent, "`news` denied (form)");
    check(consent, "consent", "`news` denied (form)", "no consent to news");
    let topic = Reason::new(Code::Unsubscribed, "`offers` unsubscribed");
    check(topic, "subscription", "`offers` unsubscribed", "not subscribed to offers");
    for seen in ["unsubscribed from all topics", "the number replied STOP at 2026-03-03T08:00:00Z, by twilio"] {
        check(Reason::new(Code::Unsubscribed, seen), "subscription", seen, &format!("the recipient opted out: {seen}"));
    }
    let address = Reason::new(Code::Unreachable, "no address for `sms`");
    check(address, "reachability", "no address for `sms`", "no address for sms");
    let missing = "`customer.name` has no value for customer `ana`";
    check(Reason::new(Code::Render, missing), "render", missing, missing);
    // As earlier releases recorded them.
    check(
        cap(),
        "frequency_cap caps",
        "2 of 2 in calendar month: a/b",
        "frequency cap of policy caps reached (2 of 2 in calendar month)",
    );
    check(gap(), "min_gap gap", "until 2026-03-03T14:00:00Z", "too soon after another message");
    // Control characters in a person's input must not break the line.
    let typed = Reason::new(Code::Operator, "dropped by jo\n\u{1b}[2J");
    check(typed, "operator", "dropped by jo\n\u{1b}[2J", "dropped by jo [2J");
}

#[test]
fn refusing_rule_includes_its_operands() {
    let bought = RuleExplanation::leaf("did: Order Completed", false);
    let not = RuleExplanation { parts: vec![bought], ..RuleExplanation::leaf("not", true) };
    let ticket = RuleExplanation {
        operands: vec![RuleOperand::new("open", Value::List(Vec::new()))],
        ..RuleExplanation::leaf("ticket: open", true)
    };
    let check = |name: &str, seen: &str, explain: RuleExplanation, expected: &str| {
        let kind = name.split(' ').next().unwrap();
        let reason = Reason::for_check(ReasonCode::SuppressWhile, kind, "`p`");
        let records = [decided(
            SendStatusChange::Deferred(reason),
            vec![refused(name, seen, Some(explain))],
            Some("2026-03-05T09:00:00Z"),
        )];
        assert_eq!(with_clock(|clock| of_send(None, &records, None, clock)), format!("Deferred: {expected}"));
    };
    check("require_before p", "`p`", not, "policy p has an unmet prerequisite (no Order Completed)");
    check("suppress_while p", "`p`", ticket, "policy p suppresses messages (ticket open)");
    let over = || RuleExplanation::leaf("ticket: open", false);
    let cooling = "policy p suppresses messages during its cool-down";
    let detail = "silent until 24 hours after its rule was last true";
    check("suppress_while p", detail, over(), &format!("{cooling} ({detail})"));
    check("suppress_while p", "", over(), cooling);
}

#[test]
fn message_is_described_in_its_current_state() {
    let check = |state: SendState, expires: Option<&str>, expected: &str| {
        let sentence = with_clock(|clock| of_send(Some(&send(state, None)), &[], expires.map(instant), clock));
        assert_eq!(sentence, expected);
    };
    let at = instant("2026-03-03T09:00:00Z");
    let quiet = || Reason::new(ReasonCode::QuietHours, "`night` 21:00–08:00");
    let wake = |wake: &str| SendState::Deferred { wake: Some(instant(wake)), reason: quiet() };
    let expires = Some("2026-03-05T09:00:00Z");
    check(wake("2026-03-04T07:00:00Z"), expires, "Deferred until 08:00 in Berlin: quiet hours");
    check(wake("2026-03-05T07:00:00Z"), None, "Deferred until 5 March 08:00 in Berlin: quiet hours");
    check(wake("2026-03-09T07:00:00Z"), expires, "Deferred until 5 March 10:00 in Berlin at the latest: quiet hours");
    check(wake("2026-03-03T11:00:00Z"), expires, "Deferred: quiet hours");
    let attempting =
        |attempts, refused| SendState::Attempting { since: at, epoch: Epoch(1), attempts, refused, hold: None };
    check(attempting(1, 0), None, "Being sent by email since 3 March 10:00 in Berlin");
    check(attempting(4, 3), None, "Not sent yet: 3 attempts by email have failed since 3 March 10:00 in Berlin");
    check(SendState::Accepted { at, after_exit: false }, None, "Sent on 3 March 10:00 in Berlin by email");
    let unknown = SendState::Unknown { at, given_up: false };
    check(unknown, None, "May have been sent on 3 March 10:00 in Berlin by email: the provider gave no clear response");
    let dead = SendState::Dead { at, maybe_delivered: false };
    check(dead.clone(), None, "Not sent: every attempt failed, so an operator must retry or drop the message");
    check(SendState::Expired { at }, None, "Not sent: the message was deferred for too long");
    let reason = Reason::new(ReasonCode::Provider, "550 5.1.1 no such user");
    check(SendState::Failed { at, reason }, None, "Not sent: the provider rejected it: 550 5.1.1 no such user");

    let sentence = |state, bounced, records: &[DecisionRecord]| {
        with_clock(|clock| of_send(Some(&send(state, bounced)), records, None, clock))
    };
    let bounced = sentence(SendState::Accepted { at, after_exit: false }, Some("2026-03-03T10:00:00Z"), &[]);
    assert_eq!(bounced, "Sent on 3 March 10:00 in Berlin by email, and bounced on 3 March 11:00 in Berlin");
    let busy = decided(SendStatusChange::Dead(Reason::new(ReasonCode::Provider, "421 busy")), Vec::new(), None);
    assert_eq!(
        sentence(dead, None, &[busy]),
        "Not sent: every attempt failed (421 busy), so an operator must retry or drop the message"
    );
    let held = decided(SendStatusChange::Deferred(quiet()), vec![refused("quiet_hours night", "", None)], None);
    assert_eq!(sentence(SendState::Expired { at }, None, &[held]), "Not sent in time: quiet hours");
}

#[test]
fn segment_sentence_names_the_failing_condition() {
    let check = |member: bool, rule: Option<bool>, expected: &str| {
        let since = member.then(|| instant("2026-03-03T09:00:00Z"));
        let rule = rule.map(|value| CheckRecord {
            passed: value,
            ..refused("segment", "", Some(RuleExplanation::leaf("expr: a", value)))
        });
        assert_eq!(with_clock(|clock| of_segment(since, member, rule.as_ref(), clock)), expected);
    };
    check(true, Some(true), "In the segment since 3 March 10:00 in Berlin");
    check(
        true,
        Some(false),
        "In the segment since 3 March 10:00 in Berlin, but will leave it at the next evaluation: a is false",
    );
    check(false, Some(false), "Not in the segment: a is false");
    check(false, Some(true), "Not in the segment yet: will enter it at the next evaluation");
    check(false, None, "Not in the segment");
}

#[test]
fn journey_sentence_gives_the_step_or_the_reason_for_absence() {
    let check = |stay: bool, records: &[DecisionRecord], outlook: &[CheckRecord], expected: &str| {
        let step = StepId::new("wait").unwrap();
        let stay = stay.then_some((instant("2026-03-03T09:00:00Z"), Some(&step)));
        assert_eq!(with_clock(|clock| of_journey(stay, records, outlook, clock)), expected);
    };
    check(true, &[], &[], "In the journey since 3 March 10:00 in Berlin, at step wait");
    let exited =
        |goal| DecisionOutcome::Exited { enrolled: enrolled(), step: None, reason: "max_age".to_owned(), goal };
    let left = [record(exited(false), Vec::new(), None)];
    check(false, &left, &[], "Not in the journey: left on 3 March 10:00 in Berlin: max age");
    let not_entered = |code, detail: &str, checks| {
        let reason = Reason::new(code, detail);
        [record(DecisionOutcome::EntryRefused { journey: JourneyId::new("tips").unwrap(), reason }, checks, None)]
    };
    let value = refused("entry.where", "", Some(RuleExplanation::leaf("expr: event.value > 20", false)));
    let small = not_entered(ReasonCode::EntryWhere, "entry.where", vec![value.clone()]);
    check(false, &small, &[], "Not in the journey: event.value > 20 is false");
    let once = not_entered(ReasonCode::ReentryNever, "", Vec::new());
    check(false, &once, &[], "Not in the journey: a customer can enter it only once");
    let full = not_entered(ReasonCode::JourneyConcurrency, "few: 2 of 2 are live", Vec::new());
    check(false, &full, &[], "Not in the journey: journey concurrency: few: 2 of 2 are live");
    let passed = CheckRecord { passed: true, ..refused("entry", "the newest came", None) };
    check(false, &[], &[refused("entry", "no event `A` came", None)], "Not in the journey: no event A came");
    check(false, &[], &[passed.clone(), value], "Not in the journey: event.value > 20 is false");
    let repeated = refused("reentry_never", "", None);
    check(false, &[], &[passed.clone(), repeated], "Not in the journey: a customer can enter it only once");
    check(false, &[], &[passed], "Not in the journey yet: the customer now meets its entry conditions");
}
