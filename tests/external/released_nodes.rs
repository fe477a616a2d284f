//! Upgrades a cluster node by node from the release in `BATON_RELEASED` to the current build, and then secures it, all
//! under load.

use std::fs;
use std::time::Duration;

use baton_client::{Answer, Client};
use baton_local_cluster::{LocalCluster, LocalClusterConfig, LocalNode};
use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::identify;
use tests::waiting::eventually;
use tokio::sync::watch;

use crate::Skipped;
use crate::released_binary::Launcher;

/// Customers, each of whom gets an event in each round.
const CUSTOMERS: usize = 60;

/// A leadership transfer can time out on a busy machine. Between incompatible versions, every one fails.
const FAILED_TRANSFERS_MAX: usize = 2;

/// How long a node may take until it is ready.
const READY_MAX: Duration = Duration::from_mins(1);

pub(crate) async fn rolling_upgrade_from_the_release() -> Result<String, Skipped> {
    Box::pin(upgrade(false)).await
}

pub(crate) async fn rolling_upgrade_of_a_secured_cluster() -> Result<String, Skipped> {
    Box::pin(upgrade(true)).await
}

/// Upgrades a cluster under load, and then secures it unless it is.
async fn upgrade(secured: bool) -> Result<String, Skipped> {
    let launcher = Launcher::new("")?;
    let config = LocalClusterConfig { secured, certificate_files: true, ..LocalClusterConfig::new(launcher.path(), 3) };
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let operator = TestCaller { endpoint: cluster.endpoints().join(","), ..TestCaller::admin(&cluster, 1) };
    let client = operator.client();
    let mut round = 0;
    let (stop, stopping) = watch::channel(false);
    let (progress, acknowledged) = watch::channel(0);
    let load = tokio::spawn(keep_loading(operator.clone(), stopping, progress));
    // The load must make progress with each mix of releases, however quickly the nodes restart.
    let load_progresses = async || {
        let goal = *acknowledged.borrow() + 4;
        eventually("opt-outs are acknowledged", async || (*acknowledged.borrow() >= goal).then_some(())).await;
    };
    operator.run("cluster health --wait=1m").await;
    load_progresses().await;
    send_round(&client, &mut round).await;
    let mut transfers = 0;
    for number in 1..=3 {
        exchange_leadership(&operator, &cluster, number).await;
        launcher.upgrade(number);
        transfers += stop_gracefully(&mut cluster, number).await;
        send_round(&client, &mut round).await;
        cluster.node_mut(number).start().unwrap();
        cluster.node_mut(number).wait_until_ready(READY_MAX).await.unwrap();
        send_round(&client, &mut round).await;
        load_progresses().await;
        // The remaining nodes elect leaders and bring this one up to date, whichever version they run.
        cluster.node_mut(number % 3 + 1).kill().await.unwrap();
        send_round(&client, &mut round).await;
        cluster.node_mut(number % 3 + 1).start().unwrap();
        cluster.wait_until_ready(READY_MAX).await.unwrap();
    }
    assert!(transfers > 0, "no released node transferred a shard before it stopped");
    check_upgraded_shutdown(&operator, &mut cluster).await;
    stop.send_replace(true);
    let opt_outs = load.await.unwrap();
    check_load(&operator, opt_outs).await;
    for customer in (0..CUSTOMERS).map(name) {
        let request = pb::GetCustomerRequest { customer_id: customer.clone(), ..Default::default() };
        let known = client.ask(request, async |node, request| node.customers().get(request).await).await.unwrap();
        assert!(
            format!("{known:?}").contains(&format!("round-{round}")),
            "{customer} is not as of round {round}: {known:?}"
        );
    }
    let closing = if secured { 0 } else { tests::securing::secure_under_load(&mut cluster).await };
    cluster.stop().await.unwrap();
    Ok(format!(
        "{opt_outs} opt-outs held; {} events were taken in {round} rounds, and {closing} while it was secured",
        round * CUSTOMERS
    ))
}

/// Asserts that the current build also transfers shards when it stops.
async fn check_upgraded_shutdown(operator: &TestCaller, cluster: &mut LocalCluster) {
    transfer_first_shard(operator, cluster.node(3)).await;
    assert!(stop_gracefully(cluster, 3).await > 0, "the upgraded node transferred no shard before it stopped");
    cluster.node_mut(3).start().unwrap();
    cluster.wait_until_ready(READY_MAX).await.unwrap();
}

