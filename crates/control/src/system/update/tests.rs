//! Tests `TopologyUpdate`, the transaction that changes replica placement and cluster settings, on an in-memory cluster
//! without Raft.
//!
//! An *operation* moves one replica. The first replica of a shard is its preferred leader.

use baton_model::audit::AuditChange;
use baton_model::ids::ClusterId;
use baton_model::kill_switch::{KillSwitchScope, KillSwitches};
use baton_model::profile::SendingPause;
use baton_placement::balancer::BalancerSettings;
use baton_placement::observed::RaftGroup;
use baton_placement::plan::{PlanScope, plan};
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_storage::records::rebuilds::SystemRebuildRecord;
use baton_storage::records::{ClusterRecord, NodeRecord, ShardRecord};
use jiff::SignedDuration;

use super::requests::{BalancerRequest, DrainOutcome, MoveRequest, SettingsChange};
use super::*;
use crate::settings::decision_settings;

mod rebuilding;
mod repeating;
mod splitting;

const SHARD: ShardId = ShardId(0);

/// Starts an update of a four-node cluster. Shard 0 is on nodes 1 to 3 (replicas 11 to 13) and led by node 1. Shard 1
/// is on nodes 2 to 4 (replicas 22 to 24) and led by node 2. New replica ids start at 100.
fn cluster() -> TopologyUpdate {
    let node = |number| NodeRecord {
        node: NodeId(number),
        system_replica: ReplicaId(number),
        nonce: String::new(),
        peer_address: format!("node-{number}:7401"),
        grpc_address: format!("node-{number}:7400"),
        zone: String::new(),
        capacity: 1,
        joined_at: Timestamp::UNIX_EPOCH,
    };
    let shard = |shard, first: u64| {
        let placed =
            |node| PlacedReplica { replica: ReplicaId(10 * (u64::from(shard) + 1) + node), node: NodeId(node) };
        ShardRecord { shard: ShardId(shard), replicas: (first..first + 3).map(placed).collect() }
    };
    let cluster = ClusterRecord {
        cluster: ClusterId(1),
        shard_count: 2,
        nodes_wanted: 4,
        token_hash: String::new(),
        next_node: 5,
        next_replica: 100,
        fallback_zone: "UTC".to_owned(),
        trigger_max_age_hours: 1,
        dedup_days: 1,
        history_days: 1,
        records_days: 1,
        test_clock: None,
        format: DataFormat::OLDEST.0,
    };
    let topology = Topology {
        cluster: Some(cluster),
        nodes: (1..=4).map(|number| (NodeId(number), node(number))).collect(),
        shards: [(SHARD, shard(0, 1)), (ShardId(1), shard(1, 2))].into(),
        ..Topology::default()
    };
    TopologyUpdate {
        stored: topology.clone(),
        topology,
        observed: ObservedState {
            voters: [(RaftGroup::System, (1..=4).map(NodeId).collect())].into(),
            ..ObservedState::default()
        },
        writes: Vec::new(),
        at: Timestamp::UNIX_EPOCH,
        last_audit_number: 0,
        audit_entry: None,
    }
}

/// Returns a request to move the replica of shard 0 between two nodes.
fn move_request(from: u64, to: u64) -> MoveRequest {
    MoveRequest { shard: SHARD, from: Some(NodeId(from)), to: NodeId(to), is_forced: false, by: "ada".to_owned() }
}

/// Returns the nodes of shard 0, the preferred leader first.
fn replica_nodes(update: &TopologyUpdate) -> Vec<u64> {
    update.topology.shards[&SHARD].replicas.iter().map(|placed| placed.node.0).collect()
}

#[track_caller]
fn assert_refused<T: std::fmt::Debug>(result: Result<T, ClusterError>, expected: &str) {
    let Err(ClusterError::Refused { reason }) = result else { panic!("{result:?}") };
    assert!(reason.contains(expected), "{reason}");
}

#[track_caller]
fn assert_not_yet<T: std::fmt::Debug>(result: Result<T, ClusterError>, expected: &str) {
    let Err(ClusterError::NotYet { reason }) = result else { panic!("{result:?}") };
    assert!(reason.contains(expected), "{reason}");
}

