//! Rows of a made-up cluster, changed step by step.

use baton_model::audit::AuditChange;
use baton_model::ids::ClusterId;
use baton_placement::balancer::Balancer;
use baton_placement::observed::RaftGroup;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::clock::AdvertisedConfig;
use baton_storage::records::{ClusterRecord, NodeRecord, ShardRecord};
use jiff::SignedDuration;

use super::requests::{BalancerRequest, Drained, SettingsChange};
use super::*;
use crate::settings::decision_settings;

mod splitting;

const SHARD: ShardId = ShardId(0);

/// Four nodes; shard 0 is on nodes 1 to 3 and led by node 1, shard 1 on nodes 2 to 4 and led by node 2.
fn cluster() -> Placing {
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
        format: 1,
    };
    let topology = Topology {
        cluster: Some(cluster),
        nodes: (1..=4).map(|number| (NodeId(number), node(number))).collect(),
        shards: [(SHARD, shard(0, 1)), (ShardId(1), shard(1, 2))].into(),
        ..Topology::default()
    };
    Placing {
        topology,
        observed: ObservedState {
            voters: [(RaftGroup::System, (1..=4).map(NodeId).collect())].into(),
            ..ObservedState::default()
        },
        writes: Vec::new(),
        at: Timestamp::UNIX_EPOCH,
        last_entry: 0,
        entry: None,
    }
}

fn request(from: u64, to: u64) -> MoveRequest {
    MoveRequest { shard: SHARD, from: Some(NodeId(from)), to: NodeId(to), by: "ada".to_owned() }
}

fn nodes(placing: &Placing) -> Vec<u64> {
    placing.topology.shards[&SHARD].replicas.iter().map(|placed| placed.node.0).collect()
}

#[track_caller]
fn check_refused<T: std::fmt::Debug>(answer: Result<T, ClusterError>, says: &str) {
    let Err(ClusterError::Refused { reason }) = answer else { panic!("{answer:?}") };
    assert!(reason.contains(says), "{reason}");
}

#[test]
fn a_replica_that_leads_is_followed_by_one_that_leads() {
    let mut placing = cluster();
    let begun = placing.begin_move(&request(1, 4)).unwrap();
    let topology = &placing.topology;
    assert_eq!(topology.joining(SHARD, NodeId(4)), Some(begun.to.replica));
    assert!(topology.arrives(SHARD, begun.to));
    assert_eq!(topology.layout().shards[&SHARD], [4, 2, 3].map(NodeId), "plans count on it");
    assert!(topology.is_as_born(SHARD), "who has not begun yet founds the group with the others");

    assert!(placing.note(&begun, State::Transferring));
    assert_eq!(nodes(&placing), [2, 3, 1], "leadership does not return to node 1");
    assert!(!placing.note(&begun, State::Joint), "whoever has not heard of it changes nothing");
    let known = placing.topology.operations[&begun.id].clone();
    assert!(placing.settle(&known));
    assert_eq!(nodes(&placing)[0], 4, "it leads as node 1 did");
    let topology = &placing.topology;
    assert!(
        topology.has_left(SHARD, NodeId(1), ReplicaId(11)) && !topology.has_left(SHARD, NodeId(4), begun.to.replica)
    );
    assert!(!topology.is_as_born(SHARD));
    assert!(!topology.has_left(SHARD, NodeId(1), ReplicaId(1_000)), "these rows are older than that replica");
}

#[test]
fn a_cancelled_operation_leaves_everything_as_it_was() {
    let mut placing = cluster();
    let begun = placing.begin_move(&request(1, 4)).unwrap();
    assert!(placing.note(&begun, State::Transferring));
    let cancelled = placing.cancel(begun.id).unwrap();
    assert_eq!(placing.topology.layout().shards[&SHARD], [2, 3, 1].map(NodeId));
    assert!(placing.give_up(&cancelled, State::Cancelled));
    assert_eq!(nodes(&placing)[0], 1);
    let topology = &placing.topology;
    let to = begun.to;
    assert!(topology.has_left(SHARD, to.node, to.replica), "what has come to node 4 goes");
    assert!(!topology.arrives(SHARD, to), "also if somebody asks for it only now");
    let members = [(to.replica, to.node), (ReplicaId(12), NodeId(2)), (ReplicaId(1_000), NodeId(4))];
    assert_eq!(topology.orphans(SHARD, members), [to.replica], "these rows are older than replica 1000");
    check_refused(placing.cancel(begun.id), "operation 1 has already ended: cancelled");
}

