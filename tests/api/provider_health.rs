//! Tests that operators see a failing provider, with its last response and the number of waiting messages.

use std::net::SocketAddr;

use baton_local_cluster::{LocalCluster, LocalClusterConfig, ReservedPort};
use baton_providers::sink::SmtpSink;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};

use crate::harness::{NodeProcess, accepted, apply, eventually, get, identify, track};

const DOCUMENTS: &str = "
kind: Channel
id: email
type: email
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Journey
id: notes
category: transactional
entry: {event: Asked}
steps:
  - {id: note, message: {channel: email, template: note}}
";

const CUSTOMERS: [&str; 3] = ["ada", "ben", "cleo"];

fn settings(relay: SocketAddr, login: &str) -> String {
    let port = relay.port();
    let relay = format!(
        "type = \"smtp\"\nhost = \"127.0.0.1\"\nport = {port}\nsecurity = \"plaintext\"\nfrom = \"shop@shop.example\""
    );
    let channel = "[delivery.channels.email]\nproviders = [\"relay\"]";
    format!("[delivery]\nretry_wait_ms = 100\n[delivery.providers.relay]\n{relay}\n{login}\n{channel}\n")
}

/// Starts a node that delivers to `relay`, and triggers one email per customer.
async fn node(relay: SocketAddr, login: &str) -> NodeProcess {
    let node = NodeProcess::start_with(&settings(relay, login)).await;
    apply(&node, DOCUMENTS).await;
    for customer in CUSTOMERS {
        let traits = json!({"email": format!("{customer}@example.org")});
        let events = vec![identify(customer, "traits", &traits), track(customer, "asked", "Asked", &json!({}))];
        accepted(node.connection(), events).await;
    }
    node
}

/// Returns whether `baton cluster health` succeeds, and its findings.
async fn health(node: &NodeProcess) -> (bool, Vec<String>) {
    let output = node.command(&["cluster", "health"]).await;
    let reported: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(reported["healthy"], output.status.success(), "{reported}");
    (output.status.success(), serde_json::from_value(reported["findings"].clone()).unwrap())
}

/// Waits until the relay is failing and all messages are waiting, and returns the finding.
async fn failing(node: &NodeProcess) -> String {
    eventually("the provider fails", async || {
        let (is_healthy, findings) = health(node).await;
        let finding = findings.into_iter().find(|finding| finding.ends_with("; 3 messages waiting)"))?;
        assert!(!is_healthy, "{finding}");
        Some(finding)
    })
    .await
}

