//! Tests that restarts which wait for `/readyz` keep every quorum, and that replicas do not move to full disks.

use baton_client::Answer;
use baton_local_cluster::{LocalClusterConfig, get};
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::track;
use tests::waiting::eventually;

use crate::fixture::{CHECKPOINT_INTERVAL, ClusterFixture, FREE_MIN, READY_MAX, SERVING_MAX};

/// The size of shard 0, whose snapshot is sent at 1 MiB/s. It takes longer than [`SERVING_MAX`].
const BALLAST_MIB: usize = 14;

#[tokio::test(flavor = "multi_thread")]
async fn a_rolling_restart_by_readiness_keeps_every_quorum_under_load() {
    let mut fixture = ClusterFixture::start_with(need_slow_snapshots).await;
    add_ballast(&mut fixture, BALLAST_MIB).await;
    fixture
        .phase("rolling restart", async |fixture| {
            for number in 1..=3 {
                fixture.cluster.node_mut(number).stop().await.unwrap();
                fixture.assert_all_shards_writable(SERVING_MAX).await;
                tokio::time::sleep(3 * CHECKPOINT_INTERVAL).await;
                fixture.cluster.node_mut(number).start().unwrap();
                if number == 1 {
                    maintenance_is_refused(fixture).await;
                }
                fixture.cluster.node_mut(number).wait_until_ready(2 * READY_MAX).await.unwrap();
            }
        })
        .await;
    assert!(fixture.finish().await.snapshots.values().all(|installed| *installed > 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn no_replica_moves_to_a_disk_that_has_filled_since_the_plan() {
    let mut fixture = ClusterFixture::start_with(|config| {
        config.nodes = 4;
        config.late_nodes = 1;
    })
    .await;
    let operator = TestCaller::new(fixture.cluster.node(1).endpoint());
    let plan = async || operator.run("cluster plan -o json").await.parse::<Value>().unwrap();
    let has_moves = |plan: &Value| plan["moves"].as_array().is_some_and(|moves| !moves.is_empty());
    fixture.cluster.node_mut(4).start().unwrap();
    let shown = eventually("replicas would move to the new node", async || Some(plan().await).filter(has_moves)).await;
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();

    let file = fixture.cluster.directory().join("node-4.toml");
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap().replace(FREE_MIN, "free_min_mib = 1000000000"))
        .unwrap();
    fixture.cluster.node_mut(4).restart().await.unwrap();
    eventually("the disk is full", async || {
        get(fixture.cluster.node(4).http(), "/readyz").await.ok().filter(|it| it.body.contains("disk_full"))
    })
    .await;
    eventually("nothing would move", async || (!has_moves(&plan().await)).then_some(())).await;
    let refusal = operator.try_run(&format!("cluster apply-plan --version {}", shown["version"])).await.unwrap_err();
    assert!(refusal.contains("PLAN_OUTDATED"), "{refusal}");
    eventually("a move is refused", async || {
        operator.try_run("cluster move 0 --from 1 --to 4").await.unwrap_err().find("too little disk space")
    })
    .await;
}

fn need_slow_snapshots(config: &mut LocalClusterConfig) {
    let settings = &mut config.every_node.settings;
    settings["storage"].as_table_mut().unwrap().insert("log_for_absent_mib".to_owned(), 0.into());
    settings.extend("raft.snapshot_mib_per_second = 1".parse::<toml::Table>().unwrap());
}

/// Adds events that hardly compress to shard 0.
pub(crate) async fn add_ballast(fixture: &mut ClusterFixture, mib: usize) {
    let mut rng = fastrand::Rng::with_seed(1);
    for _ in 0..mib {
        let event = |_| {
            let customer = fixture.new_customer_on(0);
            let text: String = (0..16 * 1024).map(|_| rng.digit(16)).collect();
            track(&customer, "ballast", "Noted", &json!({"text": text}))
        };
        let events = (0..64).map(event).collect();
        assert!(
            fixture
                .client
                .ingest(events)
                .await
                .iter()
                .all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate))
        );
    }
}

async fn maintenance_is_refused(fixture: &ClusterFixture) {
    let probe = async || get(fixture.cluster.node(1).http(), "/readyz").await.ok();
    eventually("the node catches up", async || probe().await.filter(|answer| answer.body.contains("catching_up")))
        .await;
    let operator = TestCaller::new(fixture.cluster.node(2).endpoint());
    let refusal = operator.try_run("cluster maintenance 2 --reason restart").await.unwrap_err();
    assert!(refusal.contains("quorum"), "{refusal}");
    operator.try_run("cluster health").await.unwrap_err();
}
