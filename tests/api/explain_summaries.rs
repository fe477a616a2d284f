//! Tests that `Explain` gives a one-sentence summary in the customer's time zone, and details on request.

use std::process::Stdio;

use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::explain_request::Subject;
use serde_json::json;
use tokio::process::Command;

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, baton, eventually, identify, read_timeline, track};

/// Nine o'clock in Berlin.
const CLOCK: &str = "
[clock]
test_start = \"2026-03-03T08:00:00Z\"
";

/// One journey for each kind of explanation.
const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, subject: A note, text: A note}
---
{kind: Topic, id: offers, default: subscribed}
---
{kind: Purpose, id: marketing, legal_basis: consent}
---
{kind: Purpose, id: profiling, legal_basis: consent}
---
{kind: Policy, id: two-a-month, checks: [{frequency_cap: {scope: global, limit: 2, window: calendar month}}]}
---
{kind: Policy, id: night, checks: [{quiet_hours: {from: '21:00', to: '08:00'}}]}
---
{kind: Policy, id: value-first, checks: [{require_before: {rule: {did: {event: Order Completed}}}}]}
---
{kind: Segment, id: pros, rule: customer.traits.plan == 'pro'}
---
{kind: Segment, id: known, rule: has(customer.traits.timezone)}
---
kind: Journey
id: news
category: marketing
topic: offers
purpose: marketing
policies: [two-a-month]
entry: {event: News}
steps: [{id: tell, message: {channel: app, template: note, on_capped: drop}}]
---
kind: Journey
id: profile
category: marketing
topic: offers
purpose: profiling
entry: {event: Profile}
steps: [{id: tell, message: {channel: app, template: note}}]
---
kind: Journey
id: offer
category: marketing
topic: offers
purpose: marketing
policies: [value-first]
entry: {event: Offer}
steps: [{id: tell, message: {channel: app, template: note}}]
---
kind: Journey
id: late
category: service
topic: offers
policies: [night]
entry: {event: Late}
steps: [{id: tell, message: {channel: app, template: note}}]
---
{kind: Journey, id: orders, category: transactional, entry: {event: Order Completed}, steps: [{id: wait, delay: {for: 9d}}]}
---
kind: Journey
id: carts
category: transactional
entry: {event: Cart Updated, where: event.properties.value > 20}
steps: [{id: wait, delay: {for: 1d}}]
";

async fn explain(node: &NodeProcess, subject: Subject, as_of: Option<&str>) -> pb::ExplainResponse {
    let as_of = as_of.map(|then| instant::to_pb(then.parse().unwrap()));
    let request =
        pb::ExplainRequest { workspace: 0, customer_id: "ada".to_owned(), subject: Some(subject), stale: false, as_of };
    node.connection().customers().explain(request).await.unwrap().into_inner()
}

/// The newest message of a journey.
async fn message(node: &NodeProcess, journey: &str) -> Subject {
    let timeline = read_timeline(node.connection(), "ada").await;
    let newest = timeline.records().filter(|record| record.journey == journey && !record.send.is_empty()).last();
    Subject::Message(newest.unwrap_or_else(|| panic!("{journey} decided about no message")).send.clone())
}

async fn send_events(node: &NodeProcess, events: &[(&str, serde_json::Value)]) {
    for (name, properties) in events {
        let message = format!("{name} {properties} {}", read_timeline(node.connection(), "ada").await.entries.len());
        accepted(node.connection(), vec![track("ada", &message, name, properties)]).await;
    }
}

async fn advance(node: &NodeProcess, to: &str) {
    let to = Some(instant::to_pb(to.parse().unwrap()));
    let request = admin::AdvanceClockRequest { to, settle: false, by: "a test".to_owned() };
    node.connection().cluster().advance_clock(request).await.unwrap();
}

/// A customer in Berlin who allows marketing and no profiling.
async fn start_with_ada() -> NodeProcess {
    let node = NodeProcess::start_with(&format!("{FILE_SINK}{CLOCK}")).await;
    apply(&node, DOCUMENTS).await;
    let known = identify("ada", "known", &json!({"timezone": "Europe/Berlin", "name": "Ada"}));
    accepted(node.connection(), vec![known]).await;
    send_events(&node, &[("Consent Changed", json!({"purpose": "marketing", "status": "granted"}))]).await;
    node
}

