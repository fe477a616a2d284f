//! Nodes that are stopped in order and started again, one after the other, under load: nobody notices. They come back as the next
//! release would: reading a format that the others do not read yet.

use std::time::Duration;

use baton_local_cluster::Config;
use baton_model::format::DataFormat;
use baton_providers::sink::ScriptedResponse;
use baton_wire::pb::admin::v1 as admin;
use tests::waiting::eventually;
use toml::Table;

use crate::arena::{Arena, READY_MAX};

/// What makes a node one of the release before.
const OLDER: &str = "format_max = 1";

/// The receiver of messages takes each at once and says so only after this time: whenever a node stops, some attempts are in flight.
const THINKING: Duration = Duration::from_millis(300);

/// More attempts than there are.
const ATTEMPTS_MAX: usize = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_upgrade_fails_no_call_and_ends_with_the_newer_format() {
    let mut arena = Arena::start_with(be_older).await;
    arena.hook.script(std::iter::repeat_n(ScriptedResponse::AcceptAndStall(THINKING), ATTEMPTS_MAX));
    let outcome = arena.phase("rolling upgrade", each_restarts).await;
    assert!(outcome.failures.is_empty(), "calls failed: {:?}", outcome.failures);
    no_message_came_twice(&arena);
    let newest = DataFormat::NEWEST.0;
    eventually("every node reads the newer format", async || (format(&arena).await == newest).then_some(())).await;
    who_is_older_does_not_start(&mut arena).await;
    arena.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_left_alone_stops_without_transfers() {
    // It would not end in time if it waited for a successor of each shard.
    let mut arena = Arena::start_with(|config| config.shard_count = 64).await;
    for number in 2..=3 {
        arena.cluster.node_mut(number).kill().await.unwrap();
    }
    let status = arena.cluster.node_mut(1).stop().await.unwrap();
    assert!(status.success(), "it ended with {status}");
}

/// A node that stops hears what the receiver says, and the next leader knows it.
fn no_message_came_twice(arena: &Arena) {
    let receipts = arena.hook.receipts();
    assert!(receipts.sends() > 0, "messages were sent");
    for send in receipts.send_ids() {
        let permits = receipts.get(send).unwrap().permits;
        assert_eq!(permits.len(), 1, "{send} was attempted again: {permits:?}");
    }
}

fn be_older(config: &mut Config) {
    let cluster: Table = OLDER.parse().unwrap();
    config.every_node.settings.insert("cluster".to_owned(), cluster.into());
}

async fn each_restarts(arena: &mut Arena) {
    for number in 1..=3 {
        assert_eq!(format(arena).await, 1, "node {number} reads no newer one");
        let node = arena.cluster.node_mut(number);
        let before = node.process_id();
        let status = node.stop().await.unwrap();
        assert!(status.success(), "node {number} ended with {status}");
        // What it led went to both others.
        arena.leadership_is_even().await;
        configure(arena, number, |settings| settings.replace(OLDER, ""));
        let node = arena.cluster.node_mut(number);
        node.start().unwrap();
        node.wait_until_ready(READY_MAX).await.unwrap();
        assert_ne!(node.process_id(), before, "node {number} is another process");
        arena.everybody_agrees().await;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

async fn who_is_older_does_not_start(arena: &mut Arena) {
    arena.cluster.node_mut(3).stop().await.unwrap();
    configure(arena, 3, |settings| settings.replace("[cluster]", &format!("[cluster]\n{OLDER}")));
    arena.cluster.node_mut(3).start().unwrap();
    let log = eventually("the older node ends", async || {
        let node = arena.cluster.node_mut(3);
        (!node.is_running()).then(|| node.log_tail())
    })
    .await;
    let reason = format!("uses data format {}, but this node supports only formats up to 1", DataFormat::NEWEST);
    assert!(log.contains(&reason), "{log}");
    configure(arena, 3, |settings| settings.replace(OLDER, ""));
    let node = arena.cluster.node_mut(3);
    node.start().unwrap();
    node.wait_until_ready(READY_MAX).await.unwrap();
}

/// Changes the configuration file of a node that does not run.
fn configure(arena: &Arena, number: usize, change: impl FnOnce(String) -> String) {
    let file = arena.cluster.folder().join(format!("node-{number}.toml"));
    let settings = std::fs::read_to_string(&file).unwrap();
    let changed = change(settings.clone());
    assert_ne!(changed, settings, "there is nothing to change");
    std::fs::write(file, changed).unwrap();
}

/// What nodes write for each other.
async fn format(arena: &Arena) -> u32 {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    arena.client.ask(admin::GetClusterRequest {}, call).await.unwrap().format
}
