//! When an erasure returns, the customer is gone from everything that can be read, and nothing more is sent to them.

use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as EventResult;
use serde_json::{Value, json};
use tests::console_fixture::panicking_journey;

use super::{CustomerFixture, FRIDAY, columns, did, items, subscription, with_default_email, with_email};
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
async fn busy_customers() -> CustomerFixture {
    let fixture = CustomerFixture::start().await;
    // A shard keeps only the latest example for each statistic, so Finn comes last and Gwen has a journey of her own.
    for customer in ["gwen", "finn"] {
        let traits = json!({"email": format!("{customer}@example.org"), "plan": "pro", "timezone": "UTC"});
        let events = ["Joined", "Browsed", "Published", "Complained"].map(|name| did(customer, name));
        fixture.ingest([identify(customer, "known", &traits)].into_iter().chain(events)).await;
    }
    fixture.ingest([did("gwen", "Asked")]).await;
    fixture
}

/// Checks that the customer appears in every view and in the search, or in none of them.
async fn assert_visible(fixture: &CustomerFixture, customer: &str, expected: bool) {
    for view in VIEWS {
        let output = fixture.lookup(&view.replace("ID", customer)).await;
        let is_visible = output.as_ref().is_some_and(|output| view.contains("ID") || output.contains(customer));
        assert_eq!(is_visible, expected, "{customer} in `{view}`: {output:?}");
    }
    let found = search(fixture, pb::SearchCustomersRequest::default()).await;
    assert_eq!(found.iter().any(|id| id == customer), expected, "{customer} among {found:?}");
}