#[track_caller]
fn assert_already_started<T: std::fmt::Debug>(result: Result<T, ClusterError>, expected: &str) {
    let Err(ClusterError::AlreadyStarted { reason }) = result else { panic!("{result:?}") };
    assert!(reason.contains(expected), "{reason}");
}

fn decommission(update: &mut TopologyUpdate, nodes: &[u64]) -> Result<Vec<MoveOperation>, ClusterError> {
    update.decommission(&nodes.iter().copied().map(NodeId).collect(), "ada", "old disk")
}

/// Adds an empty node.
fn join(update: &mut TopologyUpdate, number: u64) {
    let node = NodeRecord { node: NodeId(number), ..update.topology.nodes[&NodeId(4)].clone() };
    update.topology.nodes.insert(node.node, node);
}

/// Returns a plan that moves the replica of shard 0 from node 2 to node 4, which the planner would not propose.
fn shown_plan() -> PlacementPlan {
    let moves = vec![ReplicaMove { shard: SHARD, from: Some(NodeId(2)), to: NodeId(4) }];
    PlacementPlan { moves, ..PlacementPlan::default() }
}

#[test]
fn preferred_leadership_moves_with_the_replica() {
    let mut update = cluster();
    let begun = update.begin_move(&move_request(1, 4)).unwrap();
    let topology = &update.topology;
    assert_eq!(topology.incoming_replica(SHARD, NodeId(4)), Some(begun.to.replica));
    assert!(topology.is_incoming(SHARD, begun.to));
    assert_eq!(topology.layout().shards[&SHARD], [4, 2, 3].map(NodeId), "the planned layout includes the move");
    assert!(topology.has_initial_replicas(SHARD), "the replicas change only when the move is committed");

    assert!(update.set_operation_state(&begun, MoveState::Transferring));
    assert_eq!(replica_nodes(&update), [2, 3, 1], "leadership does not return to node 1");
    assert!(!update.set_operation_state(&begun, MoveState::Joint), "an update from a stale copy is ignored");
    let known = update.topology.operations[&begun.id].clone();
    assert!(update.commit_move(&known));
    assert_eq!(replica_nodes(&update)[0], 4, "node 4 inherits the leadership of node 1");
    let topology = &update.topology;
    assert!(
        topology.has_left(SHARD, NodeId(1), ReplicaId(11)) && !topology.has_left(SHARD, NodeId(4), begun.to.replica)
    );
    assert!(!topology.has_initial_replicas(SHARD));
    assert!(!topology.has_left(SHARD, NodeId(1), ReplicaId(1_000)), "an id that is not yet issued has not left");
}

#[test]
fn a_cancelled_operation_leaves_everything_as_it_was() {
    let mut update = cluster();
    let begun = update.begin_move(&move_request(1, 4)).unwrap();
    assert!(update.set_operation_state(&begun, MoveState::Transferring));
    let cancelled = update.cancel(begun.id).unwrap();
    assert_eq!(update.topology.layout().shards[&SHARD], [2, 3, 1].map(NodeId));
    assert!(update.abandon_operation(&cancelled, MoveState::Cancelled));
    assert_eq!(replica_nodes(&update)[0], 1);
    let topology = &update.topology;
    let to = begun.to;
    assert!(topology.has_left(SHARD, to.node, to.replica), "the new replica on node 4 is removed");
    assert!(!topology.is_incoming(SHARD, to), "a cancelled replica is no longer expected");
    let members = [(to.replica, to.node), (ReplicaId(12), NodeId(2)), (ReplicaId(1_000), NodeId(4))];
    assert_eq!(topology.orphans(SHARD, members), [to.replica], "id 1000 is not yet issued, so it is not an orphan");
}

#[test]
fn cancelling_a_move_cancels_dependent_moves() {
    let mut update = cluster();
    let first = update.begin_move(&move_request(1, 4)).unwrap();
    let second = update.begin_move(&move_request(4, 1)).unwrap();
    assert_eq!(second.from, Some(first.to), "the second move starts from the first one's target");
    update.cancel(first.id).unwrap();
    assert!(update.topology.operations[&second.id].cancelled);
    assert_eq!(update.topology.layout().shards[&SHARD], [1, 2, 3].map(NodeId));
}