#[test]
fn what_builds_on_a_cancelled_operation_is_cancelled_with_it() {
    let mut placing = cluster();
    let first = placing.begin_move(&request(1, 4)).unwrap();
    let second = placing.begin_move(&request(4, 1)).unwrap();
    assert_eq!(second.from, Some(first.to), "it moves on what has not arrived");
    placing.cancel(first.id).unwrap();
    assert!(placing.topology.operations[&second.id].cancelled);
    assert_eq!(placing.topology.layout().shards[&SHARD], [1, 2, 3].map(NodeId));
}

#[test]
fn what_cannot_be_is_refused_with_what_can() {
    let mut placing = cluster();
    check_refused(placing.begin_move(&request(4, 1)), "node 1 already has, or is receiving, a replica of shard 0");
    check_refused(placing.begin_move(&request(9, 4)), "node 9 has no replica of shard 0 (replica nodes: 1, 2, 3)");
    check_refused(placing.begin_move(&request(1, 9)), "node 9 does not exist");
    check_refused(placing.begin_move(&MoveRequest { from: None, ..request(1, 4) }), "specify which one to move");
    check_refused(placing.prefer_leader(SHARD, NodeId(4)), "node 4 has no replica of shard 0");
    check_refused(placing.remove(NodeId(1)), "node 1 has 1 replica and");
    check_refused(placing.apply_plan(3, None, "ada"), "the cluster has changed since plan 3 was made");
    let begun = placing.begin_move(&request(1, 4)).unwrap();
    check_refused(placing.begin_move(&request(2, 4)), "node 4 already has, or is receiving, a replica of shard 0");
    assert!(placing.note(&begun, State::Joint));
    check_refused(placing.cancel(begun.id), "then run `baton cluster move 0 --from 4 --to 1` to undo it");
}

#[test]
fn a_node_is_left_only_if_there_is_room_elsewhere() {
    let mut placing = cluster();
    let begun = placing.decommission(NodeId(2), "ada", "old disk").unwrap();
    assert_eq!(begun.iter().map(|operation| operation.to.node.0).collect::<Vec<_>>(), [4, 1]);
    check_refused(placing.remove(NodeId(2)), "2 operations in progress");
    check_refused(placing.decommission(NodeId(1), "ada", ""), "2 nodes would remain");
    placing.recommission(NodeId(2), "ada").unwrap();
    assert!(placing.topology.operations.values().all(|operation| operation.cancelled));
}

#[test]
fn nothing_that_operators_ask_for_costs_a_quorum() {
    let mut placing = cluster();
    placing.begin_maintenance(NodeId(1), "ada", "new kernel").unwrap();
    check_refused(placing.begin_maintenance(NodeId(2), "ada", ""), "1 shard would lose quorum without node 2");
    placing.begin_maintenance(NodeId(1), "ada", "the same again").unwrap();
    placing.end_maintenance(NodeId(1)).unwrap();
    placing.begin_maintenance(NodeId(2), "ada", "").unwrap();
    placing.end_maintenance(NodeId(2)).unwrap();

    placing.observed.unreachable = [NodeId(3), NodeId(4)].into();
    check_refused(placing.begin_maintenance(NodeId(1), "ada", ""), "because nodes 3, 4 are already down");
    check_refused(placing.begin_move(&request(1, 4)), "node 4 is down");
    check_refused(placing.decommission(NodeId(1), "ada", ""), "3 nodes would remain, nodes 3, 4 are down, and each");

    placing.topology.shards.clear();
    check_refused(placing.remove(NodeId(1)), "the system group would lose quorum without the vote of node 1");
    placing.remove(NodeId(4)).unwrap();
}

