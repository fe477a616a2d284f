//! Tests the placement planner on generated and fixed layouts. A plan must give each shard enough replicas on distinct
//! nodes, spread them across zones, balance replicas and leaders, and leave nothing for a second plan to do.

mod measured;
mod repairs;

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::*;
use crate::layout::NodeSpec;
use crate::observed::{NodeStatus, RaftGroup, ReplicaStatus};

fn node_in_zone(zone: &str) -> NodeSpec {
    NodeSpec { zone: zone.to_owned(), capacity: 1, takes_replicas: true, may_lead: true }
}

/// Builds a layout with one node per entry of `zones`, numbered from 1. Each entry of `shards` lists the nodes of a
/// shard's replicas, the preferred leader first.
pub(crate) fn cluster(zones: &[&str], shards: &[&[u64]]) -> ClusterLayout {
    let nodes = zones.iter().enumerate().map(|(index, zone)| (NodeId(index as u64 + 1), node_in_zone(zone)));
    let shards = (0..).map(ShardId).zip(shards.iter().map(|nodes| nodes.iter().copied().map(NodeId).collect()));
    ClusterLayout { nodes: nodes.collect(), shards: shards.collect(), ..ClusterLayout::default() }
}

/// Adds the reports of nodes whose disks take `disk_bytes` each, and on which the preferred leaders lead.
pub(crate) fn with_reports(mut layout: ClusterLayout, shard_bytes: &[u64], disk_bytes: u64) -> ClusterLayout {
    let empty = NodeStatus { spare_bytes: disk_bytes, ..NodeStatus::default() };
    layout.observed.statuses = layout.nodes.keys().map(|node| (*node, empty.clone())).collect();
    for ((shard, nodes), bytes) in layout.shards.iter().zip(shard_bytes) {
        for node in nodes {
            let status = layout.observed.statuses.get_mut(node).unwrap();
            status.spare_bytes -= bytes;
            let replica = ReplicaStatus { bytes: *bytes, leads: *node == nodes[0], ..ReplicaStatus::default() };
            status.replicas.insert(RaftGroup::Shard(*shard), replica);
        }
    }
    layout
}

/// Generates layouts in which some nodes may not keep replicas or lead, and some shards have too few replicas or
/// several in one zone.
fn any_cluster() -> impl Strategy<Value = ClusterLayout> {
    let node =
        (0..4_u8, prop_oneof![2 => Just(1), 1 => 1..5_u32], prop::bool::weighted(0.85), prop::bool::weighted(0.85));
    let nodes = prop::collection::vec(node, 1..8);
    nodes.prop_flat_map(|nodes| {
        let count = nodes.len() as u64;
        let replicas = prop::collection::btree_set(1..=count, 1..=REPLICAS.min(nodes.len()));
        let shards = prop::collection::vec(replicas, 0..24);
        let pins = prop::collection::btree_map(0..24_u32, 1..=count, 0..4);
        (shards, pins).prop_map(move |(shards, pins)| {
            let spec = |(zone, capacity, takes_replicas, may_lead): &(u8, u32, bool, bool)| NodeSpec {
                zone: if *zone == 0 { String::new() } else { format!("zone-{zone}") },
                capacity: *capacity,
                takes_replicas: *takes_replicas,
                may_lead: *may_lead && *takes_replicas,
            };
            let nodes = (1..).map(NodeId).zip(nodes.iter().map(spec)).collect();
            let shards = shards.into_iter().map(|nodes| nodes.into_iter().map(NodeId).collect());
            let pinned = pins.into_iter().map(|(shard, node)| (ShardId(shard), NodeId(node))).collect();
            ClusterLayout {
                nodes,
                shards: (0..).map(ShardId).zip(shards).collect(),
                pinned,
                ..ClusterLayout::default()
            }
        })
    })
}

