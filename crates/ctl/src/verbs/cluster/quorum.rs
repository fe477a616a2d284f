//! Whether every shard has a leader, before something is begun that needs all of them.

use std::time::Duration;

use baton_model::plural::{agreeing, counted};
use baton_wire::pb::admin::v1 as admin;
use tokio::time::{Instant, sleep};

use super::view;
use crate::{Connection, Exit, Failure};

/// An election takes a second or two: who has no leader for longer lacks a quorum.
const ELECTION_MAX: Duration = Duration::from_secs(3);

/// How often the cluster is looked at meanwhile.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The cluster, if each of its shards has a leader or gets one soon.
pub(crate) async fn everywhere(connection: &Connection, advice: &str) -> Result<admin::Cluster, Failure> {
    let until = Instant::now() + ELECTION_MAX;
    loop {
        let cluster = view(connection).await?;
        if cluster.shards.iter().all(|shard| shard.leader != 0) {
            return Ok(cluster);
        }
        if Instant::now() >= until {
            // Shards that were restored without their documents decide nothing, and can be read. Whoever answers says its version.
            let all_answer = cluster.nodes.iter().all(|node| !node.version.is_empty());
            return if all_answer { Ok(cluster) } else { Err(missing(&cluster, advice)) };
        }
        sleep(LOOK_EVERY).await;
    }
}

fn missing(cluster: &admin::Cluster, advice: &str) -> Failure {
    let leaderless = cluster.shards.iter().filter(|shard| shard.leader == 0).count();
    let shards = counted(cluster.shards.len(), "shard");
    let have = agreeing(leaderless, "has", "have");
    let message = format!("{leaderless} of {shards} {have} no leader and cannot be read");
    let unready = cluster.nodes.iter().filter(|node| !node.ready);
    let details = unready.map(|node| format!("node {}: {}", node.id, node.obstacles.join("; "))).collect();
    Failure { details, ..Failure::new(Exit::Unavailable, message, advice) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_missing_is_named() {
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
        let said = missing(&cluster, "bring it back").to_string();
        let expected =
            "error: 1 of 2 shards has no leader and cannot be read\n  node 2: unreachable\ntry: bring it back";
        assert_eq!(said, expected);
    }
}
