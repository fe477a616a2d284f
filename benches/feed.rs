//! The change feed: the CPU time of its writes, the delay of a webhook, and syncs and exports with nothing new.
//! `BATON_CUSTOMERS` sets the size of the larger of the two runs.

use std::io::{Write, stdout};
use std::ops::Range;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use baton_client::Answer;
use baton_local_cluster::{BINARY_VARIABLE, LocalCluster, LocalClusterConfig, binary_under_test};
use baton_wire::pb::v1 as pb;
use benches::process::processor_seconds;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::{identify, track};
use tests::fake_http::{FakeHttpServer, FakeResponse};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep};

const DOCUMENTS: &str = "
{kind: Topic, id: news, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Segment, id: all, rule: has(customer.traits.email)}
";
const SYNC: &str =
    "{kind: Sync, id: ads, segment: all, to: ads, purpose: ads, every: 1s, fields: {email: customer.traits.email}}";
const SMALL: u32 = 10_000;
const SAMPLES: u32 = 15;

#[tokio::main]
async fn main() -> Result<()> {
    let large = std::env::var("BATON_CUSTOMERS").map_or(Ok(1_000_000), |count| count.parse())?;
    measure_writes().await?;
    for customers in [SMALL, large] {
        writeln!(stdout(), "{customers} customers")?;
        let mut node = Node::start().await?;
        node.add_customers(0..customers).await?;
        node.measure_sync(customers).await?;
        node.measure_export().await?;
        node.measure_webhook().await?;
    }
    Ok(())
}

/// Two nodes take turns with the same events, so that both meet the same changes in the machine's speed.
async fn measure_writes() -> Result<()> {
    let mut nodes = [Node::start().await?, Node::start().await?];
    nodes[1].caller.run("feed create idle").await;
    let mut seconds = [0.0; 2];
    for round in 0..2 * SAMPLES {
        for (node, total) in nodes.iter_mut().zip(&mut seconds) {
            let customers = round * SMALL / 2..(round + 1) * SMALL / 2;
            node.add_customers(customers.clone()).await?;
            node.ingest(
                customers.map(|number| track(&format!("c{number}"), "3", "Viewed", &json!({"sku": number}))).collect(),
            )
            .await?;
            *total = processor_seconds(node.cluster.node_mut(1).process_id().context("the node has ended")?)?;
        }
    }
    let [without, with] = seconds.map(|total| total * 1e6 / f64::from(3 * SAMPLES * SMALL));
    Ok(writeln!(
        stdout(),
        "CPU per event: {without:.1} µs without a consumer, {with:.1} µs with one: {:.3}",
        with / without
    )?)
}

struct Node {
    cluster: LocalCluster,
    caller: TestCaller,
    directory: tempfile::TempDir,
    webhooks: mpsc::Receiver<()>,
    _server: FakeHttpServer,
}

impl Node {
    async fn start() -> Result<Self> {
        let binary = binary_under_test(std::env::var_os(BINARY_VARIABLE), std::env::var_os("CARGO").as_deref())?;
        let directory = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let (sender, webhooks) = mpsc::channel(1);
        let server = FakeHttpServer::start(move |_| FakeResponse {
            status: sender.try_send(()).map_or(503, |()| 200),
            ..FakeResponse::default()
        })
        .await;
        let mut config =
            LocalClusterConfig { directory: Some(directory.path().to_owned()), ..LocalClusterConfig::new(&binary, 1) };
        config.every_node.settings = format!(
            "[delivery.providers]\n\
             ads = {{type = 'file', path = '{}/ads.jsonl'}}\n\
             hook = {{type = 'webhook', url = '{}', secret = 'whsec_{}'}}",
            directory.path().display(),
            server.origin(),
            "c2Vj".repeat(8)
        )
        .parse()?;
        let cluster = LocalCluster::start(config).await?;
        let caller = TestCaller::new(cluster.node(1).endpoint());
        caller.apply(DOCUMENTS).await;
        Ok(Self { cluster, caller, directory, webhooks, _server: server })
    }

    async fn ingest(&self, events: Vec<pb::Event>) -> Result<()> {
        let answers = self.caller.client().ingest(events).await;
        ensure!(
            answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)),
            "an event was refused"
        );
        Ok(())
    }

    async fn add_customers(&self, numbers: Range<u32>) -> Result<()> {
        let granted = json!({"purpose": "ads", "status": "granted"});
        let events = |id: String| {
            [
                identify(&id, "1", &json!({"email": format!("{id}@example.org")})),
                track(&id, "2", "Consent Changed", &granted),
            ]
        };
        for some in numbers.collect::<Vec<_>>().chunks(SMALL as usize) {
            self.ingest(some.iter().flat_map(|number| events(format!("c{number}"))).collect()).await?;
        }
        Ok(())
    }

    async fn measure_sync(&self, customers: u32) -> Result<()> {
        let status = async || {
            sleep(Duration::from_millis(1_500)).await;
            anyhow::Ok(self.caller.run("sync list -o json").await.parse::<Value>()?["syncs"][0].take())
        };
        let began = Instant::now();
        self.caller.apply(SYNC).await;
        while status().await?["size"] != customers {}
        writeln!(stdout(), "  sync, first upload: {:.1?}", began.elapsed())?;
        report("sync, nothing new", async |_| {
            Ok(Duration::from_secs_f64(status().await?["check_seconds"].as_f64().context("no pass")?))
        })
        .await
    }

    async fn measure_export(&self) -> Result<()> {
        let run = async || {
            let began = Instant::now();
            self.caller.run(&format!("export {}/export", self.directory.path().display())).await;
            began.elapsed()
        };
        writeln!(stdout(), "  export, first run: {:.1?}", run().await)?;
        report("export, nothing new", async |_| Ok(run().await)).await?;
        self.caller.run("event send c1 Viewed").await;
        Ok(writeln!(stdout(), "  export, one new event: {:.1?}", run().await)?)
    }

    async fn measure_webhook(&mut self) -> Result<()> {
        self.caller.run("feed create shop --to hook --types permissions --no-snapshot").await;
        let properties = json!({"topic": "news", "status": "unsubscribed"});
        report("from an unsubscribe to its webhook", async |number| {
            let began = Instant::now();
            self.ingest(vec![track(&format!("c{number}"), "leaves", "Subscription Changed", &properties)]).await?;
            self.webhooks.recv().await;
            Ok(began.elapsed())
        })
        .await
    }
}

async fn report(name: &str, mut sample: impl AsyncFnMut(u32) -> Result<Duration>) -> Result<()> {
    let mut times = Vec::new();
    for number in 0..SAMPLES {
        times.push(sample(number).await?);
    }
    times.sort();
    Ok(writeln!(stdout(), "  {name}: median {:.1?}, at most {:.1?}", times[times.len() / 2], times[times.len() - 1])?)
}
