//! Describes a cluster's problems for `baton cluster health`, `GetHealth` and the console.

mod placement;

use std::collections::BTreeMap;

use baton_model::plural::counted;
use jiff::Timestamp;

use crate::pb::admin::v1::{self as admin, Finding, FindingKind};
use crate::pb::{google, v1 as pb};
use crate::{instant, kill_switch};

/// For how long lost records make a cluster unhealthy, in seconds.
const LOSS_REPORTED_SECONDS: i64 = 24 * 60 * 60;

impl Finding {
    pub(crate) fn new(kind: FindingKind, text: impl Into<String>, since_time: Option<google::Timestamp>) -> Self {
        Self { kind: kind.into(), text: text.into(), since_time }
    }
}

/// Longer than an election, a restart or a few retries take.
const ARCHIVE_AGE_SECONDS_MAX: u64 = 120;

/// Describes up to when the archive can be restored.
pub fn of_archive(admin::Archive { address, restorable_time, age_seconds, problem }: &admin::Archive) -> String {
    let state = match restorable_time {
        Some(_) => format!("{address} can be restored up to {}, {age_seconds} s ago", format_time(*restorable_time)),
        None => format!("the archive has no complete base after {age_seconds} s"),
    };
    if problem.is_empty() { state } else { format!("{state} ({problem})") }
}

/// Sums up the health of a cluster. `stats` has the statistics of today and yesterday. `None` stands for what could
/// not be read.
pub fn report(
    cluster: &admin::Cluster,
    sources: Option<&pb::ListSourcesResponse>,
    stats: Option<&pb::StatsResponse>,
    now: Timestamp,
) -> admin::Health {
    let findings = [findings(cluster), sources.map_or_default(|sources| of_sources(sources, now))].concat();
    let unread = [sources.is_none().then_some("sources"), stats.is_none().then_some("statistics of journeys")];
    let no_stats = pb::StatsResponse::default();
    let stats = stats.unwrap_or(&no_stats);
    let manual = cluster.kill_switches.iter().filter(|switch| !switch.automatic);
    let mut warnings: Vec<_> = manual.map(kill_switch::describe).collect();
    warnings.extend(cluster.kill_switches.iter().filter_map(|switch| kill_switch::expiry(switch, stats)));
    warnings.extend(delivery_warnings(cluster));
    warnings.extend(stats.rows.iter().filter(|row| row.queued > 0).map(|row| {
        let enrolments = counted(row.queued, "enrolment");
        format!("journey {} has {enrolments} waiting for a place, because a customer has too many others", row.journey)
    }));
    warnings.extend(stats.rows.iter().filter(|row| row.dead > 0).map(|row| {
        let messages = counted(row.dead, "dead message");
        format!("journey {} has {messages} to retry or drop; see `baton message list --state dead`", row.journey)
    }));
    let unread = unread.into_iter().flatten();
    warnings.extend(unread.map(|what| format!("the {what} could not be read, so their problems are not shown")));
    admin::Health { healthy: findings.is_empty(), findings, warnings }
}

/// Returns the cluster's problems, most severe first.
pub fn findings(cluster: &admin::Cluster) -> Vec<Finding> {
    let mut findings = placement::of_leaders(cluster);
    findings.extend(crate::catch_up::of_restore_wait(cluster));
    findings.extend(crate::catch_up::finding(cluster));
    findings.extend(crate::catch_up::of_system_rebuild(cluster));
    findings.extend(cluster.shards.iter().filter_map(crate::catch_up::of_rebuild));
    let automatic = cluster.kill_switches.iter().filter(|switch| switch.automatic);
    findings.extend(
        automatic.map(|switch| Finding::new(FindingKind::KillSwitch, kill_switch::describe(switch), switch.since)),
    );
    findings.extend(placement::of_nodes(cluster));
    findings.extend(placement::of_replicas(cluster));
    findings.extend(cluster.scrub.iter().filter(|scrub| scrub.overdue).map(|scrub| {
        let text = format!(
            "the data of erased customers should have been removed from disk by {}: run `baton cluster scrub --status`",
            format_time(scrub.deadline_time)
        );
        Finding::new(FindingKind::ScrubOverdue, text, scrub.deadline_time)
    }));
    findings.extend(cluster.archive.iter().filter(|archive| archive.age_seconds > ARCHIVE_AGE_SECONDS_MAX).map(
        |archive| {
            let advice = "run `baton cluster jobs`, and check that every node has the same `archive` settings";
            Finding::new(FindingKind::Archive, format!("{}: {advice}", of_archive(archive)), None)
        },
    ));
    let jobs = node_messages(cluster, |node| &node.failing_jobs);
    findings.extend(jobs.map(|text| Finding::new(FindingKind::Job, text, None)));
    findings.extend(failing_providers(cluster));
    let problems = node_messages(cluster, |node| &node.delivery_problems);
    findings.extend(problems.map(|text| Finding::new(FindingKind::Delivery, text, None)));
    findings
}

