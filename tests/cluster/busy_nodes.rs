//! Tests when load moves leadership: a lasting skew does, and saturation alone does not.

use std::time::Duration;

use futures::future::join_all;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;
use tests::logs::logged;
use tests::waiting::eventually;
use tokio::time::{Instant, interval};

use crate::fixture::{ClusterFixture, EVENT, SHARDS};

const LOAD_MAX: Duration = Duration::from_mins(10);

/// The two shards of one node get 120 events a second each, and the others 30.
#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_a_skew_that_the_balancer_evens_out() {
    let mut fixture = ClusterFixture::start().await;
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    operator.run("cluster throttle --down-after 10s").await;
    let (_, busy) = fixture.wait_for_agreed_leaders().await.busiest();
    let began = Instant::now();
    let mut seconds = interval(Duration::from_secs(1));
    while logged(&fixture.cluster, "the balancer started operations").is_empty() {
        assert!(began.elapsed() < LOAD_MAX, "{}", operator.run("cluster plan").await);
        seconds.tick().await;
        let shards = (0..SHARDS).flat_map(|shard| vec![shard; if busy.contains(&shard) { 120 } else { 30 }]);
        let events =
            shards.map(|shard| track(&fixture.new_customer_on(shard), "1", EVENT, &json!({"note": 1}))).collect();
        fixture.client.ingest(events).await;
    }
    println!("the balancer acted after {} s", began.elapsed().as_secs());
    eventually("the busy shards have different leaders", async || {
        let leaders = fixture.wait_for_agreed_leaders().await;
        (leaders.node(busy[0]) != leaders.node(busy[1])).then_some(())
    })
    .await;
}

/// Uses the default timeouts, which are the most sensitive ones.
#[tokio::test(flavor = "multi_thread")]
async fn long_sweep_of_saturation_in_which_no_node_steps_down_under_load() {
    let fixture = ClusterFixture::start_with(|config| {
        config.elections = None;
        config.relays = false;
        config.every_node.settings["storage"].as_table_mut().unwrap().remove("checkpoint_seconds");
    })
    .await;
    let began = Instant::now();
    let send = async |sender: u32| {
        let mut sent = 0;
        while began.elapsed() < LOAD_MAX {
            let event = |number: u32| {
                let name = if number.is_multiple_of(10) { EVENT } else { "Viewed" };
                track(&format!("{sender}-{}", number % 10_007), &number.to_string(), name, &json!({"note": number}))
            };
            fixture.client.ingest((sent..sent + 200).map(event).collect()).await;
            sent += 200;
        }
        sent
    };
    println!("{} events were sent", join_all((0..16).map(send)).await.into_iter().sum::<u32>());
    let stepped_down = logged(&fixture.cluster, "this node is unhealthy: transferring its leadership");
    assert!(stepped_down.is_empty(), "{stepped_down:#?}");
}