#[test]
fn a_node_that_comes_back_elsewhere_is_known_there() {
    let mut placing = cluster();
    let now = AdvertisedConfig { grpc_address: "node-2:7400".to_owned(), zone: "b".to_owned(), capacity: 2 };
    placing
        .administer(Call::new("configure", &AuditActor::node(NodeId(2))), |placing| placing.configure(NodeId(2), now))
        .unwrap();
    let change = placing.entry.clone().unwrap().changes.remove(0);
    assert_eq!(change.after, "node-2:7400 in failure zone `b`, capacity 2, peer address node-2:7401");
    let place = &placing.topology.layout().nodes[&NodeId(2)];
    assert_eq!((place.zone.as_str(), place.capacity), ("b", 2));
}

#[test]
fn maintenance_and_decommissioning_do_not_end_each_other() {
    let mut placing = cluster();
    placing.decommission(NodeId(2), "ada", "old disk").unwrap();
    check_refused(placing.begin_maintenance(NodeId(2), "ada", ""), "node 2 is being decommissioned");
    check_refused(placing.end_maintenance(NodeId(2)), "`baton cluster recommission 2` to return it to service");
    assert!(placing.topology.operations.values().all(|operation| !operation.cancelled));
    placing.recommission(NodeId(2), "ada").unwrap();
    placing.begin_maintenance(NodeId(2), "ada", "").unwrap();
    check_refused(placing.recommission(NodeId(2), "ada"), "`baton cluster maintenance 2 --off` to return it");
}

#[test]
fn a_node_that_is_lost_can_be_removed_though_nobody_deletes_its_data() {
    let mut placing = cluster();
    for begun in placing.decommission(NodeId(2), "ada", "its disk is gone").unwrap() {
        assert!(placing.settle(&begun));
    }
    let states = |placing: &Placing| placing.topology.operations.values().map(|one| one.state).collect::<Vec<_>>();
    assert_eq!(states(&placing), [State::Deleting; 2]);
    check_refused(placing.remove(NodeId(2)), "node 2 is still deleting the data of 2 replicas: wait for it");
    placing.observed.unreachable.insert(NodeId(2));
    placing.remove(NodeId(2)).unwrap();
    assert_eq!(states(&placing), [State::Done; 2]);
    assert!(!placing.topology.nodes.contains_key(&NodeId(2)) && placing.topology.duties.is_empty());
}

#[test]
fn what_is_asked_for_is_kept_with_what_it_changed_or_why_not() {
    let mut placing = cluster();
    let call = || Call::new("transfer", &AuditActor::component("ada"));
    placing.administer(call(), |placing| placing.prefer_leader(SHARD, NodeId(3))).unwrap();
    let entry = placing.entry.clone().unwrap();
    assert_eq!((entry.number, entry.by.as_str(), entry.action.as_str()), (1, "ada", "transfer"));
    let change = AuditChange {
        what: "shard 0".to_owned(),
        before: "on nodes 1 2 3".to_owned(),
        after: "on nodes 3 2 1".to_owned(),
    };
    assert_eq!((entry.changes, entry.refused), (vec![change], None));
    assert_eq!(placing.rows().len(), 3, "the shard, the version and the entry");

    check_refused(placing.administer(call(), |placing| placing.prefer_leader(SHARD, NodeId(4))), "has no replica");
    let entry = placing.entry.clone().unwrap();
    assert_eq!((entry.changes.len(), entry.refused.as_deref()), (0, Some("node 4 has no replica of shard 0")));
    let version = placing.topology.placement_version();
    assert_eq!(placing.rows().len(), 1);
    assert_eq!(placing.topology.placement_version(), version, "no plan is stale for it");
}

#[test]
fn replicas_leave_a_node_that_is_lost_without_anybody_asking() {
    let mut placing = cluster();
    let begun = placing.balance(&[NodeId(2)].into(), "balancer").unwrap();
    let moved = |one: &Operation| (one.from.unwrap().node.0, one.to.node.0);
    assert_eq!(begun.iter().map(moved).collect::<Vec<_>>(), [(2, 4), (2, 1)]);
    assert!(placing.balance(&[NodeId(2)].into(), "balancer").unwrap().is_empty(), "they are on their way");
}

