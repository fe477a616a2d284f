//! A real Prometheus, from Debian's packages, with the rules and the dashboard of `cluster/observability` and the
//! configuration of the manual, over three nodes that work.

use std::net::SocketAddr;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use baton_client::{Answer, Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, ReservedPort};
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::enrolments::{self, TEMPLATE};
use tests::events::track;
use tests::page;
use tests::waiting::eventually;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::Skipped;
use crate::harness::FILE_SINK;

/// Rules, their tests, and the dashboard.
const CONFIG_DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cluster/observability");

/// Makes rates available quickly.
const SHORT_INTERVALS: &str = "global: {scrape_interval: 1s, evaluation_interval: 1s}\n";

/// The panels that show nothing while all is well.
const ERROR_PANELS: [&str; 3] = ["Readiness problems", "API errors", "Event warnings"];

/// The pauses after each batch of events, and after each query.
const LOAD_EVERY: Duration = Duration::from_millis(200);
const QUERY_PAUSE: Duration = Duration::from_millis(100);

pub(crate) async fn prometheus_takes_metrics_rules_and_dashboard() -> Result<String, Skipped> {
    if Command::new("promtool").arg("--version").output().await.is_err() {
        return Err(Skipped("there is no promtool here: apt-get install prometheus".to_owned()));
    }
    for arguments in [["check", "rules", "alerts.yaml"], ["test", "rules", "alerts.test.yaml"]] {
        succeeded(&promtool(&arguments, "").await);
    }
    let mut config = LocalClusterConfig::temporary(baton(), 3);
    config.shard_count = 6;
    config.elections = Some(ElectionTimeouts::RELAXED);
    config.every_node.settings = FILE_SINK.parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    // An event that is retried while its shard changes leaders may be answered as a duplicate.
    TestCaller::new(cluster.node(1).endpoint()).until_settled().await;
    let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
    let text = [TEMPLATE.to_owned(), enrolments::documents("app", "webhook", "Asked")].concat();
    let files = vec![pb::DocumentFile { name: "test.yaml".to_owned(), text }];
    let request = pb::ApplyRequest { files, ..Default::default() };
    client.ask(request, async |node, request| node.definitions().apply(request).await).await.unwrap();

    let prometheus = Prometheus::start(&cluster);
    let load = async {
        for number in 0_u64.. {
            let events = (0..6).map(|customer| {
                let id = format!("{number}-{customer}");
                track(&format!("customer-{customer}"), &id, "Asked", &json!({"note": id}))
            });
            let answers = client.ingest(events.collect()).await;
            assert!(answers.iter().all(|answer| matches!(answer, Answer::Accepted(_))), "{answers:?}");
            tokio::time::sleep(LOAD_EVERY).await;
        }
    };
    let panels = tokio::select! {
        () = load => unreachable!("there is always more to do"),
        panels = prometheus.shows_every_panel() => panels,
    };
    for node in cluster.nodes() {
        let linted = promtool(&["check", "metrics"], &plain_metrics(node.http()).await).await;
        assert_eq!(succeeded(&linted), "", "promtool finds fault with the metrics");
    }
    assert_eq!(prometheus.query("ALERTS{alertstate=\"firing\"}").await, "", "all is well");
    cluster.node_mut(3).kill().await.unwrap();
    eventually("a node that is gone is an alert to come", async || {
        let pending = prometheus.query("ALERTS{alertstate=\"pending\"}").await;
        (pending.contains("BatonNodeDown") && pending.contains("BatonNodeUnreachable")).then_some(())
    })
    .await;
    cluster.node_mut(3).start().unwrap();
    cluster.wait_until_ready(Duration::from_secs(40)).await.unwrap();
    cluster.stop().await.unwrap();
    Ok(format!("{panels} panels show something"))
}

struct Prometheus {
    address: String,
    _directory: tempfile::TempDir,
    _process: Child,
    _reserved: ReservedPort,
}

