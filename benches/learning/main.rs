//! How well Baton learns on public data, through its API, beside simple baselines. The data is not part of the
//! repository.

mod classifiers;
mod drift;
mod embeddings;
mod recommenders;
mod scores;
mod send_time;
mod splits;

use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use baton_client::Answer;
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_wire::pb::v1 as pb;
use clap::Parser;
use jiff::civil::Date;
use jiff::{SignedDuration, Timestamp};
use tests::caller::TestCaller;

const START: &str = "2024-01-01T00:00:00Z";

const CONTENT: &str = "{kind: Channel, id: bell, type: inbox}\n---\n{kind: Template, id: note, text: A note}\n---\n";

/// Prints each result beside its baselines.
#[derive(Debug, Parser)]
struct Options {
    /// Directory that contains `banking77`, `cdnow`, `goemotions`, `hillstrom` and `online-retail`
    #[arg(long, env = "BATON_DATA")]
    data: PathBuf,
    /// Runs of each experiment with splits, in different random orders
    #[arg(long, default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    runs: u64,
    /// First day of the orders whose hour is predicted
    #[arg(long, default_value = "2011-06-01")]
    from: String,
    /// Day on which the score is fitted on CDNOW
    #[arg(long, default_value = "1998-04-01")]
    cdnow_day: Date,
    /// Day on which the score is fitted on Online Retail
    #[arg(long, default_value = "2011-07-01")]
    retail_day: Date,
    /// Day on which the recommender is fitted
    #[arg(long, default_value = "2011-09-01")]
    recommender_day: Date,
    /// Only time the fit of a score on so many generated customers
    #[arg(long, value_name = "CUSTOMERS", value_parser = clap::value_parser!(u32).range(1_000..=10_000_000))]
    time_fit: Option<u32>,
    /// Only compare classifiers with and without the embeddings endpoint at this URL
    #[arg(long, value_name = "URL")]
    embeddings: Option<String>,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

#[tokio::main]
async fn main() -> anyhow::Result<()> {
    let options = Options::parse();
    let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
    let mut out = std::io::stdout();
    if let Some(url) = &options.embeddings {
        return embeddings::run(&binary, &options.data, url).await;
    }
    if let Some(customers) = options.time_fit {
        return Ok(writeln!(out, "{}", scores::time(&binary, customers).await?)?);
    }
    writeln!(out, "{}", classifiers::run(&binary, &options.data).await?)?;
    writeln!(out, "{}", recommenders::run(&binary, &options.data, options.recommender_day).await?)?;
    writeln!(out, "{}", scores::run(&binary, &options.data, [options.cdnow_day, options.retail_day]).await?)?;
    writeln!(out, "{}", splits::run(&binary, &options.data, options.runs).await?)?;
    writeln!(out, "{}", drift::run())?;
    writeln!(out, "{}", send_time::run(&binary, &options.data, &options.from).await?)?;
    Ok(())
}

/// The rows of a CSV file that has no quotes, without its heading.
fn rows(path: &Path) -> anyhow::Result<Vec<Vec<String>>> {
    let text = std::fs::read_to_string(path).with_context(|| format!("{} cannot be read", path.display()))?;
    Ok(text.lines().skip(1).map(|line| line.split(',').map(str::to_owned).collect()).collect())
}

/// One node with a test clock.
struct Fixture {
    caller: TestCaller,
    client: baton_client::Client,
    _cluster: LocalCluster,
}

impl Fixture {
    async fn open(binary: &Path, documents: &str) -> anyhow::Result<Self> {
        Self::configured(binary, documents, "").await
    }

    async fn configured(binary: &Path, documents: &str, settings: &str) -> anyhow::Result<Self> {
        let mut config = LocalClusterConfig { shard_count: 2, ..LocalClusterConfig::new(binary, 1) };
        config.every_node.settings =
            format!("clock.test_start = '{START}'\ncluster.history_days = 3000\n{settings}").parse()?;
        let cluster = LocalCluster::start(config).await?;
        let caller = TestCaller::new(cluster.node(1).endpoint());
        caller.apply(&format!("{CONTENT}{documents}")).await;
        Ok(Self { client: caller.client(), caller, _cluster: cluster })
    }

    async fn ingest(&self, events: Vec<pb::Event>) -> anyhow::Result<()> {
        let client = &self.client;
        for batch in events.chunks(2_000) {
            let answers = client.ingest(batch.to_vec()).await;
            let refused = answers.iter().find(|answer| !matches!(answer, Answer::Accepted(_)));
            ensure!(refused.is_none(), "{refused:?}");
        }
        Ok(())
    }

    /// Sets the clock to so many hours after its start, and gives that instant.
    async fn advance_to_hour(&self, hours: i64) -> anyhow::Result<Timestamp> {
        let instant = START.parse::<Timestamp>()? + SignedDuration::from_hours(hours);
        self.caller.run(&format!("cluster advance-clock {instant}")).await;
        Ok(instant)
    }

    async fn json(&self, command: &str) -> anyhow::Result<serde_json::Value> {
        Ok(self.caller.run(&format!("{command} -o json")).await.parse()?)
    }
}
