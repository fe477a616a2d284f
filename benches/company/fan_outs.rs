//! How long an event for the members of a list takes among few and among many customers, and what a crash does to it.

use std::io::Write;
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use baton_client::Client;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::{identify, track};
use tokio::time::{Instant, sleep};

use crate::node::{MeasuredNode, WAIT_MAX};

const DOCUMENTS: &str = "{kind: Journey, id: each, category: service, entry: {event: Large}, steps: [{id: a, exit: done}]}
---
{kind: Journey, id: once, category: service, entry: {event: Large}, reentry: {policy: never}, steps: [{id: a, exit: done}]}";

const FEW_CUSTOMERS: u32 = 10_000;
const SMALL_LIST: u32 = 200;

/// Each round has another list, so that its members are on disk.
const ROUNDS: u32 = 21;

/// Measures an event for 200 members, and checks one for a tenth of all customers across a `kill -9`.
#[derive(Debug, Clone, clap::Args)]
pub struct FanOutBenchmark {
    /// Customers of the large node
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(500_000..))]
    customers: u32,
}

impl FanOutBenchmark {
    pub async fn run(&self, binary: &Path) -> anyhow::Result<()> {
        let few = start(binary, 0..FEW_CUSTOMERS).await?;
        let mut many = start(binary, 0..self.customers).await?;
        let clients = [few.caller.client(), many.caller.client()];
        let mut times = [Vec::new(), Vec::new()];
        for round in 0..ROUNDS {
            for (client, times) in clients.iter().zip(&mut times) {
                let began = Instant::now();
                run_to_end(client, &format!("small-{round}"), "Small", SMALL_LIST).await?;
                times.push(began.elapsed());
            }
        }
        let [small, large] = times.map(|mut times| {
            times.sort_unstable();
            times[times.len() / 2]
        });
        let ratio = large.div_duration_f64(small);
        writeln!(
            std::io::stdout(),
            "{SMALL_LIST} members: {large:.1?} among {} customers, {small:.1?} among {FEW_CUSTOMERS}, {ratio:.2} ×",
            self.customers
        )?;
        check_crash(&mut many, self.customers.div_ceil(10)).await
    }
}

async fn start(binary: &Path, numbers: Range<u32>) -> anyhow::Result<MeasuredNode> {
    let lists = numbers.end / SMALL_LIST;
    let mut node = MeasuredNode::start_with(binary, DOCUMENTS, "").await?;
    let member = |number: u32| {
        let small = (number < lists * SMALL_LIST).then(|| format!("small-{}", number % lists));
        let traits =
            json!({"email": format!("c{number}@example.org"), "lists": [small, format!("large-{}", number % 10)]});
        identify(&format!("{:08x}", number.wrapping_mul(2_654_435_761)), "joined", &traits)
    };
    node.ingest(numbers.map(member)).await?;
    node.restart().await?;
    Ok(node)
}

async fn check_crash(node: &mut MeasuredNode, members: u32) -> anyhow::Result<()> {
    let client = node.caller.client();
    let began = Instant::now();
    run_to_end(&client, "large-0", "Timed", members).await?;
    let rate = f64::from(members) / began.elapsed().as_secs_f64();
    let mut status = send(&client, "large-0", "Large").await?;
    while status.members < u64::from(members / 3) {
        status = send(&client, "large-0", "Large").await?;
    }
    ensure!(status.state == "running", "the fan-out ended before the crash: use more customers");
    node.crash().await?;
    run_to_end(&client, "large-0", "Large", members).await?;
    // One journey counts the events, and the other the different customers.
    for journey in ["each", "once"] {
        let request = pb::StatsRequest { journey: journey.to_owned(), ..Default::default() };
        let stats = client.ask(request, async |node, request| node.journeys().stats(request).await).await?;
        let entered: u64 = stats.rows.iter().map(|row| row.entered).sum();
        ensure!(entered == u64::from(members), "{entered} entered `{journey}`");
    }
    Ok(writeln!(
        std::io::stdout(),
        "{members} members: {rate:.0} a second, and each once with a kill after {}",
        status.members
    )?)
}

async fn run_to_end(client: &Client, list: &str, name: &str, members: u32) -> anyhow::Result<()> {
    let began = Instant::now();
    loop {
        let status = send(client, list, name).await?;
        if status.state == "done" {
            ensure!(status.members == u64::from(members), "{status:?}");
            return Ok(());
        }
        ensure!(began.elapsed() < WAIT_MAX, "{status:?}");
        sleep(Duration::from_millis(10)).await;
    }
}

async fn send(client: &Client, list: &str, name: &str) -> anyhow::Result<pb::FanOut> {
    let request = pb::StartFanOutRequest {
        list: list.to_owned(),
        event: Some(track("", name, name, &json!({}))),
        ..Default::default()
    };
    Ok(client.ask(request, async |node, request| node.fan_outs().start(request).await).await?)
}
