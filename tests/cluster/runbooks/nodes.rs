//! The runbooks about nodes and shards.

use tests::waiting::eventually;

use super::messages::{order, publish, received};
use super::shell::OperatorShell;
use super::{CLUSTER, SECURITY};
use crate::fixture::lock_cluster_tests;

/// Installs a fourth host as the first three were.
const FOURTH_HOST: &str = "
    host=node-4.example.internal
    sed s/node-3/node-4/ cluster/config/three-nodes/node-3.toml > node-4.toml
    scp node-4.toml root@$host:/etc/baton/node.toml
    scp join.env root@$host:/etc/baton/join.env
    ssh root@$host systemctl enable --now baton";

#[tokio::test(flavor = "multi_thread")]
async fn nodes_are_restarted_added_removed_and_lost_as_the_manual_says() {
    let _turn = lock_cluster_tests().await;
    let shell = OperatorShell::new();
    shell.set_up();

    let runbook = shell.runbook(CLUSTER, "Restart a node");
    runbook.run("--wait");
    let status = shell.json("baton cluster status");
    let node = status["nodes"].as_array().unwrap().iter().find(|node| node["id"] == 2).unwrap();
    let (host, _) = node["address"].as_str().unwrap().split_once(':').unwrap();
    shell.run(&format!("ssh root@{host} 'systemctl stop baton && systemctl start baton'"));
    runbook.run("--off");
    shell.wait_until_healthy(3).await;

    let runbook = shell.runbook(CLUSTER, "Add a node");
    let moves = shell.runbook(CLUSTER, "Control replica moves");
    shell.run(FOURTH_HOST);
    shell.wait_until_healthy(4).await;
    moves.run("throttle");
    eventually("a plan is applied before the cluster changes", async || {
        let version = &shell.json(runbook.command("cluster plan"))["version"];
        shell.try_run(&runbook.command("apply-plan").replace(" N", &format!(" {version}"))).ok()
    })
    .await;
    assert!(moves.run("watch").contains("done"));
    moves.run("pause-balancer");

    let runbook = shell.runbook(CLUSTER, "Remove a node");
    assert!(runbook.run("--dry-run").contains("would leave node 4"));
    runbook.run("--wait");
    runbook.run("remove");
    shell.run("ssh root@node-4.example.internal systemctl stop baton");

    let mut runbook = shell.runbook(CLUSTER, "How the balancer decides");
    runbook.fill("SHARD --to NODE", "5 --to 1").run("transfer");
    runbook.run("pin");
    shell.runbook(CLUSTER, "The lifecycle of a node").run("throttle");
    shell.wait_until_healthy(3).await;

    (2..=3).for_each(|host| shell.lose_disk(host));
    let mut runbook = shell.runbook(CLUSTER, "Rebuild the system group");
    let on_host = |command: &str| shell.try_run(&format!("ssh root@node-1.example.internal {command}"));
    let preview = eventually("there is a plan", async || on_host(runbook.command("rebuild system")).ok()).await;
    runbook.fill("TEXT", preview.split_whitespace().last().unwrap());
    on_host(runbook.command("--confirm")).unwrap();
    shell.until(runbook.command("health"), "the cluster was rebuilt").await;
    assert!(runbook.run("release").contains("no longer holds messages"));
}

/// The node of the Debian package. Another address stands in for 127.0.0.1, which all tests share.
const PACKAGED_NODE: &str = r#"
host=node-1.example.internal
(cat cluster/debian/node.toml; printf '[node]\ngrpc = "%s:7400"\npeer = "%s:7401"\nhttp = "%s:7402"' $host $NETWORK.9 $host) > one.toml
scp one.toml root@$host:/etc/baton/node.toml
ssh root@$host systemctl enable --now baton
ssh root@$host baton cluster init --nodes 1 --endpoint unix:/var/lib/baton/admin.sock
ssh root@$host baton cluster ca > ca.pem
ssh root@$host baton key create ada --role admin > ada.key
baton context add own --endpoint $host:7400,node-2.example.internal:7400 --ca ca.pem --key-file ada.key
baton cluster health --wait=1m"#;

#[tokio::test(flavor = "multi_thread")]
async fn the_packaged_node_grows_to_three_as_the_manual_says() {
    let _turn = lock_cluster_tests().await;
    let shell = OperatorShell::new();
    let relay = shell.start_relay().await;
    shell.run(PACKAGED_NODE);
    publish(&shell);
    shell.run("baton event send ada --trait plan=gold");
    shell.runbook(SECURITY, "Set up a secured cluster").end_before("**2. ").run_blocks();
    shell.runbook("docs/operations/deployment.md", "Grow one node to three").run_blocks();
    shell.wait_until_healthy(3).await;

    shell.run(
        "ssh root@node-3.example.internal 'sed -i /peer/s/7401/7411/ /etc/baton/node.toml; systemctl restart baton'",
    );
    shell.until("baton cluster audit", ":7411").await;
    shell.wait_until_healthy(3).await;

    // Every quorum now needs the new address.
    shell.lose_disk(1);
    shell.until("baton customer get ada", "gold").await;
    order(&shell, "ada", 1);
    received(&relay, 1).await;
}
