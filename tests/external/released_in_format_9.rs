//! A cluster whose nodes support only format 9 cannot be upgraded node by node, but can be with all nodes stopped. The
//! release in `BATON_RELEASED` plays those nodes, with `cluster.format_max = 9`.

use std::time::{Duration, Instant};

use baton_local_cluster::{LocalCluster, LocalClusterConfig, LocalNodeError};
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use tests::caller::TestCaller;
use tests::events::identify;
use tests::waiting::eventually;

use crate::Skipped;
use crate::released_binary::Launcher;

/// Enough for every shard to have some.
const CUSTOMERS: usize = 24;

const OPTED_OUT: &str = "+4915112340000";

/// How long a node may take until it is ready, or has refused.
const START_MAX: Duration = Duration::from_mins(1);

/// Several times as long as two nodes need to elect their leaders.
const WATCHED_FOR: Duration = Duration::from_secs(8);

pub(crate) async fn one_upgraded_node_refuses() -> Result<String, Skipped> {
    let (launcher, mut cluster) = start_in_format_9().await?;
    launcher.upgrade(3);
    let node = cluster.node_mut(3);
    node.stop().await.unwrap();
    node.start().unwrap();
    let refusal = node.wait_until_ready(START_MAX).await;
    let Err(LocalNodeError::Exited { status, tail, .. }) = refusal else { panic!("it did not exit: {refusal:?}") };
    assert!(!status.success() && tail.contains("0.4.0") && tail.contains("stop all nodes"), "{status}\n{tail}");
    assert!(tail.contains("`baton cluster remove "), "{tail}");

    launcher.roll_back(3);
    node.start().unwrap();
    cluster.wait_until_ready(START_MAX).await.unwrap();
    // From here on, every majority needs the node that refused.
    cluster.node_mut(1).stop().await.unwrap();
    check_cluster(&TestCaller::new(cluster.node(3).endpoint()), 9).await;
    Ok("the release runs on its disk again".to_owned())
}

pub(crate) async fn all_nodes_are_upgraded_together() -> Result<String, Skipped> {
    let (launcher, mut cluster) = start_in_format_9().await?;
    cluster.stop().await.unwrap();
    for number in 1..=3 {
        launcher.upgrade(number);
    }
    for running in 1..=2 {
        cluster.node_mut(running).start().unwrap();
        let end = Instant::now() + WATCHED_FOR;
        while Instant::now() < end {
            for node in &mut cluster.nodes_mut()[..running] {
                assert!(node.is_running() && !node.is_ready().await, "{}", node.log_tail());
                let event = json!({"customer_id": "early", "message_id": "early", "type": "EVENT_TYPE_IDENTIFY"});
                let caller = TestCaller::new(node.endpoint());
                let request = json!({"events": [event]}).to_string();
                let url = caller.url("/baton.v1.EventService/Ingest");
                let response = caller.curl(&url, &["--max-time", "2", "--json", &request]).await;
                let result = &response.body.parse::<Value>().unwrap_or_default()["results"][0];
                assert!(result["accepted"].is_null() && result["duplicate"].is_null(), "{response:?}");
            }
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
    }
    for command in ["cluster remove 3", "suppression list"] {
        let refusal = TestCaller::new(cluster.node(1).endpoint()).try_run(command).await.unwrap_err();
        assert!(refusal.contains("upgrade its data format"), "{command}: {refusal}");
    }
    cluster.node_mut(3).start().unwrap();
    cluster.wait_until_ready(START_MAX).await.unwrap();
    check_cluster(&TestCaller::new(cluster.endpoints().join(",")), 11).await;
    Ok(format!("{CUSTOMERS} customers and an opt-out are kept"))
}

/// Starts three nodes of the release, and gives them customers and an opt-out.
async fn start_in_format_9() -> Result<(Launcher, LocalCluster), Skipped> {
    let launcher = Launcher::new("BATON__CLUSTER__FORMAT_MAX=9")?;
    let cluster = LocalCluster::start(LocalClusterConfig::new(launcher.path(), 3)).await.unwrap();
    let operator = TestCaller::new(cluster.node(1).endpoint());
    operator.until_settled().await;
    let event = |number| identify(&format!("c{number}"), "traits", &json!({"name": format!("Name {number}")}));
    operator.client().ingest((0..CUSTOMERS).map(event).collect()).await;
    operator.run(&format!("message opt-out {OPTED_OUT} --stop")).await;
    check_cluster(&operator, 9).await;
    Ok((launcher, cluster))
}

/// Asserts that the cluster has this format, has kept its data, and accepts an event.
async fn check_cluster(operator: &TestCaller, format: u64) {
    let run = async |command: &str| eventually(command, async || operator.try_run(command).await.ok()).await;
    let status: Value = run("cluster status -o json").await.parse().unwrap();
    assert_eq!(status["format"], format, "{status}");
    let client = operator.client();
    for number in 0..CUSTOMERS {
        let request = pb::GetCustomerRequest { customer_id: format!("c{number}"), ..Default::default() };
        let known = client.ask(request, async |node, request| node.customers().get(request).await).await.unwrap();
        assert!(format!("{known:?}").contains(&format!("Name {number}")), "{known:?}");
    }
    assert!(run("suppression list").await.contains(OPTED_OUT));
    run("event send newcomer Arrived").await;
}
