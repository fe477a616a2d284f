//! Tests which shard is split next.

use baton_model::ids::{NodeId, Slot};

use super::*;
use crate::plan::tests::{cluster, with_reports};

const LARGE: &str = "it is too large";
const TOO_FEW: &str = "a node has no shard to lead";

/// Returns the next split above 25 GiB. The shards are on nodes 1 to 3, and every node has a disk of 1,000 GiB.
fn next(nodes: usize, shard_gib: &[u64], change: fn(&mut ClusterLayout, &mut SlotTable)) -> Option<(u32, &str)> {
    let sizes: Vec<_> = shard_gib.iter().map(|gib| gib << 30).collect();
    let mut layout = with_reports(cluster(&vec![""; nodes], &vec![&[1, 2, 3][..]; sizes.len()]), &sizes, 1_000 << 30);
    let mut slots = SlotTable::initial(sizes.len().try_into().unwrap());
    change(&mut layout, &mut slots);
    next_split(&layout, &slots, 25 << 30).map(|split| (split.shard.0, split.reason))
}

fn starting_at(slots: [u16; 3]) -> SlotTable {
    SlotTable::from_starts(slots.map(Slot).into_iter().zip((0..).map(ShardId)).collect()).unwrap()
}

#[test]
fn the_largest_shard_is_split_if_it_is_too_large_or_a_node_has_none_to_lead() {
    for (nodes, shard_gib, expected) in [
        (3, [25, 25, 25], None),
        (3, [26, 30, 1], Some((1, LARGE))),
        (4, [1, 2, 3], Some((2, TOO_FEW))),
        (4, [1, 26, 3], Some((1, LARGE))),
        (4, [0, 0, 0], Some((0, TOO_FEW))),
        // The disks have no room for a copy of shard 0.
        (3, [400, 26, 1], Some((1, LARGE))),
    ] {
        assert_eq!(next(nodes, &shard_gib, |_, _| {}), expected, "{nodes} nodes, {shard_gib:?}");
    }
}

#[test]
fn small_shards_are_split_by_their_slots_and_one_slot_is_never_split() {
    assert_eq!(next(4, &[0, 0, 0], |_, slots| *slots = starting_at([0, 10, 20])), Some((2, TOO_FEW)));
    assert_eq!(next(3, &[30, 26, 1], |_, slots| *slots = starting_at([0, 1, 20])), Some((1, LARGE)));
}

#[test]
fn a_split_yields_to_repairs_and_counts_only_nodes_that_can_lead() {
    assert_eq!(next(4, &[1, 1, 1], |layout, _| layout.observed.unreachable = [NodeId(4)].into()), None);
    assert_eq!(next(4, &[1, 1, 1], |layout, _| layout.nodes.get_mut(&NodeId(4)).unwrap().may_lead = false), None);
    assert_eq!(next(3, &[30, 1, 1], |layout, _| layout.observed.unreachable = [NodeId(3)].into()), None);
    assert_eq!(next(3, &[30, 1, 1], |layout, _| layout.shards.get_mut(&ShardId(2)).unwrap().truncate(2)), None);
}
