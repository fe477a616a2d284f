//! A cluster that waits for its restore asks its callers to try again, and then waits for its release.

use std::cell::Cell;

use serde_json::json;
use tests::caller::TestCaller;
use tests::curl::curl;

use super::encryption::{IDENTITIES, RECIPIENTS};
use crate::erasure::{CustomerFixture, DOCUMENTS, FRIDAY, MONDAY, PUBLIC_URL, did, text, with_default_email};
use crate::harness::{NodeProcess, result};

/// The status of a one-click unsubscribe, of a provider's webhook, of an erasure and of an event with an unknown key.
async fn statuses(fixture: &CustomerFixture, unsubscribe: &str) -> [u16; 4] {
    let post = async |path: &str| curl(&[&fixture.public(path), "-d", "List-Unsubscribe=One-Click"], b"").await.status;
    let operator = fixture.operator();
    let erasure = json!({"customer_id": "eve", "by": "ada", "reason": "asked"}).to_string();
    let event = ["-H", "authorization: Bearer baton_old", "-H", "content-type: application/json", "-d", "{}"];
    [
        post(unsubscribe).await,
        post("/providers/postmark").await,
        operator.post("/baton.v1.CustomerService/Erase", &erasure).await.status,
        operator.curl(&operator.url("/baton.v1.EventService/Ingest"), &event).await.status,
    ]
}

/// A new cluster that is started as in production.
async fn gated(shard_count: u32, now: &str) -> CustomerFixture {
    let directory = NodeProcess::directory_with_test_clock(shard_count, now, &format!("public.url = '{PUBLIC_URL}'"));
    let fixture =
        CustomerFixture { node: NodeProcess::open_gated(directory).await, now: Cell::new(now.parse().unwrap()) };
    fixture.operator().until_settled().await;
    fixture
}

