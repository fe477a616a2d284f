//! Reads the disks of stopped nodes, and checks that all replicas of a shard have the same rows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use baton_local_cluster::LocalNode;
use baton_ports::record_store::{KeyRange, KeyspaceName};
use baton_storage::engine::StorageEngine;
use bytes::Bytes;

/// The lowest record kind of customers, timers and sends (`storage/src/records/kinds.rs`). Lower kinds track a
/// replica's progress, which depends on which node led last.
const KIND_MIN: u8 = 0x10;

/// The counts of event names. A leader may store them while other nodes have already stopped, so only the cluster's own
/// check compares them, at one position of the log.
const EVENT_NAMES: u8 = 0x60;

/// Plenty for what a test writes.
const CACHE_BYTES: u64 = 8 << 20;

/// Replicas per shard. An extra one would be data that was not cleaned up.
const REPLICAS: usize = 3;

/// Differing rows that are shown.
const SHOWN_MAX: usize = 5;

type Rows = BTreeMap<Bytes, Bytes>;

/// The summary of a successful comparison.
#[derive(Debug)]
pub(crate) struct ReplicaComparison {
    /// The number of rows, counting one replica of each group.
    rows: usize,
    /// How many snapshots each node installed, by its number.
    pub(crate) snapshots: BTreeMap<usize, u64>,
}

impl ReplicaComparison {
    /// Compares all replicas of all shards, on the nodes that have a disk.
    pub(crate) fn compare(nodes: &[LocalNode], shards: u32) -> Self {
        let nodes: Vec<&LocalNode> = nodes.iter().filter(|node| node.home().join("data").exists()).collect();
        let disks: Vec<DiskContents> = nodes.iter().copied().map(DiskContents::read).collect();
        let groups: BTreeSet<&String> = disks.iter().flat_map(|disk| disk.groups.keys()).collect();
        assert_eq!(groups.len(), shards as usize + 1, "the shards and the suppression list: {groups:?}");
        let mut rows = 0;
        for group in groups {
            let holders =
                nodes.iter().zip(&disks).filter_map(|(node, disk)| Some((node.number(), disk.groups.get(group)?)));
            let holders: Vec<(usize, &Rows)> = holders.collect();
            let (first, others) = holders.split_first().unwrap();
            let nodes: Vec<_> = holders.iter().map(|(node, _)| node).collect();
            // The list is on every node, and stays on the disk of one that was removed.
            assert!(
                nodes.len() == REPLICAS || (is_suppression_list(group) && nodes.len() > REPLICAS),
                "{group} is on {nodes:?}"
            );
            for (node, other) in others {
                let differing = differing(first.1, other);
                assert!(differing.is_empty(), "{group}: nodes {} and {node} differ in {differing:?}", first.0);
            }
            rows += first.1.len();
        }
        assert!(rows > 0, "nothing was written");
        Self {
            rows,
            snapshots: nodes.iter().map(|node| node.number()).zip(disks.iter().map(|disk| disk.snapshots)).collect(),
        }
    }
}

impl fmt::Display for ReplicaComparison {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} rows are the same on all nodes; snapshots that each installed: {:?}", self.rows, self.snapshots)
    }
}

/// Whether the group is that of the suppression list.
fn is_suppression_list(group: &str) -> bool {
    group.ends_with(&u32::MAX.to_string())
}

/// Returns the first few keys that are missing on one side or have different values.
fn differing<'r>(one: &'r Rows, other: &'r Rows) -> Vec<&'r Bytes> {
    let changed = one.iter().filter(|(key, value)| other.get(*key) != Some(value)).map(|(key, _)| key);
    let more = other.keys().filter(|key| !one.contains_key(*key));
    changed.chain(more).take(SHOWN_MAX).collect()
}

/// One disk.
struct DiskContents {
    groups: BTreeMap<String, Rows>,
    snapshots: u64,
}

impl DiskContents {
    fn read(node: &LocalNode) -> Self {
        let store = StorageEngine::Fjall.open(&node.home().join("data/customers"), CACHE_BYTES).unwrap();
        // A replica's rows are in the keyspace of its newest generation; every snapshot begins the next one.
        let mut newest: BTreeMap<String, (u64, KeyspaceName)> = BTreeMap::new();
        for name in store.names().unwrap() {
            let text = name.to_string();
            let Some((replica, generation)) = text.split_once(".generation-") else { continue };
            let group = replica.split_once('.').unwrap().0.to_owned();
            let generation: u64 = generation.parse().unwrap();
            if newest.get(&group).is_none_or(|(other, _)| *other < generation) {
                newest.insert(group, (generation, name));
            }
        }
        let snapshots = newest
            .iter()
            .filter(|(group, _)| !is_suppression_list(group))
            .map(|(_, (generation, _))| generation - 1)
            .sum();
        let rows = |(_, name): (u64, KeyspaceName)| -> Rows {
            let rows = store.open(&name).unwrap().range(KeyRange::all());
            rows.map(|row| row.map(|row| (row.key, row.value)).unwrap())
                .filter(|(key, _)| key[0] >= KIND_MIN && key[0] != EVENT_NAMES)
                .collect()
        };
        Self { groups: newest.into_iter().map(|(group, name)| (group, rows(name))).collect(), snapshots }
    }
}

#[cfg(test)]
mod tests {
    //! Tests the comparison on two small sets of rows.

    use super::*;

    fn check(one: &[(&'static str, &'static str)], other: &[(&'static str, &'static str)], expected: &[&str]) {
        let rows = |rows: &[(&'static str, &'static str)]| -> Rows {
            rows.iter().map(|(key, value)| (Bytes::from(*key), Bytes::from(*value))).collect()
        };
        assert_eq!(differing(&rows(one), &rows(other)), expected);
    }

    #[test]
    fn missing_extra_and_changed_rows_are_detected() {
        check(&[("a", "1"), ("b", "2")], &[("a", "1"), ("b", "2")], &[]);
        check(&[("a", "1"), ("b", "2")], &[("a", "1")], &["b"]);
        check(&[("a", "1")], &[("a", "1"), ("c", "3")], &["c"]);
        check(&[("a", "1"), ("b", "2")], &[("a", "1"), ("b", "3")], &["b"]);
    }
}
