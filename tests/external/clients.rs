//! Builds and installs the client packages as `docs/guides/send-events.md` says, and runs that page's programs. Each
//! package then delivers 10,000 events while a leader is killed. The Python package's example resizes a cluster.

use std::path::Path;
use std::time::Duration;

use baton_client::Client;
use baton_local_cluster::{ElectionTimeouts, LocalCluster, LocalClusterConfig};
use baton_wire::json::from_pb;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::binary::baton;
use tests::caller::TestCaller;
use tests::page;
use tests::waiting::eventually;
use tokio::time::sleep;

use crate::Skipped;
use crate::harness::{FILE_SINK, NodeProcess, read_timeline};
use crate::shell::{require, run, try_run};

/// A customer's second event in a call is refused, so the client must retry it.
const BUSY: &str = "[actors]\ncustomer_queue_max = 1\n";

/// Creates a copy of the repository without build output, and a project next to it.
pub(crate) const PREPARE: &str = r#"mkdir baton shop && echo {} > shop/package.json
(cd "$SOURCES" && git ls-files clients proto | tar -cf - -T -) | tar -xf - -C baton"#;

/// Delivers the channel `email` into a file in the node's directory.
pub(crate) const EMAIL_FILE: &str = r#"
[delivery]
providers.emails = {type = "file", path = "emails.jsonl"}
channels.email.providers = ["emails"]
"#;

/// The template that the page's programs send.
pub(crate) const LOGIN_CODE: &str = "
{kind: Channel, id: email, type: email}
---
{kind: Template, id: login-code, subject: Your login code, text: 'Your code is {{ context.code }}.'}
---
kind: Journey
id: login-code
category: transactional
entry: {api: true, key: event.properties.idempotency_key}
steps: [{id: send, message: {channel: email, template: login-code}}]
";

/// What the tests of each package send: event `n` has the id `n`, and belongs to customer `c{n % CUSTOMERS}`.
const EVENTS: usize = 10_000;
const CUSTOMERS: usize = 50;

struct Language {
    heading: &'static str,
    /// Succeeds if the machine has the language.
    probe: &'static str,
    /// The customer of the page's program.
    customer: &'static str,
    /// Runs the tests of the package.
    tests: &'static str,
}

pub(crate) async fn node_js() -> Result<String, Skipped> {
    let tests = "cp ../baton/clients/typescript/tests/*.mjs .\nnode cluster.test.mjs";
    check(Language { heading: "Node.js", probe: "npm --version", customer: "nora", tests }).await
}

pub(crate) async fn python() -> Result<String, Skipped> {
    let tests = "venv/bin/python -m unittest discover ../baton/clients/python/tests";
    check(Language { heading: "Python", probe: "python3 --version", customer: "petra", tests }).await
}

pub(crate) async fn python_resizes_a_cluster() -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    require(directory, "python3 --version").await?;
    run(directory, &format!("{PREPARE}\npython3 -m venv venv\nvenv/bin/pip install ./baton/clients/python")).await;
    let mut cluster = LocalCluster::start(LocalClusterConfig {
        secured: true,
        late_nodes: 2,
        shard_count: 5,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::temporary(baton(), 5)
    })
    .await
    .unwrap();
    let admin = TestCaller::admin(&cluster, 3);
    admin.until_settled().await;
    let key = admin.run("key create autoscaler --role operator").await;
    let ca = cluster.ca_certificate().unwrap().display().to_string();
    let resize = async |endpoints: &str, arguments: &str| {
        let variables = format!("BATON_KEY={key} BATON_CA={ca} BATON_ENDPOINT={endpoints}");
        let program = "venv/bin/python baton/clients/python/examples/resize_cluster.py";
        try_run(directory, &format!("{variables} timeout 300 {program} {arguments}")).await
    };
    // The number of replicas on each node.
    let replicas = async || {
        let status: Value = admin.run("cluster status -o json").await.parse().unwrap();
        let shards = status["shards"].as_array().unwrap();
        let count = |node: &Value| {
            shards.iter().filter(|shard| shard["replicas"].as_array().unwrap().contains(&node["id"])).count()
        };
        status["nodes"].as_array().unwrap().iter().map(count).collect::<Vec<_>>()
    };

    // The program begins before two of its endpoints exist.
    let endpoints = cluster.endpoints().join(",");
    let join = async {
        sleep(Duration::from_secs(2)).await;
        [4, 5].map(|number| cluster.node_mut(number).start().unwrap())
    };
    let (grown, _) = tokio::join!(resize(&endpoints, "grow 5"), join);
    assert!(grown.as_ref().unwrap().ends_with("healthy"), "{grown:?}");
    assert_eq!(replicas().await, [3; 5]);

    for (nodes, reason) in [("9", "NOT_FOUND"), ("1 2 3", "CLUSTER_STATE")] {
        let refusal = resize(&endpoints, &format!("shrink {nodes}")).await.unwrap_err();
        assert!(refusal.contains(&format!("\n{reason}: ")), "{refusal}");
    }
    // Node 1 has initialised the cluster. When the program runs again, two of its endpoints refuse all calls.
    for _ in 0..2 {
        let shrunk = resize(&endpoints, "shrink 1 4").await.unwrap();
        assert!(shrunk.ends_with("healthy"), "{shrunk}");
        assert_eq!(replicas().await, [5; 3]);
    }
    Ok("it grew to five nodes, and shrank to three".to_owned())
}

