//! What a consumer reads from the change feed, also across erasures, splits, crashes and restores.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use tests::events::{identify, track};
use tests::forensics::files_with;
use tests::waiting::eventually;
use tokio::io::AsyncReadExt;

use crate::erasure::{CustomerFixture, DOCUMENTS, MONDAY, did, subscription, text, with_default_email};

async fn start() -> CustomerFixture {
    let fixture = CustomerFixture::configured(2, MONDAY, "").await;
    fixture.operator().apply(DOCUMENTS).await;
    fixture
}

async fn read(fixture: &CustomerFixture, arguments: &str) -> Vec<Value> {
    fixture.run(&format!("feed read {arguments}")).await.lines().map(|line| line.parse().unwrap()).collect()
}

/// The distinct types, sorted.
fn types(changes: &[Value]) -> String {
    Vec::from_iter(changes.iter().map(|change| text(&change["type"])).collect::<BTreeSet<_>>()).join(" ")
}

fn last<'a>(changes: &'a [Value], kind: &str) -> &'a Value {
    &changes.iter().rfind(|change| change["type"] == kind).expect(kind)[kind]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_gets_a_snapshot_and_then_every_type_of_change() {
    let fixture = start().await;
    fixture
        .ingest([
            with_default_email("ada"),
            identify("ada", "pro", &json!({"plan": "pro"})),
            did("ada", "Joined"),
            did("ada", "Browsed"),
        ])
        .await;
    fixture.run("suppression add old@example.org").await;
    fixture.run("feed create all").await;
    fixture.run("feed create few --types permissions --no-snapshot").await;
    let snapshot = read(&fixture, "all").await;
    assert_eq!(types(&snapshot), "journey_entered message permissions profile segment_entered suppression");
    assert!(snapshot.iter().all(|change| change["snapshot"] == true));

    fixture.ingest([did("ada", "Asked"), identify("ada", "free", &json!({"plan": "free"}))]).await;
    let changes = read(&fixture, "all").await;
    assert_eq!(types(&changes), "event journey_entered journey_exited message profile segment_left");
    assert_eq!(last(&changes, "message")["state"], "accepted");
    assert_eq!(last(&changes, "profile")["traits"]["plan"], "free");
    assert!(changes.is_sorted_by(|earlier, later| text(&earlier["id"]) < text(&later["id"])));

    fixture.run(&format!("message report ada {} bounced", text(&last(&changes, "message")["id"]))).await;
    let changes = read(&fixture, "all").await;
    assert_eq!(last(&changes, "outcome")["status"], "bounced");
    assert_eq!(last(&changes, "suppression")["address"], "ada@example.org");

    fixture.ingest([subscription("ada2", "news", "unsubscribed")]).await;
    fixture.run("customer merge ada2 ada --reason same").await;
    assert!(types(&read(&fixture, "all").await).contains("merged merged_into"));
    let few = read(&fixture, "few").await;
    assert_eq!(types(&few), "merged_into permissions");
    let merged = few.iter().rfind(|change| change["customer_id"] == "ada").unwrap();
    assert_eq!(merged["permissions"]["changed"], json!(["subscription:news"]));
    assert_eq!(types(&read(&fixture, "few").await), "");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_erasure_leaves_tombstones_and_a_scrub_removes_the_id() {
    const ERASED: &str = "qzjxkvwbm";
    let fixture = start().await;
    fixture.run("feed create all").await;
    fixture.ingest([with_default_email(ERASED), did(ERASED, "Joined")]).await;
    let key = read(&fixture, "all --peek").await[0]["key"].clone();
    fixture.erase(ERASED).await;
    let changes = read(&fixture, "all --peek").await;
    assert_eq!(types(&changes), "erased tombstone");
    assert_eq!(json!(changes).to_string().matches(ERASED).count(), 1);

    fixture.run("cluster scrub --wait").await;
    assert_eq!(files_with(fixture.file("data").as_ref(), &[ERASED]), [] as [std::path::PathBuf; 0]);
    let scrubbed = read(&fixture, "all").await;
    assert_eq!(types(&scrubbed), "erased tombstone");
    assert!(scrubbed.iter().all(|change| change["key"] == key));
    assert!(scrubbed.iter().map(|change| &change["id"]).eq(changes.iter().map(|change| &change["id"])));
}

#[tokio::test(flavor = "multi_thread")]
async fn ids_and_cursors_survive_a_split_and_a_crash() {
    let mut fixture = start().await;
    fixture.run("feed create all --types event").await;
    let events = |round| (0..40).map(move |number| track(&format!("c{number}"), round, "Seen", &json!({})));
    let ids = |changes: Vec<Value>| changes.iter().map(|change| change["id"].to_string()).collect::<BTreeSet<_>>();
    fixture.ingest(events("read")).await;
    assert_eq!(read(&fixture, "all").await.len(), 40);
    fixture.ingest(events("before")).await;
    let before = ids(read(&fixture, "all --peek").await);
    fixture.run("cluster split --to-count 4 --wait").await;
    fixture.node.kill().await;
    fixture.node.start_again().await;
    fixture.ingest(events("after")).await;
    let changes = read(&fixture, "all").await;
    assert_eq!(changes.len(), 80);
    assert_eq!(ids(changes).difference(&before).count(), 40);
}

#[tokio::test(flavor = "multi_thread")]
async fn consumer_is_notified_of_expired_changes_and_a_restore() {
    let old = start().await;
    old.run("feed create crm --retention 1s").await;
    old.ingest([with_default_email("ada")]).await;
    let is_interrupted = async || {
        old.operator().try_run("cluster health").await.err().filter(|error| error.contains("crm is interrupted"))
    };
    eventually("health names it", is_interrupted).await;
    let error = old.refusal("feed read crm").await;
    assert!(["FEED_INTERRUPTED", "retention", "baton feed reset"].iter().all(|part| error.contains(part)), "{error}");
    assert!(old.refusal("feed create crm").await.contains("--replace"));
    old.run("feed create crm --replace").await;
    old.run("feed reset crm").await;
    assert_eq!(types(&read(&old, "crm").await), "permissions profile");

    old.run(&format!("backup {}", old.file("backups"))).await;
    let new = CustomerFixture::configured(3, MONDAY, "").await;
    new.operator().restore(&old.file("backups")).await;
    assert!(new.refusal("feed read crm").await.contains("was restored"));
    new.ingest([did("ada", "Ordered")]).await;
    new.run("feed reset crm").await;
    assert_eq!(types(&read(&new, "crm").await), "event permissions profile", "it begins at the restore");
    new.run("feed reset crm").await;
    assert_eq!(types(&read(&new, "crm").await), "permissions profile");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_what_the_next_program_has_taken_is_acknowledged() {
    let fixture = start().await;
    fixture.run("feed create crm --types event").await;
    fixture.ingest([did("ada", "Ordered")]).await;
    let is_pending = async || read(&fixture, "crm --peek").await.len() == 1;

    let mut reader = fixture.node.spawn_command(&["feed", "read", "crm"]);
    let mut pipe = reader.stdout.take().unwrap();
    pipe.read_u8().await.unwrap();
    drop(pipe);
    let stderr = reader.wait_with_output().await.unwrap().stderr;
    assert!(stderr.starts_with(b"warning: the pipe was closed") && is_pending().await);

    assert!(fixture.refusal("feed read crm -- grep Refunded").await.contains("`grep` failed"));
    assert!(is_pending().await);
    assert_eq!(fixture.run("feed read crm -- grep -c Ordered").await, "1");
    assert!(!is_pending().await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_consumer_belongs_to_the_first_key_that_acknowledges_until_it_is_handed_over() {
    let (_cluster, admin) = crate::harness::start_secured("").await;
    let own = admin.with_key("create loader --role read").await;
    let other = admin.with_key("create dashboard --role read").await;
    assert!(admin.try_run("feed create crm --for-key laoder").await.unwrap_err().contains("baton key list"));
    admin.run("feed create crm --retention 20d").await;
    own.run("feed read crm").await;
    admin.run("feed create crm --retention 20d").await;
    admin.run("suppression add ada@example.org").await;
    assert!(other.try_run("feed read crm").await.unwrap_err().contains("belongs to API key `loader`"));
    assert!(own.run("feed read crm").await.contains("ada@example.org"));
    assert_eq!(other.run("feed read crm --peek").await, "");

    assert!(admin.run("feed hand-over crm --for-key dashboard").await.contains("20d"));
    admin.run("suppression add ben@example.org").await;
    assert!(own.try_run("feed read crm").await.unwrap_err().contains("belongs to API key `dashboard`"));
    assert!(other.run("feed read crm").await.contains("ben@example.org"));
}

#[tokio::test(flavor = "multi_thread")]
async fn clicks_on_different_products_all_arrive_once() {
    let fixture = start().await;
    fixture.ingest([with_default_email("ada"), did("ada", "Joined")]).await;
    fixture.run("feed create crm --types outcome").await;
    let urls = ["https://shop.example/product?id=1", "https://shop.example/product?id=2"];
    for url in urls.repeat(2) {
        let message = &fixture.deliveries()[0]["send_id"];
        let click =
            json!({"customer_id": "ada", "message_id": message, "outcome": "MESSAGE_OUTCOME_CLICKED", "detail": url});
        let response = fixture.operator().post("/baton.v1.MessageService/ReportOutcome", &click.to_string()).await;
        assert_eq!(response.status, 200, "{response:?}");
    }
    let changes = read(&fixture, "crm").await;
    assert_eq!(changes.iter().map(|change| text(&change["outcome"]["detail"])).collect::<Vec<_>>(), urls);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_feed_is_written_only_while_it_has_a_consumer() {
    let fixture = start().await;
    // Only an entry of the feed has this text.
    let is_written = async |topic: &str| {
        fixture.ingest([subscription(topic, topic, "unsubscribed")]).await;
        !files_with(fixture.file("data").as_ref(), &[&format!("subscription:{topic}")]).is_empty()
    };
    assert!(!is_written("news").await);
    fixture.run("feed create all").await;
    assert!(is_written("offers").await);
    fixture.run("feed delete all").await;
    let mut number = 0;
    eventually("the feed is off", async || {
        number += 1;
        fixture.operator().apply(&format!("{{kind: Topic, id: t{number}, default: subscribed}}")).await;
        (!is_written(&format!("t{number}")).await).then_some(())
    })
    .await;
}
