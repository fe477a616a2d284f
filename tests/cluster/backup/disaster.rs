//! The whole cluster is lost after a backup, and the runbook brings it back in a different number of shards.
//!
//! Shoppers fill a cart, get a confirmation, and are reminded unless they order in time. Their stories begin before,
//! during and after the backup, beside the usual load. Every timeout has passed by the time of the restore.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_model::ids::SendId;
use baton_providers::sink::HttpSink;
use baton_wire::pb::v1 as pb;
use futures::future::join_all;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::events::track;
use tokio::time::sleep;

use crate::checker::{now, settled};
use crate::fixture::{ClusterFixture, READY_MAX, SHARDS, add_channel, lock_cluster_tests, settings, sink};
use crate::operator_session::run_cli;

const SHOPPERS: u32 = 300;
const SHOPPER_EVERY: Duration = Duration::from_millis(20);

const DOCUMENTS: &str = "
{kind: Channel, id: shop, type: webhook}
---
{kind: Template, id: saved, subject: Cart, text: Saved}
---
{kind: Template, id: forgot, subject: Cart, text: Forgot}
---
kind: Journey
id: cart
category: transactional
entry: {event: Cart Updated}
steps:
  - {id: saved, message: {channel: shop, template: saved}}
  - {id: wait, wait_for: {branches: [{event: Order Completed, then: done}], timeout: 15s}}
  - {id: forgot, message: {channel: shop, template: forgot}}
  - {id: done, exit: done}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_cluster_catches_up_in_a_different_number_of_shards_under_load() {
    let directory = tempfile::tempdir().unwrap();
    let backups = directory.path().join("backups").display().to_string();
    let before = sink().await;
    let after = sink().await;
    let mut events = run_and_lose(&backups, &before).await;
    let release = format!("baton cluster release --failed-at {} --continue cart", now());

    let _turn = lock_cluster_tests().await;
    let mut config = LocalClusterConfig::new(baton(), 3);
    config.shard_count = SHARDS - 2;
    config.elections = Some(ElectionTimeouts::RELAXED);
    let load = sink().await;
    config.every_node.settings = settings(&load).parse().unwrap();
    add_channel(&mut config, "shop", &after);
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
    let endpoint = cluster.endpoints()[0].clone();
    let output = run_cli(&format!("baton restore {backups}"), &endpoint).await;
    assert!(output.contains("the cluster is catching up"), "{output}");

    // The newest first, and a leader is lost in between.
    events.reverse();
    let (newer, older) = events.split_at(events.len() / 2);
    let mut answers = client.ingest(newer.to_vec()).await;
    cluster.node_mut(2).kill().await.unwrap();
    answers.extend(client.ingest(older.to_vec()).await);
    restart(&mut cluster, 2).await;
    let accepted = answers.iter().filter(|answer| matches!(answer, Answer::Accepted(_))).count();
    let duplicates = answers.iter().filter(|answer| matches!(answer, Answer::Duplicate)).count();
    assert!(accepted > 0 && duplicates > 0 && accepted + duplicates == events.len(), "{accepted} and {duplicates}");
    let preview: Value = serde_json::from_str(&run_cli(&format!("{release} -o json"), &endpoint).await).unwrap();
    assert_eq!(after.receipts().sends(), 0, "nothing is sent before the release");

    // Another leader is lost while the events are applied.
    let lose = async {
        while after.receipts().sends() == 0 {
            sleep(Duration::from_millis(2)).await;
        }
        cluster.node_mut(3).kill().await.unwrap();
    };
    let release = format!("{release} --yes");
    let finish = run_cli(&release, &endpoint);
    tokio::time::timeout(3 * READY_MAX, async { tokio::join!(finish, lose) }).await.unwrap();
    restart(&mut cluster, 3).await;
    check_events(&client, &events).await;
    check_messages(&before, &after, &preview);
    let output = run_cli("baton cluster check", &endpoint).await;
    assert!(output.ends_with("no problems found\n"), "{output}");
    println!(
        "{accepted} events were resent, {duplicates} were in the backup, {} messages followed",
        after.receipts().sends()
    );
    cluster.stop().await.unwrap();
}

