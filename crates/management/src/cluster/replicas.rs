//! Checks that all replicas of a shard have the same rows. Each computes a checksum right after applying the same log
//! entry.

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

/// How many log entries are tried before a replica is reported as not compared.
const TRIES_MAX: usize = 5;

/// How long a replica may take to apply the chosen entry.
const APPLY_WAIT_MAX: Duration = Duration::from_secs(2);

/// On a busy shard, the chosen entry is about this far in the future, so that the request reaches every replica before
/// the entry does.
const LOOKAHEAD: Duration = Duration::from_millis(200);

/// The first key byte of the consensus layer's rows. They include the last leader, and are left out of the checksum.
const CONSENSUS_ROW_PREFIX: u8 = 0;

impl ClusterService {
    /// Compares the leader's replica on this node with all others, and adds the results to `report`.
    pub(super) async fn compare_replicas(&self, served: &ServedShard, report: &mut pb::CheckResponse) {
        let shard = served.shard;
        let mut others = self.other_replica_nodes(shard);
        let mut ahead = 0;
        for _ in 0..TRIES_MAX {
            let index = applied_index(served) + ahead;
            let ask = async |node: NodeRecord| {
                let remote = fetch_checksum(&self.forwarder.peers, &node.peer_address, shard, index).await;
                (node, remote)
            };
            let (own, remote) = tokio::join!(checksum_here(served, index), join_all(others.drain(..).map(ask)));
            for (node, remote) in remote {
                match (own, remote) {
                    (Some(own), Ok(Some(its))) if own == its => report.equal_replicas += 1,
                    (Some(_), Ok(Some(_))) => report.violations.push(mismatch_violation(shard, &node)),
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
            let before = applied_index(served);
            sleep(LOOKAHEAD).await;
            ahead = applied_index(served).saturating_sub(before);
        }
        report.uncompared_replicas += others.len() as u64;
    }

    /// The other nodes that have a replica of a shard.
    fn other_replica_nodes(&self, shard: ShardId) -> Vec<NodeRecord> {
        let topology = self.system.topology();
        let placed = topology.shards.get(&shard).into_iter().flat_map(|record| &record.replicas);
        let others = placed.filter(|placed| placed.node != self.system.node());
        others.filter_map(|placed| topology.nodes.get(&placed.node).cloned()).collect()
    }
}

/// The checksum of the rows here, right after the entry at `index`. `None` if they have changed since, or cannot be
/// read.
pub(crate) async fn checksum_here(served: &ServedShard, index: u64) -> Option<ReplicaChecksum> {
    let checksum = served.group.scan_at(index, APPLY_WAIT_MAX, checksum_of).await;
    checksum.unwrap_or_else(|error| {
        tracing::debug!(shard = %served.shard, %error, "failed to compare the data of a replica");
        None
    })
}

fn applied_index(served: &ServedShard) -> u64 {
    served.group.applied().borrow().unwrap_or_default()
}

fn mismatch_violation(shard: ShardId, node: &NodeRecord) -> pb::Violation {
    let what = format!("the data of the replica on node {} differs from the leader's", node.node);
    pb::Violation { shard: shard.0, customer_id: String::new(), what }
}

/// Computes a checksum of all rows except those of the consensus layer.
pub fn checksum_of(records: &dyn Records) -> Result<ReplicaChecksum, RecordError> {
    let mut sum = Sha256::new();
    for row in records.range(KeyRange::all().after(vec![CONSENSUS_ROW_PREFIX, u8::MAX])) {
        let row = row?;
        for part in [&row.key, &row.value] {
            sum.update((part.len() as u64).to_be_bytes());
            sum.update(part);
        }
    }
    Ok(sum.finalize().into())
}
