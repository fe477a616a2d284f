//! Decides which replica moves run at the same time.
//!
//! A move occupies the node that receives the replica, and the shard's leader, which sends it. The node that gives the
//! replica up does no work. A *repair* restores a missing or unreachable replica. Repairs go first, and only the limit
//! of each node applies to them, so a larger cluster repairs a lost node sooner.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::ids::NodeId;

use crate::balancer::BalancerSettings;
use crate::observed::ObservedState;
use crate::operation::{MoveOperation, MoveState};

/// Returns the operations to advance now, given all of them in the order of their ids. Operations that are stuck, or
/// only await the deletion of old data, do not count towards the limits.
pub fn due_operations<'o>(
    operations: impl IntoIterator<Item = &'o MoveOperation>,
    limits: &BalancerSettings,
    observed: &ObservedState,
    is_stuck: impl Fn(&MoveOperation) -> bool,
) -> Vec<&'o MoveOperation> {
    let open = operations.into_iter().filter(|operation| !operation.state.is_finished());
    let (mut changes, mut due): (Vec<_>, Vec<_>) = open.partition(|operation| operation.state.may_change_membership());
    let repaired = changes.iter().filter(|operation| is_repair(operation, observed));
    let repaired: BTreeSet<_> = repaired.map(|operation| operation.shard).collect();
    // A shard's later operations build on the result of its first, which is therefore as urgent as any of them.
    let mut shards = BTreeSet::new();
    changes.retain(|operation| shards.insert(operation.shard));
    changes.sort_by_key(|operation| (operation.state == MoveState::Pending, !repaired.contains(&operation.shard)));

    let mut moves = 0;
    let mut moves_by_node = BTreeMap::<NodeId, u32>::new();
    for operation in changes {
        if !is_stuck(operation) {
            let is_limited = !repaired.contains(&operation.shard);
            let nodes: Vec<_> = observed.leader(operation.shard).into_iter().chain([operation.to.node]).collect();
            let is_busy = |node| moves_by_node.get(node).is_some_and(|moves| *moves >= limits.moves_per_node);
            if (is_limited && moves >= limits.moves_at_once) || nodes.iter().any(is_busy) {
                continue;
            }
            moves += u32::from(is_limited);
            for node in nodes {
                *moves_by_node.entry(node).or_default() += 1;
            }
        }
        due.push(operation);
    }
    due
}

fn is_repair(operation: &MoveOperation, observed: &ObservedState) -> bool {
    observed.is_repair(operation.from.map(|from| from.node))
}

#[cfg(test)]
pub(crate) mod tests;
