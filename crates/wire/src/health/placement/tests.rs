//! Tests which problems of nodes and replicas are findings, and which are only warnings.

use jiff::Timestamp;

use super::*;
use crate::health::report;
use crate::pb::v1 as pb;

/// Checks the health of four nodes in the zones `a`, `b`, `c` and `a` after a change. Their one shard is on nodes 1
/// to 3, and is split above 100 MiB. `warning` is the start of the only warning, or empty.
#[track_caller]
fn check(change: impl Fn(&mut admin::Cluster), findings: &[FindingKind], warning: &str) {
    let node = |(id, zone): (u64, &str)| admin::Node { id, zone: zone.to_owned(), ready: true, ..Default::default() };
    let mut cluster = admin::Cluster {
        nodes: (1..).zip(["a", "b", "c", "a"]).map(node).collect(),
        shards: vec![admin::Shard { leader: 1, replicas: vec![1, 2, 3], ..Default::default() }],
        balancer: Some(admin::Balancer { split_above_mib: 100, ..Default::default() }),
        ..Default::default()
    };
    change(&mut cluster);
    let health = report(
        &cluster,
        Some(&pb::ListSourcesResponse::default()),
        Some(&pb::StatsResponse::default()),
        Timestamp::UNIX_EPOCH,
    );
    assert_eq!(health.findings.iter().map(Finding::kind).collect::<Vec<_>>(), findings, "{health:?}");
    assert_eq!(health.healthy, findings.is_empty());
    assert_eq!(health.warnings.len(), usize::from(!warning.is_empty()), "{health:?}");
    assert!(health.warnings.iter().all(|text| text.starts_with(warning)), "{health:?}");
}

fn lose(node: &mut admin::Node) -> &mut admin::Node {
    node.ready = false;
    node.set_state(NodeState::Lost);
    node
}

#[test]
fn a_lost_node_is_only_a_warning_once_nothing_needs_it() {
    let not_ready = [FindingKind::NodeNotReady];
    check(|cluster| cluster.nodes[3].ready = false, &not_ready, "");
    check(|cluster| lose(&mut cluster.nodes[0]).voter = false, &not_ready, "");
    check(|cluster| lose(&mut cluster.nodes[3]).voter = true, &not_ready, "");
    check(|cluster| lose(&mut cluster.nodes[3]).voter = false, &[], "node 4 is lost, and has no replicas any more");
}

#[test]
fn a_shared_zone_is_a_finding_only_while_another_zone_has_a_working_node() {
    let crowded = |cluster: &mut admin::Cluster| cluster.shards[0].replicas = vec![1, 2, 4];
    check(|_| {}, &[], "");
    check(crowded, &[FindingKind::SharedZone], "");
    let without_zone_c = |cluster: &mut admin::Cluster| {
        crowded(cluster);
        lose(&mut cluster.nodes[2]);
    };
    check(without_zone_c, &[], "node 3 is lost");
}

#[test]
fn a_lost_majority_its_rebuild_and_an_overdue_split_are_reported() {
    check(|cluster| cluster.majority_lost = true, &[FindingKind::MajorityLost], "");
    check(|cluster| cluster.system_rebuild = Some(admin::SystemRebuild::default()), &[FindingKind::MessagesHeld], "");
    check(|cluster| cluster.nodes.truncate(2), &[FindingKind::UnderReplicated], "");
    check(|cluster| cluster.shards[0].bytes = 120 << 20, &[], "");
    check(|cluster| cluster.shards[0].bytes = 121 << 20, &[], "1 shard has far more than 100 MiB");
}

#[test]
fn what_could_not_be_read_is_named() {
    let warnings = report(&admin::Cluster::default(), None, None, Timestamp::UNIX_EPOCH).warnings;
    assert!(
        warnings[0].starts_with("the sources could not") && warnings[1].starts_with("the statistics"),
        "{warnings:?}"
    );
}
