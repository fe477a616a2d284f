//! The real node that the worlds share, and the operations on it. Everything goes through the public API and the CLI.

mod process;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader};
use std::mem;
use std::sync::Mutex;
use std::time::Duration;

use anyhow::ensure;
use baton_client::Client;
use baton_local_cluster::get;
use flate2::read::MultiGzDecoder;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::caller::TestCaller;
use tests::curl::curl;
use tests::waiting::eventually_within;

use self::process::Process;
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
    /// The killed clusters whose archives name a successor.
    replaced: Vec<Process>,
    /// The API key with which the help desk calls its source. Every restore must bring it back.
    desk_key: String,
    publishes: usize,
    /// The path of the backup, and the number of publishes that it has.
    backup: Option<(String, usize)>,
    is_archive_lost: bool,
    files: TempDir,
}

impl Node {
    pub async fn start(worlds: usize) -> Self {
        let files = TempDir::new().unwrap();
        let outbox = Mutex::new(Outbox::create(&files.path().join("messages.jsonl")));
        let now = START.parse().unwrap();
        let process = Process::start(&files, 0, now).await;
        process.publish(&documents::initial(worlds)).await;
        let desk_key = TestCaller::new(process.cluster.node(1).socket()).run("key create desk --role ingest").await;
        let replaced = Vec::new();
        Self { now, outbox, process, replaced, desk_key, publishes: 0, backup: None, is_archive_lost: false, files }
    }

    pub fn client(&self) -> &Client {
        &self.process.client
    }

    /// Calls a method such as `CustomerService/Erase`.
    pub async fn call(&self, name: &str, request: Value) -> anyhow::Result<Value> {
        self.process.call(name, request).await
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
        self.process.publish(&documents::broadcasts(round)).await;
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

    /// Exports everything, and returns the rows of the datasets `events` and `contributions`.
    pub async fn exported(&self) -> [Vec<Value>; 2] {
        let directory = self.files.path().join("export").display().to_string();
        self.process.cli.run(&format!("export {directory}")).await;
        ["events", "contributions"].map(|dataset| {
            // Without any row, the dataset has no directory.
            let files = fs::read_dir(format!("{directory}/{dataset}")).into_iter().flatten();
            let readers =
                files.map(|file| BufReader::new(MultiGzDecoder::new(File::open(file.unwrap().path()).unwrap())));
            readers.flat_map(BufReader::lines).map(|line| line.unwrap().parse().unwrap()).collect()
        })
    }

    async fn perform(&mut self, operation: ClusterOperation) {
        let backup = format!("backup {}", self.files.path().join("backups").display());
        match operation {
            ClusterOperation::Publish => {
                self.publishes += 1;
                self.process.publish(&documents::changing(self.publishes)).await;
            }
            ClusterOperation::Split => {
                self.process.shard_count += 1;
                self.process.cli.run(&format!("cluster split --to-count {} --wait", self.process.shard_count)).await;
            }
            // It happens during the broadcasts.
            ClusterOperation::Crash => {}
            ClusterOperation::RollBack => {
                let archive = self.process.cli.until_archived().await;
                self.process.roll_back().await;
                self.process.try_to_send(self.now).await;
                // The restore then also finds the archive of the snapshot, which is newer and knows less.
                self.process.cli.until_archived().await;
                self.restore(&archive).await;
            }
            ClusterOperation::Backup => {
                let result: Value = self.process.cli.run(&format!("{backup} -o json")).await.parse().unwrap();
                self.backup = Some((result["place"].as_str().unwrap().to_owned(), self.publishes));
            }
            ClusterOperation::LoseArchives => {
                let files = self.files.path();
                fs::rename(files.join("archives"), files.join(format!("lost-{}", self.process.number))).unwrap();
                self.is_archive_lost = true;
            }
            ClusterOperation::RestoreArchive => self.restore(&self.process.cli.until_archived().await).await,
            ClusterOperation::RestoreBackup => self.restore_backup().await,
            ClusterOperation::RestoreSupplement => {
                self.process.cli.run(&format!("{backup} --supplement")).await;
                self.restore_backup().await;
            }
            ClusterOperation::RestoreOlder => {
                self.process.cli.run(&backup).await;
                self.restore_backup().await;
            }
            ClusterOperation::Return => {
                let now = self.now;
                join_all(self.replaced.iter_mut().map(|old| old.return_in_vain(now))).await;
            }
        }
    }

    async fn restore_backup(&mut self) {
        let (backup, publishes) = self.backup.take().unwrap();
        self.publishes = publishes;
        if self.is_archive_lost {
            self.restore(&format!("{backup} --skip-unreadable-erasures")).await;
        } else {
            self.process.cli.until_archived().await;
            self.restore(&backup).await;
        }
    }

    /// Kills the node, and follows `docs/operations/restore.md`. `source` has the arguments of the restore.
    async fn restore(&mut self, source: &str) {
        self.process.kill().await;
        if self.is_archive_lost {
            // A write that was in progress at the loss may have created the directory again.
            fs::remove_dir_all(self.files.path().join("archives")).ok();
        }
        let failed_at = self.now + SignedDuration::from_secs(1);
        self.now += SignedDuration::from_mins(1);
        let successor = Process::start(&self.files, self.process.number + 1, self.now).await;
        self.replaced.push(mem::replace(&mut self.process, successor));
        if mem::take(&mut self.is_archive_lost) {
            self.replaced.clear();
        }
        self.process.cli.run(&format!("restore {source}")).await;
        self.process.cli.run(&format!("cluster release --failed-at {failed_at} --yes")).await;
        let has_run = async || self.process.cli.last_run("restored-opt-outs").await;
        eventually_within(WAIT_MAX, "the profiles have their opt-outs", has_run).await;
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
}
