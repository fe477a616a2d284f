//! When an erasure returns, the customer is gone from everything that can be read, and nothing more is sent to them.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::{Value, json};
use tests::troubles::panicking_journey;

use super::{FRIDAY, Stage, columns, did, items, known, subscription, with_email};
use crate::harness::{apply, eventually, get, identify, track};

/// The commands that show a customer. `ID` stands for the customer id.
const VIEWS: [&str; 8] = [
    "customer get ID",
    "customer timeline ID",
    "customer find ID@example.org",
    "segment members pro",
    "message list --customer ID",
    "message list",
    "approval list",
    "journey stats",
];

/// Finn and Gwen each have a sent message, a deferred message, a timer, an approval request and a segment.
async fn busy_customers() -> Stage {
    let stage = Stage::start().await;
    // A shard keeps only the latest example for each statistic, so Finn comes last and Gwen has a journey of her own.
    for customer in ["gwen", "finn"] {
        let traits = json!({"email": format!("{customer}@example.org"), "plan": "pro", "timezone": "UTC"});
        let events = ["Joined", "Browsed", "Published", "Complained"].map(|name| did(customer, name));
        stage.ingest([identify(customer, "known", &traits)].into_iter().chain(events)).await;
    }
    stage.ingest([did("gwen", "Asked")]).await;
    stage
}

/// Checks that the customer appears in every view and in the search, or in none of them.
async fn assert_visible(stage: &Stage, customer: &str, expected: bool) {
    for view in VIEWS {
        let output = stage.lookup(&view.replace("ID", customer)).await;
        let is_visible = output.as_ref().is_some_and(|output| view.contains("ID") || output.contains(customer));
        assert_eq!(is_visible, expected, "{customer} in `{view}`: {output:?}");
    }
    let found = search(stage, pb::SearchCustomersRequest::default()).await;
    assert_eq!(found.iter().any(|id| id == customer), expected, "{customer} among {found:?}");
}

async fn search(stage: &Stage, mut request: pb::SearchCustomersRequest) -> Vec<String> {
    let client = stage.node.connection().client();
    let mut ids = Vec::new();
    loop {
        let page = client.ask(request.clone(), async |node, request| node.customers().search(request).await).await;
        let page = page.unwrap();
        ids.extend(page.customers.into_iter().map(|found| found.customer_id));
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return ids;
        }
    }
}

/// The statistics, once all customers have been counted.
async fn statistics(stage: &Stage) -> Value {
    let complete = async || Some(stage.json("journey stats").await).filter(|stats| stats["is_partial"] == false);
    eventually("all customers are counted", complete).await
}

fn sum(list: &Value, field: &str) -> u64 {
    items(list).iter().filter_map(|item| item[field].as_u64()).sum()
}

/// Checks that every count of the current state is that of so many busy customers.
async fn assert_counts(stage: &Stage, customers: u64) {
    let stats = statistics(stage).await;
    let deferred: u64 = items(&stats["rows"]).iter().map(|row| sum(&row["held_now"], "count")).sum();
    assert_eq!(stats["customers"], customers);
    assert_eq!([sum(&stats["steps"], "live"), sum(&stats["rows"], "waiting")], [3 * customers; 2], "{stats}");
    assert_eq!([sum(&stats["rows"], "asking"), deferred], [customers; 2], "{stats}");
    assert_eq!(sum(&stage.json("segment list").await["segments"], "members"), customers);
    assert_eq!(stage.json("cluster check").await["customers"], customers);
}

async fn assert_metric(stage: &Stage, erasures: u32) {
    let metrics = get(stage.node.http(), "/metrics").await.unwrap().body;
    let value = metrics.lines().find_map(|line| line.strip_prefix("baton_erasures_total "));
    assert_eq!(value.map(str::parse::<u32>), Some(Ok(erasures)));
}

