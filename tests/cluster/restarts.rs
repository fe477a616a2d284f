//! Tests that a rolling upgrade under load fails no call. Each node shuts down gracefully, and returns with support for
//! a newer data format.

use std::time::Duration;

use baton_local_cluster::LocalClusterConfig;
use baton_model::format::DataFormat;
use baton_providers::sink::ScriptedResponse;
use baton_wire::pb::admin::v1 as admin;
use tests::caller::TestCaller;
use tests::waiting::eventually;
use toml::Table;

use crate::fixture::{ClusterFixture, READY_MAX, SHARDS};
use crate::replacement::id_of;

/// Makes a node behave like an older release.
const OLD_FORMAT_SETTING: &str = "format_max = 1";

/// The receiver delays its responses, so that some attempts are in flight whenever a node stops.
const RESPONSE_DELAY: Duration = Duration::from_millis(300);

/// More attempts than there are.
const ATTEMPTS_MAX: usize = 100_000;

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_upgrade_fails_no_call_and_ends_with_the_newer_format_under_load() {
    let mut fixture = ClusterFixture::start_with(use_old_format).await;
    fixture.webhook.script(std::iter::repeat_n(ScriptedResponse::AcceptAndStall(RESPONSE_DELAY), ATTEMPTS_MAX));
    let outcome = fixture.phase("rolling upgrade", rolling_restart).await;
    assert!(outcome.failures.is_empty(), "calls failed: {:?}", outcome.failures);
    no_message_came_twice(&fixture);
    let newest = DataFormat::NEWEST.0;
    eventually("every node reads the newer format", async || (format(&fixture).await == newest).then_some(())).await;
    assert_old_node_cannot_start(&mut fixture).await;
    fixture.finish().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_is_left_alone_stops_without_transfers() {
    // It would not end in time if it waited for a successor of each shard.
    let mut fixture = ClusterFixture::start_with(|config| config.shard_count = 64).await;
    for number in 2..=3 {
        fixture.cluster.node_mut(number).kill().await.unwrap();
    }
    let status = fixture.cluster.node_mut(1).stop().await.unwrap();
    assert!(status.success(), "it ended with {status}");
}

/// A stopping node waits for the receiver's responses, so the next leader repeats no message.
fn no_message_came_twice(fixture: &ClusterFixture) {
    let receipts = fixture.webhook.receipts();
    assert!(receipts.sends() > 0, "messages were sent");
    for send in receipts.send_ids() {
        let permits = receipts.get(send).unwrap().permits;
        assert_eq!(permits.len(), 1, "{send} was attempted again: {permits:?}");
    }
}

fn use_old_format(config: &mut LocalClusterConfig) {
    let cluster: Table = OLD_FORMAT_SETTING.parse().unwrap();
    config.every_node.settings.insert("cluster".to_owned(), cluster.into());
}

async fn rolling_restart(fixture: &mut ClusterFixture) {
    for number in 1..=3 {
        assert_eq!(format(fixture).await, 1, "node {number} reads no newer one");
        let node = fixture.cluster.node_mut(number);
        let before = node.process_id();
        let status = node.stop().await.unwrap();
        assert!(status.success(), "node {number} ended with {status}");
        // What it led went to both others.
        fixture.wait_for_even_leadership().await;
        configure(fixture, number, |settings| settings.replace(OLD_FORMAT_SETTING, ""));
        let node = fixture.cluster.node_mut(number);
        node.start().unwrap();
        node.wait_until_ready(READY_MAX).await.unwrap();
        assert_ne!(node.process_id(), before, "node {number} is another process");
        fixture.wait_for_agreed_leaders().await;
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_node_waits_for_a_successor_that_has_only_just_become_ready() {
    let mut fixture = ClusterFixture::start().await;
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    let third = id_of(&fixture.cluster, 3).await;
    operator.run(&format!("cluster maintenance {third} --reason test --wait=1m")).await;
    fixture.cluster.node_mut(2).stop().await.unwrap();
    let leads_all = async || (fixture.wait_for_agreed_leaders().await.count_for(1) == SHARDS as usize).then_some(());
    eventually("node 1 leads every shard", leads_all).await;
    // The outage lasts long enough for node 1 to notice it.
    tokio::time::sleep(Duration::from_secs(2)).await;

    let log = fixture.cluster.node(1).log().to_owned();
    let transfers = || std::fs::read_to_string(&log).unwrap().matches("leadership of a shard was transferred").count();
    let before = transfers();
    fixture.cluster.node_mut(2).start().unwrap();
    fixture.cluster.node_mut(2).wait_until_ready(READY_MAX).await.unwrap();
    fixture.cluster.node_mut(1).stop().await.unwrap();
    assert!(transfers() > before, "node 1 left all its shards to an election");
}

async fn assert_old_node_cannot_start(fixture: &mut ClusterFixture) {
    fixture.cluster.node_mut(3).stop().await.unwrap();
    configure(fixture, 3, |settings| settings.replace("[cluster]", &format!("[cluster]\n{OLD_FORMAT_SETTING}")));
    fixture.cluster.node_mut(3).start().unwrap();
    let log = eventually("the older node ends", async || {
        let node = fixture.cluster.node_mut(3);
        (!node.is_running()).then(|| node.log_tail())
    })
    .await;
    let reason = format!("uses data format {}, but this node supports only formats up to 1", DataFormat::NEWEST);
    assert!(log.contains(&reason), "{log}");
    configure(fixture, 3, |settings| settings.replace(OLD_FORMAT_SETTING, ""));
    let node = fixture.cluster.node_mut(3);
    node.start().unwrap();
    node.wait_until_ready(READY_MAX).await.unwrap();
}

/// Changes the configuration file of a node that does not run.
fn configure(fixture: &ClusterFixture, number: usize, change: impl FnOnce(String) -> String) {
    let file = fixture.cluster.directory().join(format!("node-{number}.toml"));
    let settings = std::fs::read_to_string(&file).unwrap();
    let changed = change(settings.clone());
    assert_ne!(changed, settings, "there is nothing to change");
    std::fs::write(file, changed).unwrap();
}

/// Returns the cluster's active data format.
async fn format(fixture: &ClusterFixture) -> u32 {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    fixture.client.ask(admin::GetClusterRequest {}, call).await.unwrap().format
}
