//! The company's cluster of three nodes, and the ways in which its people and services reach it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};

use baton_client::{Answer, Channel, Client};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, LocalNode};
use baton_testkit::seeded::SimRng;
use baton_wire::json::JsonMethod;
use baton_wire::methods::METHODS;
use baton_wire::pb::v1 as pb;
use jiff::civil::Weekday;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::curl::{curl, public_address};
use tests::events::track;
use tests::faulty_disks::FaultyDisks;
use tests::waiting::eventually;
use tonic::client::Grpc;
use tonic::{Code, Request};

use crate::providers::Providers;

const FIRST_MONDAY: &str = "2026-01-05T09:00:00Z";

/// How often each method has succeeded, by names such as `CustomerService/Get`.
pub(crate) type CallCounts = BTreeMap<String, u64>;

pub(crate) struct Company {
    pub(crate) cluster: LocalCluster,
    pub(crate) disks: FaultyDisks,
    pub(crate) providers: Providers,
    pub(crate) cli: TestCaller,
    pub(crate) rng: SimRng,
    /// The customer time.
    pub(crate) now: Timestamp,
    pub(crate) ledger: Ledger,
    /// The API key of the shop's webhooks.
    pub(crate) shop_key: String,
    /// Everything that the warehouse has read from the change feed.
    pub(crate) changes: Vec<Value>,
    /// The locations of the export, oldest first.
    pub(crate) exports: Vec<ExportLocation>,
    pub(crate) channel: Channel,
    client: Client,
    event_ids: AtomicUsize,
    /// The calls that lost clusters have served.
    earlier_calls: CallCounts,
    /// The company's own files, which outlast a cluster.
    files: TempDir,
}

pub(crate) struct ExportLocation {
    pub(crate) directory: String,
    /// The warehouse has the earlier rows from another location.
    pub(crate) loaded_from: Timestamp,
}

/// What the company knows without asking Baton. Amounts are in cents.
#[derive(Default)]
pub(crate) struct Ledger {
    pub(crate) orders: usize,
    pub(crate) order_total: u32,
    /// The orders that followed a cart reminder, less their refunds.
    pub(crate) reminded_revenue: u32,
    pub(crate) erased: BTreeSet<&'static str>,
}

impl Company {
    pub(crate) async fn start(seed: u64) -> Self {
        let providers = Providers::start().await;
        let disks = FaultyDisks::build();
        let files = TempDir::new().unwrap();
        let now = FIRST_MONDAY.parse().unwrap();
        let cluster = start_cluster(&providers, &disks, files.path(), now).await;
        let cli = TestCaller::new(cluster.node(1).endpoint());
        cli.until_settled().await;
        let directory = files.path().join("export").display().to_string();
        Self {
            channel: cli.channel().await,
            client: cli.client(),
            cluster,
            disks,
            providers,
            cli,
            rng: SimRng::new(seed),
            now,
            ledger: Ledger::default(),
            shop_key: String::new(),
            changes: Vec::new(),
            exports: vec![ExportLocation { directory, loaded_from: Timestamp::MIN }],
            event_ids: AtomicUsize::new(0),
            earlier_calls: CallCounts::new(),
            files,
        }
    }

    /// Kills all nodes. An hour later, an empty cluster waits for its restore.
    pub(crate) async fn replace_the_cluster(&mut self) {
        self.earlier_calls = self.successful_calls().await;
        for node in self.cluster.nodes_mut() {
            node.kill().await.unwrap();
        }
        self.now += SignedDuration::from_hours(1);
        self.cluster = start_cluster(&self.providers, &self.disks, self.files.path(), self.now).await;
        self.cli = TestCaller::new(self.node().endpoint());
        self.channel = self.cli.channel().await;
        self.client = self.cli.client();
    }

    /// Calls a method such as `CustomerService/Get`, which must succeed. Like any client, it waits out an election.
    pub(crate) async fn call(&self, name: &str, request: Value) -> Value {
        let path = METHODS.iter().find(|method| method.path.ends_with(&format!(".{name}"))).expect(name).path;
        let method = JsonMethod::at(path).unwrap();
        let encoded = method.request(request.to_string().as_bytes()).expect(name);
        eventually(name, async || {
            match method.call(Grpc::new(self.channel.clone()), Request::new(encoded.clone())).await {
                Ok(response) => Some(response.into_inner()),
                Err(status) if status.code() == Code::Unavailable => None,
                Err(status) => panic!("{name} {request}: {}", status.message()),
            }
        })
        .await
    }