/// Transfers a shard from a node to the previous one and back, which covers both directions between versions.
/// Afterwards the node has a shard to transfer when it stops.
async fn exchange_leadership(operator: &TestCaller, cluster: &LocalCluster, number: usize) {
    let previous = if number == 1 { 3 } else { number - 1 };
    for leader in [number, previous, number] {
        transfer_first_shard(operator, cluster.node(leader)).await;
    }
}

/// Makes a node the leader of shard 0, and waits until it leads.
async fn transfer_first_shard(operator: &TestCaller, to: &LocalNode) {
    let client = operator.client();
    let get_cluster = async || {
        client.ask(admin::GetClusterRequest {}, async |node, request| node.cluster().get_cluster(request).await).await
    };
    let address = to.grpc().to_string();
    let id = get_cluster().await.unwrap().nodes.iter().find(|node| node.address == address).unwrap().id;
    // A node that has just restarted can still count as down.
    let command = format!("cluster transfer 0 --to {id}");
    eventually(&command, async || operator.try_run(&command).await.ok()).await;
    let leads = async || (get_cluster().await.ok()?.shards.first()?.leader == id).then_some(());
    eventually(&format!("node {id} leads shard 0"), leads).await;
}

/// Stops a node, and returns how many shards it transferred. Asserts that few transfers failed.
async fn stop_gracefully(cluster: &mut LocalCluster, number: usize) -> usize {
    let node = cluster.node_mut(number);
    let offset = fs::read(node.log()).unwrap().len();
    let status = node.stop().await.unwrap();
    let log = fs::read(node.log()).unwrap();
    let log = String::from_utf8_lossy(&log[offset..]);
    // If the successor lags, no transfer request is sent, so that says nothing about compatibility.
    let is_failure = |line: &&str| line.contains("leadership transfer failed") && !line.contains("its log is behind");
    let failed_transfers = log.lines().filter(is_failure).count();
    assert!(status.success() && failed_transfers <= FAILED_TRANSFERS_MAX, "node {number}: {status}\n{log}");
    log.matches("leadership of a shard was transferred").count()
}

/// Sends an event and an opt-out after the other until it is stopped. Returns how many of each were acknowledged.
async fn keep_loading(operator: TestCaller, stop: watch::Receiver<bool>, progress: watch::Sender<usize>) -> usize {
    let client = operator.client();
    let mut count = 0;
    while !*stop.borrow() {
        let event = identify(&format!("reader-{count}"), "traits", &json!({"phone": phone(count)}));
        let has_event = client.ingest(vec![event]).await.iter().all(is_acknowledged);
        if has_event && operator.try_run(&format!("message opt-out {} --stop", phone(count))).await.is_ok() {
            count += 1;
            progress.send_replace(count);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    count
}

/// Every event of the load is in its profile, and every opt-out is in the suppression list.
async fn check_load(operator: &TestCaller, count: usize) {
    assert!(count >= 10, "only {count} opt-outs were acknowledged");
    eventually("every opt-out is in the list", async || {
        let listed = operator.run(&format!("suppression list --limit {}", 4 * count)).await;
        (0..count).all(|number| listed.contains(&phone(number))).then_some(())
    })
    .await;
    for number in 0..count {
        let known = operator.run(&format!("customer get reader-{number}")).await;
        assert!(known.contains(&phone(number)), "{known}");
    }
}

fn phone(number: usize) -> String {
    format!("+491511234{number:04}")
}

fn is_acknowledged(answer: &Answer) -> bool {
    matches!(answer, Answer::Accepted(_) | Answer::Duplicate)
}

/// Sends one event per customer, and asserts that all are acknowledged.
async fn send_round(client: &Client, round: &mut usize) {
    *round += 1;
    let output = json!({"said": format!("round-{round}")});
    let events: Vec<pb::Event> =
        (0..CUSTOMERS).map(|customer| identify(&name(customer), &format!("round-{round}"), &output)).collect();

    eventually("every event is taken", async || {
        client.ingest(events.clone()).await.iter().all(is_acknowledged).then_some(())
    })
    .await;
}

fn name(customer: usize) -> String {
    format!("customer-{customer}")
}
