//! Tests when a scrub (the removal of erased customers' data from disk) starts, and what blocks it.
//!
//! A scrub has three stages. Shards delete the index rows that still name erased customers (sweeping). Nodes rewrite
//! their files without the deleted rows (rewriting). Shards then store a *receipt* for each erasure, which shows
//! operators that the data is gone (confirming). The deadline is 168 hours after the erasure.
//!
//! A shard reports the time of its oldest erasure that no scrub includes yet (`waiting`), and of the oldest that a
//! scrub includes but that has no receipt (`covered`).

use baton_model::ids::ReplicaId;
use baton_placement::operation::{MoveOperation, MoveState, OperationId, ReplicaLocation};
use baton_storage::records::ShardRecord;
use baton_storage::records::scrubs::ScrubId;

use super::*;

const SHARD: ShardId = ShardId(0);

/// The cluster state and scrub reports of two nodes, of which the first leads the only shard.
struct Fixture {
    topology: Topology,
    reports: Reports,
}

fn hour(hour: i64) -> Timestamp {
    Timestamp::from_second(hour * 3_600).unwrap()
}

impl Fixture {
    fn with_an_erasure_at_hour_0() -> Self {
        let record = |node: NodeId| NodeRecord {
            node,
            system_replica: ReplicaId(node.0),
            nonce: String::new(),
            peer_address: String::new(),
            grpc_address: String::new(),
            zone: String::new(),
            capacity: 1,
            joined_at: hour(0),
        };
        let nodes = [NodeId(1), NodeId(2)];
        let shards = [(SHARD, ShardRecord { shard: SHARD, replicas: Vec::new() })].into();
        let topology = Topology { nodes: nodes.map(|node| (node, record(node))).into(), shards, ..Topology::default() };
        let mut cluster = Self { topology, reports: nodes.map(|node| (node, NodeScrubReport::default())).into() };
        cluster.shard().waiting = Some(hour(0));
        cluster
    }

    /// Starts a scrub at hour 84, and sweeps the shard.
    fn rewriting() -> Self {
        let mut cluster = Self::with_an_erasure_at_hour_0();
        cluster.advance(84);
        *cluster.shard() =
            ShardScrubReport { swept: cluster.scrub_id(), covered: Some(hour(0)), ..ShardScrubReport::default() };
        assert_eq!(cluster.advance(84), Some(ScrubStage::Rewriting));
        cluster
    }

    fn node(&mut self, node: u64) -> &mut NodeScrubReport {
        self.reports.entry(NodeId(node)).or_default()
    }

    fn shard(&mut self) -> &mut ShardScrubReport {
        self.node(1).shards.entry(SHARD).or_default()
    }

    fn scrub_id(&self) -> ScrubId {
        self.topology.scrubs.last.as_ref().unwrap().id
    }

    /// Reports that `node` has rewritten its files. `newest` is the id of the last replica that it had received before
    /// the rewrite, or 0 for none. A replica that arrives later may bring erased data back.
    fn rewrite(&mut self, node: u64, newest: u64) {
        self.node(node).rewritten = Some((self.scrub_id(), ReplicaId(newest)));
    }

    /// Runs the scheduler at hour `to`, and returns the stage of the latest scrub, if there is one.
    fn advance(&mut self, to: i64) -> Option<ScrubStage> {
        // Customer time (the time of erasure deadlines) and wall time are equal in these tests.
        self.topology.scrubs = advance(&self.topology, &self.reports, hour(to), hour(to));
        self.topology.scrubs.last.as_ref().map(|scrub| scrub.stage)
    }

    fn waits_for(&self) -> String {
        self.topology.scrubs.running().unwrap().waits_for.join("; ")
    }
}

#[test]
fn a_scrub_starts_halfway_to_the_deadline_and_only_after_an_erasure() {
    let mut cluster = Fixture::with_an_erasure_at_hour_0();
    assert_eq!([83, 84].map(|at| cluster.advance(at)), [None, Some(ScrubStage::Sweeping)]);

    let mut idle = Fixture::with_an_erasure_at_hour_0();
    idle.shard().waiting = None;
    assert_eq!(idle.advance(10_000), None);
}

