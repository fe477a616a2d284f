//! `baton cluster health`

use std::collections::BTreeMap;

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::google;
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use serde_json::json;

use crate::reading::when;
use crate::verbs::source;
use crate::{Answer, Connection, Exit, Failure};

/// Replicas of a shard, if there are as many nodes.
const REPLICAS: usize = 3;

pub(super) async fn run(connection: &Connection, now: Timestamp) -> Result<Answer, Failure> {
    let call = async |node: baton_client::Node, request| node.cluster().get_cluster(request).await;
    let cluster = connection.client().ask(admin::GetClusterRequest {}, call).await?;
    let (mut findings, warnings) = (findings(&cluster), event_warnings(&cluster));
    findings.extend(source::status::findings(connection, now).await);
    let value = json!({"healthy": findings.is_empty(), "closed": cluster.closed, "findings": findings, "event_warnings": warnings});
    let is_healthy = findings.is_empty();
    let mut lines = findings;
    if is_healthy {
        let (nodes, shards) = (cluster.nodes.len(), cluster.shards.len());
        lines.push(format!("healthy: {nodes} nodes are ready, {shards} shards have a leader and all replicas"));
    }
    if !cluster.closed {
        lines.push(
            "open: whoever reaches it may read and change everything; `baton cluster close` ends that".to_owned(),
        );
    }
    if !warnings.is_empty() {
        lines.push("events that their senders should look at:".to_owned());
        lines.extend(warnings);
    }
    let exit = if is_healthy { Exit::Done } else { Exit::Violations };
    Ok(Answer { exit, ..Answer::new(value, lines.join("\n")) })
}

/// The warnings that all nodes gave to senders of events, the most frequent first. They say nothing about the health of the cluster.
fn event_warnings(cluster: &admin::Cluster) -> Vec<String> {
    let mut given: Vec<_> = cluster.nodes.iter().flat_map(|node| &node.event_warnings).collect();
    given.sort_by_key(|counted| std::cmp::Reverse(counted.count));
    let line = |counted: &&admin::CountedWarning| {
        let pb::EventWarning { field, message, .. } = counted.warning.clone().unwrap_or_default();
        let (count, last, customer) = (counted.count, when(counted.last_time), &counted.customer_id);
        let whose = if customer.is_empty() { String::new() } else { format!(", customer {customer}") };
        format!("{count} × {field}: {message} (last {last}{whose})")
    };
    given.iter().map(line).collect()
}

/// What is wrong, worst first.
fn findings(cluster: &admin::Cluster) -> Vec<String> {
    let mut findings = Vec::new();
    let leaderless = cluster.shards.iter().filter(|shard| shard.leader == 0).map(|shard| shard.id.to_string());
    let leaderless: Vec<String> = leaderless.collect();
    if !leaderless.is_empty() {
        findings.push(format!("shards {} have no leader: their customers wait", leaderless.join(", ")));
    }
    if cluster.shards.is_empty() {
        findings.push("there are no shards yet: not all nodes have joined".to_owned());
    }
    let unready = cluster.nodes.iter().filter(|node| !node.ready);
    findings.extend(unready.map(|node| format!("node {} is not ready: {}", node.id, node.obstacles.join("; "))));
    let wanted = REPLICAS.min(cluster.nodes.len());
    let few = cluster.shards.iter().filter(|shard| shard.replicas.len() < wanted).count();
    if few > 0 {
        findings.push(format!("{few} shards have fewer than {wanted} replicas: baton cluster plan"));
    }
    findings.extend(failing_providers(cluster));
    findings
}