/// The lines of the log that say this.
fn logged(node: &NodeProcess, message: &str) -> Vec<Value> {
    let lines = node.log();
    let lines = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    lines.filter(|line| line["message"] == message).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn relay_outage_is_reported_until_it_ends() {
    let port = ReservedPort::reserve().unwrap();
    let address = port.address();
    let node = node(address, "").await;
    let finding = failing(&node).await;
    assert!(finding.starts_with("provider relay: connection refused (since 20"), "{finding}");
    eventually("the metrics tell of it", async || {
        let metrics = get(node.http(), "/metrics").await.unwrap().body;
        let value = |name: &str| {
            let value = metrics.lines().find_map(|line| line.strip_prefix(&format!("{name}{{provider=\"relay\"}} ")));
            value.unwrap().parse::<f64>().unwrap()
        };
        let reported = value("baton_provider_failing_seconds") > 0.0 && value("baton_provider_waiting_sends") > 2.0;
        reported.then_some(())
    })
    .await;
    let [line] = &logged(&node, "a provider is failing")[..] else { panic!("one line a minute: {}", node.log()) };
    assert_eq!((&line["provider"], &line["answer"]), (&json!("relay"), &json!("connection refused")));

    let relay = SmtpSink::start(address).await.unwrap();
    eventually("the mails arrive", async || (relay.receipts().sends() == CUSTOMERS.len()).then_some(())).await;
    assert_eq!(health(&node).await, (true, Vec::new()));
    eventually("the log says so", async || (!logged(&node, "a provider has recovered").is_empty()).then_some(())).await;
    assert_eq!(logged(&node, "a provider has recovered").len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_without_shards_stops_measuring_a_provider_as_failing() {
    let port = ReservedPort::reserve().unwrap();
    let mut config = LocalClusterConfig::temporary(tests::binary::baton(), 3);
    config.shard_count = 1;
    config.every_node.settings = settings(port.address(), "").parse().unwrap();
    let cluster = LocalCluster::start(config).await.unwrap();
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.apply(DOCUMENTS).await;
    for customer in CUSTOMERS {
        operator.run(&format!("event send {customer} Asked --trait email={customer}@example.org")).await;
    }
    let is_failing = async |node: usize| {
        let metrics = get(cluster.node(node).http(), "/metrics").await.unwrap().body;
        let mut values = metrics.lines().filter_map(|line| line.strip_prefix("baton_provider_failing_seconds{"));
        values.any(|value| value.rsplit(' ').next().unwrap().parse::<f64>().unwrap() > 0.0)
    };
    let leader = eventually("the provider fails", async || {
        futures::future::join_all((1..=3).map(is_failing)).await.iter().position(|is_failing| *is_failing)
    })
    .await
        + 1;
    operator.run(&format!("cluster maintenance {leader} --reason network")).await;
    eventually("the former leader forgets it", async || (!is_failing(leader).await).then_some(())).await;
}

/// Starts an SMTP server that rejects every login and echoes what it received.
async fn rejecting_relay() -> SocketAddr {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            tokio::spawn(async move {
                let mut stream = BufReader::new(stream);
                let output = [
                    "220 hi",
                    "250-relay\r\n250 AUTH PLAIN",
                    "535 5.7.8 authentication\u{1b}[31m failed: hunter2hunter2",
                ];
                for answer in output {
                    stream.write_all(format!("{answer}\r\n").as_bytes()).await?;
                    stream.read_line(&mut String::new()).await?;
                }
                std::io::Result::Ok(())
            });
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread")]
async fn provider_response_is_reported_without_secrets_or_control_characters() {
    let login = "user = \"shop\"\npassword = \"hunter2hunter2\"";
    let node = node(rejecting_relay().await, login).await;
    let finding = failing(&node).await;
    assert!(finding.starts_with("provider relay: 535 5.7.8 authentication"), "{finding}");
    let metrics = eventually("the metrics have the code", async || {
        let metrics = get(node.http(), "/metrics").await.unwrap().body;
        metrics.contains("baton_provider_answer_code{provider=\"relay\"} 535").then_some(metrics)
    })
    .await;
    for reported in [finding, node.log(), metrics] {
        assert!(!reported.contains("hunter2") && !reported.contains('\u{1b}'), "{reported}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_that_is_refused_says_why_and_is_counted() {
    let sections =
        "[delivery.providers.crm]\ntype = 'call'\nhosts = []\n[delivery.channels.call]\nproviders = ['crm']\n";
    let node = NodeProcess::start_with(sections).await;
    let step = format!("{{id: ask, call: {{url: 'http://{}/livez', timeout: 1h, output: crm}}}}", node.http());
    let journey = "kind: Journey\nid: asks\ncategory: transactional\nentry: {event: Asked}";
    apply(&node, &format!("{journey}\nsteps: [{step}]\n")).await;
    accepted(node.connection(), vec![track("ada", "asked", "Asked", &json!({}))]).await;
    eventually("the metrics count it", async || {
        let metrics = get(node.http(), "/metrics").await.unwrap().body;
        metrics.contains("baton_provider_refused_calls_total{provider=\"crm\"} 1\n").then_some(())
    })
    .await;
    eventually("the list of messages says why", async || {
        let listed = node.command(&["message", "list", "--customer", "ada"]).await;
        String::from_utf8_lossy(&listed.stdout).contains("add it to `hosts`").then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_fails_if_its_response_is_too_large_for_its_output() {
    let node = NodeProcess::start().await;
    let service = format!("http://{}", node.http());
    let sections = format!("[delivery.providers.crm]\ntype = 'call'\nhosts = ['{service}']\n");
    let caller = NodeProcess::start_with(&(sections + "[delivery.channels.call]\nproviders = ['crm']\n")).await;
    let step = format!("{{id: ask, call: {{url: '{service}/metrics', method: GET, timeout: 1h, output: crm}}}}");
    let journey = "kind: Journey\nid: asks\ncategory: transactional\nentry: {event: Asked}";
    apply(&caller, &format!("{journey}\nsteps: [{step}]\n")).await;
    accepted(caller.connection(), vec![track("ada", "asked", "Asked", &json!({}))]).await;
    eventually("the timeline says why", async || {
        let timeline = caller.command(&["customer", "timeline", "ada"]).await;
        String::from_utf8_lossy(&timeline.stdout).contains("too large for `output`").then_some(())
    })
    .await;
}