#[test]
fn what_is_on_its_way_to_a_node_that_is_lost_fails_and_goes_elsewhere() {
    let mut placing = cluster();
    let first = placing.begin_move(&request(1, 4)).unwrap();
    let begun = placing.balance(&[NodeId(4)].into(), "balancer").unwrap();
    let first = placing.topology.operations[&first.id].clone();
    assert!(first.cancelled && first.target_lost);
    assert_eq!(placing.topology.layout().shards[&SHARD], [1, 2, 3].map(NodeId));
    assert_eq!(
        begun.iter().map(|one| (one.shard.0, one.to.node.0)).collect::<Vec<_>>(),
        [(1, 1)],
        "what was there leaves"
    );
    assert!(placing.give_up(&first, State::Failed));
}

#[test]
fn leadership_goes_with_the_move_that_takes_the_place_of_a_failed_one() {
    let mut placing = cluster();
    let first = placing.begin_move(&request(1, 4)).unwrap();
    placing.cancel(first.id).unwrap();
    let first = placing.topology.operations[&first.id].clone();
    let second = placing.begin_move(&request(1, 4)).unwrap();
    assert!(second.leads && placing.give_up(&first, State::Cancelled));
    assert!(placing.topology.operations[&second.id].leads, "node 4 is to lead as node 1 did");
}

#[test]
fn a_format_is_raised_for_the_nodes_that_were_asked() {
    let mut placing = cluster();
    let asked = |last: u64| (1..=last).map(NodeId).collect::<BTreeSet<_>>();
    check_refused(placing.raise_format(DataFormat(2), &asked(3)), "membership has changed");
    assert_eq!(
        decision_settings(&placing.topology, &baton_model::capabilities::Capabilities::default(), None).format,
        DataFormat(1),
        "what is decided is written for all nodes"
    );
    placing.raise_format(DataFormat(2), &asked(4)).unwrap();
    assert_eq!(
        decision_settings(&placing.topology, &baton_model::capabilities::Capabilities::default(), None).format,
        DataFormat(2)
    );
    check_refused(placing.raise_format(DataFormat(2), &asked(4)), "already uses data format 2");
}

#[test]
fn a_shard_is_led_by_whom_it_is_pinned_to_until_that_ends() {
    let mut placing = cluster();
    check_refused(placing.pin(SHARD, Some(NodeId(4))), "node 4 has no replica of shard 0");
    let mut placing = cluster();
    // Node 2 leads the other shard, too.
    placing
        .administer(Call::new("pin", &AuditActor::component("ada")), |placing| placing.pin(SHARD, Some(NodeId(2))))
        .unwrap();
    let change = placing.entry.clone().unwrap().changes.remove(0);
    assert_eq!(change.after, "on nodes 2 1 3, pinned to node 2");
    assert!(plan(&placing.topology.layout()).leaders.iter().all(|(shard, _)| *shard != SHARD));
    placing.rows();
    placing.pin(SHARD, None).unwrap();
    assert!(placing.topology.layout().pinned.is_empty());
    assert_eq!(placing.rows().len(), 2, "the shard, and what is known of all placing");
}

#[test]
fn a_throttle_changes_what_it_names_and_a_pause_ends() {
    let mut placing = cluster();
    let throttle = |patience_ms, snapshot_mib_per_second| BalancerRequest::Throttle {
        patience_ms,
        moves_at_once: None,
        moves_per_node: Some(3),
        snapshot_mib_per_second,
    };
    placing.set_balancer("ada".to_owned(), throttle(Some(5_000), Some(10)));
    let balancer = placing.set_balancer("ada".to_owned(), throttle(None, Some(0)));
    let expected = Balancer { patience_ms: 5_000, moves_per_node: 3, ..Balancer::default() };
    assert_eq!(balancer, expected);
    let pause = BalancerRequest::Pause { reason: "new disks".to_owned(), duration: SignedDuration::from_secs(60) };
    let balancer = placing.set_balancer("ada".to_owned(), pause);
    check_refused(placing.balance(&[NodeId(2)].into(), "balancer"), "the balancer is paused");
    let at = |second| Timestamp::from_second(second).unwrap();
    assert!(balancer.paused_at(at(59)).is_some() && balancer.paused_at(at(60)).is_none());
    assert_eq!(placing.set_balancer("ada".to_owned(), BalancerRequest::Resume), expected);
}

