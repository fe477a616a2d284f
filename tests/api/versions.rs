//! Old versions of the documents are loaded on demand, and serve those who need them as before.

use baton_providers::file::read;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;

use crate::harness::{FILE_SINK, NodeProcess, accepted, apply, eventually, track};

mod deleting;

const START: &str = "2026-01-01T09:00:00Z";

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: footer, text: first footer}
---
{kind: Template, id: note, text: \"Hello, {% render 'footer' %}\"}
---
kind: Journey
id: course
category: transactional
entry: {event: Enrolled}
steps: [{id: wait, delay: {for: 1d}}, {id: tell, message: {channel: app, template: note}}]
";

async fn start() -> NodeProcess {
    NodeProcess::start_with(&format!("{FILE_SINK}[clock]\ntest_start = '{START}'")).await
}

fn operator(node: &NodeProcess) -> TestCaller {
    TestCaller::new(node.endpoint().to_owned())
}

async fn enrol(node: &NodeProcess, customer: &str) {
    accepted(node.connection(), vec![track(customer, "enrolled", "Enrolled", &json!({}))]).await;
}

/// Moves the clock, and returns every line of the sink once it has `count`.
async fn sent_by(node: &NodeProcess, instant: &str, count: usize) -> Vec<String> {
    operator(node).run(&format!("cluster advance-clock {instant}")).await;
    let lines = async || {
        let attempts = read(&node.sink()).ok()?.attempts;
        (attempts.len() >= count).then(|| attempts.iter().map(|attempt| attempt.json.to_string()).collect())
    };
    eventually("the messages are sent", lines).await
}

async fn outline(node: &NodeProcess, journey: &str) -> pb::Journey {
    let request = pb::ListJourneysRequest { journey: journey.to_owned(), ..Default::default() };
    node.connection().journeys().list(request).await.unwrap().into_inner().journeys.remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_each_enrolment_keeps_its_steps_and_gets_the_newest_text() {
    let mut node = start().await;
    let second = DOCUMENTS.replace("first footer", "second footer");
    let commented = second.replace("id: course", "id: course # a comment");
    let third = commented.replace("for: 1d", "for: 2d").replace("second footer", "third footer");
    let other_channel = third.replace("type: webhook", "type: webhook, at_most_once: true");
    for (customer, documents) in [("ada", DOCUMENTS), ("bob", &second), ("cy", &commented), ("dan", &third)] {
        apply(&node, documents).await;
        enrol(&node, customer).await;
    }
    apply(&node, &other_channel).await;
    node.kill().await;
    node.start_again().await;

    let sent = sent_by(&node, "2026-01-03T10:00:00Z", 4).await;
    for customer in ["ada", "bob", "cy", "dan"] {
        let is_theirs = |line: &&String| line.contains(&format!("\"{customer}\""));
        assert!(sent.iter().find(is_theirs).unwrap().contains("Hello, third footer"), "{customer}: {sent:?}");
    }
    let versions: Vec<_> = outline(&node, "course").await.versions.iter().map(|one| one.version).collect();
    assert_eq!(versions, [4, 1], "comments, templates and channels do not change the journey");
    let stats = node.connection().journeys().get_stats(pb::GetStatsRequest::default()).await.unwrap().into_inner();
    let counted: Vec<_> = stats.versions.iter().map(|one| (one.version, one.entered, one.sent)).collect();
    assert_eq!(counted, [(1, 3, 3), (4, 1, 1)]);
    assert!(operator(&node).run("get template footer --version 1").await.contains("first footer"));
    assert!(operator(&node).run("journey simulate ada").await.contains("course"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_journey_that_no_customer_can_enter_any_more_has_ended() {
    let node = start().await;
    let journey = |id: &str, rest: &str| {
        format!(
            "---\n{{kind: Journey, id: {id}, category: service, {rest}, steps: [{{id: wait, delay: {{for: 1d}}}}]}}\n"
        )
    };
    let weekly = "entry: {schedule: {cron: '0 9 * * mon'}}";
    let documents = [
        journey("a-once", "entry: {schedule: {rrule: 'FREQ=DAILY;COUNT=1', from: '2026-01-05T09:00'}}"),
        journey("b-sale", "entry: {event: Came}, valid: {until: '2026-01-05T09:00:00Z'}"),
        journey("c-weekly", &format!("{weekly}, valid: {{until: '2026-01-10T00:00:00Z'}}")),
        journey("d-weekly", weekly),
        journey("e-once", "entry: {schedule: {at: 2026-01-05, local_time: '09:00'}}"),
    ];
    apply(&node, &documents.concat()).await;
    for (instant, expected) in [
        ("2026-01-05T08:00:00Z", ["running", "running", "running", "running", "running"]),
        // It is not yet nine o'clock in America.
        ("2026-01-05T10:00:00Z", ["running", "ended", "running", "running", "running"]),
        ("2026-01-06T00:00:00Z", ["ended", "ended", "ended", "running", "ended"]),
    ] {
        operator(&node).run(&format!("cluster advance-clock {instant}")).await;
        let listed = operator(&node).run("list journeys").await;
        let states: Vec<_> = listed.lines().skip(1).filter_map(|line| line.split(' ').next_back()).collect();
        assert_eq!(states, expected, "{instant}");
    }
}
