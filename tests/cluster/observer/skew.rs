//! Tests a skewed load, in which one node sends all messages.

use std::time::Duration;

use serde_json::json;
use tests::caller::TestCaller;
use tests::events::track;
use tests::waiting::eventually;
use tokio::time::Instant;

use super::campaign::{CampaignChannel, RECIPIENTS, TestCampaign, first_id};
use super::providers::{CampaignProviders, PER_SECOND};
use crate::fixture::{ClusterFixture, shard_of};

#[tokio::test(flavor = "multi_thread")]
async fn a_node_borrows_the_rate_of_idle_ones_and_finds_its_messages_without_them() {
    let providers = CampaignProviders::with_latency(Duration::from_millis(20)).await;
    // Ids are stored only for a recipe whose reports need them.
    let recipe = tempfile::Builder::new().suffix(".yaml").tempfile().unwrap();
    std::fs::write(
        &recipe,
        include_str!("../../../providers/twilio.yaml").replace("outcomes:\n", "outcomes:\n  id: body.MessageSid\n"),
    )
    .unwrap();
    let mut fixture = ClusterFixture::start_with(|config| {
        providers.configure(config);
        config.every_node.settings["delivery"]["providers"]["twilio"]["recipe"] =
            recipe.path().to_str().unwrap().into();
    })
    .await;
    let campaign = TestCampaign::prepare_for(&fixture, RECIPIENTS).await;
    let (node, shards) = fixture.wait_for_agreed_leaders().await.busiest();
    let recipients = (0..RECIPIENTS).map(first_id).filter(|id| shard_of(id) == shards[0]);
    let events: Vec<_> = recipients.map(|id| track(&id, "sale", "Sale", &json!({}))).collect();
    let began = Instant::now();
    campaign.ingest(events.clone()).await;
    let all = async || Some(providers.arrivals(CampaignChannel::Sms)).filter(|arrivals| arrivals.len() == events.len());
    let arrivals = eventually("all messages arrive", all).await;
    // The node's own third of the rate would need three seconds for so many.
    assert!(arrivals.windows(PER_SECOND + 1).any(|some| some[PER_SECOND].at - some[0].at < Duration::from_secs(2)));
    assert!(
        (0..)
            .zip(arrivals.iter().step_by(PER_SECOND))
            .all(|(second, arrival)| (arrival.at - began).as_secs() >= second)
    );

    // The other node's shards have no leader until they have elected one.
    let caller = TestCaller::new(fixture.cluster.node(node).endpoint());
    fixture.cluster.node_mut(node % 3 + 1).kill().await.unwrap();
    let request = json!({"provider": "twilio", "provider_ids": ["SM1"]}).to_string();
    let found = caller.post("/baton.v1.MessageService/Find", &request).await;
    assert_eq!(found.json()["messages"][0]["provider_id"], "SM1", "{}", found.body);
}
