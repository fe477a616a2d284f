//! Decides when a silent node counts as lost, so that its replicas are recreated on other nodes.
//!
//! The wait is a multiple of the balancer's delay, its *patience*. It is longer where a node is likely to return, or
//! where a repair would be costly.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_model::ids::NodeId;

use crate::layout::ClusterLayout;
use crate::plan::REPLICAS;

/// A node that is silent for this long may be failing.
pub const SILENCE_MAX: Duration = Duration::from_secs(5);

/// An outage of a whole zone usually ends, and its repair would fill the disks of the other zones.
const ZONE_FACTOR: u32 = 4;

/// A node in maintenance is expected back, but may die meanwhile.
pub const MAINTENANCE_FACTOR: u32 = 12;

/// Returns the lost nodes. `silence` is the time since each node last responded. A decommissioned node is never lost,
/// because it has already given up its replicas.
pub fn lost_nodes(
    layout: &ClusterLayout,
    silence: &BTreeMap<NodeId, Duration>,
    patience: Duration,
) -> BTreeSet<NodeId> {
    let silence_of = |node: &NodeId| silence.get(node).copied().unwrap_or_default();
    let responding = layout.eligible_nodes().filter(|node| silence_of(node) < SILENCE_MAX.min(patience));
    let live_zones: BTreeSet<&str> = responding.filter_map(|node| layout.zone(node)).collect();
    // Where each host is its own zone, a repair costs no more than that of any other node.
    let is_one_of_many_zones = |zone: &str| {
        live_zones.len() >= REPLICAS
            && layout.eligible_nodes().filter(|node| layout.zone(*node) == Some(zone)).count() == 1
    };
    let is_lost = |node: &NodeId| {
        let spec = &layout.nodes[node];
        let factor = if !spec.may_lead {
            MAINTENANCE_FACTOR
        } else if live_zones.contains(spec.zone.as_str()) || is_one_of_many_zones(&spec.zone) {
            1
        } else {
            ZONE_FACTOR
        };
        silence_of(node) >= factor * patience
    };
    layout.eligible_nodes().filter(is_lost).collect()
}

#[cfg(test)]
mod tests;
