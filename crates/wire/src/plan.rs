//! Formats the statistics of a rebalancing plan for `baton cluster plan` and the console.

use crate::pb::admin::v1 as admin;

/// Returns `[before, after]` for a node's replicas, led shards, GiB of data, percentage of its disk, and load in
/// percent of a core.
pub fn figures(node: &admin::NodePlan) -> [[String; 2]; 5] {
    let bytes = [node.bytes, node.bytes_after];
    [
        [node.replicas, node.replicas_after].map(|count| count.to_string()),
        [node.leads, node.leads_after].map(|count| count.to_string()),
        bytes
            .map(|bytes| (bytes.saturating_mul(10) >> 29).div_ceil(2))
            .map(|tenths| format!("{}.{}", tenths / 10, tenths % 10)),
        bytes.map(|bytes| {
            bytes.saturating_mul(100).checked_div(node.disk_bytes).map_or("-".to_owned(), |percent| percent.to_string())
        }),
        [node.load, node.load_after].map(|micros| (micros / 10_000).to_string()),
    ]
}