/// Runs the first cluster until every story has ended, and returns the events that it acknowledged, in time order.
async fn run_and_lose(backups: &str, shop: &HttpSink) -> Vec<pb::Event> {
    let mut fixture = ClusterFixture::start_with(|config| add_channel(config, "shop", shop)).await;
    fixture.publish("shop.yaml", DOCUMENTS.to_owned()).await;
    let mut events = Vec::new();
    let phase = fixture.phase("a backup is taken", async |fixture| {
        let stories = join_all((0..SHOPPERS).map(|number| story(&fixture.client, number)));
        let back_up = async {
            sleep(SHOPPER_EVERY * SHOPPERS / 2).await;
            run_cli(&format!("baton backup {backups}"), &fixture.cluster.endpoints()[0]).await
        };
        let (stories, output) = tokio::join!(stories, back_up);
        assert!(output.starts_with(&format!("backed up {SHARDS} shards")), "{output}");
        events = stories.concat();
    });
    phase.await;
    for number in 0..SHOPPERS {
        settled(&fixture.client, &shopper(number)).await;
    }
    for node in fixture.cluster.nodes_mut() {
        node.kill().await.unwrap();
    }
    events.sort_by(|one, other| one.timestamp.cmp(&other.timestamp));
    events
}

/// Two of three shoppers order, some time after their confirmation.
async fn story(client: &Client, number: u32) -> Vec<pb::Event> {
    sleep(SHOPPER_EVERY * number).await;
    let mut events = Vec::new();
    for name in ["Cart Updated", "Order Completed"].into_iter().take(if number.is_multiple_of(3) { 1 } else { 2 }) {
        let timestamp = format!("{:.3}", now());
        let event = pb::Event { timestamp, ..track(&shopper(number), name, name, &json!({})) };
        let answers = client.ingest(vec![event.clone()]).await;
        assert!(matches!(answers[0], Answer::Accepted(_) | Answer::Duplicate), "{answers:?}");
        events.push(event);
        sleep(Duration::from_secs(3)).await;
    }
    events
}

async fn restart(cluster: &mut LocalCluster, number: usize) {
    cluster.node_mut(number).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
}

/// Every acknowledged event exists once, in time order.
async fn check_events(client: &Client, newest_first: &[pb::Event]) {
    for customer in (0..SHOPPERS).map(shopper) {
        let expected = newest_first.iter().rev().filter(|event| event.customer_id == customer);
        let expected: Vec<&str> = expected.map(|event| event.message_id.as_str()).collect();
        assert_eq!(settled(client, &customer).await.message_ids().collect::<Vec<_>>(), expected, "{customer}");
    }
}

/// The new cluster sends only what the old one sent, under the same ids, and as many as the preview said.
fn check_messages(before: &HttpSink, after: &HttpSink, preview: &Value) {
    let before = messages(before);
    let after = messages(after);
    let new: Vec<_> = after.iter().filter(|(id, message)| before.get(id) != Some(message)).collect();
    assert!(new.is_empty(), "the old cluster did not send these: {new:?}");
    let reminded: BTreeSet<_> = after.values().filter(|(_, text)| text == "Forgot").map(|(to, _)| to.clone()).collect();
    // On a busy machine the old cluster, too, reminds a buyer whose order came before the confirmation.
    let without_order: BTreeSet<_> = (0..SHOPPERS).step_by(3).map(shopper).collect();
    assert!(reminded.is_superset(&without_order) && reminded.len() < SHOPPERS as usize / 2, "{reminded:?}");
    let of_cart = preview["messages"].as_array().unwrap().iter().filter(|of| of["journey"] == "cart");
    assert_eq!(of_cart.map(|of| of["send"].as_u64().unwrap()).sum::<u64>(), after.len() as u64, "{preview}");
}

/// The recipient and the text of each message.
fn messages(sink: &HttpSink) -> BTreeMap<SendId, (String, String)> {
    let read = |id| {
        let body: Value = serde_json::from_slice(&sink.receipts().get(id).unwrap().body.unwrap()).unwrap();
        let text = |value: &Value| value.as_str().unwrap_or_else(|| panic!("{body}")).to_owned();
        (id, (text(&body["data"]["customer_id"]), text(&body["data"]["message"]["body"])))
    };
    sink.receipts().send_ids().into_iter().map(read).collect()
}

fn shopper(number: u32) -> String {
    format!("shopper-{number}")
}
