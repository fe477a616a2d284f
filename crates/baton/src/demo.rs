//! `baton demo`: starts a temporary cluster with a webhook receiver and an SMTP server, publishes the example journeys,
//! replays 18 months of real purchases and prints a report.
//!
//! Customer time advances in fixed steps, so the decisions are the same on every run and every machine. The report is
//! built from the statistics API, the decision records and the messages that the two receivers got. Only the duplicates
//! at the end are counted from the responses to the demo's own requests.

mod cluster;
mod customers;
mod documents;
mod events;
mod findings;
mod newsletters;
mod orders;
mod replay;
mod report;
mod results;
mod story;

use std::collections::BTreeSet;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Context, bail};
use baton_ctl::{CliExit, CommandOutput};
use baton_model::plural::counted;
use tokio::time::Instant;

use cluster::DemoCluster;
use findings::DemoFindings;
use orders::DemoOrder;
use report::DemoReport;
use results::DemoResults;

/// The 1-in-10 sample of the CDNOW purchases; `data/README.md` names the source.
const SAMPLE: &str = include_str!("../data/cdnow_sample.txt");

pub(crate) use replay::Percent;

/// How the demo is run.
#[derive(Debug, Clone, Default)]
pub(crate) struct DemoOptions {
    /// A file of purchases to replay instead of the sample.
    pub orders: Option<PathBuf>,
    /// The most customers to replay.
    pub customers_max: Option<usize>,
    /// How many nodes.
    pub nodes: usize,
    /// When the node that leads the most shards is killed.
    pub kill_leader_at: Option<Percent>,
    /// When the shards are split.
    pub split_at: Option<Percent>,
    /// Keep the nodes running until the user stops them.
    pub keep: bool,
    /// Print the details after the summary.
    pub verbose: bool,
}

/// Runs the demo.
pub(crate) async fn run(options: &DemoOptions) -> anyhow::Result<CommandOutput> {
    let text = match &options.orders {
        Some(path) => baton_text::read_file(path).with_context(|| format!("cannot read {}", path.display()))?,
        None => SAMPLE.to_owned(),
    };
    let mut orders = orders::parse(&text).context("invalid purchases file")?;
    let shoppers = customers::shoppers(&orders, options.customers_max.unwrap_or(usize::MAX));
    orders.retain(|order| shoppers.contains_key(&order.customer));
    let Some(start) = orders.iter().map(|order| order.date).min() else { bail!("there are no orders to replay") };
    // Visitors fill their carts a day before they order.
    let start = start.yesterday()?;
    print_progress(&format!("Starting a temporary cluster with {}", counted(options.nodes, "node")));
    let cluster = DemoCluster::start(start, options.nodes).await?;
    let mut report = replay_and_report(&cluster, &orders, &shoppers, options).await;
    if report.is_ok() && options.keep {
        report = generate_a_month(&cluster, &shoppers).await.and(report);
    }
    // A blank line separates the progress from the report.
    print_progress("");
    if let (Ok(report), true) = (&report, options.keep) {
        let addresses = cluster.addresses().await;
        print_progress(&report.text(options.verbose, Some(&addresses)));
        crate::commands::wait_for_stop_signal().await?;
    }
    cluster.stop().await?;
    let report = report?;
    let exit = if report.all_checks_passed() { CliExit::Success } else { CliExit::Violations };
    let text = if options.keep { String::new() } else { report.text(options.verbose, None) };
    Ok(CommandOutput { exit, ..CommandOutput::new(serde_json::to_value(&report)?, text) })
}

async fn replay_and_report(
    cluster: &DemoCluster,
    orders: &[DemoOrder],
    shoppers: &customers::Shoppers,
    options: &DemoOptions,
) -> anyhow::Result<DemoReport> {
    let began = Instant::now();
    let version = cluster.publish(documents::files()).await?;
    print_progress(&format!("Published the example journeys as version {version}"));
    print_progress(&format!(
        "Replaying {} from {}",
        counted(orders.len(), "order"),
        counted(shoppers.len(), "customer")
    ));
    let replayed = replay::replay(cluster, orders, shoppers, options).await?;
    print_progress("Reading the statistics and the decision records");
    let results = DemoResults::read(cluster, orders.len(), shoppers.len()).await?;
    let findings = DemoFindings::read(cluster, shoppers).await?;
    let check = cluster.check().await?;
    let story = story::build(cluster, &findings).await?;
    print_progress("Sending every order again to check that duplicates are ignored");
    let repeated = replay::repeat(cluster, orders, shoppers).await?;
    let reread = DemoFindings::read(cluster, shoppers).await?;
    let unchanged = reread.digest == findings.digest && reread.received == findings.received;
    Ok(DemoReport::new(&findings, results, replayed, repeated, &check, story).with_repeat(unchanged, began.elapsed()))
}

/// Adds the generated month, and says that the report does not include it.
async fn generate_a_month(cluster: &DemoCluster, shoppers: &customers::Shoppers) -> anyhow::Result<()> {
    let received = || cluster.received().values().map(BTreeSet::len).sum::<usize>();
    let reported = received();
    print_progress(&format!("Generating {} more days of newsletters, for the console", newsletters::DAYS));
    newsletters::run(cluster, shoppers).await?;
    let messages = counted(received() - reported, "message");
    print_progress(&format!("Their opens, clicks and orders are invented. The report leaves out their {messages}"));
    Ok(())
}

/// Prints a progress line to standard error.
fn print_progress(what: &str) {
    // There is nowhere to report a failed write.
    let _ = writeln!(std::io::stderr(), "{what}");
}