#[test]
fn cancelling_a_move_cancels_one_into_the_zone_that_it_would_have_left() {
    let mut update = cluster();
    join(&mut update, 5);
    for (node, zone) in update.topology.nodes.values_mut().zip(["a", "b", "c", "d", "a"]) {
        zone.clone_into(&mut node.zone);
    }
    let [first, second] = [(1, 4), (2, 5)].map(|(from, to)| update.begin_move(&move_request(from, to)).unwrap());
    update.cancel(first.id).unwrap();
    assert!(update.topology.operations[&second.id].cancelled);
}

#[test]
fn invalid_requests_are_refused_with_advice() {
    let mut update = cluster();
    assert_refused(update.begin_move(&move_request(4, 1)), "node 1 already has a replica of shard 0");
    assert_refused(update.begin_move(&move_request(4, 4)), "node 4 has no replica of shard 0 (replica nodes: 1, 2, 3)");
    assert_eq!(update.begin_move(&move_request(9, 4)), Err(no_such_node(NodeId(9))));
    assert_eq!(update.begin_move(&move_request(1, 9)), Err(no_such_node(NodeId(9))));
    assert_refused(update.begin_move(&MoveRequest { from: None, ..move_request(1, 4) }), "specify which one to move");
    assert_refused(update.prefer_leader(SHARD, NodeId(4)), "node 4 has no replica of shard 0");
    assert_refused(update.remove_node(NodeId(1)), "node 1 has 1 replica: decommission it instead");
    assert_eq!(update.apply_plan(3, &shown_plan(), "ada"), Err(ClusterError::PlanOutdated { version: 3 }));
    let begun = update.begin_move(&move_request(1, 4)).unwrap();
    assert_already_started(
        update.begin_move(&move_request(2, 4)),
        "operation 1 is already moving a replica of shard 0",
    );
    assert!(update.set_operation_state(&begun, MoveState::Joint));
    assert_already_started(update.cancel(begun.id), "then run `baton cluster move 0 --from 4 --to 1` to undo it");
}

#[test]
fn decommission_needs_room_on_other_nodes() {
    let mut update = cluster();
    let begun = decommission(&mut update, &[2]).unwrap();
    assert_eq!(begun.iter().map(|operation| operation.to.node.0).collect::<Vec<_>>(), [4, 1]);
    assert_not_yet(update.remove_node(NodeId(2)), "2 operations in progress");
    assert_refused(decommission(&mut update, &[1]), "2 nodes would remain");
    update.recommission(NodeId(2), "ada").unwrap();
    assert!(update.topology.operations.values().all(|operation| operation.cancelled));
}

#[test]
fn requests_that_would_cost_a_quorum_are_refused() {
    let mut update = cluster();
    update.begin_maintenance(NodeId(1), "ada", "new kernel").unwrap();
    assert_not_yet(update.begin_maintenance(NodeId(2), "ada", ""), "1 shard would lose quorum without node 2");
    update.begin_maintenance(NodeId(1), "ada", "the same again").unwrap();
    update.end_maintenance(NodeId(1)).unwrap();
    update.begin_maintenance(NodeId(2), "ada", "").unwrap();
    update.end_maintenance(NodeId(2)).unwrap();

    update.observed.unreachable = [NodeId(3), NodeId(4)].into();
    assert_not_yet(update.begin_maintenance(NodeId(1), "ada", ""), "because nodes 3, 4 are already down");
    assert_refused(update.begin_move(&move_request(1, 4)), "node 4 is down");
    assert_refused(decommission(&mut update, &[1]), "3 nodes would remain, nodes 3, 4 are down, and each");

    update.topology.shards.clear();
    assert_not_yet(update.remove_node(NodeId(1)), "the system group would lose quorum without the vote of node 1");
    update.remove_node(NodeId(4)).unwrap();
}

#[test]
fn a_move_cannot_put_two_replicas_into_maintenance() {
    let mut update = cluster();
    // Nodes 2 and 4 share no group.
    update.topology.shards.retain(|shard, _| *shard == SHARD);
    update.observed.voters.clear();
    update.begin_maintenance(NodeId(2), "ada", "").unwrap();
    update.begin_maintenance(NodeId(4), "ada", "").unwrap();
    assert_refused(update.begin_move(&move_request(3, 4)), "nodes 2 and 4 are both in maintenance");
    update.end_maintenance(NodeId(4)).unwrap();
    update.begin_move(&move_request(3, 4)).unwrap();
    assert_not_yet(update.begin_maintenance(NodeId(4), "ada", ""), "once its move has finished");
}