impl Prometheus {
    /// With the configuration of the manual, but for the addresses of the nodes.
    fn start(cluster: &LocalCluster) -> Self {
        let manual = page::read("docs/operations/monitoring.md");
        let blocks = page::blocks(page::section(&manual, "Set up Prometheus"));
        let written = blocks.into_iter().find(|(kind, _)| *kind == "yaml");
        let mut config = written.expect("the manual says how nodes are scraped").1.to_owned();
        for node in cluster.nodes() {
            let named = format!("node-{}:7402", node.number());
            assert!(config.contains(&named), "{config}");
            config = config.replace(&named, &node.http().to_string());
        }
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("prometheus.yml"), format!("{SHORT_INTERVALS}{config}")).unwrap();
        std::fs::copy(Path::new(CONFIG_DIRECTORY).join("alerts.yaml"), directory.path().join("alerts.yaml")).unwrap();
        let port = ReservedPort::reserve().unwrap();
        let address = port.address();
        let mut command = Command::new("prometheus");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=data"]);
        command.arg(format!("--web.listen-address={address}")).current_dir(directory.path());
        let log = std::fs::File::create(directory.path().join("log")).unwrap();
        let process = command.stdout(Stdio::null()).stderr(log).kill_on_drop(true).spawn().unwrap();
        Self { address: format!("http://{address}"), _directory: directory, _process: process, _reserved: port }
    }

    /// Asserts that every dashboard query returns data, except in the error panels.
    async fn shows_every_panel(&self) -> usize {
        let dashboard = std::fs::read_to_string(Path::new(CONFIG_DIRECTORY).join("dashboard.json")).unwrap();
        let dashboard: Value = serde_json::from_str(&dashboard).unwrap();
        let mut shown = 0;
        for panel in dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["type"] != "row") {
            let title = panel["title"].as_str().unwrap();
            for target in panel["targets"].as_array().unwrap() {
                let query = target["expr"].as_str().unwrap().replace("$job", "baton").replace("$__rate_interval", "1m");
                if ERROR_PANELS.contains(&title) || query.contains("baton_provider_waiting_sends") {
                    self.query(&query).await;
                    continue;
                }
                eventually(&format!("the panel `{title}` shows {query}"), async || {
                    let answer = self.query(&query).await;
                    // A latency is NaN if there were no recent samples.
                    answer.lines().any(|line| !line.contains("NaN")).then_some(())
                })
                .await;
            }
            shown += 1;
        }
        shown
    }

    /// The series that a query gives, one a line. It waits for a server that has just been started.
    async fn query(&self, query: &str) -> String {
        eventually("Prometheus answers", async || {
            let output = promtool(&["query", "instant", &self.address, query], "").await;
            let refused = String::from_utf8_lossy(&output.stderr).into_owned();
            assert!(!refused.contains("bad_data"), "{query}: {refused}");
            // Nothing changes sooner, and each query starts a process.
            tokio::time::sleep(QUERY_PAUSE).await;
            output.status.success().then(|| String::from_utf8(output.stdout).unwrap().trim().to_owned())
        })
        .await
    }
}

async fn promtool(arguments: &[&str], input: &str) -> Output {
    let mut command = Command::new("promtool");
    command
        .args(arguments)
        .current_dir(CONFIG_DIRECTORY)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    let mut process = command.spawn().unwrap();
    process.stdin.take().unwrap().write_all(input.as_bytes()).await.unwrap();
    process.wait_with_output().await.unwrap()
}

/// Asserts that a program succeeded, and returns its output.
fn succeeded(output: &Output) -> String {
    let printed = [&output.stdout[..], &output.stderr[..]].concat();
    let printed = String::from_utf8_lossy(&printed).trim().to_owned();
    assert!(output.status.success(), "{printed}");
    printed
}

/// Fetches a node's metrics in the plain text format.
async fn plain_metrics(address: SocketAddr) -> String {
    let mut stream = TcpStream::connect(address).await.unwrap();
    let request = "GET /metrics HTTP/1.1\r\nHost: node\r\nAccept: text/plain\r\nConnection: close\r\n\r\n";
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer.split_once("\r\n\r\n").unwrap().1.to_owned()
}