    /// Calls a method that records who has called it.
    pub(crate) async fn act(&self, name: &str, mut request: Value) -> Value {
        request["by"] = "mara".into();
        self.call(name, request).await
    }

    pub(crate) async fn publish(&self, documents: &str) {
        self.act("DefinitionService/Apply", json!({"files": files(documents)})).await;
    }

    pub(crate) async fn ingest(&self, events: Vec<pb::Event>) {
        let answers = self.client.ingest(events).await;
        assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_) | Answer::Duplicate)), "{answers:?}");
    }

    /// Builds an event with a new id.
    pub(crate) fn event(&self, customer: &str, name: &str, properties: &Value) -> pb::Event {
        track(customer, &self.event_ids.fetch_add(1, Ordering::Relaxed).to_string(), name, properties)
    }

    /// Sends one event, and gives its messages time to leave.
    pub(crate) async fn track(&mut self, customer: &str, name: &str, properties: Value) {
        self.ingest(vec![self.event(customer, name, &properties)]).await;
        self.advance_hours(1).await;
    }

    /// Requests a path of the public listener with further arguments for curl, and returns the body.
    pub(crate) async fn visit(&self, path: &str, arguments: &[&str]) -> String {
        let url = self.public_url(path);
        let response = curl(&[&[url.as_str()], arguments].concat(), b"").await;
        assert_eq!(response.status, 200, "{path}: {}", response.body);
        response.body
    }

    pub(crate) fn public_url(&self, path: &str) -> String {
        format!("http://{}{path}", public_address(self.node().log()))
    }

    /// Advances the clock, and waits for every message that becomes due.
    pub(crate) async fn advance_hours(&mut self, hours: i64) {
        self.now += SignedDuration::from_hours(hours);
        self.act("ClusterService/AdvanceClock", json!({"to": self.now})).await;
    }

    pub(crate) async fn advance_to_monday(&mut self) {
        let monday = self.now.to_zoned_datetime(TimeZone::UTC).nth_weekday(1, Weekday::Monday).unwrap();
        let morning = monday.with().hour(9).build().unwrap().timestamp();
        self.advance_hours(morning.duration_since(self.now).as_hours()).await;
    }

    /// The node that everyone calls. It is never restarted, so its metrics cover the whole life of its cluster.
    pub(crate) fn node(&self) -> &LocalNode {
        self.cluster.node(1)
    }

    /// The path of one of the company's own files.
    pub(crate) fn file(&self, name: &str) -> String {
        self.files.path().join(name).display().to_string()
    }

    /// The location that the export writes to.
    pub(crate) fn export(&self) -> &ExportLocation {
        self.exports.last().unwrap()
    }

    pub(crate) async fn successful_calls(&self) -> CallCounts {
        let metrics = self.cli.get(self.node().http(), "/metrics").await.1;
        let count = |line: &str| {
            let (method, count) = line.strip_prefix("baton_calls_total{method=\"")?.split_once("\",code=\"ok\"} ")?;
            Some((method.to_owned(), count.parse::<u64>().unwrap()))
        };
        let mut calls = self.earlier_calls.clone();
        for (method, count) in metrics.lines().filter_map(count) {
            *calls.entry(method).or_default() += count;
        }
        calls
    }
}

async fn start_cluster(providers: &Providers, disks: &FaultyDisks, files: &Path, now: Timestamp) -> LocalCluster {
    let mut config = LocalClusterConfig::new(baton(), 3);
    config.shard_count = 2;
    config.elections = Some(ElectionTimeouts::RELAXED);
    let settings = format!(
        "telemetry.json = true
         clock.test_start = '{now}'
         archive = {{location = '{}', interval_seconds = 2}}
         public = {{listen = '127.0.0.1:0', url = 'https://news.shop.example'}}
         delivery.attempts_max = 2
         delivery.retry_wait_ms = 10
         {}",
        files.join("archive").display(),
        providers.settings()
    );
    config.every_node.settings = settings.parse().unwrap();
    disks.configure(&mut config);
    LocalCluster::start(config).await.unwrap()
}

/// The field `files` of a request.
pub(crate) fn files(documents: &str) -> Value {
    json!([{"name": "company.yaml", "text": documents}])
}

#[track_caller]
pub(crate) fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

/// The items of a list, which a response leaves out if it is empty.
pub(crate) fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
