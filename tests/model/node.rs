//! The real node that the worlds share, and the operations on it. Everything goes through the public API and the CLI.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::{anyhow, ensure};
use baton_client::{Channel, Client};
use baton_local_cluster::{LocalCluster, LocalClusterConfig, get};
use baton_wire::json::JsonMethod;
use baton_wire::methods::METHODS;
use flate2::read::MultiGzDecoder;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::caller::TestCaller;
use tests::curl::{curl, public_address};
use tests::waiting::eventually_within;
use tonic::client::Grpc;
use tonic::{Code, Request};

use crate::documents;
use crate::model::MessageKind;
use crate::operation::ClusterOperation;
use crate::outbox::{Message, Outbox};

pub(crate) const PUBLIC_URL: &str = "https://shop.example";

/// How long to wait for a condition. Hundreds of worlds share the node, and other tests share the machine.
pub(crate) const WAIT_MAX: Duration = Duration::from_mins(2);

/// The customer time between two rounds. It keeps every late event within the day in which it can start journeys.
pub(crate) const ROUND: SignedDuration = SignedDuration::from_mins(10);

const START: &str = "2026-01-05T09:00:00Z";

pub(crate) struct Node {
    /// The customer time.
    pub now: Timestamp,
    pub outbox: Mutex<Outbox>,
    process: Process,
    /// The API key with which the help desk calls its source.
    desk_key: String,
    publishes: usize,
    /// The path of the backup, and the number of publishes that it has.
    backup: Option<(String, usize)>,
    files: TempDir,
}

/// One cluster of one node. Each restore begins another.
struct Process {
    number: u32,
    shard_count: u32,
    cluster: LocalCluster,
    cli: TestCaller,
    client: Client,
    channel: Channel,
    public: SocketAddr,
}

impl Node {
    pub async fn start(worlds: usize) -> Self {
        let files = TempDir::new().unwrap();
        let outbox = Mutex::new(Outbox::create(&files.path().join("messages.jsonl")));
        let now = START.parse().unwrap();
        let process = Process::start(&files, 0, now).await;
        let mut node = Self { now, outbox, process, desk_key: String::new(), publishes: 0, backup: None, files };
        node.publish(&documents::initial(worlds)).await;
        node.create_desk_key().await;
        node
    }

    pub fn client(&self) -> &Client {
        &self.process.client
    }

    /// Calls a method such as `CustomerService/Erase`. Like any client, it tries again while the node is unavailable.
    pub async fn call(&self, name: &str, request: Value) -> anyhow::Result<Value> {
        let path = METHODS.iter().find(|method| method.path.ends_with(&format!(".{name}"))).expect(name).path;
        let method = JsonMethod::at(path).unwrap();
        let encoded = method.request(request.to_string().as_bytes()).expect(name);
        let attempt =
            async || match method.call(Grpc::new(self.process.channel.clone()), Request::new(encoded.clone())).await {
                Ok(response) => Some(Ok(response.into_inner())),
                Err(status) if status.code() == Code::Unavailable => None,
                Err(status) => Some(Err(anyhow!("{name} failed: {}", status.message()))),
            };
        eventually_within(WAIT_MAX, name, attempt).await
    }

    /// Opens a link with further arguments for curl, and returns the page.
    pub async fn visit(&self, link: &str, arguments: &[&str]) -> anyhow::Result<String> {
        let url = link.replace(PUBLIC_URL, &format!("http://{}", self.process.public));
        let arguments = [&[url.as_str()], arguments].concat();
        let attempt = async || Some(curl(&arguments, b"").await).filter(|response| response.status != 503);
        let response = eventually_within(WAIT_MAX, link, attempt).await;
        ensure!(response.status == 200, "{link} responded with {}", response.status);
        Ok(response.body)
    }

    pub async fn post_to_desk(&self, body: &Value) -> anyhow::Result<()> {
        let arguments = ["--oauth2-bearer", &self.desk_key, "--json", &body.to_string()];
        self.visit(&format!("{PUBLIC_URL}/in/desk"), &arguments).await.map(drop)
    }

