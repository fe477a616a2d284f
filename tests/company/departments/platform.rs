//! The platform team issues keys, grows the cluster, survives a crash and takes backups.

use std::time::Duration;

use serde_json::json;
use tests::caller::TestCaller;
use tests::waiting::eventually;

use super::shop;
use crate::company::Company;

pub(crate) async fn set_up(company: &mut Company) {
    company.act("ClusterService/SetSettings", json!({"merge": "on", "history_days": 400, "records_days": 400})).await;
    company.shop_key = admin(company).run("key create shop --role ingest").await;
}

pub(crate) async fn split_a_shard_and_survive_a_crash(company: &mut Company) {
    company.cli.run("cluster split 0 --wait=2m").await;
    company.cli.run("cluster health --wait=1m").await;
    let node = company.cluster.node_mut(2);
    node.kill().await.unwrap();
    node.start().unwrap();
    company.cluster.wait_until_ready(Duration::from_mins(1)).await.unwrap();
    company.cli.run("cluster health --wait=1m").await;
}

/// The other nodes take over while one disk hangs, and the shop keeps trading.
pub(crate) async fn ride_out_a_hanging_disk(company: &Company) {
    company.disks.hang(3);
    let names_the_disk = async || company.cli.try_run("cluster health").await.err()?.find("the disk is slow or hangs");
    eventually("health names the disk", names_the_disk).await;
    let visits = shop::customers().map(|customer| company.event(customer, "Page Viewed", &json!({})));
    company.ingest(visits.collect()).await;
    company.disks.heal(3);
    company.cli.run("cluster health --wait=1m").await;
}

pub(crate) async fn do_the_chores(company: &Company) {
    admin(company).run("key rotate shop").await;
    admin(company).run("key revoke shop").await;
    let drill = json!({"channel": "sms", "reason": "a drill", "duration_ms": 60_000});
    company.act("ClusterService/SetKillSwitch", drill).await;
    let health = company.cli.run("cluster health --wait=1m").await;
    assert!(health.contains("channel sms is paused by mara until"), "{health}");
    for (method, request) in [
        ("RenewJoinToken", json!({})),
        ("SetKillSwitch", json!({"channel": "sms", "off": true})),
        ("SetThrottles", json!({"moves_at_once": 2})),
        ("PauseBalancer", json!({"reason": "kernel update", "duration_ms": 60_000})),
        ("Drain", json!({"node": 3})),
        ("SetMaintenance", json!({"node": 3, "on": true, "reason": "kernel update"})),
        ("SetMaintenance", json!({"node": 3, "on": false})),
        ("ResumeBalancer", json!({})),
        ("TransferLeader", json!({"shard": 1, "to": 3})),
        ("PinLeader", json!({"shard": 1, "to": 3})),
    ] {
        company.act(&format!("ClusterService/{method}"), request).await;
    }
    let plan = company.call("ClusterService/PlanRebalance", json!({})).await;
    company.act("ClusterService/ApplyPlan", json!({"version": plan["version"]})).await;
    company.cli.run("cluster health --wait=1m").await;
    company.cli.run(&format!("backup {}", company.file("backups"))).await;
}

/// Keys are managed through the node's local socket.
pub(crate) fn admin(company: &Company) -> TestCaller {
    TestCaller::new(company.node().socket())
}
