//! Tests how a publish affects idle customers: the preview beforehand, and the effect afterwards.

use baton_wire::pb::v1 as pb;
use serde_json::json;

use crate::harness::{NodeProcess, TestSinks, accepted, apply, eventually, track};

const BEFORE: &str = "
kind: Channel
id: app
type: webhook
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Journey
id: course
category: transactional
entry: {event: Enrolled}
steps:
  - {id: settle, delay: {for: 3d}}
  - {id: first, message: {channel: app, template: note}}
";

/// Running enrolments follow the new version, and a new journey welcomes the enrolled customers.
const AFTER: &str = "
kind: Journey
id: course
category: transactional
entry: {event: Enrolled}
running: {policy: follow}
steps:
  - {id: settle, delay: {for: 9d}}
  - {id: first, message: {channel: app, template: note}}
---
kind: Segment
id: learners
rule: {did: {event: Enrolled}}
---
kind: Journey
id: welcome
category: transactional
entry: {segment: {enters: learners}, existing: enter}
steps:
  - {id: hello, message: {channel: app, template: note}}
";

const CUSTOMERS: u64 = 20;

fn files(text: &str) -> Vec<pb::DocumentFile> {
    vec![pb::DocumentFile { name: "after.yaml".to_owned(), text: text.to_owned() }]
}