fn admin(fixture: &CustomerFixture) -> TestCaller {
    TestCaller::new(format!("unix:{}", fixture.file("data/admin.sock")))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plain_backup_is_restored_like_an_archive() {
    let old = CustomerFixture::configured(2, MONDAY, "").await;
    old.operator().apply(DOCUMENTS).await;
    old.ingest([with_default_email("ada"), did("ada", "Asked"), did("ada", "Browsed")]).await;
    let offer = old.deliveries().pop().unwrap();
    let unsubscribe = text(&offer["message"]["text"]).trim().strip_prefix(PUBLIC_URL).unwrap();
    let backups = old.file("backups");
    let mut output = String::new();
    for command in [
        "key create shop --role ingest",
        "key create leaked --role ingest",
        "cluster settings --history-days 99 --merge paused --merge-blocked-ids kiosk",
        &format!("backup {backups} --recipient {}", RECIPIENTS[0]),
        "cluster split --to-count 3 --wait",
        &format!("backup {backups} --supplement"),
        "key revoke leaked",
        "cluster settings --silent-days 700 --erase-days 3",
        &format!("backup {backups} --supplement"),
    ] {
        output += &admin(&old).run(command).await;
    }
    assert_eq!(output.matches("was split after the newest backup").count(), 1, "{output}");
    let listed = old.json(&format!("backup list {backups}")).await;
    assert_eq!([0, 1].map(|index| &listed["backups"][index]["encrypted"]), [true; 2], "the split causes a backup");

    let new = gated(3, FRIDAY).await;
    assert_eq!(statuses(&new, unsubscribe).await, [503; 4]);
    let is_pending = async || new.operator().get(new.node.http(), "/metrics").await.1.contains("restore_pending 1");
    assert!(is_pending().await);

    std::fs::write(new.file("identity.txt"), IDENTITIES[0]).unwrap();
    let restored = new.json(&format!("restore {backups} --identity {}", new.file("identity.txt"))).await;
    assert_eq!((&restored["catching_up"], &restored["keys"]), (&json!(true), &json!({"shop": "shop"})));
    assert_eq!(new.json("cluster settings").await, old.json("cluster settings").await);
    assert!(new.run("event names").await.contains("Browsed"));
    assert_eq!(statuses(&new, unsubscribe).await, [200, 404, 200, 401]);

    assert!(is_pending().await);
    new.run("cluster release --failed-at 2026-03-03T00:00:00Z --yes").await;
    new.settle().await;
    assert!(!is_pending().await);
    assert_eq!(new.sent(), ["ada: Reminder"]);
    assert_eq!(new.subscriptions("ada").await, json!([["offers", "unsubscribed"]]));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_cluster_is_healthy_and_opens_with_its_first_publish() {
    let fixture = gated(1, MONDAY).await;
    let event = result(fixture.node.connection(), did("ben", "Early")).await;
    assert!(format!("{event:?}").contains("no_documents"), "{event:?}");
    assert_eq!(statuses(&fixture, "/unsubscribe/x").await, [503; 4]);
    assert!(fixture.run("cluster health").await.contains("warning: the cluster has no documents"));
    for page in ["/cluster", "/customers", "/messages", "/conversations"] {
        assert_eq!(fixture.operator().get(fixture.node.http(), &format!("/console{page}")).await.0, 200, "{page}");
    }
    fixture.operator().apply(DOCUMENTS).await;
    assert_eq!(statuses(&fixture, "/unsubscribe/x").await, [404, 404, 200, 401]);
    assert!(!fixture.run("cluster health").await.contains("restore"));
    fixture.ingest([did("ben", "Early")]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_with_customers_but_no_documents_keeps_taking_events() {
    let mut fixture = CustomerFixture::configured(2, MONDAY, "").await;
    fixture.ingest([did("ada", "First")]).await;
    fixture.node.is_temporary = false;
    fixture.node.stop().await;
    fixture.node.start_again().await;
    fixture.ingest([did("ada", "Second"), did("ben", "First")]).await;
    assert!(!fixture.run("cluster health").await.contains("no documents"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_temporary_cluster_serves_until_a_restore_begins() {
    let (old, backups) = super::node().await;
    super::back_up(&old, &backups, &[]).await;
    let new = CustomerFixture::configured(1, MONDAY, "").await;
    assert!(!new.exists("ada").await);
    let restore = format!("restore {}", backups.display());
    // This stops after the shards.
    new.refusal(&format!("{restore} --except-key typo")).await;
    assert_eq!(statuses(&new, "/unsubscribe/x").await, [503; 4]);
    assert!(new.refusal("cluster health").await.contains("waiting for its restore"));
    std::fs::write(new.file("shop.yaml"), DOCUMENTS).unwrap();
    let refusal = new.refusal(&format!("apply -f {}", new.file("shop.yaml"))).await;
    assert!(refusal.contains("RESTORE_UNFINISHED"), "{refusal}");
    new.node.restore(backups.to_str().unwrap()).await;
    assert!(new.exists("ada").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_keeps_any_number_of_opt_outs_that_were_imported_first() {
    let (old, backups) = super::node().await;
    super::back_up(&old, &backups, &[]).await;
    let new = gated(1, MONDAY).await;
    let addresses: Vec<_> = (0..10_050).map(|number| format!("r{number}@example.com")).collect();
    std::fs::write(new.file("bounces.csv"), format!("email\n{}", addresses.join("\n"))).unwrap();
    new.run(&format!("suppression import {} --cause bounce", new.file("bounces.csv"))).await;
    new.node.restore(backups.to_str().unwrap()).await;

    new.run(&format!("suppression export {}", new.file("list.csv"))).await;
    let exported = std::fs::read_to_string(new.file("list.csv")).unwrap();
    assert_eq!(exported.lines().filter(|line| line.contains("@example.com")).count(), addresses.len());
    // Only an entry under the backup's secret is found by its address.
    for address in addresses.iter().step_by(2_000) {
        assert!(new.run(&format!("suppression list {address}")).await.contains(address));
    }
}