#[test]
fn unreachable_node_delays_the_receipts_and_is_reported() {
    let mut cluster = Fixture::rewriting();
    cluster.rewrite(1, 0);
    cluster.reports.remove(&NodeId(2));
    assert_eq!(cluster.advance(170), Some(ScrubStage::Rewriting));
    assert!(cluster.waits_for().starts_with("node 2 is unreachable"), "{}", cluster.waits_for());
    assert_eq!(cluster.topology.scrubs.overdue(hour(170)), Some(SignedDuration::from_hours(2)));

    // The first node has restarted, and its work still counts.
    cluster.node(1).rewritten = None;
    cluster.rewrite(2, 0);
    assert_eq!([171, 172].map(|at| cluster.advance(at)), [Some(ScrubStage::Confirming(hour(171))); 2]);
    cluster.shard().covered = None;
    assert_eq!(cluster.advance(173), Some(ScrubStage::Finished(hour(171))));
    assert_eq!(cluster.topology.scrubs.overdue(hour(173)), None);
}

#[test]
fn a_node_that_receives_a_replica_rewrites_its_files_again() {
    let mut cluster = Fixture::rewriting();
    cluster.rewrite(2, 0);
    cluster.advance(85);
    let operation = MoveOperation {
        id: OperationId(1),
        shard: SHARD,
        from: None,
        to: ReplicaLocation { replica: ReplicaId(9), node: NodeId(2) },
        leads: false,
        state: MoveState::Done,
        cancelled: false,
        target_lost: false,
        by: String::new(),
        begun_at: hour(85),
        changed_at: hour(85),
    };
    cluster.topology.operations.insert(operation.id, operation);
    cluster.rewrite(1, 0);
    assert_eq!(
        (cluster.advance(86), &*cluster.waits_for()),
        (Some(ScrubStage::Rewriting), "node 2 is rewriting its files")
    );
    cluster.rewrite(2, 9);
    assert_eq!(cluster.advance(87), Some(ScrubStage::Confirming(hour(87))));
}

#[test]
fn a_newer_erasure_replaces_a_scrub_that_is_blocked_but_not_one_that_is_slow() {
    let mut cluster = Fixture::rewriting();
    cluster.shard().waiting = Some(hour(100));
    cluster.rewrite(1, 0);
    assert_eq!(cluster.advance(184), Some(ScrubStage::Rewriting));
    cluster.node(2).obstacle = Some("full".to_owned());
    assert_eq!([183, 184].map(|at| cluster.advance(at)), [Some(ScrubStage::Rewriting), Some(ScrubStage::Sweeping)]);
}

#[test]
fn leaderless_shard_blocks_the_scrub_and_its_erasures_become_overdue() {
    let mut cluster = Fixture::with_an_erasure_at_hour_0();
    cluster.advance(84);
    cluster.node(1).shards.clear();
    assert_eq!(cluster.advance(169), Some(ScrubStage::Sweeping));
    assert!(cluster.waits_for().starts_with("shard 0 has no leader"));
    assert!(cluster.topology.scrubs.overdue(hour(169)).is_some());
}

#[test]
fn zones_take_turns_unless_one_is_blocked_or_time_is_short() {
    let mut cluster = Fixture::rewriting();
    for (node, zone) in cluster.topology.nodes.values_mut().zip(["a", "b"]) {
        node.zone = zone.to_owned();
    }
    assert_eq!(zone_in_turn(&cluster.topology, |_| false, hour(85)), Some("a"));
    assert_eq!(zone_in_turn(&cluster.topology, |node| node == NodeId(1), hour(85)), Some("b"));
    assert_eq!(zone_in_turn(&cluster.topology, |_| false, hour(126)), None);
    cluster.node(1).rewritten = Some((cluster.scrub_id(), ReplicaId(0)));
    cluster.advance(86);
    assert_eq!(zone_in_turn(&cluster.topology, |_| false, hour(86)), Some("b"));
}
