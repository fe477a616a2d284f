//! A cluster of a release that becomes one of today, node by node, and is then closed, all under load. The release is the program that `BATON_RELEASED` names.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::{Duration, Instant};

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{Config, LocalCluster};
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::binary::baton;
use tests::caller::Caller;
use tests::events::identify;
use tests::waiting::eventually;
use tokio::sync::watch;

use crate::Skipped;

/// Where the program of the release is.
pub(crate) const RELEASED: &str = "BATON_RELEASED";

/// Customers, each of whom gets an event in each round.
const CUSTOMERS: usize = 60;

/// How long a node may take to transfer its leadership and to end. One transfer that fails takes 2 s.
const STOP_MAX: Duration = Duration::from_secs(5);

/// How long a node may take until it is ready.
const READY_MAX: Duration = Duration::from_mins(1);

pub(crate) async fn they_work_with_nodes_of_today() -> Result<String, Skipped> {
    let released = std::env::var(RELEASED).map_err(|_| Skipped(format!("{RELEASED} names no program of a release")))?;
    let folder = tempfile::tempdir().unwrap();
    let mut config = Config::new(either(folder.path(), &released), 3);
    config.folder = Some(folder.path().join("nodes"));
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
    let mut round = 0;
    let mut slowest = Duration::ZERO;
    let operator = Caller::to(cluster.endpoints().join(","));
    let (stop, stopping) = watch::channel(false);
    let (progress, acknowledged) = watch::channel(0);
    let load = tokio::spawn(keep_loading(operator.clone(), stopping, progress));
    // The load must make progress with each mix of releases, however quickly the nodes restart.
    let load_progresses = async || {
        let goal = *acknowledged.borrow() + 4;
        eventually("opt-outs are acknowledged", async || (*acknowledged.borrow() >= goal).then_some(())).await;
    };
    operator.does("cluster health --wait=1m").await;
    load_progresses().await;
    everybody_says(&client, &mut round).await;
    for number in 1..=3 {
        fs::write(folder.path().join(format!("replaced-{number}")), "").unwrap();
        let stopping = Instant::now();
        let status = cluster.node_mut(number).stop().await.unwrap();
        slowest = slowest.max(stopping.elapsed());
        let log = cluster.node(number).log_tail();
        assert!(status.success() && slowest < STOP_MAX, "node {number}: {status} after {slowest:?}\n{log}");
        everybody_says(&client, &mut round).await;
        cluster.node_mut(number).start().unwrap();
        cluster.node_mut(number).wait_until_ready(READY_MAX).await.unwrap();
        everybody_says(&client, &mut round).await;
        load_progresses().await;
        // Whoever is left elects leaders and brings this one up to date, whatever release they are of.
        cluster.node_mut(number % 3 + 1).kill().await.unwrap();
        everybody_says(&client, &mut round).await;
        cluster.node_mut(number % 3 + 1).start().unwrap();
        cluster.wait_until_ready(READY_MAX).await.unwrap();
    }
    eventually("the list exists", async || operator.tries("suppression list").await.ok()).await;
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
    let closing = tests::closing::close_under_load(&mut cluster).await;
    cluster.stop().await.unwrap();
    Ok(format!(
        "{opt_outs} opt-outs held; {} events were taken in {round} rounds, and {closing} while it was closed; the slowest end took {slowest:?}",
        round * CUSTOMERS
    ))
}

/// Sends an event and an opt-out after the other until it is stopped. Returns how many of each were acknowledged.
async fn keep_loading(operator: Caller, stop: watch::Receiver<bool>, progress: watch::Sender<usize>) -> usize {
    let client = operator.client();
    let mut count = 0;
    while !*stop.borrow() {
        let event = identify(&format!("reader-{count}"), "traits", &json!({"phone": phone(count)}));
        let has_event = client.ingest(vec![event]).await.iter().all(is_taken);
        if has_event && operator.tries(&format!("message opt-out {} --stop", phone(count))).await.is_ok() {
            count += 1;
            progress.send_replace(count);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    count
}

/// Every event of the load is in its profile, and every opt-out is in the suppression list.
async fn check_load(operator: &Caller, count: usize) {
    assert!(count >= 10, "only {count} opt-outs were acknowledged");
    eventually("every opt-out is in the list", async || {
        let listed = operator.does(&format!("suppression list --limit {}", 4 * count)).await;
        (0..count).all(|number| listed.contains(&phone(number))).then_some(())
    })
    .await;
    for number in 0..count {
        let known = operator.does(&format!("customer get reader-{number}")).await;
        assert!(known.contains(&phone(number)), "{known}");
    }
}

fn phone(number: usize) -> String {
    format!("+491511234{number:04}")
}

fn is_taken(answer: &Answer) -> bool {
    matches!(answer, Answer::Accepted(_) | Answer::Duplicate)
}

/// Each customer sends an event, and each event is taken.
async fn everybody_says(client: &Client, round: &mut usize) {
    *round += 1;
    let said = json!({"said": format!("round-{round}")});
    let events: Vec<pb::Event> =
        (0..CUSTOMERS).map(|customer| identify(&name(customer), &format!("round-{round}"), &said)).collect();

    eventually("every event is taken", async || client.ingest(events.clone()).await.iter().all(is_taken).then_some(()))
        .await;
}

fn name(customer: usize) -> String {
    format!("customer-{customer}")
}

/// A program that is the released one, and today's for each node that was replaced.
fn either(folder: &Path, released: &str) -> std::path::PathBuf {
    let path = folder.join("baton");
    let today = baton().display();
    let folder = folder.display();
    let script = format!(
        "#!/bin/sh\nfor number in 1 2 3; do\n  case \"$*\" in *node-$number.toml*)\n    \
         [ ! -e '{folder}/replaced-'$number ] || exec '{today}' \"$@\";;\n  esac\ndone\nexec '{released}' \"$@\"\n"
    );
    fs::write(&path, script).unwrap();
    fs::set_permissions(&path, Permissions::from_mode(0o755)).unwrap();
    path
}