#[test]
fn changed_zone_and_capacity_are_stored_and_audited_once() {
    let mut update = cluster();
    let configured = AdvertisedConfig { grpc_address: "node-2:7400".to_owned(), zone: "b".to_owned(), capacity: 2 };
    update.configure_node(NodeId(2), configured.clone()).unwrap();
    let change = update.audit_entry.clone().unwrap().changes.remove(0);
    assert_eq!(change.after, "node-2:7400 in failure zone `b`, capacity 2, peer address node-2:7401");
    let node = &update.topology.layout().nodes[&NodeId(2)];
    assert_eq!((node.zone.as_str(), node.capacity), ("b", 2));

    assert!(!update.take_rows().is_empty());
    update.configure_node(NodeId(2), configured).unwrap();
    assert!(update.take_rows().is_empty());
}

#[test]
fn maintenance_and_decommissioning_do_not_end_each_other() {
    let mut update = cluster();
    decommission(&mut update, &[2]).unwrap();
    assert_refused(update.begin_maintenance(NodeId(2), "ada", ""), "node 2 is being decommissioned");
    assert_refused(update.end_maintenance(NodeId(2)), "`baton cluster recommission 2` to return it to service");
    assert!(update.topology.operations.values().all(|operation| !operation.cancelled));
    update.recommission(NodeId(2), "ada").unwrap();
    update.begin_maintenance(NodeId(2), "ada", "").unwrap();
    assert_refused(update.recommission(NodeId(2), "ada"), "`baton cluster maintenance 2 --off` to return it");
}

#[test]
fn unreachable_node_can_be_removed_without_deleting_its_data() {
    let mut update = cluster();
    for begun in decommission(&mut update, &[2]).unwrap() {
        assert!(update.commit_move(&begun));
    }
    assert_not_yet(update.remove_node(NodeId(2)), "node 2 has 2 operations in progress");
    update.observed.unreachable.insert(NodeId(2));
    update.remove_node(NodeId(2)).unwrap();
    assert!(!update.topology.nodes.contains_key(&NodeId(2)) && update.topology.restrictions.is_empty());
}

#[test]
fn audit_entry_records_the_changes_or_the_refusal() {
    let mut update = cluster();
    let call = || AuditedCall::new("transfer", &AuditActor::component("ada"));
    update.administer(call(), |update| update.prefer_leader(SHARD, NodeId(3))).unwrap();
    let entry = update.audit_entry.clone().unwrap();
    assert_eq!((entry.number, entry.by.as_str(), entry.action.as_str()), (1, "ada", "transfer"));
    let change = AuditChange {
        what: "shard 0".to_owned(),
        before: "on nodes 1 2 3".to_owned(),
        after: "on nodes 3 2 1".to_owned(),
    };
    assert_eq!((entry.changes, entry.refused), (vec![change], None));
    assert_eq!(update.take_rows().len(), 3, "the shard, placement and audit rows");

    assert_refused(update.administer(call(), |update| update.prefer_leader(SHARD, NodeId(4))), "has no replica");
    let entry = update.audit_entry.clone().unwrap();
    assert_eq!((entry.changes.len(), entry.refused.as_deref()), (0, Some("node 4 has no replica of shard 0")));
    let version = update.topology.placement_version();
    assert_eq!(update.take_rows().len(), 1);
    assert_eq!(update.topology.placement_version(), version, "a refusal must not invalidate plans");
}

#[test]
fn balancer_moves_replicas_off_a_lost_node() {
    let mut update = cluster();
    let begun = update.balance(&[NodeId(2)].into(), PlanScope::Urgent, "balancer").unwrap();
    let moved = |operation: &MoveOperation| (operation.from.unwrap().node.0, operation.to.node.0);
    assert_eq!(begun.iter().map(moved).collect::<Vec<_>>(), [(2, 4), (2, 1)]);
    assert!(
        update.balance(&[NodeId(2)].into(), PlanScope::Urgent, "balancer").unwrap().is_empty(),
        "running moves are not repeated"
    );
}

