//! The rows of format 11 for lost nodes, applied plans, automatic splits and a rebuild of the system group.

use baton_model::ids::NodeId;
use baton_placement::balancer::BalancerSettings;
use baton_storage::records::rebuilds::{SystemRebuildRecord, system_rebuild, system_rebuild_write};
use baton_storage::records::{self, AppliedPlan, PlacementRecord};
use jiff::Timestamp;

use crate::golden::golden;
use crate::{samples, stored, text};

#[test]
fn lost_nodes_applied_plans_and_a_system_rebuild_match_golden_bytes() {
    let at = |second| Timestamp::from_second(second).unwrap();
    let placement = PlacementRecord {
        lost_since: [(NodeId(2), at(1)), (NodeId(300), at(2))].into(),
        applied_plans: vec![AppliedPlan { version: 1 << 39, after: 5, last: 7 }],
        ..samples::move_in_progress().0
    };
    let balancer =
        BalancerSettings { removal_grace_ms: Some(60_000), split_above_mib: Some(300), ..samples::admin_records().0 };
    let rebuild = SystemRebuildRecord {
        lost_nodes: vec![NodeId(2), NodeId(300)],
        system_complete_at: Some(at(3)),
        list_complete_at: Some(at(4)),
        is_released: true,
    };
    let rows =
        [records::placement_write(&placement), records::balancer_write(&balancer), system_rebuild_write(&rebuild)];
    let written: Vec<_> = rows.iter().map(text).collect();
    assert_eq!(written, golden("placement-2.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let read = stored(&directory, "placement-2.txt");
    assert_eq!(records::placement(read.as_ref()).unwrap(), placement);
    assert_eq!(records::balancer(read.as_ref()).unwrap(), balancer);
    assert_eq!(system_rebuild(read.as_ref()).unwrap(), Some(rebuild));
}
