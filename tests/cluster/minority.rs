//! Two of five nodes are a quorum for a shard, but cannot know what the other three have forbidden.

use std::time::Duration;

use baton_local_cluster::ElectionTimeouts;
use baton_wire::pb::admin::v1 as admin;
use tests::waiting::eventually;

use crate::fixture::{ClusterFixture, MailRelay, READY_MAX};
use crate::replacement::{number_of, view};

/// Long enough for a node to find that it has no quorum, and to send a message.
pub(crate) const WOULD_SEND_WITHIN: Duration = Duration::from_secs(6);

#[tokio::test(flavor = "multi_thread")]
async fn a_minority_sends_nothing_after_an_opt_out_and_a_kill_switch() {
    let mail = MailRelay::start().await;
    let mut fixture = ClusterFixture::start_with(|config| {
        (config.nodes, config.shard_count) = (5, 1);
        config.elections = Some(ElectionTimeouts::DISTANT);
        mail.configure(config);
    })
    .await;
    MailRelay::publish(&fixture).await;
    let shard = fixture.view().await.shards.remove(0);
    check_that_nothing_forbidden_is_sent(&mut fixture, &mail, &shard).await;
}

/// Cuts off two replicas of a shard in a healthy cluster of five, and heals the network again. Returns their nodes.
pub(crate) async fn check_that_nothing_forbidden_is_sent(
    fixture: &mut ClusterFixture,
    mail: &MailRelay,
    shard: &admin::Shard,
) -> Vec<usize> {
    let seen = wait_for_voters(fixture, 5).await;
    let minority: Vec<_> = shard.replicas[..2].iter().map(|id| number_of(&fixture.cluster, &seen, *id)).collect();
    let majority: Vec<_> = fixture.running().into_iter().filter(|number| !minority.contains(number)).collect();
    for one in &minority {
        for other in &majority {
            fixture.cluster.links().separate(*one, *other).await;
        }
    }
    let [few, most] = [&minority, &majority].map(|numbers| fixture.operator(numbers));
    let [opted_out, paused] = [(); 2].map(|()| fixture.new_customer_in(shard));
    for command in [
        &format!("suppression add {}", MailRelay::address(&opted_out)),
        "cluster kill-switch --journey receipt --reason wrong",
    ] {
        eventually(command, async || most.try_run(command).await.ok()).await;
    }
    // Baton guarantees them only from then on.
    tokio::time::sleep(Duration::from_secs(1)).await;
    MailRelay::enrol(&few, &opted_out, "code").await;
    MailRelay::enrol(&few, &paused, "receipt").await;
    tokio::time::sleep(WOULD_SEND_WITHIN).await;
    let received = || [&opted_out, &paused].map(|customer| mail.received(customer));
    assert_eq!(received(), [0, 0], "the minority has sent");
    let health = few.try_run("cluster health").await.unwrap_err();
    assert!(health.contains("sends no messages"), "{health}");

    fixture.cluster.links().heal().unwrap();
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    MailRelay::wait_for_state(&few, &opted_out, "failed").await;
    assert_eq!(received(), [0, 0], "the healed cluster has sent");
    most.run("cluster kill-switch --journey receipt --off").await;
    MailRelay::wait_for_state(&few, &paused, "accepted").await;
    assert_eq!(received(), [0, 1]);
    minority
}

/// Waits until every node that runs knows that many voters.
pub(crate) async fn wait_for_voters(fixture: &mut ClusterFixture, voters: usize) -> admin::Cluster {
    for number in fixture.running() {
        eventually(&format!("node {number} knows {voters} voters"), async || {
            let nodes = view(&fixture.cluster, number).await.nodes;
            (nodes.iter().filter(|node| node.voter).count() == voters).then_some(())
        })
        .await;
    }
    fixture.view().await
}