#[test]
fn balancer_cancels_moves_to_a_lost_node() {
    let mut update = cluster();
    let first = update.begin_move(&move_request(1, 4)).unwrap();
    let begun = update.balance(&[NodeId(4)].into(), PlanScope::Urgent, "balancer").unwrap();
    let first = update.topology.operations[&first.id].clone();
    assert!(first.cancelled && first.target_lost);
    assert_eq!(update.topology.layout().shards[&SHARD], [1, 2, 3].map(NodeId));
    assert_eq!(
        begun.iter().map(|operation| (operation.shard.0, operation.to.node.0)).collect::<Vec<_>>(),
        [(1, 1)],
        "the existing replica moves off node 4"
    );
    assert!(update.abandon_operation(&first, MoveState::Failed));
}

#[test]
fn retried_move_keeps_the_preferred_leadership() {
    let mut update = cluster();
    let first = update.begin_move(&move_request(1, 4)).unwrap();
    update.cancel(first.id).unwrap();
    let first = update.topology.operations[&first.id].clone();
    let second = update.begin_move(&move_request(1, 4)).unwrap();
    assert!(second.leads && update.abandon_operation(&first, MoveState::Cancelled));
    assert!(update.topology.operations[&second.id].leads, "node 4 inherits the leadership of node 1");
}

#[test]
fn format_is_raised_only_if_all_members_were_polled() {
    let mut update = cluster();
    let next = DataFormat(DataFormat::OLDEST.0 + 1);
    let polled = |last: u64| (1..=last).map(NodeId).collect::<BTreeSet<_>>();
    assert_refused(update.raise_format(next, &polled(3)), "membership has changed");
    assert_eq!(
        decision_settings(&update.topology, &baton_model::capabilities::Capabilities::default(), None).format,
        DataFormat::OLDEST,
        "decisions keep the format that all nodes can read"
    );
    update.raise_format(next, &polled(4)).unwrap();
    assert_eq!(
        decision_settings(&update.topology, &baton_model::capabilities::Capabilities::default(), None).format,
        next
    );
    assert_refused(update.raise_format(next, &polled(4)), "already uses data format");
}

#[test]
fn plans_keep_a_pinned_leader_until_it_is_unpinned() {
    let mut update = cluster();
    assert_refused(update.pin(SHARD, Some(NodeId(4))), "node 4 has no replica of shard 0");
    let mut update = cluster();
    // Node 2 leads the other shard, too.
    update
        .administer(AuditedCall::new("pin", &AuditActor::component("ada")), |update| update.pin(SHARD, Some(NodeId(2))))
        .unwrap();
    let change = update.audit_entry.clone().unwrap().changes.remove(0);
    assert_eq!(change.after, "on nodes 2 1 3, pinned to node 2");
    assert!(plan(&update.topology.layout()).leaders.iter().all(|(shard, _)| *shard != SHARD));
    update.take_rows();
    update.pin(SHARD, None).unwrap();
    assert!(update.topology.layout().pinned.is_empty());
    assert_eq!(update.take_rows().len(), 1, "the placement row");
}

#[test]
fn throttle_changes_only_the_given_limits_and_a_pause_expires() {
    let mut update = cluster();
    let throttle = |patience_ms, snapshot_mib_per_second| BalancerRequest::Throttle {
        patience_ms,
        moves_at_once: None,
        moves_per_node: Some(3),
        snapshot_mib_per_second,
        removal_grace_ms: patience_ms,
        split_above_mib: patience_ms,
    };
    update.set_balancer("ada".to_owned(), throttle(Some(5_000), Some(10)));
    let balancer = update.set_balancer("ada".to_owned(), throttle(None, Some(0)));
    let expected = BalancerSettings {
        patience_ms: 5_000,
        moves_per_node: 3,
        removal_grace_ms: Some(5_000),
        split_above_mib: Some(5_000),
        ..BalancerSettings::default()
    };
    assert_eq!(balancer, expected);
    let pause = BalancerRequest::Pause { reason: "new disks".to_owned(), duration: SignedDuration::from_secs(60) };
    let balancer = update.set_balancer("ada".to_owned(), pause);
    assert_refused(update.balance(&[NodeId(2)].into(), PlanScope::Urgent, "balancer"), "the balancer is paused");
    let at = |second| Timestamp::from_second(second).unwrap();
    assert!(balancer.paused_at(at(59)).is_some() && balancer.paused_at(at(60)).is_none());
    assert_eq!(update.set_balancer("ada".to_owned(), BalancerRequest::Resume), expected);
}