/// Returns the human-readable output of a CLI command.
async fn printed(node: &NodeProcess, args: &[&str]) -> String {
    let mut command = Command::new(baton());
    command.args(args).args(["--endpoint", node.endpoint()]).stdout(Stdio::piped()).stderr(Stdio::piped());
    let output = command.output().await.unwrap();
    assert!(output.status.success(), "{args:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_message_is_explained_in_one_sentence() {
    let node = start_with_ada().await;
    let check = async |journey: &str, expected: &str| {
        let subject = message(&node, journey).await;
        let told = async || {
            let sentence = explain(&node, subject.clone(), None).await.sentence;
            // It takes a moment until a message is delivered.
            (!sentence.starts_with("Being sent")).then_some(sentence)
        };
        assert_eq!(eventually("the message is settled", told).await, expected, "{journey}");
    };
    for _ in 0..2 {
        send_events(&node, &[("News", json!({}))]).await;
        check("news", "Sent on 3 March 09:00 in Berlin by app").await;
    }
    send_events(&node, &[("News", json!({})), ("Profile", json!({})), ("Offer", json!({}))]).await;
    check("news", "Not sent: frequency cap of policy two-a-month reached (2 of 2 messages in March)").await;
    check("profile", "Not sent: no consent to profiling").await;
    let first = "policy value-first has an unmet prerequisite (no Order Completed)";
    check("offer", &format!("Deferred until 5 March 09:00 in Berlin at the latest: {first}")).await;

    let offer = explain(&node, message(&node, "offer").await, None).await;
    let message_of = offer.message.unwrap();
    let record = offer.records.last().unwrap();
    let names = ["suppress_while", "require_before"];
    assert_eq!(
        [message_of.reason.as_str(), &message_of.refused_by],
        names,
        "the code stays, the name is that of the policy"
    );
    assert_eq!([record.reason.as_str(), &record.refused_by], names);
    assert!(record.summary.contains("require_before: `value-first`"), "{}", record.summary);

    advance(&node, "2026-03-03T21:00:00Z").await;
    send_events(&node, &[("Late", json!({}))]).await;
    check("late", "Deferred until 08:00 in Berlin: quiet hours").await;
    let late = message(&node, "late").await;
    advance(&node, "2026-03-05T12:00:00Z").await;
    check("late", "Sent on 4 March 08:00 in Berlin by app").await;
    let then = explain(&node, late, Some("2026-03-04T01:00:00Z")).await;
    assert_eq!(then.sentence, "Deferred until 08:00 in Berlin: quiet hours", "as it was that night");
    check("offer", &format!("Not sent in time: {first}")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_and_a_journey_are_explained_in_one_sentence() {
    let node = start_with_ada().await;
    let check = async |subject: Subject, expected: &str| {
        assert_eq!(explain(&node, subject, None).await.sentence, expected);
    };
    let segment = |id: &str| Subject::Segment(id.to_owned());
    let journey = |id: &str| Subject::Journey(id.to_owned());
    check(segment("known"), "In the segment since 3 March 09:00 in Berlin").await;
    check(segment("pros"), "Not in the segment: customer.traits.plan is missing").await;
    check(journey("orders"), "Not in the journey: the stored history has no event Order Completed").await;
    send_events(&node, &[("Order Completed", json!({})), ("Cart Updated", json!({"value": 7})), ("News", json!({}))])
        .await;
    check(journey("orders"), "In the journey since 3 March 09:00 in Berlin, at step wait").await;
    let small = "event.properties.value > 20 is false, event.properties.value = 7";
    check(journey("carts"), &format!("Not in the journey: {small}")).await;
    let left = async || {
        let sentence = explain(&node, journey("news"), None).await.sentence;
        sentence.starts_with("Not").then_some(sentence)
    };
    let left = eventually("the news are told", left).await;
    assert_eq!(left, "Not in the journey: left on 3 March 09:00 in Berlin: completed");
    advance(&node, "2026-03-20T00:00:00Z").await;
    let then = explain(&node, journey("orders"), Some("2026-03-04T00:00:00Z")).await;
    assert_eq!(then.sentence, "In the journey since 3 March 09:00 in Berlin");
}

#[tokio::test(flavor = "multi_thread")]
async fn cli_prints_the_summary_first_and_details_on_request() {
    let node = start_with_ada().await;
    send_events(&node, &[("Profile", json!({}))]).await;
    let Subject::Message(id) = message(&node, "profile").await else { unreachable!() };
    let question = ["customer", "explain", "ada", "--message", &id];
    let short = printed(&node, &question).await;
    let lines: Vec<&str> = short.lines().collect();
    assert_eq!(lines[0], "Not sent: no consent to profiling");
    assert_eq!(lines[1..], ["2026-03-03T08:00:00Z  refused  consent  `profiling` never granted"]);
    let long = printed(&node, &[&question[..], &["-v"]].concat()).await;
    assert!(long.starts_with(lines[0]), "{long}");
    for part in ["passed   reachability  app", "refused  consent", "under version 1"] {
        assert!(long.contains(part), "{part}: {long}");
    }

    let order = json!({"order_id": "o-7", "total": 59.9, "note": "\u{1b}[2Jx", "items": ["tea"]});
    send_events(&node, &[("Order Completed", order)]).await;
    let timeline = printed(&node, &["customer", "timeline", "ada"]).await;
    let told = "track Order Completed: order_id=o-7, total=59.9, items=1 item, note=[2Jx";
    assert!(timeline.contains(told), "{timeline}");
    assert!(timeline.contains("identify: name=Ada, timezone=Europe/Berlin"), "{timeline}");
}
