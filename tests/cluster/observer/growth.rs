//! During the campaign, the cluster grows from one node with two shards to three nodes with eight, and nodes are
//! killed.

use std::collections::BTreeSet;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::time::Duration;

use baton_local_cluster::{LocalCluster, LocalClusterConfig};
use flate2::read::GzDecoder;
use serde_json::Value;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::waiting::{eventually, eventually_within};
use tokio::time::{Instant, sleep};

use super::campaign::RECIPIENTS;
use super::providers::CampaignProviders;
use super::verdict::FaultPeriods;
use super::{FAULT, observe};
use crate::fixture::{ClusterFixture, READY_MAX};

/// How long it may take to copy every shard twice, under load and on a busy machine.
const GROWTH_MAX: Duration = Duration::from_mins(2);

#[tokio::test(flavor = "multi_thread")]
async fn no_message_is_lost_or_doubled_while_shards_are_split_under_load() {
    let directory = tempfile::tempdir().unwrap();
    let [archive, spanning, restored] = ["archive", "spanning", "restored"].map(|name| directory.path().join(name));
    let configure = |config: &mut LocalClusterConfig| {
        config.late_nodes = 2;
        config.shard_count = 2;
        config.every_node.settings.extend(
            format!("archive = {{location = '{}', interval_seconds = 1}}", archive.display())
                .parse::<toml::Table>()
                .unwrap(),
        );
    };
    let fixture =
        Box::pin(observe(configure, async |fixture, providers| grow(fixture, providers, &spanning).await)).await;
    let operator = TestCaller::new(fixture.cluster.endpoints().join(","));
    let exported = export(&operator, &spanning).await;
    assert!(exported.len() > 2 * RECIPIENTS, "{}", exported.len());
    let archive = operator.until_archived().await;
    fixture.finish().await;

    let cluster = LocalCluster::start(LocalClusterConfig::new(baton(), 1)).await.unwrap();
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.run(&format!("restore {archive} --rehearsal")).await;
    assert_eq!(export(&operator, &restored).await.symmetric_difference(&exported).next(), None);
}

async fn grow(fixture: &mut ClusterFixture, providers: &CampaignProviders, spanning: &Path) -> FaultPeriods {
    // The campaign runs at a fixed rate, so on a slow machine it ends before the cluster has grown. Some merges and
    // erasures must be left for the first kill.
    providers.set_reached_max(RECIPIENTS * 4 / 5);
    let began = Instant::now();
    let operator = TestCaller::new(fixture.cluster.endpoints().join(","));
    export(&operator, spanning).await;
    operator.run("cluster split 0 --wait").await;
    for node in [2, 3] {
        fixture.cluster.node_mut(node).start().unwrap();
    }
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
    eventually_within(GROWTH_MAX, "every shard has three replicas", async || {
        let plan: Value = operator.try_run("cluster plan -o json").await.ok()?.parse().unwrap();
        operator.try_run(&format!("cluster apply-plan --version {} --wait", plan["version"])).await.ok()?;
        // Health cannot show this, because it also reports the ad platform, which fails on purpose.
        let status: Value = operator.try_run("cluster status -o json").await.ok()?.parse().unwrap();
        let is_replicated = |shard: &Value| shard["replicas"].as_array().unwrap().len() == 3;
        status["shards"].as_array().unwrap().iter().all(is_replicated).then_some(())
    })
    .await;
    let mut crashes = Vec::new();
    // Each kill waits until the split is no longer in one of those states.
    for (count, earlier) in [(4, &["pending"][..]), (6, &["pending", "copying"])] {
        let split = request(&operator, count).await;
        let status: Value = operator.run("cluster status -o json").await.parse().unwrap();
        let by_id = |list: &Value, id: &Value| list.as_array()?.iter().find(|item| item["id"] == *id).cloned();
        let leader =
            by_id(&status["shards"], &split["shard"]).and_then(|shard| by_id(&status["nodes"], &shard["leader"]));
        let is_leader = |node: &&baton_local_cluster::LocalNode| {
            leader.as_ref().is_none_or(|leader| leader["address"] == node.grpc().to_string())
        };
        let node = fixture.cluster.nodes().iter().find(is_leader).unwrap().number();
        eventually("the split has advanced", async || {
            let listed: Value = operator.try_run("cluster operations -o json").await.ok()?.parse().unwrap();
            by_id(&listed["operations"], &split["id"]).filter(|now| earlier.iter().all(|state| now["state"] != *state))
        })
        .await;
        let killed_at = Instant::now();
        fixture.cluster.node_mut(node).kill().await.unwrap();
        providers.set_reached_max(RECIPIENTS);
        sleep(FAULT).await;
        fixture.cluster.node_mut(node).start().unwrap();
        fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
        crashes.push(killed_at..Instant::now());
    }
    request(&operator, 8).await;
    tokio::join!(operator.run("cluster split --to-count 8 --wait=2m"), export(&operator, spanning));
    println!("the cluster has grown in {:?}", began.elapsed());
    FaultPeriods { crashes, pause: began..began }
}

/// Returns the first split. A request is refused until the controller has heard of a node that is back.
async fn request(operator: &TestCaller, count: u32) -> Value {
    let words = format!("cluster split --to-count {count} -o json");
    let started: Value =
        eventually("the splits are queued", async || operator.try_run(&words).await.ok()).await.parse().unwrap();
    started["operations"][0].clone()
}

/// Continues an export, and returns the customer and id of each event, without those of erased customers.
async fn export(operator: &TestCaller, directory: &Path) -> BTreeSet<[String; 2]> {
    operator.run(&format!("export {}", directory.display())).await;
    let rows = |dataset: &str| {
        let files = directory
            .join(dataset)
            .read_dir()
            .into_iter()
            .flatten()
            .map(|file| std::fs::File::open(file.unwrap().path()).unwrap());
        files
            .flat_map(|file| BufReader::new(GzDecoder::new(file)).lines())
            .map(|line| line.unwrap().parse::<Value>().unwrap())
    };
    let erased: Vec<_> =
        super::opt_outs::plan().filter(|(_, route)| route.erases()).map(|(recipient, _)| recipient).collect();
    let mut events = BTreeSet::new();
    for event in
        rows("events").map(|row| ["customer_id", "event_id"].map(|column| row[column].as_str().unwrap().to_owned()))
    {
        let is_erased = erased.iter().any(|recipient| event[0].ends_with(&format!("-{recipient}")));
        assert!(is_erased || events.insert(event.clone()), "{event:?} was exported twice");
    }
    events
}