    /// Ends a round: performs its operation on the cluster if it has one, sends the broadcasts, and returns all
    /// messages of the round.
    pub async fn end_round(&mut self, round: usize, operation: Option<ClusterOperation>) -> Vec<Message> {
        if let Some(operation) = operation {
            self.perform(operation).await;
        }
        self.until_merges_end().await;
        self.publish(&documents::broadcasts(round)).await;
        if operation == Some(ClusterOperation::Crash) {
            self.process.crash().await;
        }
        self.advance(ROUND).await;
        self.outbox.get_mut().unwrap().take()
    }

    /// The customers whose newsletter of a round has failed because another customer has their address.
    pub async fn further_copies(&self, round: usize) -> BTreeSet<String> {
        let journey = documents::broadcast_id(MessageKind::Newsletter, round);
        let mut request = json!({"journey": journey, "state": "failed", "page_size": 1_000});
        let mut customers = BTreeSet::new();
        loop {
            let mut page = self.call("MessageService/List", request.clone()).await.unwrap();
            let failed = page["messages"].as_array().into_iter().flatten();
            let copies = failed.filter(|message| message["reason"] == "shared_address");
            customers.extend(copies.map(|message| message["customer_id"].as_str().unwrap().to_owned()));
            request["page_token"] = page["next_page_token"].take();
            if request["page_token"].is_null() {
                return customers;
            }
        }
    }

