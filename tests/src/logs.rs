//! Reads the logs of nodes that run with `telemetry.json`, for state that the API does not show.

use baton_local_cluster::LocalCluster;
use serde_json::Value;

/// Returns the log entries of all nodes that have this message.
pub fn logged(cluster: &LocalCluster, message: &str) -> Vec<Value> {
    let logs: Vec<_> = cluster.nodes().iter().map(|node| std::fs::read_to_string(node.log()).unwrap()).collect();
    let lines = logs.iter().flat_map(|log| log.lines()).filter(|line| line.contains(message));
    // A node may be in the middle of writing its last line.
    lines.filter_map(|line| line.parse().ok()).collect()
}
