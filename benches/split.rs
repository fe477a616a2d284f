//! Splits one of two shards under load, at two sizes: how long events wait in each shard, and what memory the copy
//! takes.

use std::cell::Cell;
use std::io::Write;
use std::time::Duration;

use anyhow::{Context, ensure};
use baton_client::{Answer, Client};
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_model::slots::SlotTable;
use benches::process::read_proc_value;
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tokio::time::{Instant, sleep, sleep_until};

/// Each shard gets 500 events per second.
const CALL_EVERY: Duration = Duration::from_millis(40);
const EVENTS_PER_CALL: usize = 20;

/// The load runs for this long before the split, and after it.
const MARGIN: Duration = Duration::from_secs(20);

const DOCUMENTS: &str = "{kind: Segment, id: pro, rule: customer.traits.plan == 'pro'}";

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    writeln!(out, "customers  phase   seconds  longest wait in the shard, ms  in the other, ms  largest node, MiB")?;
    for customers in [250_000, 1_000_000] {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let mut config = LocalClusterConfig {
            directory: Some(directory.path().to_owned()),
            shard_count: 2,
            ..LocalClusterConfig::new(&binary, 3)
        };
        // The default grows with the machine, and would hide what the copy takes.
        config.every_node.settings = "storage.cache_mib = 32".parse()?;
        let mut cluster = LocalCluster::start(config).await?;
        let processes = cluster
            .nodes_mut()
            .iter_mut()
            .map(|node| node.process_id().context("a node has ended"))
            .collect::<Result<Vec<_>, _>>()?;
        let caller = TestCaller::new(cluster.endpoints().join(","));
        caller.apply(DOCUMENTS).await;
        let client = caller.client();
        let ids = [ids(0, customers), ids(1, 10_000)];
        for some in ids[0].chunks(5_000) {
            let profile =
                |id: &String| identify(id, "joined", &json!({"email": format!("{id}@example.org"), "plan": "pro"}));
            check(&client.ingest(some.iter().map(profile).collect()).await)?;
        }
        for phase in ["before", "split"] {
            let is_running = Cell::new(true);
            let operate = async {
                let began = Instant::now();
                if phase == "split" {
                    caller.run("cluster split 0 --wait").await;
                }
                let took = began.elapsed().as_secs();
                sleep(MARGIN).await;
                is_running.set(false);
                Ok(took)
            };
            let [split, other] = ids.each_ref().map(|ids| load(&client, phase, ids, &is_running));
            let (took, split, other, memory) =
                tokio::try_join!(operate, split, other, memory(&processes, &is_running))?;
            writeln!(out, "{customers:>9}  {phase:<6} {took:>8} {split:>30} {other:>17} {memory:>18.0}")?;
        }
    }
    Ok(())
}

fn ids(shard: u32, count: usize) -> Vec<String> {
    let table = SlotTable::initial(2);
    let is_owned = |id: &String| id.parse().is_ok_and(|id| table.shard_of(&id).0 == shard);
    (0..u32::MAX).map(|number| format!("c{number}")).filter(is_owned).take(count).collect()
}

/// Returns the longest call in milliseconds, with its retries.
async fn load(client: &Client, phase: &str, ids: &[String], is_running: &Cell<bool>) -> anyhow::Result<u128> {
    let mut events = (0..usize::MAX)
        .map(|number| track(&ids[number * 7_919 % ids.len()], &format!("{phase} {number}"), "Viewed", &json!({})));
    let mut longest = 0;
    while is_running.get() {
        let began = Instant::now();
        check(&client.ingest(events.by_ref().take(EVENTS_PER_CALL).collect()).await)?;
        longest = longest.max(began.elapsed().as_millis());
        sleep_until(began + CALL_EVERY).await;
    }
    Ok(longest)
}

/// The most that any node has had, in MiB.
async fn memory(processes: &[u32], is_running: &Cell<bool>) -> anyhow::Result<f64> {
    let mut most = 0.0_f64;
    while is_running.get() {
        for process in processes {
            most = most.max(read_proc_value(*process, "status", "RssAnon")? / 1_024.0);
        }
        sleep(Duration::from_millis(200)).await;
    }
    Ok(most)
}

fn check(answers: &[Answer]) -> anyhow::Result<()> {
    for answer in answers {
        ensure!(matches!(answer, Answer::Accepted(_) | Answer::Duplicate), "an event was answered {answer:?}");
    }
    Ok(())
}