/// Applies the plan's moves and leader changes one by one, independently of the planner's own code.
fn apply_plan(before: &ClusterLayout, plan: &PlacementPlan) -> ClusterLayout {
    let mut layout = before.clone();
    for ReplicaMove { shard, from, to } in &plan.moves {
        let nodes = layout.shards.get_mut(shard).unwrap();
        assert!(!nodes.contains(to), "two replicas of shard {shard} on node {to}");
        match from {
            Some(from) => *nodes.iter_mut().find(|node| *node == from).unwrap() = *to,
            None => nodes.push(*to),
        }
    }
    for (shard, node) in &plan.leaders {
        let nodes = layout.shards.get_mut(shard).unwrap();
        let index = nodes.iter().position(|other| other == node).unwrap();
        nodes.swap(0, index);
    }
    layout
}

/// Returns each shard's preferred leader and the set of its replicas' nodes.
fn leaders_and_replicas(layout: &ClusterLayout) -> Vec<(Option<NodeId>, BTreeSet<NodeId>)> {
    layout.shards.values().map(|nodes| (nodes.first().copied(), nodes.iter().copied().collect())).collect()
}

proptest! {
    #[test]
    fn plans_are_safe_balanced_and_stable(before in any_cluster()) {
        let plan = plan(&before);
        let after = &plan.after;
        prop_assert_eq!(
            leaders_and_replicas(&apply_plan(&before, &plan)),
            leaders_and_replicas(after),
            "the moves produce the planned layout"
        );

        let open: Vec<NodeId> = after.eligible_nodes().collect();
        let zones = after.zone_count(&open);
        for (shard, nodes) in &after.shards {
            let different: BTreeSet<_> = nodes.iter().collect();
            prop_assert_eq!(different.len(), nodes.len(), "shard {} has a node twice", shard);
            prop_assert!(nodes.len() >= REPLICAS.min(open.len()), "shard {} has too few replicas", shard);
            if nodes.iter().all(|node| after.is_eligible(*node)) {
                prop_assert!(
                    after.zone_count(nodes) >= zones.min(nodes.len()),
                    "shard {} could be in more zones",
                    shard
                );
            }
            let was = before.shards[shard].iter().filter(|node| nodes.contains(node)).count();
            let moves = plan.moves.iter().filter(|change| change.shard == *shard).count();
            prop_assert_eq!(nodes.len() - was, moves, "shard {} has a replica moved twice", shard);
        }
        let replicas = after.replica_counts();
        for (one, other) in open.iter().flat_map(|one| open.iter().map(move |other| (one, other))) {
            let may_go = |nodes: &Vec<NodeId>| nodes.contains(one) && !nodes.contains(other);
            if after.zone(*one) == after.zone(*other) && after.shards.values().any(may_go) {
                prop_assert!(!after.is_uneven(&replicas, *one, *other), "nodes {} and {} of a zone differ", one, other);
            }
        }
        let able = |nodes: &Vec<NodeId>| nodes.iter().any(|node| after.may_lead(*node));
        for nodes in after.shards.values().filter(|nodes| able(nodes)) {
            prop_assert!(after.may_lead(nodes[0]), "an ineligible node leads although another could");
        }
        let second_plan = super::plan(after);
        prop_assert!(second_plan.is_empty(), "a second plan: {:?} {:?}", second_plan.moves, second_plan.leaders);
    }

    #[test]
    fn leaving_nodes_are_emptied_if_there_is_room(before in any_cluster()) {
        let plan = plan(&before);
        let open = before.eligible_nodes().count();
        let counts = plan.after.replica_counts();
        let closed: usize =
            counts.iter().filter(|(node, _)| !before.is_eligible(**node)).map(|(_, count)| count).sum();
        prop_assert_eq!(closed, plan.stuck.len());
        if open >= REPLICAS {
            prop_assert_eq!(closed, 0, "{:?}", plan.stuck);
        }
    }

    #[test]
    fn without_zones_adding_nodes_causes_minimal_moves(shards in 1..60_u32, old in 3..7_u64, new in 1..4_u64) {
        let mut before = cluster(&vec![""; usize::try_from(old).unwrap()], &[]);
        before.shards = (0..shards).map(|shard| (ShardId(shard), Vec::new())).collect();
        before = plan(&before).after;
        before.nodes.extend((old + 1..=old + new).map(|node| (NodeId(node), node_in_zone(""))));
        let grown = plan(&before);
        let counts = grown.after.replica_counts();
        let came: usize = (old + 1..=old + new).map(|node| counts[&NodeId(node)]).sum();
        prop_assert_eq!(grown.moves.len(), came, "only the new nodes get replicas");
        prop_assert!(counts.values().max().unwrap() - counts.values().min().unwrap() <= 1);
    }
}