/// The providers that nodes ask in vain: each once, with the newest answer.
fn failing_providers(cluster: &admin::Cluster) -> Vec<String> {
    let mut by_name = BTreeMap::<&str, Vec<(u64, &admin::FailingProvider)>>::new();
    for node in &cluster.nodes {
        for failing in &node.failing_providers {
            by_name.entry(&failing.provider).or_default().push((node.id, failing));
        }
    }
    let second = |time: Option<google::Timestamp>| time.map_or(0, |time| time.seconds);
    let line = |(provider, failing): (&str, Vec<(u64, &admin::FailingProvider)>)| {
        let since = failing.iter().map(|(_, failing)| failing.since_time).min_by_key(|time| second(*time)).flatten();
        let newest = failing.iter().max_by_key(|(_, failing)| second(failing.answer_time));
        let answer = newest.map_or("", |(_, failing)| &failing.answer);
        let nodes: Vec<String> = failing.iter().map(|(node, _)| node.to_string()).collect();
        let nodes = match nodes.len() {
            _ if cluster.nodes.len() == 1 => String::new(),
            1 => format!(" on node {}", nodes[0]),
            _ => format!(" on nodes {}", nodes.join(", ")),
        };
        let waiting: u64 = failing.iter().map(|(_, failing)| failing.waiting).sum();
        format!("provider {provider}: {answer} (since {}{nodes}; messages that wait: {waiting})", when(since))
    };
    by_name.into_iter().map(line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_that_fails_is_told_once_for_all_nodes() {
        let at = |seconds| Some(google::Timestamp { seconds, nanos: 0 });
        let failing = |answer: &str, since, last, waiting| admin::FailingProvider {
            provider: "relay".to_owned(),
            since_time: at(since),
            answer: answer.to_owned(),
            answer_time: at(last),
            waiting,
        };
        let node = |id, failing: &[admin::FailingProvider]| admin::Node {
            id,
            ready: true,
            failing_providers: failing.to_vec(),
            ..Default::default()
        };
        let [refused, login] =
            [failing("connection refused", 60, 70, 2), failing("535 5.7.8 authentication failed", 65, 80, 3)];
        for (nodes, expected) in [
            (vec![node(1, &[])], None),
            (
                vec![node(1, std::slice::from_ref(&refused))],
                Some("connection refused (since 1970-01-01T00:01:00Z; messages that wait: 2)"),
            ),
            (
                vec![node(1, &[refused]), node(2, &[]), node(3, &[login])],
                Some(
                    "535 5.7.8 authentication failed (since 1970-01-01T00:01:00Z on nodes 1, 3; messages that wait: 5)",
                ),
            ),
        ] {
            let expected: Vec<String> = expected.iter().map(|line| format!("provider relay: {line}")).collect();
            assert_eq!(failing_providers(&admin::Cluster { nodes, ..Default::default() }), expected);
        }
    }

    #[test]
    fn what_is_wrong_is_told_worst_first() {
        let node = |id, obstacle: &str| admin::Node {
            id,
            ready: obstacle.is_empty(),
            obstacles: vec![obstacle.to_owned()],
            ..Default::default()
        };
        let shard = |id, leader, replicas: &[u64]| admin::Shard {
            id,
            leader,
            replicas: replicas.to_vec(),
            ..Default::default()
        };
        let healthy = admin::Cluster {
            nodes: vec![node(1, ""), node(2, "")],
            shards: vec![shard(0, 1, &[1, 2])],
            ..Default::default()
        };
        assert!(findings(&healthy).is_empty(), "{:?}", findings(&healthy));
        let ill = admin::Cluster {
            nodes: vec![node(1, ""), node(2, "disk full")],
            shards: vec![shard(0, 1, &[1]), shard(1, 0, &[1, 2]), shard(2, 0, &[1, 2])],
            ..Default::default()
        };
        let expected = [
            "shards 1, 2 have no leader: their customers wait",
            "node 2 is not ready: disk full",
            "1 shards have fewer than 2 replicas: baton cluster plan",
        ];
        assert_eq!(findings(&ill), expected);
        assert_eq!(findings(&admin::Cluster::default()), ["there are no shards yet: not all nodes have joined"]);
    }
}