/// Returns warnings that need attention although the cluster is healthy.
pub fn delivery_warnings(cluster: &admin::Cluster) -> Vec<String> {
    let mut warnings = Vec::from_iter(crate::catch_up::of_possible_restore(cluster));
    warnings.extend(node_messages(cluster, |node| &node.delivery_warnings));
    let reporting = || cluster.nodes.iter().filter(|node| !node.provider_digest.is_empty());
    let differing =
        reporting().zip(reporting().skip(1)).find(|(one, next)| one.provider_digest != next.provider_digest);
    warnings.extend(differing.map(|(one, next)| {
        format!(
            "the providers of nodes {} and {} differ in what they guarantee or can send: \
             give all nodes the same `delivery` section",
            one.id, next.id
        )
    }));
    warnings.extend(cluster.shards.iter().filter(|shard| !shard.hot_customer_id.is_empty()).map(|shard| {
        format!(
            "customer {} causes much of the load of shard {}, which no split can divide: \
             check that the id is one person's",
            shard.hot_customer_id, shard.id
        )
    }));
    warnings.extend(placement::warnings(cluster));
    warnings
}

/// Collects the nodes' own messages, prefixed with the node id if there are several nodes.
fn node_messages(cluster: &admin::Cluster, messages: fn(&admin::Node) -> &Vec<String>) -> impl Iterator<Item = String> {
    let named = |id, text: &String| if cluster.nodes.len() == 1 { text.clone() } else { format!("node {id}: {text}") };
    cluster.nodes.iter().flat_map(move |node| messages(node).iter().map(move |text| named(node.id, text)))
}

/// Reports each failing provider once, with its latest response at any node. A node without shards to lead sends
/// nothing, and so cannot learn that the provider works again.
fn failing_providers(cluster: &admin::Cluster) -> Vec<Finding> {
    let mut by_name = BTreeMap::<&str, Vec<(u64, &admin::FailingProvider)>>::new();
    for node in &cluster.nodes {
        let leads = cluster.shards.iter().any(|shard| shard.leader == node.id);
        for failing in node.failing_providers.iter().filter(|failing| leads || failing.waiting > 0) {
            by_name.entry(&failing.provider).or_default().push((node.id, failing));
        }
    }
    let second = |time: Option<google::Timestamp>| time.map_or(0, |time| time.seconds);
    let line = |(provider, failing): (&str, Vec<(u64, &admin::FailingProvider)>)| {
        let since = failing.iter().map(|(_, failing)| failing.since_time).min_by_key(|time| second(*time)).flatten();
        let newest = failing.iter().max_by_key(|(_, failing)| second(failing.answer_time));
        let response = newest.map_or("", |(_, failing)| &failing.answer);
        let nodes: Vec<String> = failing.iter().map(|(node, _)| node.to_string()).collect();
        let nodes = match nodes.len() {
            _ if cluster.nodes.len() == 1 => String::new(),
            1 => format!(" on node {}", nodes[0]),
            _ => format!(" on nodes {}", nodes.join(", ")),
        };
        let waiting: u64 = failing.iter().map(|(_, failing)| failing.waiting).sum();
        let when = format_time(since);
        let waiting = counted(waiting, "message");
        let text = format!("provider {provider}: {response} (since {when}{nodes}; {waiting} waiting)");
        Finding::new(FindingKind::Provider, text, since)
    };
    by_name.into_iter().map(line).collect()
}

