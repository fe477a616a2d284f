//! `baton cluster status`

use baton_model::number::format_duration;
use baton_wire::json;
use baton_wire::pb::admin::v1 as admin;
use indicatif::HumanBytes;

use super::balancer::format_pause;
use crate::display::format_time;
use crate::{CliError, ClusterConnection, CommandOutput, table};

pub(super) async fn run(connection: &ClusterConnection) -> Result<CommandOutput, CliError> {
    let cluster = super::fetch_cluster(connection).await?;
    Ok(CommandOutput::new(json::from_pb(&cluster), text(&cluster)))
}

fn text(cluster: &admin::Cluster) -> String {
    let paused = cluster.balancer.as_ref().and_then(|balancer| balancer.paused.as_ref());
    let admin::Cluster { id, definitions_version, format, controller, .. } = cluster;
    let controller =
        if *controller == 0 { "no controller".to_owned() } else { format!("controller node {controller}") };
    let heading = format!("cluster {id}, {controller}, documents version {definitions_version}, data format {format}");
    let held = cluster.kill_switches.iter().map(baton_wire::kill_switch::describe);
    let lines: Vec<String> = [heading].into_iter().chain(paused.map(format_pause)).chain(held).collect();
    format!(
        "{}\n\n{}\n\n{}",
        lines.join("\n"),
        table(
            ["NODE", "ADDRESS", "ZONE", "VERSION", "UPTIME", "FREE DISK", "LAG", "VOTER", "STATE"],
            cluster.nodes.iter().map(node)
        ),
        shards(&cluster.shards),
    )
}

fn node(node: &admin::Node) -> [String; 9] {
    let state = if node.ready { "ready".to_owned() } else { node.obstacles.join("; ") };
    let state = match node.away_since_time {
        Some(since) => format!("down since {}: {state}", format_time(Some(since))),
        None => state,
    };
    let state = if node.duty.is_empty() { state } else { format!("{state}; {}", node.duty) };
    let state = match node.removal_time {
        Some(time) => {
            format!("{state}; lost, and will be removed after {} if it has no replicas", format_time(Some(time)))
        }
        None => state,
    };
    let voter = if node.voter { "yes" } else { "no" }.to_owned();
    // An unreachable node reports neither version nor uptime.
    let is_reported = !node.version.is_empty();
    let uptime = if is_reported { format_duration(node.uptime_seconds) } else { String::new() };
    let disk = match node.disk_size_bytes {
        0 => String::new(),
        size => format!("{} of {}", HumanBytes(node.disk_free_bytes), HumanBytes(size)),
    };
    let [zone, version, uptime, disk] = [node.zone.clone(), node.version.clone(), uptime, disk].map(or_dash);
    [node.id.to_string(), node.address.clone(), zone, version, uptime, disk, node.lag_entries.to_string(), voter, state]
}

fn shards(shards: &[admin::Shard]) -> String {
    if shards.is_empty() {
        return "no shards yet: they are created once all initial nodes have joined".to_owned();
    }
    let heading = ["SHARD", "LEADER", "REPLICAS", "EPOCH/BATCH", "DOCUMENTS", "LAG", "IN-MEMORY", "OUTBOX"];
    table(heading, shards.iter().map(shard))
}

fn shard(shard: &admin::Shard) -> [String; 8] {
    let leader = if shard.leader == 0 { "none".to_owned() } else { shard.leader.to_string() };
    let leader = if shard.pinned { format!("{leader}, pinned") } else { leader };
    let replicas: Vec<_> = shard.replicas.iter().map(u64::to_string).collect();
    let position = format!("{}/{}", shard.epoch, shard.seq);
    let numbers = [shard.definitions_version, shard.apply_lag, shard.active_customers, shard.outbox];
    let [version, lag, customers, outbox] = numbers.map(|number| number.to_string());
    [shard.id.to_string(), leader, or_dash(replicas.join(" ")), position, version, lag, customers, outbox]
}

pub(super) fn or_dash(text: String) -> String {
    if text.is_empty() { "-".to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use baton_wire::pb::google;

    use super::*;

    fn cluster() -> admin::Cluster {
        let node = |id, zone: &str, obstacles: &[&str]| admin::Node {
            id,
            address: format!("node-{id}:7400"),
            ready: obstacles.is_empty(),
            obstacles: obstacles.iter().map(|&obstacle| obstacle.to_owned()).collect(),
            zone: zone.to_owned(),
            duty: if id == 1 { "maintenance by ada: new disk".to_owned() } else { String::new() },
            capacity: 1,
            voter: id == 1,
            ..Default::default()
        };
        let first = admin::Node {
            version: "0.1.0".to_owned(),
            uptime_seconds: 273_600,
            disk_free_bytes: 23 << 30,
            disk_size_bytes: 100 << 30,
            ..node(1, "a", &[])
        };
        let second = admin::Node {
            lag_entries: 1_234,
            away_since_time: Some(google::Timestamp { seconds: 60, nanos: 0 }),
            ..node(2, "", &["unreachable from node 1: refused"])
        };
        let shard = |id, leader| admin::Shard {
            first_slot: 0,
            hot_customer_id: String::new(),
            slot_count: 0,
            id,
            leader,
            epoch: 5,
            seq: 70,
            definitions_version: 3,
            apply_lag: 1,
            active_customers: 20,
            outbox: 4,
            replicas: vec![1, 2],
            pinned: false,
            majority_lost: false,
            rebuild: None,
            bytes: 1 << 20,
            catching_up: false,
        };
        admin::Cluster {
            archive: None,
            restore_source: None,
            restore_wait: 0,
            archive_location: String::new(),
            lineage: String::new(),
            successor: String::new(),
            awaits_archive: false,
            majority_lost: false,
            system_rebuild: None,
            scrub: None,
            closed: false,
            id: "ba70".repeat(8),
            nodes: vec![first, second],
            shards: vec![shard(0, 1), shard(1, 0)],
            definitions_version: 3,
            balancer: None,
            kill_switches: Vec::new(),
            catch_up: None,
            format: 2,
            controller: 1,
        }
    }

    #[test]
    fn nodes_and_shards_are_tables() {
        let words: Vec<Vec<String>> =
            text(&cluster()).lines().map(|line| line.split_whitespace().map(str::to_owned).collect()).collect();
        let check = |line: usize, expected: &str| assert_eq!(words[line].join(" "), expected);
        check(0, "cluster ba70ba70ba70ba70ba70ba70ba70ba70, controller node 1, documents version 3, data format 2");
        check(2, "NODE ADDRESS ZONE VERSION UPTIME FREE DISK LAG VOTER STATE");
        check(3, "1 node-1:7400 a 0.1.0 3d 4h 23.00 GiB of 100.00 GiB 0 yes ready; maintenance by ada: new disk");
        check(4, "2 node-2:7400 - - - - 1234 no down since 1970-01-01T00:01:00Z: unreachable from node 1: refused");
        check(6, "SHARD LEADER REPLICAS EPOCH/BATCH DOCUMENTS LAG IN-MEMORY OUTBOX");
        check(7, "0 1 1 2 5/70 3 1 20 4");
        check(8, "1 none 1 2 5/70 3 1 20 4");
    }

    #[test]
    fn a_cluster_that_waits_for_nodes_says_so() {
        let waiting = admin::Cluster { shards: Vec::new(), ..cluster() };
        assert!(text(&waiting).ends_with("once all initial nodes have joined"), "{}", text(&waiting));
    }
}
