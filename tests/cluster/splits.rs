//! Tests that the cluster splits a shard that is too large, and stops once its parts are small enough.

use std::time::Duration;

use tests::waiting::eventually;

use crate::fixture::ClusterFixture;
use crate::readiness::add_ballast;

/// More than a memtable holds, because the size of a shard counts only its files.
const BALLAST_MIB: usize = 8;

const SPLIT_ABOVE_MIB: u64 = 2;

#[tokio::test(flavor = "multi_thread")]
async fn a_large_shard_is_split_until_its_parts_are_small_enough() {
    let mut fixture = ClusterFixture::start().await;
    let operator = fixture.operator(&[1, 2, 3]);
    operator.run("cluster pause-balancer --reason test --for 1h").await;
    operator.run(&format!("cluster throttle --down-after 2s --split-above-mib {SPLIT_ABOVE_MIB}")).await;
    add_ballast(&mut fixture, BALLAST_MIB).await;
    eventually("the plan has the split", async || operator.run("cluster plan").await.find("is split, because")).await;
    eventually("health warns", async || operator.try_run("cluster health").await.ok()?.find("far more than")).await;
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert!(fixture.view().await.shards.iter().any(|shard| shard.id == 0), "a paused balancer has split it");

    operator.run("cluster resume-balancer").await;
    let settled = eventually("no shard is too large", async || {
        let shards = fixture.wait_until_settled().await.shards;
        shards.iter().all(|shard| shard.bytes <= SPLIT_ABOVE_MIB << 20).then_some(shards)
    });
    let sizes: Vec<_> = settled.await.iter().map(|shard| shard.bytes >> 10).collect();
    println!("the shards have {sizes:?} KiB");
    assert!((8..=13).contains(&sizes.len()), "the ballast needs three to eight shards: {sizes:?}");
    assert!(operator.run("cluster audit").await.contains("split shard 0, because it is too large"));
    fixture.finish().await;
}
