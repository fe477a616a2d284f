//! Tests which moves run at the same time.

use baton_model::ids::{ReplicaId, ShardId};
use jiff::Timestamp;

use super::*;
use crate::operation::{OperationId, ReplicaLocation};
use crate::plan::ReplicaMove;
use crate::plan::tests::{cluster, with_reports};

/// Returns a move that has not started.
pub(crate) fn operation(id: u64, ReplicaMove { shard, from, to }: ReplicaMove) -> MoveOperation {
    let location = |node| ReplicaLocation { replica: ReplicaId(id), node };
    MoveOperation {
        id: OperationId(id),
        shard,
        from: from.map(location),
        to: location(to),
        leads: false,
        state: MoveState::Pending,
        cancelled: false,
        target_lost: false,
        by: String::new(),
        begun_at: Timestamp::UNIX_EPOCH,
        changed_at: Timestamp::UNIX_EPOCH,
    }
}

/// Returns the ids of the due operations, with at most three moves in the cluster and two for each node.
///
/// Each word is an operation, numbered from 1: its shard, its source (`0` for none), its target, and then `c` if it is
/// catching up, `s` if it is stuck in that state, `d` if it is deleting, or `x` if it is done. Node 1 leads shards 0
/// to 2, every other shard is led by a node that does nothing else, and node 9 is unreachable.
fn due(operations: &str) -> Vec<u64> {
    let leaders: [&[u64]; 8] = [&[1], &[1], &[1], &[13], &[14], &[15], &[16], &[17]];
    let mut observed = with_reports(cluster(&[""; 17], &leaders), &[0; 8], 0).observed;
    observed.unreachable.insert(NodeId(9));
    let words: Vec<_> = operations.split(' ').collect();
    let parse = |(id, word): (u64, &&str)| {
        let [shard, from, to] = [0, 1, 2].map(|at| word[at..=at].parse::<u32>().unwrap());
        let state = match &word[3..] {
            "c" | "s" => MoveState::CatchingUp,
            "d" => MoveState::Deleting,
            "x" => MoveState::Done,
            _ => MoveState::Pending,
        };
        let from = (from > 0).then_some(NodeId(from.into()));
        MoveOperation { state, ..operation(id, ReplicaMove { shard: ShardId(shard), from, to: NodeId(to.into()) }) }
    };
    let operations: Vec<_> = (1..).zip(&words).map(parse).collect();
    let limits = BalancerSettings { moves_at_once: 3, moves_per_node: 2, ..BalancerSettings::default() };
    let is_stuck = |operation: &MoveOperation| words[usize::try_from(operation.id.0).unwrap() - 1].ends_with('s');
    due_operations(&operations, &limits, &observed, is_stuck).iter().map(|operation| operation.id.0).collect()
}

#[test]
fn moves_are_limited_by_sender_and_receiver_and_repairs_go_first() {
    for (operations, expected, why) in [
        ("323 424 525 626", &[1, 2, 3][..], "the cluster's limit applies, and the common source does no work"),
        ("023 134 245", &[1, 2], "node 1 would send three"),
        ("328 438 548", &[1, 2], "node 8 would receive three"),
        ("328 438 548c", &[3, 1], "a move that has started keeps its place"),
        ("323 334", &[1], "a shard runs one move at a time"),
        ("328 438 548 556", &[1, 2], "even if its first is over a limit"),
        ("328s 438 548 626", &[1, 2, 3, 4], "a stuck move does not count"),
        ("328d 338 448 528x", &[1, 2, 3], "nor does a deletion, or a move that has ended"),
        ("328 438 598", &[3, 1], "a repair goes first"),
        ("328 438 508", &[3, 1], "and so does a missing replica"),
        ("328 438 548 597", &[3, 1], "and a move that is in the way of a repair"),
        ("392 493 594 695 726", &[1, 2, 3, 4, 5], "repairs are exempt from the cluster's limit, and do not use it up"),
        ("323c 424c 525c 696", &[1, 2, 3, 4], "so they start beside running moves"),
        ("092 193 294 398 498 598", &[1, 2, 4, 5], "but the limit of each node applies to them"),
    ] {
        assert_eq!(due(operations), expected, "{operations}: {why}");
    }
}