#[test]
fn leadership_is_balanced_through_intermediate_nodes() {
    // Node 1 leads three shards and shares none with node 3, which leads none.
    let before = cluster(&["", "", ""], &[&[1, 2], &[1, 2], &[1, 2], &[2, 3]]);
    let mut after = before;
    leaders::even_out_leaders(&mut after);
    let mut led: Vec<usize> = after.leader_counts().into_values().collect();
    led.sort_unstable();
    assert_eq!(led, [1, 1, 2]);
}

#[test]
fn a_cluster_of_one_that_grows_gets_three_replicas_of_everything() {
    let before = cluster(&["a", "b", "c"], &[&[1], &[1]]);
    let plan = plan(&before);
    assert!(plan.moves.iter().all(|change| change.from.is_none()), "nothing is taken off node 1: {:?}", plan.moves);
    assert_eq!(plan.after.replica_counts().values().copied().collect::<Vec<_>>(), [2, 2, 2]);
}

#[test]
fn replicas_and_leaders_follow_node_capacity() {
    let mut before = cluster(&[""; 4], &[[1, 2, 3].as_slice(); 10]);
    before.nodes.get_mut(&NodeId(4)).unwrap().capacity = 2;
    let after = plan(&before).after;
    assert_eq!(
        after.replica_counts().into_values().collect::<Vec<_>>(),
        [7, 7, 6, 10],
        "node 4 has a replica of every shard"
    );
    assert_eq!(after.leader_counts().into_values().collect::<Vec<_>>(), [2, 2, 2, 4]);
}

#[test]
fn replacement_leaders_are_the_nodes_that_lead_least() {
    let layout = cluster(&["", "", ""], &[&[1, 2, 3], &[1, 2, 3], &[2, 1, 3], &[1]]);
    let replacements = |layout: &ClusterLayout, led: &[u32]| -> Vec<(u32, Option<u64>)> {
        let led = led.iter().copied().map(ShardId).collect();
        let leaders = replacement_leaders(layout, NodeId(1), &led);
        leaders.into_iter().map(|(shard, node)| (shard.0, node.map(|node| node.0))).collect()
    };
    assert_eq!(replacements(&layout, &[]), [(0, Some(3)), (1, Some(2)), (3, None)], "no other node has shard 3");
    assert_eq!(replacements(&layout, &[2]), replacements(&layout, &[]), "node 2 gets shard 2 back anyhow");
    let layout = with_unreachable(layout, 2);
    assert_eq!(
        replacements(&layout, &[2]),
        [(0, Some(3)), (1, Some(3)), (2, Some(3)), (3, None)],
        "node 2 is unavailable"
    );
}

#[test]
fn an_unreachable_node_keeps_its_replicas_and_gets_no_more() {
    let before = with_unreachable(cluster(&[""; 4], &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2], &[1, 2]]), 4);
    let planned = plan(&before);
    assert_eq!(planned.moves, [ReplicaMove { shard: ShardId(3), from: None, to: NodeId(3) }]);
    let alone = with_unreachable(cluster(&["", ""], &[&[1], &[1]]), 2);
    assert!(plan(&alone).is_empty());
    let leader = with_unreachable(cluster(&["", "", ""], &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2]]), 3);
    let planned = plan(&leader);
    assert!(planned.moves.is_empty() && planned.leaders.iter().all(|(_, node)| *node != NodeId(3)), "{planned:?}");
    assert_eq!(planned.after.leader_counts()[&NodeId(3)], 0, "others lead meanwhile");
}