#[test]
fn a_plan_is_empty_once_it_is_carried_out() {
    let mut update = cluster();
    update.topology.shards.get_mut(&ShardId(1)).unwrap().replicas[2].node = NodeId(1);
    update.observed.unreachable.insert(NodeId(4));
    let while_unreachable = update.topology.plan_version(&plan(&update.layout()));
    update.observed.unreachable.clear();
    let planned = plan(&update.layout());
    let outdated = |version| Err(ClusterError::PlanOutdated { version });
    assert_eq!(update.apply_plan(while_unreachable, &planned, "ada"), outdated(while_unreachable));
    let version = update.topology.plan_version(&planned);
    let started = update.apply_plan(version, &planned, "ada");
    assert_eq!(started, Ok(OperationId(1)..OperationId(2)), "one replica moves to the empty node 4");
    assert!(plan(&update.topology.layout()).is_empty());
    update.take_rows();
    assert_eq!(update.apply_plan(version, &planned, "ada"), outdated(version), "format 10 cannot remember the plan");
}

#[test]
fn drain_moves_leadership_to_reachable_nodes() {
    let mut update = cluster();
    let drained = |leaders: &[(u32, u64)], remaining: &[u32]| {
        let leaders = leaders.iter().map(|(shard, node)| (ShardId(*shard), NodeId(*node))).collect();
        Ok(DrainOutcome { leaders, remaining: remaining.iter().copied().map(ShardId).collect() })
    };
    let led = |shards: &[u32]| shards.iter().copied().map(ShardId).collect();
    assert_eq!(update.drain(NodeId(1), &led(&[0])), drained(&[(0, 3)], &[]));
    assert_eq!(replica_nodes(&update), [3, 2, 1]);
    assert_eq!(update.drain(NodeId(1), &led(&[])), drained(&[], &[]), "node 1 no longer leads a shard");
    let refused = update.drain(NodeId(9), &led(&[])).unwrap_err();
    assert_eq!(refused.to_string(), "node 9 does not exist");
    // Node 1 leads shard 0 while its preferred leader, node 3, is unreachable.
    update.observed.unreachable = [NodeId(3)].into();
    assert_eq!(update.drain(NodeId(1), &led(&[0])), drained(&[(0, 2)], &[]));
    update.observed.unreachable = [NodeId(3), NodeId(1)].into();
    assert_eq!(update.drain(NodeId(2), &led(&[0])), drained(&[(1, 4)], &[0]), "shard 0 has no other reachable node");
}

#[test]
fn drained_node_does_not_take_over_from_an_unreachable_leader() {
    let mut update = cluster();
    update.prefer_leader(SHARD, NodeId(3)).unwrap();
    update.observed.unreachable = [NodeId(3)].into();
    // Node 2 already leads the shard in place of node 3.
    assert_eq!(update.drain(NodeId(1), &BTreeSet::new()), Ok(DrainOutcome::default()));
    assert_eq!(replica_nodes(&update)[0], 2);
}

#[test]
fn node_that_is_down_or_in_maintenance_cannot_be_chosen_as_leader() {
    let mut update = cluster();
    update.observed.unreachable = [NodeId(3)].into();
    assert_refused(update.choose_leader(SHARD, NodeId(4)), "node 4 has no replica of shard 0");
    let expected = "node 3 is down and cannot lead shard 0: bring it back first, or choose node 1 or 2";
    assert_refused(update.choose_leader(SHARD, NodeId(3)), expected);
    assert_refused(update.pin(SHARD, Some(NodeId(3))), expected);
    update.begin_maintenance(NodeId(4), "ada", "").unwrap_err();
    update.observed.unreachable.clear();
    update.begin_maintenance(NodeId(2), "ada", "").unwrap();
    assert_refused(update.choose_leader(SHARD, NodeId(2)), "`baton cluster maintenance 2 --off`, or choose");
    update.choose_leader(SHARD, NodeId(3)).unwrap();
    assert_eq!(replica_nodes(&update)[0], 3);
}

