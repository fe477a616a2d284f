//! Checks that every shard has a leader, before an operation that needs all shards.

use std::time::Duration;

use baton_model::plural::{agreeing, counted};
use baton_wire::pb::admin::v1 as admin;

use super::fetch_cluster;
use crate::verbs::polling::poll_until;
use crate::{CliError, CliExit, ClusterConnection};

/// An election takes a second or two, so a shard that is leaderless for longer lacks a quorum.
const ELECTION_MAX: Duration = Duration::from_secs(3);

/// How often the cluster's status is fetched while waiting.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits briefly for every shard to have a leader, and returns the cluster's status. Fails if a shard has none and a
/// node is unreachable.
pub(crate) async fn wait_for_leaders(connection: &ClusterConnection, advice: &str) -> Result<admin::Cluster, CliError> {
    let has_leaders = |cluster: &admin::Cluster| cluster.shards.iter().all(|shard| shard.leader != 0);
    let cluster = poll_until(ELECTION_MAX, POLL_INTERVAL, || fetch_cluster(connection), has_leaders).await?;
    // Shards that were restored without their documents are not active, but can be read. A reachable node reports its
    // version.
    let all_reachable = cluster.nodes.iter().all(|node| !node.version.is_empty());
    if has_leaders(&cluster) || all_reachable { Ok(cluster) } else { Err(no_quorum_error(&cluster, advice)) }
}

fn no_quorum_error(cluster: &admin::Cluster, advice: &str) -> CliError {
    let leaderless = cluster.shards.iter().filter(|shard| shard.leader == 0).count();
    let shards = counted(cluster.shards.len(), "shard");
    let have = agreeing(leaderless, "has", "have");
    let message = format!("{leaderless} of {shards} {have} no leader and cannot be read");
    let unready = cluster.nodes.iter().filter(|node| !node.ready);
    let details = unready.map(|node| format!("node {}: {}", node.id, node.obstacles.join("; "))).collect();
    CliError { details, ..CliError::new(CliExit::Unavailable, message, advice) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_names_the_unreachable_nodes() {
        let node = |id, obstacle: &str| admin::Node {
            id,
            ready: obstacle.is_empty(),
            obstacles: vec![obstacle.to_owned()],
            ..Default::default()
        };
        let shard = |id, leader| admin::Shard { id, leader, ..Default::default() };
        let cluster = admin::Cluster {
            nodes: vec![node(1, ""), node(2, "unreachable")],
            shards: vec![shard(0, 0), shard(1, 1)],
            ..Default::default()
        };
        let error = no_quorum_error(&cluster, "bring it back").to_string();
        let expected =
            "error: 1 of 2 shards has no leader and cannot be read\n  node 2: unreachable\ntry: bring it back";
        assert_eq!(error, expected);
    }
}
