//! Tests how long a node must be silent before it is lost.

use super::*;
use crate::plan::tests::cluster;

#[test]
fn the_wait_is_longer_for_a_whole_zone_and_in_maintenance() {
    // Nodes 1 and 2 share a zone. Node 1 is active, in maintenance or decommissioned, and the delay is five minutes.
    for (duty, silent_minutes, expected) in [
        ("active", [4, 0, 0], &[][..]),
        ("active", [5, 0, 0], &[1]),
        ("active", [19, 19, 0], &[]),
        ("active", [19, 1, 0], &[]),
        ("active", [20, 19, 0], &[1]),
        ("active", [0, 0, 19], &[]),
        ("active", [0, 0, 20], &[3]),
        ("maintenance", [59, 0, 0], &[]),
        ("maintenance", [60, 0, 0], &[1]),
        ("maintenance", [59, 20, 0], &[2]),
        ("decommissioned", [600, 0, 0], &[]),
    ] {
        let mut layout = cluster(&["a", "a", "b"], &[]);
        let first = layout.nodes.get_mut(&NodeId(1)).unwrap();
        first.may_lead = duty == "active";
        first.takes_replicas = duty != "decommissioned";
        let silence = (1..).map(NodeId).zip(silent_minutes.map(Duration::from_mins)).collect();
        let lost: Vec<_> = lost_nodes(&layout, &silence, Duration::from_mins(5)).iter().map(|node| node.0).collect();
        assert_eq!(lost, expected, "{duty}, {silent_minutes:?}");
    }
}

#[test]
fn a_host_that_is_one_of_many_zones_is_lost_after_one_delay() {
    for (zones, is_lost) in [(&["a", "b", "c"][..], false), (&["a", "b", "c", "d"], true)] {
        let patience = Duration::from_mins(5);
        let lost = lost_nodes(&cluster(zones, &[]), &[(NodeId(1), patience)].into(), patience);
        assert_eq!(lost.contains(&NodeId(1)), is_lost, "{zones:?}");
    }
}