/// Returns enrolment counts as (journey, version, step, count).
async fn stats(node: &NodeProcess) -> Vec<(String, u64, String, u64)> {
    let stats = node.connection().journeys().get_stats(pb::GetStatsRequest::default()).await.unwrap().into_inner();
    stats.steps.into_iter().map(|step| (step.journey, step.version, step.step, step.live)).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn publish_reaches_idle_customers() {
    let sinks = TestSinks::start().await;
    let node = NodeProcess::start_with(&sinks.sections("app")).await;
    apply(&node, BEFORE).await;
    let enrol = |number: u64| track(&format!("customer-{number}"), "m1", "Enrolled", &json!({}));
    accepted(node.connection(), (0..CUSTOMERS).map(enrol).collect()).await;
    let on = |version| ("course".to_owned(), version, "settle".to_owned(), CUSTOMERS);
    assert_eq!(stats(&node).await, [on(1)]);

    let preview =
        node.connection().journeys().preview(pb::PreviewRequest { files: files(AFTER), sample_size: 0 }).await.unwrap();
    let course = pb::JourneyPreview { journey: "course".to_owned(), r#move: CUSTOMERS, ..Default::default() };
    let journey = "welcome".to_owned();
    let enter = CUSTOMERS;
    let send = CUSTOMERS;
    let welcome = pb::JourneyPreview { journey, enter, send, ..Default::default() };
    assert_eq!(preview.into_inner().journeys, [course, welcome]);
    assert_eq!(stats(&node).await, [on(1)], "nothing was published");

    apply(&node, AFTER).await;
    eventually("all enrolments move to version 2", async || (stats(&node).await == [on(2)]).then_some(())).await;
    let sent = async || (sinks.webhook.receipts().send_ids().len() as u64 == CUSTOMERS).then_some(());
    eventually("all welcome messages are sent", sent).await;
    apply(&node, "{kind: Template, id: note, subject: A new note, text: A new note}").await;
    assert_eq!(stats(&node).await, [on(2)], "the journeys are what they were");
    let all = node.connection().journeys().get_stats(pb::GetStatsRequest::default()).await.unwrap().into_inner();
    let version = |journey: &str, version, sent, exited| {
        let journey = journey.to_owned();
        let entered = CUSTOMERS;
        pb::VersionStats { journey, version, entered, sent, exited, ..Default::default() }
    };
    assert_eq!(all.versions, [version("course", 1, 0, 0), version("welcome", 2, CUSTOMERS, CUSTOMERS)]);
    // Under `follow`, the new template makes the shards visit their customers again.
    let built = async || {
        let listed = node.connection().customers().list_segments(pb::ListSegmentsRequest::default()).await.unwrap();
        Some(listed.into_inner().segments).filter(|segments| !segments[0].building)
    };
    let learners = pb::SegmentSize { id: "learners".to_owned(), members: CUSTOMERS, building: false };
    assert_eq!(eventually("the segment is built", built).await, [learners]);
    let request = pb::ListMembersRequest { segment: "learners".to_owned(), ..Default::default() };
    let members = node.connection().customers().list_members(request).await.unwrap().into_inner();
    assert_eq!(members.members.len() as u64, CUSTOMERS);
}

/// Documents over [`BEFORE`] that must not be published, each for a reason of its own.
const REFUSED: [(&str, &str); 4] = [
    ("{kind: Template, id: note, subject: A note, text: '{{ custmer.name }}'}", "custmer"),
    (
        "{kind: Journey, id: course, category: transactional, entry: {event: Enrolled}, running: {policy: migrate}, steps: [{id: a, delay: {for: 1d}}]}",
        "`settle` of version 1 has no redirect",
    ),
    (
        "{kind: Journey, id: x, category: transactional, entry: {event: Asked}, steps: [{id: a, delay: {until: {at: \"'soon'\"}}}]}",
        "is not a date",
    ),
    ("{kind: Journey, id: x, category: transactional, entry: {event: Asked}, steps: []}", "steps"),
];

#[tokio::test(flavor = "multi_thread")]
async fn invalid_documents_are_not_previewed() {
    let node = NodeProcess::start().await;
    apply(&node, BEFORE).await;
    accepted(node.connection(), vec![track("ada", "m1", "Enrolled", &json!({}))]).await;
    for (text, fault) in REFUSED {
        let connection = node.connection();
        let apply = pb::ApplyRequest { files: files(text), ..Default::default() };
        let published = connection.definitions().apply(apply).await.unwrap_err();
        assert!(String::from_utf8_lossy(published.details()).contains(fault), "{text}: {published:?}");
        let previewed =
            connection.journeys().preview(pb::PreviewRequest { files: files(text), sample_size: 0 }).await.unwrap_err();
        let simulation =
            pb::SimulateRequest { customer_id: "ada".to_owned(), files: files(text), ..pb::SimulateRequest::default() };
        let simulated = connection.journeys().simulate(simulation).await.unwrap_err();
        for refused in [previewed, simulated] {
            let reported = (refused.code(), refused.details());
            let expected = (published.code(), published.details());
            assert_eq!(reported, expected, "{text}: {refused:?}");
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn conditional_publish_does_not_overwrite_concurrent_edits() {
    let node = NodeProcess::start().await;
    let edited = apply(&node, BEFORE).await;
    let publish = async |text: &str| {
        let request =
            pb::ApplyRequest { files: crate::harness::files(text), edited_version: Some(edited), ..Default::default() };
        node.connection().definitions().apply(request).await.map(|applied| applied.into_inner().version)
    };
    assert_eq!(publish(&BEFORE.replace("3d", "4d")).await.unwrap(), edited + 1);
    assert_eq!(publish(&BEFORE.replace("3d", "4d")).await.unwrap(), edited + 1, "the same again changes nothing");
    let refusal = publish(&BEFORE.replace("3d", "5d")).await.unwrap_err();
    assert!(
        refusal.code() == tonic::Code::FailedPrecondition
            && refusal.message().contains("`Journey/course` was changed in version 2"),
        "{refusal:?}"
    );
    let file = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(&file, BEFORE).unwrap();
    let output = node.command(&["apply", "-f", file.path().to_str().unwrap(), "--edited", "1"]).await.stderr;
    assert!(String::from_utf8_lossy(&output).contains("run `baton get -o json` to see the current text"), "{output:?}");
    assert_eq!(
        publish("{kind: Template, id: note, text: Another}").await.unwrap(),
        edited + 2,
        "nobody has changed this one"
    );
}