#[test]
fn settings_are_checked_against_ranges_and_documents() {
    let mut update = cluster();
    let change = |history_days| SettingsChange { history_days: Some(history_days), ..SettingsChange::default() };
    update.set_settings(change(30), |_| panic!("a longer retention needs no check of the documents")).unwrap();
    let refused = update.set_settings(change(20), |history| {
        Err(crate::definitions::LoadDefinitionsError::Rows { reason: format!("a rule needs more than {history}") })
    });
    assert!(refused.unwrap_err().to_string().ends_with("a rule needs more than P20D"));
    let refused = update.set_settings(change(0), |_| Ok(())).unwrap_err().to_string();
    assert!(refused.starts_with("cluster.history_days is 0: "), "{refused}");
    let zone = SettingsChange { fallback_zone: Some("Mars/Base".to_owned()), ..SettingsChange::default() };
    assert!(
        update
            .set_settings(zone, |_| Ok(()))
            .unwrap_err()
            .to_string()
            .starts_with("cluster.fallback_time_zone is Mars/Base: ")
    );
    assert_eq!(update.topology.cluster.unwrap().history_days, 30);
}

#[test]
fn a_replacement_that_is_replaced_in_turn_passes_on_its_moves() {
    let mut update = cluster();
    let targets = |update: &TopologyUpdate| -> Vec<u64> {
        let wanted = update.topology.operations.values().filter(|operation| !operation.cancelled);
        wanted.filter(|operation| operation.shard == SHARD).map(|operation| operation.to.node.0).collect()
    };
    update.replace(NodeId(1), NodeId(4)).unwrap();
    assert!(update.writes.is_empty(), "a reachable node keeps its replicas");
    update.observed.unreachable.insert(NodeId(1));
    update.replace(NodeId(1), NodeId(4)).unwrap();
    assert_eq!(targets(&update), [4]);
    update.take_rows();
    update.replace(NodeId(1), NodeId(4)).unwrap();
    assert!(update.writes.is_empty(), "the move is not repeated");

    join(&mut update, 5);
    update.observed.unreachable.insert(NodeId(4));
    for old in [4, 1] {
        update.replace(NodeId(old), NodeId(5)).unwrap();
    }
    assert_eq!(targets(&update), [5]);
}

#[test]
fn a_node_that_returns_swaps_roles_with_its_replacement() {
    let mut update = cluster();
    update.observed.unreachable = [NodeId(1)].into();
    update.replace(NodeId(1), NodeId(4)).unwrap();
    update.end_maintenance(NodeId(1)).unwrap();
    assert_eq!(update.topology.restriction(NodeId(1)), Some(NodeRestriction::Decommissioning));
    update.observed.unreachable = [NodeId(4)].into();
    update.replace(NodeId(4), NodeId(1)).unwrap();
    assert_eq!(
        [1, 4].map(|node| update.topology.restriction(NodeId(node))),
        [None, Some(NodeRestriction::Decommissioning)]
    );
}

#[test]
fn a_plan_that_was_shown_is_applied_although_planning_again_would_differ() {
    let mut update = cluster();
    let shown = shown_plan();
    let version = update.topology.plan_version(&shown);
    update.observed.unreachable.insert(NodeId(4));
    assert_eq!(update.apply_plan(version, &shown, "ada"), Err(ClusterError::PlanOutdated { version }));
    update.observed.unreachable.clear();
    assert_eq!(update.apply_plan(version, &plan(&update.layout()), "ada"), Err(ClusterError::PlanOutdated { version }));
    assert_eq!(update.apply_plan(version, &shown, "ada"), Ok(OperationId(1)..OperationId(2)));
}

#[test]
fn a_restore_remembers_which_automatic_kill_switches_had_ended() {
    let mut update = cluster();
    let scope = KillSwitchScope::Delivery { journey: "receipt".parse().unwrap(), provider: None };
    let backed_up = KillSwitches { cleared: [(scope, Timestamp::UNIX_EPOCH)].into(), ..KillSwitches::default() };
    update.restore_kill_switches(backed_up.clone(), Timestamp::UNIX_EPOCH);
    assert_eq!(update.topology.kill_switches, backed_up);
}