#[test]
fn successors_are_spread_evenly() {
    let shards: Vec<&[u64]> = [&[1, 2, 3][..], &[2, 3, 1], &[3, 1, 2]].repeat(4);
    let layout = cluster(&["", "", ""], &shards);
    let successors = successors(&layout);
    for failed_node in 1..=3 {
        let mut led = layout.leader_counts();
        for (shard, node) in layout
            .shards
            .iter()
            .filter(|(_, nodes)| nodes[0] == NodeId(failed_node))
            .map(|(shard, _)| (shard, successors[shard]))
        {
            assert_ne!(node, NodeId(failed_node), "{shard}");
            *led.entry(node).or_default() += 1;
        }
        led.remove(&NodeId(failed_node));
        assert_eq!(led.into_values().collect::<Vec<_>>(), [6, 6]);
    }
}

#[test]
fn a_replica_without_a_target_is_reported_as_stuck() {
    let mut before = cluster(&["", "", ""], &[&[1, 2, 3]]);
    before.nodes.get_mut(&NodeId(2)).unwrap().takes_replicas = false;
    assert_eq!(plan(&before).stuck, [(ShardId(0), NodeId(2))]);
}

#[test]
fn a_pinned_shard_is_led_by_its_node_whenever_possible() {
    let mut layout = cluster(&["", "", ""], &[&[1, 2, 3], &[1, 2, 3], &[1, 2, 3]]);
    layout.pinned = [ShardId(0), ShardId(1)].map(|shard| (shard, NodeId(1))).into();
    let leaders = plan(&layout).leaders;
    assert_eq!(leaders.iter().map(|(shard, _)| shard.0).collect::<Vec<_>>(), [2]);
    layout.nodes.get_mut(&NodeId(1)).unwrap().may_lead = false;
    let after = plan(&layout).after;
    assert_eq!(after.leader_counts()[&NodeId(1)], 0, "node 1 may no longer lead");
    layout.nodes.get_mut(&NodeId(1)).unwrap().may_lead = true;
    layout.shards = after.shards;
    assert_eq!(plan(&layout).after.leader_counts()[&NodeId(1)], 2, "but it is not forgotten");
    layout.pinned.clear();
    assert_eq!(plan(&layout).after.leader_counts()[&NodeId(1)], 1);
}

fn with_unreachable(mut layout: ClusterLayout, node: u64) -> ClusterLayout {
    layout.observed.unreachable.insert(NodeId(node));
    layout
}

#[test]
fn a_node_with_a_full_disk_gets_nothing() {
    let mut layout = cluster(&[""; 4], &[&[1, 2, 3], &[2, 3, 1], &[3, 1, 2], &[1, 2]]);
    assert!(plan(&layout).moves.iter().any(|change| change.to == NodeId(4)));
    layout.observed.statuses.insert(NodeId(4), NodeStatus::default());
    assert_eq!(plan(&layout).moves, [ReplicaMove { shard: ShardId(3), from: None, to: NodeId(3) }]);
}

#[test]
fn a_repair_fills_no_disk_beyond_90_percent() {
    for (used_percent, moves, stuck) in [(88, 1, 0), (89, 0, 1)] {
        let layout = with_reports(cluster(&[""; 4], &[&[1, 2, 3], &[4]]), &[2, used_percent], 100);
        let plan = plan_within(&layout.without(&[NodeId(1)].into()), PlanScope::Evacuation);
        assert_eq!((plan.moves.len(), plan.stuck.len()), (moves, stuck), "node 4 is {used_percent} % full");
    }
}

#[test]
fn a_move_wastes_a_zone_only_if_a_working_node_offers_one() {
    for (before, after, down, expected) in [
        (&[1, 2, 3][..], &[1, 4, 3][..], 0, true),
        (&[1, 2, 3], &[4, 2, 3], 0, false),
        (&[1, 2], &[1, 2, 4], 0, true),
        (&[1, 2], &[1, 2, 3], 0, false),
        (&[1, 2, 3], &[1, 2, 4], 3, false),
        (&[1, 4, 2], &[1, 4, 3], 0, false),
    ] {
        let layout = with_unreachable(cluster(&["a", "b", "c", "a"], &[before, after]), down);
        let wastes = layout.wastes_zone(&layout.shards[&ShardId(0)], &layout.shards[&ShardId(1)]);
        assert_eq!(wastes, expected, "from {before:?} to {after:?}, with node {down} down");
    }
}