#[test]
fn a_plan_is_empty_once_it_is_carried_out() {
    let mut placing = cluster();
    placing.topology.shards.get_mut(&ShardId(1)).unwrap().replicas[2].node = NodeId(1);
    placing.observed.unreachable.insert(NodeId(4));
    let while_silent = placing.topology.plan_version(&plan(&placing.layout()));
    placing.observed.unreachable.clear();
    check_refused(placing.apply_plan(while_silent, None, "ada"), "create a new plan");
    let version = placing.topology.plan_version(&plan(&placing.layout()));
    assert_eq!(placing.apply_plan(version, None, "ada").unwrap().len(), 1, "node 4 has nothing");
    assert!(plan(&placing.topology.layout()).is_empty());
    placing.rows();
    check_refused(placing.apply_plan(version, None, "ada"), "create a new plan");
}

#[test]
fn a_drained_node_is_to_lead_nothing_until_somebody_says_otherwise() {
    let mut placing = cluster();
    let drained = |leaders: &[(u32, u64)], stay: &[u32]| {
        let leaders = leaders.iter().map(|(shard, node)| (ShardId(*shard), NodeId(*node))).collect();
        Ok(Drained { leaders, stay: stay.iter().copied().map(ShardId).collect() })
    };
    let led = |shards: &[u32]| shards.iter().copied().map(ShardId).collect();
    assert_eq!(placing.drain(NodeId(1), &led(&[0])), drained(&[(0, 3)], &[]));
    assert_eq!(nodes(&placing), [3, 2, 1]);
    assert_eq!(placing.drain(NodeId(1), &led(&[])), drained(&[], &[]), "it leads nothing");
    let refused = placing.drain(NodeId(9), &led(&[])).unwrap_err();
    assert_eq!(refused.to_string(), "node 9 does not exist");
    // Node 1 stands in for node 3.
    placing.observed.unreachable = [NodeId(3)].into();
    assert_eq!(placing.drain(NodeId(1), &led(&[0])), drained(&[(0, 2)], &[]));
    placing.observed.unreachable = [NodeId(3), NodeId(1)].into();
    assert_eq!(placing.drain(NodeId(2), &led(&[0])), drained(&[(1, 4)], &[0]), "nobody else is there for shard 0");
}

#[test]
fn a_drained_node_does_not_come_to_lead_for_one_that_is_away() {
    let mut placing = cluster();
    placing.prefer_leader(SHARD, NodeId(3)).unwrap();
    placing.observed.unreachable = [NodeId(3)].into();
    // Node 2 leads the shard for node 3 already.
    assert_eq!(placing.drain(NodeId(1), &BTreeSet::new()), Ok(Drained::default()));
    assert_eq!(nodes(&placing)[0], 2);
}

#[test]
fn nobody_who_is_away_or_kept_from_leading_is_chosen_to_lead() {
    let mut placing = cluster();
    placing.observed.unreachable = [NodeId(3)].into();
    check_refused(placing.choose_leader(SHARD, NodeId(4)), "node 4 has no replica of shard 0");
    let says = "node 3 is down and cannot lead shard 0: bring it back first, or choose node 1 or 2";
    check_refused(placing.choose_leader(SHARD, NodeId(3)), says);
    check_refused(placing.pin(SHARD, Some(NodeId(3))), says);
    placing.begin_maintenance(NodeId(4), "ada", "").unwrap_err();
    placing.observed.unreachable.clear();
    placing.begin_maintenance(NodeId(2), "ada", "").unwrap();
    check_refused(placing.choose_leader(SHARD, NodeId(2)), "`baton cluster maintenance 2 --off`, or choose");
    placing.choose_leader(SHARD, NodeId(3)).unwrap();
    assert_eq!(nodes(&placing)[0], 3);
}