/// What `baton customer erase` reports.
fn summary(response: &Value) -> Value {
    json!([response["found"], response["events"], response["enrolments"], response["pending_messages"]])
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_customer_is_gone_from_every_view_and_gets_no_message_even_after_a_crash() {
    let mut stage = busy_customers().await;
    assert_visible(&stage, "finn", true).await;
    assert_counts(&stage, 2).await;

    assert_eq!(summary(&stage.erase("finn").await), json!([true, 5, 3, 1]));
    assert_visible(&stage, "finn", false).await;
    assert_visible(&stage, "gwen", true).await;
    assert_counts(&stage, 1).await;
    assert_metric(&stage, 1).await;
    assert_eq!(sum(&statistics(&stage).await["rows"], "sent"), 3, "past messages still count");

    stage.node.kill().await;
    stage.node.start_again().await;
    assert_visible(&stage, "finn", false).await;
    assert_counts(&stage, 1).await;
    stage.assert_rejects("finn").await;
    stage.advance(FRIDAY).await;
    assert_eq!(stage.sent(), ["finn: Hello", "gwen: Hello", "gwen: News", "gwen: Offer", "gwen: Reminder"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_reports_what_would_be_erased_and_changes_nothing() {
    let stage = busy_customers().await;
    stage.does("suppression add finn@example.org --cause unsubscribe --scope topic:offers").await;
    let state = async || (stage.json("customer get finn").await, stage.json("suppression list").await);
    let before = state().await;

    assert_eq!(summary(&stage.erase("finn --suppress --dry-run").await), json!([true, 5, 3, 1]));
    assert_eq!(summary(&stage.erase("hal --dry-run").await), json!([false, 0, 0, 0]));
    assert_eq!(state().await, before);
    assert_eq!(stage.does("erasure list").await, "no erasures");
    assert_metric(&stage, 0).await;
    stage.ingest([did("finn", "Synced"), did("hal", "Synced")]).await;
    stage.advance(FRIDAY).await;
    assert_eq!(stage.sent()[..3], ["finn: Hello", "finn: News", "finn: Reminder"]);
}

/// A shard deletes 1,000 rows in each batch.
#[tokio::test(flavor = "multi_thread")]
async fn a_long_history_is_deleted_completely() {
    const EVENTS: usize = 2_100;
    let mut stage = Stage::start().await;
    let seen = |number: usize| track("finn", &format!("seen-{number}"), "Seen", &json!({"number": number}));
    for some in (0..EVENTS).map(seen).collect::<Vec<_>>().chunks(300) {
        stage.ingest(some.to_vec()).await;
    }
    assert_eq!(stage.erase("finn").await["events"], EVENTS);
    stage.node.kill().await;
    stage.node.start_again().await;
    assert_eq!(stage.does("erasure list --in-progress").await, "no erasures");

    // Rows that were left behind would now appear in the timeline, or make these events duplicates.
    stage.does("customer allow finn").await;
    stage.ingest([seen(EVENTS - 1), seen(0)]).await;
    assert_eq!(stage.history("finn").await, ["seen-2099", "seen-0"]);
    assert_eq!(stage.json("cluster check").await["customers"], 1);
}

/// Sends an event that the shard stores because its customer is parked.
async fn store(stage: &Stage, event: pb::Event) {
    let request = pb::IngestRequest { workspace: 0, store_if_parked: true, events: vec![event] };
    let is_stored = async || {
        let response = stage.node.connection().events().ingest(request.clone()).await.unwrap().into_inner();
        matches!(response.results[0].result, Some(EventResult::Accepted(_))).then_some(())
    };
    eventually("the event is stored", is_stored).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_customer_is_erased_with_their_stored_events_but_a_stored_unsubscribe_survives() {
    let mut stage = Stage::start().await;
    apply(&stage.node, &panicking_journey("Crashed")).await;
    stage.ingest([known("finn")]).await;
    let crashes = (0..3).map(|number| track("finn", &format!("crash-{number}"), "Crashed", &json!({})));
    let answers = stage.node.connection().client().ingest(crashes.collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Rejected(_))), "{answers:?}");
    store(&stage, subscription("finn", "offers", "unsubscribed")).await;
    store(&stage, did("finn", "Joined")).await;
    let parked = async || {
        let request = pb::SearchCustomersRequest { parked: true, ..Default::default() };
        json!([search(&stage, request).await, statistics(&stage).await["parked"]])
    };
    assert_eq!(parked().await, json!([["finn"], 1]));

    let file = stage.file("finn.json");
    assert_eq!(stage.json(&format!("customer export finn {file}")).await["events"], 3);
    let export: Value = std::fs::read_to_string(file).unwrap().parse().unwrap();
    assert_eq!(columns(&export["stored_events"], &["name"]), json!([["Subscription Changed"], ["Joined"]]));

    assert_eq!(summary(&stage.erase("finn").await), json!([true, 3, 0, 0]));
    assert!(!stage.exists("finn").await);
    assert_eq!(parked().await, json!([[], 0]));
    stage.assert_rejects("finn").await;

    // A fix releases the stored events of parked customers, and so does a new leader.
    stage.does("customer allow finn").await;
    apply(&stage.node, &panicking_journey("Never")).await;
    stage.node.kill().await;
    stage.node.start_again().await;
    stage.ingest([with_email("finn", "new@example.org")]).await;
    assert_eq!(stage.history("finn").await, ["new@example.org"]);
    assert_eq!(stage.subscriptions("finn").await, json!([["offers", "unsubscribed"]]));
    assert_eq!(stage.sent(), [""; 0]);
    stage.does("cluster check").await;
}