    /// Each journey's revenue, as the statistics and Insights show it.
    pub async fn revenue(&self) -> [(&'static str, BTreeMap<String, f64>); 2] {
        let by_journey = |rows: &Value, amount: &str| {
            let entry = |row: &Value| Some((row["journey"].as_str()?.to_owned(), row.pointer(amount)?.as_f64()?));
            rows.as_array().into_iter().flatten().filter_map(entry).collect()
        };
        let statistics = self.call("JourneyService/Stats", json!({})).await.unwrap();
        let insights = self.call("InsightService/GetInsights", json!({"days": 30})).await.unwrap();
        [
            ("the statistics", by_journey(&statistics["rows"], "/goal_value")),
            ("Insights", by_journey(&insights["journeys"], "/credited/value")),
        ]
    }

    /// Exports everything, and returns the rows of the dataset `events`.
    pub async fn exported_events(&self) -> Vec<Value> {
        let directory = self.path("export");
        self.process.cli.run(&format!("export {directory}")).await;
        // Without any event, the dataset has no directory.
        let files = fs::read_dir(format!("{directory}/events")).into_iter().flatten();
        let readers = files.map(|file| BufReader::new(MultiGzDecoder::new(File::open(file.unwrap().path()).unwrap())));
        readers.flat_map(BufReader::lines).map(|line| line.unwrap().parse().unwrap()).collect()
    }

    async fn perform(&mut self, operation: ClusterOperation) {
        let backup = format!("backup {}", self.path("backups"));
        match operation {
            ClusterOperation::Publish => {
                self.publishes += 1;
                self.publish(&documents::changing(self.publishes)).await;
            }
            ClusterOperation::Split => {
                self.process.shard_count += 1;
                self.process.cli.run(&format!("cluster split --to-count {} --wait", self.process.shard_count)).await;
            }
            // It happens during the broadcasts.
            ClusterOperation::Crash => {}
            ClusterOperation::Backup => {
                let result: Value = self.process.cli.run(&format!("{backup} -o json")).await.parse().unwrap();
                self.backup = Some((result["place"].as_str().unwrap().to_owned(), self.publishes));
            }
            ClusterOperation::RestoreArchive => self.restore(&self.process.cli.until_archived().await).await,
            ClusterOperation::RestoreSupplement => self.restore_backup_after(&format!("{backup} --supplement")).await,
            ClusterOperation::RestoreOlder => self.restore_backup_after(&backup).await,
        }
    }

    async fn restore_backup_after(&mut self, command: &str) {
        self.process.cli.run(command).await;
        let (backup, publishes) = self.backup.take().unwrap();
        self.publishes = publishes;
        self.restore(&backup).await;
    }

    /// Loses the node with its disk, and follows the runbook in `docs/operations/backup.md`.
    async fn restore(&mut self, source: &str) {
        self.process.cluster.node_mut(1).kill().await.unwrap();
        let failed_at = self.now + SignedDuration::from_secs(1);
        self.now += SignedDuration::from_mins(1);
        self.process = Process::start(&self.files, self.process.number + 1, self.now).await;
        self.process.cli.run(&format!("restore {source}")).await;
        self.process.cli.run(&format!("cluster release --failed-at {failed_at} --yes")).await;
        self.create_desk_key().await;
        let has_run = async || self.process.cli.last_run("restored-opt-outs").await;
        eventually_within(WAIT_MAX, "the profiles have their opt-outs", has_run).await;
    }

    async fn create_desk_key(&mut self) {
        let admin = TestCaller::new(self.process.cluster.node(1).socket());
        self.desk_key = admin.run(&format!("key create desk-{} --role ingest", self.process.number)).await;
    }

    /// Merges and the opt-outs for subscribers continue in the background. A step of the clock waits for those that are
    /// running, and the metric then shows the age of any that failed and will be tried again.
    async fn until_merges_end(&mut self) {
        let second = SignedDuration::from_secs(1);
        self.advance(second).await;
        let is_idle = async || {
            self.advance(second).await;
            let metrics = get(self.process.cluster.node(1).http(), "/metrics").await.unwrap().body;
            let age = metrics.lines().find_map(|line| line.strip_prefix("baton_merge_age_seconds ")).unwrap();
            (age.parse::<f64>().unwrap() == 0.0).then_some(())
        };
        eventually_within(WAIT_MAX, "the merges have ended", is_idle).await;
    }

    /// Advances the clock, and waits for every message that becomes due.
    async fn advance(&mut self, duration: SignedDuration) {
        self.now += duration;
        self.call("ClusterService/AdvanceClock", json!({"to": self.now, "by": "model"})).await.unwrap();
    }

    async fn publish(&self, documents: &str) {
        let files = [json!({"name": "shop.yaml", "text": documents})];
        self.call("DefinitionService/Apply", json!({"files": files})).await.unwrap();
    }

    /// A directory of the present cluster.
    fn path(&self, name: &str) -> String {
        format!("{}/{name}-{}", self.files.path().display(), self.process.number)
    }
}

impl Process {
    async fn start(files: &TempDir, number: u32, now: Timestamp) -> Self {
        let files = files.path().display();
        let shard_count = 2 + number % 2;
        let mut config = LocalClusterConfig { shard_count, ..LocalClusterConfig::new(tests::binary::baton(), 1) };
        let settings = format!(
            "telemetry.json = true
             clock.test_start = '{now}'
             cluster = {{ await_restore = true}}
             storage.background_nice = 0
             archive = {{location = '{files}/archive-{number}', interval_seconds = 1}}
             public = {{listen = '127.0.0.1:0', url = '{PUBLIC_URL}'}}
             delivery.bounces_percent_max = 100
             delivery.complaints_percent_max = 100
             delivery.providers.file = {{type = 'file', path = '{files}/messages.jsonl'}}"
        );
        config.every_node.settings = settings.parse().unwrap();
        let cluster = LocalCluster::start(config).await.unwrap();
        let cli = TestCaller::new(cluster.node(1).endpoint());
        let public = public_address(cluster.node(1).log());
        Self { number, shard_count, client: cli.client(), channel: cli.channel().await, public, cli, cluster }
    }

    async fn crash(&mut self) {
        let node = self.cluster.node_mut(1);
        node.kill().await.unwrap();
        node.start().unwrap();
        node.wait_until_ready(WAIT_MAX).await.unwrap();
        self.public = public_address(node.log());
        self.client = self.cli.client();
        self.channel = self.cli.channel().await;
    }
}
