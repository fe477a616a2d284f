//! Tests that health reports stalled work on a single node, where no other node can help or be compared.

use std::time::Duration;

use baton_local_cluster::{LocalClusterConfig, get};
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tests::faulty_disks::FaultyDisks;
use tests::waiting::eventually;
use tokio::time::sleep;
use toml::Table;

use super::campaign::{CampaignChannel, TestCampaign, customer};
use super::logins::LoginObserver;
use super::providers::CampaignProviders;
use crate::fixture::{ClusterFixture, EVENT};

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_serves_with_a_slow_disk_and_is_unhealthy_while_it_hangs() {
    let disks = FaultyDisks::build();
    let (mut fixture, operator) = single_node(|config| disks.configure(config)).await;
    let mut logins = LoginObserver::start(&fixture, 1).await;
    disks.slow_down(1, Duration::from_secs(1));
    sleep(Duration::from_secs(6)).await;
    logins.request_codes(&mut fixture);
    logins.wait_for_codes(&fixture).await;
    let health = operator.run("cluster health").await;
    assert!(health.contains("warning: the disk is slow"), "{health}");

    disks.hang(1);
    logins.request_codes(&mut fixture);
    for _ in 0..16 {
        logins.watch(&fixture).await;
    }
    disks.heal(1);
    logins.wait_for_codes(&fixture).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_provider_that_hangs_is_a_stall_across_its_timeouts() {
    let hanging =
        FakeHttpServer::start(|_| FakeResponse { delay: Duration::from_mins(1), ..FakeResponse::default() }).await;
    let (fixture, operator) = single_node(|config| {
        let hook = format!("url = '{}'\ntimeout_seconds = 4", hanging.origin());
        config.every_node.settings["delivery"]["providers"]["hook"]
            .as_table_mut()
            .unwrap()
            .extend(hook.parse::<Table>().unwrap());
    })
    .await;
    fixture.client.ingest(vec![track("ada", "1", EVENT, &json!({"note": "code"}))]).await;
    wait_for_problem(&operator, "messages do not leave in shard").await;
    assert!(gauge(&fixture, "baton_stall_seconds{stage=\"messages\"}").await >= 10.0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rate_limit_and_a_kill_switch_are_no_stall() {
    const RECIPIENTS: usize = 60;
    let providers = CampaignProviders::start().await;
    let (fixture, operator) = single_node(|config| {
        providers.configure(config);
        config.every_node.settings["delivery"]["providers"]["twilio"]["per_second"] = 1.into();
    })
    .await;
    let campaign = TestCampaign::prepare_for(&fixture, RECIPIENTS).await;
    campaign.ingest((0..RECIPIENTS).map(|it| track(&customer(it), "sale", "Sale", &json!({}))).collect()).await;
    operator.run("cluster kill-switch --channel email --reason typo").await;
    sleep(Duration::from_secs(12)).await;
    let health = operator.run("cluster health").await;
    assert!(!health.contains("expires in"), "four hours are left: {health}");
    assert!(providers.arrivals(CampaignChannel::Sms).len() < RECIPIENTS);
}

#[tokio::test(flavor = "multi_thread")]
async fn timers_that_wait_for_a_corrected_clock_are_reported_even_after_a_restart() {
    let flags = ["--test-clock-offset", "offset"].map(str::to_owned);
    let (mut fixture, operator) = single_node(|config| config.every_node.flags = flags.to_vec()).await;
    let node = fixture.cluster.node_mut(1);
    let offset = node.home().join("offset");
    std::fs::write(&offset, "3600000").unwrap();
    node.restart().await.unwrap();
    operator.run("cluster health --wait=1m").await;
    std::fs::remove_file(offset).unwrap();
    wait_for_problem(&operator, "timers do not fire for another").await;
    node.restart().await.unwrap();
    wait_for_problem(&operator, "timers do not fire for another").await;
    assert!(gauge(&fixture, "baton_timers_frozen_seconds").await > 3_000.0);
}

async fn single_node(configure: impl FnOnce(&mut LocalClusterConfig)) -> (ClusterFixture, TestCaller) {
    let fixture = ClusterFixture::start_with(|config| {
        config.nodes = 1;
        configure(config);
    })
    .await;
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    (fixture, operator)
}

async fn wait_for_problem(operator: &TestCaller, problem: &str) {
    eventually(problem, async || operator.try_run("cluster health").await.err()?.find(problem)).await;
}

async fn gauge(fixture: &ClusterFixture, series: &str) -> f64 {
    let metrics = get(fixture.cluster.node(1).http(), "/metrics").await.unwrap().body;
    metrics.lines().find_map(|line| line.strip_prefix(series)).unwrap().trim().parse().unwrap()
}