#[test]
fn settings_change_within_their_ranges_and_what_documents_need() {
    let mut placing = cluster();
    let change = |history_days| SettingsChange { history_days: Some(history_days), ..SettingsChange::default() };
    placing.set_settings(change(30), |_| panic!("nobody needs to be asked")).unwrap();
    let refused = placing.set_settings(change(20), |history| Err(format!("a rule needs more than {history}")));
    assert_eq!(refused.unwrap_err().to_string(), "a rule needs more than P20D");
    let refused = placing.set_settings(change(0), |_| Ok(())).unwrap_err().to_string();
    assert!(refused.starts_with("cluster.history_days is 0: "), "{refused}");
    let zone = SettingsChange { fallback_zone: Some("Mars/Base".to_owned()), ..SettingsChange::default() };
    assert!(
        placing
            .set_settings(zone, |_| Ok(()))
            .unwrap_err()
            .to_string()
            .starts_with("cluster.fallback_time_zone is Mars/Base: ")
    );
    assert_eq!(placing.topology.cluster.unwrap().history_days, 30);
}

#[test]
fn a_replacement_that_is_replaced_in_turn_passes_on_its_moves() {
    let mut placing = cluster();
    let targets = |placing: &Placing| -> Vec<u64> {
        let wanted = placing.topology.operations.values().filter(|operation| !operation.cancelled);
        wanted.filter(|operation| operation.shard == SHARD).map(|operation| operation.to.node.0).collect()
    };
    placing.replace(NodeId(1), NodeId(4)).unwrap();
    assert!(placing.writes.is_empty(), "a node that answers keeps its replicas");
    placing.observed.unreachable.insert(NodeId(1));
    placing.replace(NodeId(1), NodeId(4)).unwrap();
    assert_eq!(targets(&placing), [4]);
    placing.forget();
    check_refused(placing.replace(NodeId(1), NodeId(4)), "1 operation in progress");

    let newest = NodeRecord { node: NodeId(5), ..placing.topology.nodes[&NodeId(4)].clone() };
    placing.topology.nodes.insert(newest.node, newest);
    placing.observed.unreachable.insert(NodeId(4));
    for old in [4, 1] {
        placing.replace(NodeId(old), NodeId(5)).unwrap();
    }
    assert_eq!(targets(&placing), [5]);
}

#[test]
fn a_node_that_returns_swaps_roles_with_its_replacement() {
    let mut placing = cluster();
    placing.observed.unreachable = [NodeId(1)].into();
    placing.replace(NodeId(1), NodeId(4)).unwrap();
    placing.end_maintenance(NodeId(1)).unwrap();
    assert_eq!(placing.duty(NodeId(1)), Some(NodeRestriction::Decommissioning));
    placing.observed.unreachable = [NodeId(4)].into();
    placing.replace(NodeId(4), NodeId(1)).unwrap();
    assert_eq!([1, 4].map(|node| placing.duty(NodeId(node))), [None, Some(NodeRestriction::Decommissioning)]);
}

#[test]
fn a_plan_that_was_shown_is_applied_although_planning_again_would_differ() {
    let mut placing = cluster();
    let shown = Plan { moves: vec![Move { shard: SHARD, from: Some(NodeId(2)), to: NodeId(4) }], ..Plan::default() };
    let version = placing.topology.plan_version(&shown);
    placing.observed.unreachable.insert(NodeId(4));
    check_refused(placing.apply_plan(version, Some(shown.clone()), "ada"), "create a new plan");
    placing.observed.unreachable.clear();
    check_refused(placing.apply_plan(version, None, "ada"), "create a new plan");
    assert_eq!(placing.apply_plan(version, Some(shown), "ada").unwrap().len(), 1);
}
