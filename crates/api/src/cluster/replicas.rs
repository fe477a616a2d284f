//! Whether the replicas of a shard hold the same rows: each tells a checksum of its rows as they are right after the same entry of the log.

use std::time::Duration;

use baton_model::ids::ShardId;
use baton_ports::record_store::{KeyRange, RecordError, Records};
use baton_rpc::peer::checksum::{ReplicaChecksum, fetch_checksum};
use baton_storage::records::NodeRecord;
use baton_wire::pb::admin::v1 as pb;
use baton_worker::shards::ServedShard;
use futures::future::join_all;
use sha2::{Digest, Sha256};
use tokio::time::sleep;

use super::ClusterService;

/// How often an entry is chosen before replicas that do not come to it together are given up.
const TRIES_MAX: usize = 5;

/// How long a replica may take to come to the entry.
const REACH_MAX: Duration = Duration::from_secs(2);

/// Where entries keep coming, one is chosen that comes in about this time: everybody has heard of it by then.
const AHEAD: Duration = Duration::from_millis(200);

/// Rows of consensus have this first byte. They say who led last, too.
const OF_CONSENSUS: u8 = 0;

impl ClusterService {
    /// Compares this node's replica of a shard, which leads, with all others, and adds what it finds to a report.
    pub(super) async fn compare_replicas(&self, served: &ServedShard, report: &mut pb::CheckResponse) {
        let shard = served.shard;
        let mut others = self.others_with(shard);
        let mut ahead = 0;
        for _ in 0..TRIES_MAX {
            let index = applied(served) + ahead;
            let ask = async |node: NodeRecord| {
                let told = fetch_checksum(&self.forwarder.peers, &node.peer_address, shard, index).await;
                (node, told)
            };
            let (own, told) = tokio::join!(checksum_here(served, index), join_all(others.drain(..).map(ask)));
            for (node, told) in told {
                match (own, told) {
                    (Some(own), Ok(Some(its))) if own == its => report.equal_replicas += 1,
                    (Some(_), Ok(Some(_))) => report.violations.push(differing(shard, &node)),
                    (_, Ok(_)) => others.push(node),
                    (_, Err(error)) => {
                        tracing::debug!(%shard, %error, "skipped the comparison of a replica");
                        report.uncompared_replicas += 1;
                    }
                }
            }
            if others.is_empty() {
                return;
            }
            let before = applied(served);
            sleep(AHEAD).await;
            ahead = applied(served).saturating_sub(before);
        }
        report.uncompared_replicas += others.len() as u64;
    }

    /// The other nodes that have a replica of a shard.
    fn others_with(&self, shard: ShardId) -> Vec<NodeRecord> {
        let topology = self.system.topology();
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let others = placed.filter(|placed| placed.node != self.system.node());
        others.filter_map(|placed| topology.nodes.get(&placed.node).cloned()).collect()
    }
}

/// The checksum of the rows here, right after the entry at `index`. `None` if they have changed since, or cannot be read.
pub(crate) async fn checksum_here(served: &ServedShard, index: u64) -> Option<ReplicaChecksum> {
    let checksum = served.group.scan_at(index, REACH_MAX, checksum_of).await;
    checksum.unwrap_or_else(|error| {
        tracing::debug!(shard = %served.shard, %error, "failed to compare the data of a replica");
        None
    })
}

fn applied(served: &ServedShard) -> u64 {
    served.group.applied().borrow().unwrap_or_default()
}

fn differing(shard: ShardId, node: &NodeRecord) -> pb::Violation {
    let what = format!("the data of the replica on node {} differs from the leader's", node.node);
    pb::Violation { shard: shard.0, customer_id: String::new(), what }
}

/// Over all rows of the group's own.
fn checksum_of(records: &dyn Records) -> Result<ReplicaChecksum, RecordError> {
    let mut sum = Sha256::new();
    for row in records.range(KeyRange::all().after(vec![OF_CONSENSUS, u8::MAX])) {
        let row = row?;
        for part in [&row.key, &row.value] {
            sum.update((part.len() as u64).to_be_bytes());
            sum.update(part);
        }
    }
    Ok(sum.finalize().into())
}

#[cfg(test)]
mod tests {
    use baton_ports::record_store::KeyspaceName;
    use baton_shard_protocol::entry::RowWrite;
    use baton_storage::engine::StorageEngine;
    use bytes::Bytes;

    use super::*;

    fn check(one: &[(&'static [u8], &'static str)], other: &[(&'static [u8], &'static str)], are_equal: bool) {
        let folder = tempfile::tempdir().unwrap();
        let store = StorageEngine::Sled.open(folder.path(), 1 << 20).unwrap();
        let sum = |name: &str, rows: &[(&'static [u8], &'static str)]| {
            let keyspace = store.open(&KeyspaceName::new(name).unwrap()).unwrap();
            let row = |(key, value): &(&'static [u8], &'static str)| RowWrite {
                key: Bytes::from_static(key),
                value: Some(Bytes::from_static(value.as_bytes())),
            };
            keyspace.write(&rows.iter().map(row).collect::<Vec<_>>()).unwrap();
            checksum_of(&*keyspace).unwrap()
        };
        assert_eq!(sum("one", one) == sum("other", other), are_equal, "{one:?} {other:?}");
    }

    #[test]
    fn only_equal_rows_have_equal_checksums_and_those_of_consensus_do_not_count() {
        check(&[(b"a", "1"), (b"b", "2")], &[(b"a", "1"), (b"b", "2")], true);
        check(&[(b"a", "1"), (b"\0\x02", "7")], &[(b"a", "1"), (b"\0\x02", "8")], true);
        check(&[(b"a", "1"), (b"b", "2")], &[(b"a", "1")], false);
        check(&[(b"a", "1")], &[(b"a", "2")], false);
        check(&[(b"a", "12")], &[(b"a1", "2")], false);
    }
}