#[test]
fn only_a_change_of_the_layout_invalidates_a_plan() {
    let check = |what: &str, change: fn(&mut TopologyUpdate), stays_valid: bool| {
        let mut update = cluster();
        let version = update.topology.plan_version(&shown_plan());
        change(&mut update);
        assert!(!update.take_rows().is_empty(), "{what} is stored");
        let refusal = update.apply_plan(version, &shown_plan(), "ada").err();
        assert_eq!(refusal, (!stays_valid).then_some(ClusterError::PlanOutdated { version }), "{what}");
    };
    let kill_switch = |update: &mut TopologyUpdate| {
        let pause = SendingPause { by: "ada".parse().unwrap(), reason: String::new(), since: update.at, until: None };
        let scope = KillSwitchScope::Delivery { journey: "receipt".parse().unwrap(), provider: None };
        update.set_kill_switch(&scope, Some(pause), update.at);
    };
    let throttle = |update: &mut TopologyUpdate| {
        let request = BalancerRequest::Throttle {
            patience_ms: None,
            moves_at_once: Some(1),
            moves_per_node: None,
            snapshot_mib_per_second: None,
            removal_grace_ms: None,
            split_above_mib: None,
        };
        update.set_balancer("ada".to_owned(), request);
    };
    check("a kill switch", kill_switch, true);
    check("a throttle", throttle, true);
    check("maintenance", |update| update.begin_maintenance(NodeId(1), "ada", "").unwrap(), false);
    check("a pin", |update| update.pin(SHARD, Some(NodeId(1))).unwrap(), false);
    check("another leader", |update| update.choose_leader(SHARD, NodeId(3)).unwrap(), false);
    check("a move", |update| drop(update.begin_move(&move_request(1, 4))), false);
}

#[test]
fn a_decommission_starts_only_its_own_moves_and_none_between_its_nodes() {
    for (nodes, expected) in [(&[1][..], &[1][..]), (&[1, 4], &[1, 4]), (&[1, 5, 6], &[1])] {
        let mut update = cluster();
        // The balancer would also fill these.
        (5..=7).for_each(|node| join(&mut update, node));
        let moves = decommission(&mut update, nodes).unwrap();
        assert_eq!(moves.iter().map(|operation| operation.from.unwrap().node.0).collect::<Vec<_>>(), expected);
        assert!(moves.iter().all(|operation| !nodes.contains(&operation.to.node.0)), "{moves:?}");
        assert!(update.topology.operations.values().eq(&moves), "{nodes:?}");
    }
}

#[test]
fn a_repair_is_done_when_its_membership_change_commits() {
    for (unreachable, expected) in [(1, MoveState::Done), (2, MoveState::Deleting)] {
        let mut update = cluster();
        update.observed.unreachable.insert(NodeId(unreachable));
        let begun = update.begin_move(&move_request(1, 4)).unwrap();
        assert!(update.commit_move(&begun));
        assert_eq!(update.topology.operations[&begun.id].state, expected, "node {unreachable} is unreachable");
    }
}

#[test]
fn a_zone_is_given_up_only_by_a_forced_move() {
    let mut update = cluster();
    for (node, zone) in update.topology.nodes.values_mut().zip(["a", "b", "c", "a"]) {
        zone.clone_into(&mut node.zone);
    }
    update.take_rows();
    assert_refused(decommission(&mut update, &[2]), "shards would span 2 failure zones instead of 3");
    update.discard_writes();
    assert!(update.topology.restrictions.is_empty());
    assert_refused(update.begin_move(&move_request(2, 4)), "two replicas in failure zone `a`");
    update.begin_move(&MoveRequest { is_forced: true, ..move_request(2, 4) }).unwrap();
}

#[test]
fn a_rebuild_of_the_system_group_removes_nodes_with_replicas_and_holds_messages() {
    let mut update = cluster();
    update.record_system_rebuild(SystemRebuildRecord { lost_nodes: vec![NodeId(1)], ..Default::default() }).unwrap();
    assert!(update.topology.was_removed(NodeId(1)) && update.topology.holds_messages());
    update.continue_evacuation("balancer").unwrap();
    assert_eq!(update.topology.layout().shards[&SHARD], [4, 2, 3].map(NodeId));
    update.release_system_rebuild();
    assert!(!update.topology.holds_messages());
}