async fn search(fixture: &CustomerFixture, mut request: pb::SearchCustomersRequest) -> Vec<String> {
    let client = fixture.node.connection().client();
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
async fn statistics(fixture: &CustomerFixture) -> Value {
    let complete = async || Some(fixture.json("journey stats").await).filter(|stats| stats["is_partial"] == false);
    eventually("all customers are counted", complete).await
}

fn sum(list: &Value, field: &str) -> u64 {
    items(list).iter().filter_map(|item| item[field].as_u64()).sum()
}

/// Checks that every count of the current state is that of so many busy customers.
async fn assert_counts(fixture: &CustomerFixture, customers: u64) {
    let stats = statistics(fixture).await;
    let deferred: u64 = items(&stats["rows"]).iter().map(|row| sum(&row["held_now"], "count")).sum();
    assert_eq!(stats["customers"], customers);
    assert_eq!([sum(&stats["steps"], "live"), sum(&stats["rows"], "waiting")], [3 * customers; 2], "{stats}");
    assert_eq!([sum(&stats["rows"], "asking"), deferred], [customers; 2], "{stats}");
    assert_eq!(sum(&fixture.json("segment list").await["segments"], "members"), customers);
    assert_eq!(fixture.json("cluster check").await["customers"], customers);
}

async fn assert_metric(fixture: &CustomerFixture, erasures: u32) {
    let metrics = get(fixture.node.http(), "/metrics").await.unwrap().body;
    let value = metrics.lines().find_map(|line| line.strip_prefix("baton_erasures_total "));
    assert_eq!(value.map(str::parse::<u32>), Some(Ok(erasures)));
}

/// What `baton customer erase` reports.
fn summary(response: &Value) -> Value {
    json!([response["found"], response["events"], response["enrolments"], response["pending_messages"]])
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erased_customer_is_gone_from_every_view_and_gets_no_message_even_after_a_crash() {
    let mut fixture = busy_customers().await;
    assert_visible(&fixture, "finn", true).await;
    assert_counts(&fixture, 2).await;

    assert_eq!(summary(&fixture.erase("finn").await), json!([true, 5, 3, 1]));
    assert_visible(&fixture, "finn", false).await;
    assert_visible(&fixture, "gwen", true).await;
    assert_counts(&fixture, 1).await;
    assert_metric(&fixture, 1).await;
    assert_eq!(sum(&statistics(&fixture).await["rows"], "sent"), 3, "past messages still count");

    fixture.node.kill().await;
    fixture.node.start_again().await;
    assert_visible(&fixture, "finn", false).await;
    assert_counts(&fixture, 1).await;
    fixture.assert_rejects("finn").await;
    fixture.advance(FRIDAY).await;
    assert_eq!(fixture.sent(), ["finn: Hello", "gwen: Hello", "gwen: News", "gwen: Offer", "gwen: Reminder"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dry_run_reports_what_would_be_erased_and_changes_nothing() {
    let fixture = busy_customers().await;
    fixture.run("suppression add finn@example.org --cause unsubscribe --scope topic:offers").await;
    let state = async || (fixture.json("customer get finn").await, fixture.json("suppression list").await);
    let before = state().await;

    assert_eq!(summary(&fixture.erase("finn --suppress --dry-run").await), json!([true, 5, 3, 1]));
    assert_eq!(summary(&fixture.erase("hal --dry-run").await), json!([false, 0, 0, 0]));
    assert_eq!(state().await, before);
    assert_eq!(fixture.run("erasure list").await, "no erasures");
    assert_metric(&fixture, 0).await;
    fixture.ingest([did("finn", "Synced"), did("hal", "Synced")]).await;
    fixture.advance(FRIDAY).await;
    assert_eq!(fixture.sent()[..3], ["finn: Hello", "finn: News", "finn: Reminder"]);
}

/// A shard deletes 1,000 rows in each batch.
#[tokio::test(flavor = "multi_thread")]
async fn a_long_history_is_deleted_completely() {
    const EVENTS: usize = 2_100;
    let mut fixture = CustomerFixture::start().await;
    let seen = |number: usize| track("finn", &format!("seen-{number}"), "Seen", &json!({"number": number}));
    for some in (0..EVENTS).map(seen).collect::<Vec<_>>().chunks(300) {
        fixture.ingest(some.to_vec()).await;
    }
    assert_eq!(fixture.erase("finn").await["events"], EVENTS);
    fixture.node.kill().await;
    fixture.node.start_again().await;
    assert_eq!(fixture.run("erasure list --in-progress").await, "no erasures");

    // Rows that were left behind would now appear in the timeline, or make these events duplicates.
    fixture.run("customer allow finn").await;
    fixture.ingest([seen(EVENTS - 1), seen(0)]).await;
    assert_eq!(fixture.history("finn").await, ["seen-2099", "seen-0"]);
    assert_eq!(fixture.json("cluster check").await["customers"], 1);
}

/// Sends an event that the shard stores because its customer is parked.
async fn store(fixture: &CustomerFixture, event: pb::Event) {
    let request = pb::IngestRequest { workspace: 0, store_if_parked: true, events: vec![event] };
    let is_stored = async || {
        let response = fixture.node.connection().events().ingest(request.clone()).await.unwrap().into_inner();
        matches!(response.results[0].result, Some(EventResult::Accepted(_))).then_some(())
    };
    eventually("the event is stored", is_stored).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_parked_customer_is_erased_with_their_stored_events_but_a_stored_unsubscribe_survives() {
    let mut fixture = CustomerFixture::start().await;
    apply(&fixture.node, &panicking_journey("Crashed")).await;
    fixture.ingest([with_default_email("finn")]).await;
    let crashes = (0..3).map(|number| track("finn", &format!("crash-{number}"), "Crashed", &json!({})));
    let answers = fixture.node.connection().client().ingest(crashes.collect()).await;
    assert!(answers.iter().all(|answer| matches!(answer, Answer::Rejected(_))), "{answers:?}");
    store(&fixture, subscription("finn", "offers", "unsubscribed")).await;
    store(&fixture, did("finn", "Joined")).await;
    let parked = async || {
        let request = pb::SearchCustomersRequest { parked: true, ..Default::default() };
        json!([search(&fixture, request).await, statistics(&fixture).await["parked"]])
    };
    assert_eq!(parked().await, json!([["finn"], 1]));

    let file = fixture.file("finn.json");
    assert_eq!(fixture.json(&format!("customer export finn {file}")).await["events"], 3);
    let export: Value = std::fs::read_to_string(file).unwrap().parse().unwrap();
    assert_eq!(columns(&export["stored_events"], &["name"]), json!([["Subscription Changed"], ["Joined"]]));

    assert_eq!(summary(&fixture.erase("finn").await), json!([true, 3, 0, 0]));
    assert!(!fixture.exists("finn").await);
    assert_eq!(parked().await, json!([[], 0]));
    fixture.assert_rejects("finn").await;

    // A fix releases the stored events of parked customers, and so does a new leader.
    fixture.run("customer allow finn").await;
    apply(&fixture.node, &panicking_journey("Never")).await;
    fixture.node.kill().await;
    fixture.node.start_again().await;
    fixture.ingest([with_email("finn", "new@example.org")]).await;
    assert_eq!(fixture.history("finn").await, ["new@example.org"]);
    assert_eq!(fixture.subscriptions("finn").await, json!([["offers", "unsubscribed"]]));
    assert_eq!(fixture.sent(), [""; 0]);
    fixture.run("cluster check").await;
}
