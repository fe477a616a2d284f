//! The time and memory of a restore from an encrypted archive, as the customers multiply.
//!
//! The archive is in a temporary directory, or below `BATON_LOCATION`. For a bucket, also set the variables of the AWS
//! tools.

use std::io::Write;
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use baton_client::Answer;
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use benches::process::{processor_seconds, read_proc_value};
use serde_json::json;
use tests::caller::TestCaller;
use tests::events::identify;
use tokio::process::Command;

const RECIPIENT: &str = "age17tq07squ76ga6cllhnsv5464cet7crwjcc2f45eu9kcf6uy8496qffq8e2";
const IDENTITY: &str = "AGE-SECRET-KEY-1CA5SN2FWHEV6JN8LCKJ03DD9F76GZP9EQDW8TCF85GDS8GP6WW6QJN6JLE";

const CUSTOMERS_PER_CALL: u32 = 2_000;

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let mut out = std::io::stdout();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    writeln!(out, "customers  restore, s  release, s  node, CPU s  command, MiB  node, MiB")?;
    for customers in [100_000, 1_000_000] {
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let location = std::env::var("BATON_LOCATION").unwrap_or_else(|_| directory.path().display().to_string());
        let config = |name: &str| LocalClusterConfig {
            directory: Some(directory.path().join(name)),
            ..LocalClusterConfig::new(&binary, 1)
        };
        let mut old = config("old");
        old.every_node.settings =
            format!("archive = {{location = '{location}/{customers}', recipients = ['{RECIPIENT}']}}").parse()?;
        let archive = fill(LocalCluster::start(old).await?, customers).await?;

        let mut new = LocalCluster::start(config("new")).await?;
        let identity = directory.path().join("identity.txt");
        std::fs::write(&identity, IDENTITY)?;
        let mut restore = Command::new(&binary);
        restore.args(["restore", &archive, "--endpoint", &new.node(1).endpoint(), "--identity"]).arg(identity);
        let started = Instant::now();
        let command_mib = peak_mib_of(restore).await?;
        let restored = started.elapsed();
        TestCaller::new(new.node(1).endpoint()).release().await;
        let released = started.elapsed().saturating_sub(restored).as_secs_f64();
        let node = new.node_mut(1).process_id().context("the node has ended")?;
        let node_cpu = processor_seconds(node)?;
        let node_mib = peak_mib(node)?;
        let restored = restored.as_secs_f64();
        writeln!(
            out,
            "{customers:>9} {restored:>11.1} {released:>11.1} {node_cpu:>12.1} {command_mib:>13.0} {node_mib:>10.0}"
        )?;
    }
    Ok(())
}

/// Gives each customer a profile, kills the node, and returns the address of its archive.
async fn fill(mut cluster: LocalCluster, customers: u32) -> anyhow::Result<String> {
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.apply("{kind: Topic, id: news, default: subscribed}").await;
    let client = operator.client();
    let profile = |number: u32| {
        let traits = json!({"email": format!("c{number}@example.org"), "name": format!("Customer {number}")});
        identify(&format!("c{number}"), "joined", &traits)
    };
    for first in (0..customers).step_by(CUSTOMERS_PER_CALL as usize) {
        for answer in client.ingest((first..first + CUSTOMERS_PER_CALL).map(profile).collect()).await {
            ensure!(matches!(answer, Answer::Accepted(_) | Answer::Duplicate), "an event was answered {answer:?}");
        }
    }
    let archive = operator.until_archived().await;
    cluster.node_mut(1).kill().await?;
    Ok(archive)
}

/// Runs a command to its end, and returns its highest resident memory.
async fn peak_mib_of(mut command: Command) -> anyhow::Result<f64> {
    let mut child = command.stdout(Stdio::null()).spawn()?;
    let process = child.id().context("the command has ended")?;
    let mut peak = 0.0;
    loop {
        peak = peak_mib(process).unwrap_or(peak);
        if let Ok(status) = tokio::time::timeout(Duration::from_millis(50), child.wait()).await {
            ensure!(status?.success(), "the restore failed");
            return Ok(peak);
        }
    }
}

fn peak_mib(process: u32) -> std::io::Result<f64> {
    Ok(read_proc_value(process, "status", "VmHWM")? / 1024.0)
}
