//! What an event costs on a node where a third of the customers have absorbed a visitor, relative to a node without
//! merges.
//!
//! Both nodes have the same customers with the same number of events, and get the same load. They have no journeys,
//! because the cost of journeys would hide a difference.

use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::ensure;
use baton_wire::pb::v1 as pb;
use serde_json::json;
use tests::events::{identify, track};
use tokio::time::{Instant, sleep};

use crate::CostPair;
use crate::node::{MeasuredNode, WAIT_MAX};
use crate::workload::{BASE, action, introduction};

/// One customer in so many absorbs a visitor.
const MERGED_EACH: u32 = 3;

/// A prime. Multiplying by it visits every customer once, in an order that is unrelated to the order of their rows.
const STRIDE: u64 = 2_654_435_761;

/// The events of each customer that are measured while the customer is in memory.
const WARM_EVENTS: u64 = 2;

const RATIOS: [&str; 4] =
    ["own id, customer on disk", "own id, customer in memory", "alias, customer on disk", "alias, customer in memory"];

/// Compare the CPU per event of a node with merged customers and a node without
#[derive(Debug, Clone, clap::Args)]
pub struct MergeBenchmark {
    /// Customers of each node
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1_000..=100_000_000))]
    customers: u32,
    /// Rounds that the events are divided into
    #[arg(long, default_value_t = 9, value_parser = clap::value_parser!(u32).range(1..=100))]
    rounds: u32,
    /// Another binary for the node without merges, such as that of an earlier commit
    #[arg(long, value_name = "FILE")]
    before: Option<PathBuf>,
}

impl MergeBenchmark {
    /// Prints the rate of merges, and four ratios.
    pub async fn run(&self, binary: &Path) -> anyhow::Result<()> {
        let mut merged = MeasuredNode::start_with(binary, BASE, "").await?;
        let mut plain = MeasuredNode::start_with(self.before.as_deref().unwrap_or(binary), BASE, "").await?;
        self.populate(&mut merged, &plain).await?;
        merged.restart().await?;
        plain.restart().await?;

        // No customer is in two rounds, so each is on disk when their round begins.
        let mut unused = (0..self.customers.into()).map(|number: u64| number * STRIDE % u64::from(self.customers));
        let per_round = usize::try_from(self.customers / self.rounds / (1 + MERGED_EACH))?;
        let mut measured: [Vec<CostPair>; 4] = Default::default();
        for (by_alias, measured) in [false, true].into_iter().zip(measured.chunks_mut(2)) {
            for round in 0..self.rounds {
                let chosen = unused.by_ref().filter(|customer| !by_alias || is_merged(*customer));
                let chosen: Vec<u64> = chosen.take(per_round).collect();
                // The nodes take turns to go first, so that a drift in the machine's speed favours neither.
                let (with, without) = if round % 2 == 0 {
                    (costs(&mut merged, &chosen, by_alias).await?, costs(&mut plain, &chosen, false).await?)
                } else {
                    let without = costs(&mut plain, &chosen, false).await?;
                    (costs(&mut merged, &chosen, by_alias).await?, without)
                };
                for (all, pair) in measured.iter_mut().zip(with.into_iter().zip(without)) {
                    all.push(pair);
                }
            }
        }
        writeln!(std::io::stdout(), "CPU per event with merges against without: median, lowest and highest round")?;
        for (name, mut pairs) in RATIOS.into_iter().zip(measured) {
            pairs.sort_by(|one, other| (one.0 / one.1).total_cmp(&(other.0 / other.1)));
            let middle = pairs.len() / 2;
            let [lowest, median, highest] = [0, middle, pairs.len() - 1].map(|rank| pairs[rank].0 / pairs[rank].1);
            let (with, without) = pairs[middle];
            writeln!(
                std::io::stdout(),
                "{name:<28} {median:.3} ×  {lowest:.3} to {highest:.3}  ({with:.0} against {without:.0} µs)"
            )?;
        }
        Ok(())
    }

    /// Creates the customers. A merge adds the visitor's event, the sign-in and `Customer Merged` to a history, so the
    /// same customers of the other node get three such events under their own id.
    async fn populate(&self, merged: &mut MeasuredNode, plain: &MeasuredNode) -> anyhow::Result<()> {
        let all = || 0..u64::from(self.customers);
        let traits = || all().flat_map(|customer| introduction(customer).into_iter().take(1));
        let some = || all().filter(|customer| is_merged(*customer));
        let visits = some().map(|customer| pb::Event { customer_id: visitor(customer), ..action(customer, 0) });
        let sign_in = |customer| identify(&format!("c{customer}"), "sign-in", &json!({"signed_in": true}));
        let without_merge = |customer| {
            let note = track(&format!("c{customer}"), "note", "Signed In", &json!({"merged_id": visitor(customer)}));
            [action(customer, 0), sign_in(customer), note]
        };
        tokio::try_join!(
            merged.ingest(traits().chain(visits)),
            plain.ingest(traits().chain(some().flat_map(without_merge)))
        )?;
        merged.wait_until_idle().await?;

        let began = Instant::now();
        let cpu = merged.cpu_seconds()?;
        let expected = f64::from(self.customers.div_ceil(MERGED_EACH));
        merged.ingest(some().map(|it| pb::Event { anonymous_id: format!("v{it}"), ..sign_in(it) })).await?;
        while merged.metric("baton_merges_total").await? < expected {
            ensure!(began.elapsed() < WAIT_MAX, "the merges do not complete");
            sleep(Duration::from_millis(200)).await;
        }
        let rate = expected / began.elapsed().as_secs_f64();
        let cost = (merged.cpu_seconds()? - cpu) * 1e6 / expected;
        writeln!(
            std::io::stdout(),
            "{expected} merges: {rate:.0} per second, {cost:.0} µs of CPU each with its event"
        )?;
        Ok(())
    }
}

/// Microseconds of CPU for the event that loads each of these customers, and for the events that follow it.
async fn costs(node: &mut MeasuredNode, customers: &[u64], by_alias: bool) -> anyhow::Result<[f64; 2]> {
    let event = |customer, round| {
        let event = action(customer, round);
        if by_alias { pb::Event { customer_id: visitor(customer), ..event } } else { event }
    };
    let mut cost = async |rounds: std::ops::Range<u64>| {
        let before = node.cpu_seconds()?;
        let count = rounds.clone().count() * customers.len();
        node.ingest(rounds.flat_map(|round| customers.iter().map(move |customer| event(*customer, round)))).await?;
        // This includes the flushes and compactions that the events cause, and keeps them out of the other node's turn.
        node.wait_until_idle().await?;
        anyhow::Ok((node.cpu_seconds()? - before) * 1e6 / f64::from(u32::try_from(count)?))
    };
    Ok([cost(1..2).await?, cost(2..2 + WARM_EVENTS).await?])
}

fn is_merged(customer: u64) -> bool {
    customer.is_multiple_of(MERGED_EACH.into())
}

fn visitor(customer: u64) -> String {
    format!("anonymous:v{customer}")
}
