//! Segment's published libraries for Node, Python and browsers send through HAProxy to three nodes while a leader is
//! killed. Each event must be stored once.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use baton_client::{Client, ClientConfig};
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig, ReservedPort, get};
use baton_wire::json::from_pb;
use baton_wire::pb::v1 as pb;
use serde_json::Value;
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::curl::public_address;
use tests::waiting::eventually;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use crate::{Skipped, libraries, shell};

/// The timeout for sending all events.
const WAIT_MAX: Duration = Duration::from_mins(3);

/// Each library: what its customers' ids begin with, its command, and how many events it sends.
const LIBRARIES: [(&str, [&str; 2], usize); 3] = [
    ("browser", ["node", "browser.mjs"], 500),
    ("node", ["node", "server.mjs"], 4_750),
    ("python", ["venv/bin/python", "server.py"], 4_750),
];

/// Customers per library.
const CUSTOMERS: usize = 25;

pub(crate) async fn each_event_is_there_once() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    install(directory.path()).await?;
    let ports = [ReservedPort::reserve().unwrap(), ReservedPort::reserve().unwrap()];
    let [balancer, page] = ports.each_ref().map(ReservedPort::address);
    let mut config = LocalClusterConfig::temporary(baton(), 3);
    config.shard_count = 3;
    config.elections = Some(ElectionTimeouts::RELAXED);
    let settings = format!("telemetry.json = true\npublic.listen = '127.0.0.1:0'\npublic.url = 'http://{balancer}'");
    config.every_node.settings = settings.parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let client = Client::connect(ClientConfig::to(cluster.endpoints())).unwrap();
    let _balancer = start_haproxy(directory.path(), balancer, &cluster).await;
    let operator = TestCaller::new(cluster.node(1).socket());
    let key = operator.run("key create shop --role ingest").await;
    let site = operator.run(&format!("key create site --browser --origin http://{page} -o json")).await;
    let site: Value = site.parse().unwrap();
    let start = |(name, [program, script], count): (&str, [&str; 2], usize)| {
        let mut command = Command::new("env");
        command.args([program, script]).current_dir(directory.path()).stdin(Stdio::piped()).kill_on_drop(true);
        command.env("KEY", if name == "browser" { site["secret"].as_str().unwrap() } else { &key });
        command.env("SIGNING_SECRET", site["signing_secret"].as_str().unwrap()).env("PORT", page.port().to_string());
        command.env("HOST", format!("http://{balancer}")).env("no_proxy", "127.0.0.1");
        command.env("COUNT", count.to_string()).env("CUSTOMERS", CUSTOMERS.to_string()).spawn().unwrap()
    };

    let browser = start(LIBRARIES[0]);
    eventually("the page sends", async || (!numbers(&client, "browser-0").await.is_empty()).then_some(())).await;
    let servers = [start(LIBRARIES[1]), start(LIBRARIES[2])];
    for customer in ["node-0", "python-0"] {
        eventually("the servers send", async || (!numbers(&client, customer).await.is_empty()).then_some(())).await;
    }
    kill_a_leader(&mut cluster).await;
    let before = counted(&client, "node").await.len() + counted(&client, "python").await.len();
    for server in servers {
        assert!(timeout(WAIT_MAX, server.wait_with_output()).await.unwrap().unwrap().status.success());
    }
    let all_have_come = async {
        while counted(&client, "browser").await.len() < LIBRARIES[0].2 {
            sleep(Duration::from_millis(500)).await;
        }
    };
    timeout(WAIT_MAX, all_have_come).await.expect("the page sends all its events");
    browser.wait_with_output().await.unwrap();
    for (name, _, count) in LIBRARIES {
        let once: BTreeMap<_, _> = (0..count as u64).map(|number| (number, 1)).collect();
        assert!(counted(&client, name).await == once, "{name} lost or doubled events");
    }
    let health = TestCaller::new(cluster.endpoints().join(",")).try_run("cluster health").await.unwrap_err();
    assert!(!health.contains("for their senders to review"), "{health}");
    Ok(format!("10,000 events once each; of the servers' {before} were there when the shards had leaders again"))
}

async fn install(directory: &Path) -> Result<(), Skipped> {
    shell::require(directory, "haproxy -v").await?;
    shell::run(directory, r#"cp "$SOURCES"/tests/external/segment_libraries/* ."#).await;
    libraries::for_browser(directory).await?;
    libraries::for_python(directory).await
}

/// Starts HAProxy in front of all nodes. It leaves retries to the libraries.
async fn start_haproxy(directory: &Path, address: SocketAddr, cluster: &LocalCluster) -> Child {
    let mut settings = "global\n maxconn 500\ndefaults\n mode http\n retries 0\n".to_owned();
    write!(settings, " timeout connect 5s\n timeout client 60s\n timeout server 60s\nlisten events\n bind {address}\n")
        .unwrap();
    for node in cluster.nodes() {
        writeln!(settings, " server node-{} {} check inter 500ms", node.number(), public_address(node.log())).unwrap();
    }
    std::fs::write(directory.join("haproxy.cfg"), settings).unwrap();
    let mut haproxy = Command::new("haproxy");
    let haproxy = haproxy.args(["-q", "-f", "haproxy.cfg"]).current_dir(directory).kill_on_drop(true).spawn().unwrap();
    eventually("it listens", async || get(address, "/").await.ok()).await;
    haproxy
}

async fn kill_a_leader(cluster: &mut LocalCluster) {
    for node in cluster.nodes_mut() {
        let metrics = get(node.http(), "/metrics").await.unwrap().body;
        if metrics.lines().any(|line| line.starts_with("baton_shard_leader{") && line.ends_with(" 1")) {
            return node.kill().await.unwrap();
        }
    }
    panic!("no node is a leader");
}

/// Counts how often each event number from a library is stored.
async fn counted(client: &Client, library: &str) -> BTreeMap<u64, usize> {
    let mut counts = BTreeMap::new();
    for customer in 0..CUSTOMERS {
        for number in numbers(client, &format!("{library}-{customer}")).await {
            *counts.entry(number).or_default() += 1;
        }
    }
    counts
}

async fn numbers(client: &Client, customer: &str) -> Vec<u64> {
    let request = pb::TimelineRequest { customer_id: customer.to_owned(), page_size: 1_000, ..Default::default() };
    let timeline = client.ask(request, async |node, request| node.customers().timeline(request).await).await;
    let events = timeline.unwrap_or_default().entries.into_iter().filter_map(|entry| entry.event);
    events.map(|event| from_pb(&event)["properties"]["number"].as_u64().unwrap()).collect()
}