/// Returns the problems of event sources.
pub fn of_sources(listed: &pb::ListSourcesResponse, now: Timestamp) -> Vec<Finding> {
    let is_recent = |partition: &&pb::PartitionStatus| {
        partition.loss_time.is_some_and(|time| now.as_second() - time.seconds < LOSS_REPORTED_SECONDS)
    };
    let mut findings = Vec::new();
    for source in &listed.sources {
        let losses = source
            .partitions
            .iter()
            .filter(is_recent)
            .filter_map(|partition| Some((loss(partition)?, partition.loss_time)));
        let all = losses.chain(source.problems.iter().map(|problem| (problem.clone(), None)));
        findings.extend(
            all.map(|(what, since)| Finding::new(FindingKind::Source, format!("source {}: {what}", source.id), since)),
        );
    }
    findings
}

/// Describes the records that a partition has lost, if any.
pub fn loss(partition: &pb::PartitionStatus) -> Option<String> {
    let pb::PartitionStatus { partition, lost_records, loss_time, .. } = partition;
    let what = match lost_records {
        0 => "the topic was recreated and is being read from the beginning; unread records of the old topic are lost"
            .to_owned(),
        1 => "1 record was deleted before it was read".to_owned(),
        count => format!("{count} records were deleted before they were read"),
    };
    loss_time.map(|_| format!("partition {partition}: {what} ({})", format_time(*loss_time)))
}

pub(crate) fn format_time(time: Option<google::Timestamp>) -> String {
    time.and_then(|time| instant::from_pb(time).ok()).map_or_default(|time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(findings: Vec<Finding>) -> Vec<String> {
        findings.into_iter().map(|finding| finding.text).collect()
    }

    #[test]
    fn a_node_without_a_majority_says_that_its_view_may_be_wrong() {
        let nodes = (1..=3).map(|id| admin::Node { id, ..Default::default() }).collect();
        let cluster = admin::Cluster { nodes, shards: vec![admin::Shard::default()], ..Default::default() };
        assert!(texts(findings(&cluster))[0].contains("may be cut off"));
    }

    #[test]
    fn failing_provider_is_reported_once_for_all_nodes() {
        let at = |seconds| Some(google::Timestamp { seconds, nanos: 0 });
        let failing = |response: &str, since, last, waiting| admin::FailingProvider {
            provider: "relay".to_owned(),
            since_time: at(since),
            answer: response.to_owned(),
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
                Some("connection refused (since 1970-01-01T00:01:00Z; 2 messages waiting)"),
            ),
            (vec![node(1, &[failing("connection refused", 60, 70, 0)])], None),
            (
                vec![node(1, std::slice::from_ref(&refused)), node(2, &[])],
                Some("connection refused (since 1970-01-01T00:01:00Z on node 1; 2 messages waiting)"),
            ),
            (
                vec![node(1, &[refused]), node(2, &[]), node(3, &[login])],
                Some("535 5.7.8 authentication failed (since 1970-01-01T00:01:00Z on nodes 1, 3; 5 messages waiting)"),
            ),
        ] {
            let expected: Vec<String> = expected.iter().map(|line| format!("provider relay: {line}")).collect();
            assert_eq!(texts(failing_providers(&admin::Cluster { nodes, ..Default::default() })), expected);
        }
    }

    #[test]
    fn findings_are_ordered_by_severity() {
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
            "shards 1, 2 have no leader, so their customers are not being processed",
            "node 2 is not ready: disk full",
            "1 shard has fewer than 2 replicas: run `baton cluster plan`",
        ];
        assert_eq!(texts(findings(&ill)), expected);
        assert_eq!(texts(findings(&admin::Cluster::default())), ["there are no shards yet: not all nodes have joined"]);
    }
}