async fn check(Language { heading, probe, customer, tests }: Language) -> Result<String, Skipped> {
    let directory = tempfile::tempdir().unwrap();
    let text = page::read("docs/guides/send-events.md");
    require(directory.path(), probe).await?;
    let [("sh", install), (language, program), ("sh", start), ("text", output)] =
        page::blocks(page::section(&text, heading))[..]
    else {
        panic!("{heading}: expected what to install, a program, how to run it, and what it prints");
    };
    run(directory.path(), &format!("{PREPARE}\ncd shop\n{install}")).await;
    let shop = directory.path().join("shop");
    let file = shop.join(start.split(' ').next_back().unwrap());

    let node = NodeProcess::start_with(&format!("{FILE_SINK}{BUSY}")).await;
    let plain = program.lines().find(|line| line.contains("127.0.0.1:7400")).unwrap();
    std::fs::write(&file, program.replace("127.0.0.1:7400", node.endpoint())).unwrap();
    assert_eq!(run(&shop, start).await, output);
    assert_eq!(run(&shop, start).await, output.replace(" accepted", " duplicate"));
    assert_ingested(&node, customer, output).await;
    drop(node);

    let mut config = LocalClusterConfig {
        secured: true,
        shard_count: 3,
        elections: Some(ElectionTimeouts::RELAXED),
        ..LocalClusterConfig::temporary(baton(), 3)
    };
    // Most batches then have events to retry, which later batches must not overtake.
    config.every_node.settings = format!("actors.customer_queue_max = 16\n{EMAIL_FILE}").parse().unwrap();
    let mut cluster = LocalCluster::start(config).await.unwrap();
    let admin = TestCaller::admin(&cluster, 1);
    admin.until_settled().await;
    std::fs::copy(cluster.ca_certificate().unwrap(), shop.join("ca.pem")).unwrap();
    let key = admin.run("key create shop --role ingest,read").await;
    let endpoints = cluster.endpoints().join(",");
    let exports = format!("export BATON_KEY={key} BATON_CA=ca.pem BATON_ENDPOINT={endpoints}");
    let blocks = page::blocks(page::section(&text, "TLS and API keys"));
    let (_, secured) = blocks.iter().find(|(of, _)| *of == language).unwrap();
    let program = program.replace(plain, &secured.replace("https://baton.shop.example:7400", &endpoints));
    std::fs::write(&file, &program).unwrap();
    assert_eq!(run(&shop, &format!("{exports}\n{start}")).await, output);

    admin.apply(LOGIN_CODE).await;
    let blocks = page::blocks(page::section(&text, "Messages and groups"));
    let (_, calls) = blocks.iter().find(|(of, _)| *of == language).unwrap();
    std::fs::write(&file, program.replace("client.close()", &format!("{calls}\nclient.close()"))).unwrap();
    run(&shop, &format!("{exports}\n{start}")).await;
    assert!(admin.run(&format!("message list --customer {customer}")).await.contains("login-code"));
    eventually("the fan-outs reach the customer", async || {
        admin.run(&format!("customer timeline {customer}")).await.contains("Invoice Paid").then_some(())
    })
    .await;

    admin.run("feed create shop --types event").await;
    outlives_a_leader(&mut cluster, &shop, &format!("{exports}\n{tests}")).await;
    Ok(format!("{EVENTS} events arrived once and in order"))
}

/// Each node leads one shard. During the election a client tries the nodes in turn, so it also calls the dead one.
#[expect(clippy::disallowed_methods, reason = "the nodes record their decisions by the same clock")]
async fn outlives_a_leader(cluster: &mut LocalCluster, shop: &Path, commands: &str) {
    let client = TestCaller::admin(cluster, 1).client();
    let kill = async {
        eventually("the first events arrive", async || numbers(&client, 0).await.pop()).await;
        cluster.node_mut(2).kill().await.unwrap();
        jiff::Timestamp::now()
    };
    let (_, killed_at) = tokio::join!(run(shop, commands), kill);
    for customer in 0..CUSTOMERS {
        let (numbers, times): (Vec<_>, Vec<_>) = numbers(&client, customer).await.into_iter().unzip();
        assert_eq!(numbers, (customer..EVENTS).step_by(CUSTOMERS).collect::<Vec<_>>());
        assert!(times.last() > Some(&killed_at), "all events had arrived before the kill");
    }
}

/// The numbers of a customer's events with the times of their decisions, oldest first.
async fn numbers(client: &Client, customer: usize) -> Vec<(usize, jiff::Timestamp)> {
    let request = pb::TimelineRequest { customer_id: format!("c{customer}"), page_size: 1_000, ..Default::default() };
    let timeline = client.ask(request, async |node, request| node.customers().timeline(request).await).await;
    let numbered =
        |entry: pb::TimelineEntry| Some((entry.event?.message_id.parse().ok()?, entry.time?.to_string().parse().ok()?));
    timeline.unwrap_or_default().entries.into_iter().rev().filter_map(numbered).collect()
}

/// Asserts that the node has what the program sent for its customer, in order.
async fn assert_ingested(node: &NodeProcess, customer: &str, output: &str) {
    let shown = node.command(&["customer", "get", customer]).await;
    let profile: Value = serde_json::from_slice(&shown.stdout).unwrap();
    assert_eq!(profile["traits"]["email"], format!("{customer}@example.com"), "{profile}");
    let timeline = read_timeline(node.connection(), customer).await;
    let sent: Vec<&str> = output.lines().map(|line| line.split(' ').next().unwrap()).collect();
    assert_eq!(timeline.message_ids().collect::<Vec<_>>(), sent);
    let order = from_pb(timeline.entries[1].event.as_ref().unwrap());
    assert_eq!(order["name"], "Order Completed");
    let properties = &order["properties"];
    assert_eq!((&properties["total"], &properties["items"]), (&json!(42.5), &json!([{"sku": "tea", "quantity": 2}])));
}
