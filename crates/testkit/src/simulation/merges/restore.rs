//! Restores the two shards from different moments of a run, as an archive has them, and lets them work off their
//! requests.

use std::collections::BTreeSet;

use baton_customer::{CommandResponse, HistoryInput};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{erasures, merges};
use jiff::Timestamp;

use super::cluster::{MergeCluster, MergeDisruption};
use super::node::MergeNode;
use super::oracle::MergeOracle;
use super::shard::{ProtocolStep, SimBatch, shard_of};
use super::{RunPlan, STEPS_MAX};

/// Restores each shard from its batches in `log` before its index in `ends`, and returns the violations. Without
/// `repairs`, only the rows are restored.
pub(super) fn restore(log: &[(i64, SimBatch)], ends: [usize; 2], repairs: bool) -> Vec<String> {
    let archived = &log[..ends[0].max(ends[1])];
    let mut cluster =
        MergeCluster::new(&RunPlan { seed: 0, actions: Vec::new(), disruption: MergeDisruption::None, fault: None });
    for (index, (millis, batch)) in archived.iter().enumerate() {
        cluster.now = *millis;
        if index < ends[shard_of(&batch.customer)] {
            cluster.shard(&batch.customer).rows.write(&batch.writes);
        }
    }
    if repairs {
        repair(&mut cluster, archived, ends);
    }
    for shard in &mut cluster.shards {
        shard.leader.epoch = u64::from(u32::MAX);
        shard.elect();
    }
    let node = MergeNode::new(cluster);
    (0..2).for_each(|shard_index| node.start_jobs(shard_index));
    (0..STEPS_MAX).all(|_| node.step());
    let cluster = &mut *node.cluster();
    cluster.tasks.clear();

    let mut oracle = MergeOracle::default();
    for (_, SimBatch { customer, decision, .. }) in &log[..ends[0].min(ends[1])] {
        for row in decision.iter().flat_map(|decision| &decision.history) {
            if let HistoryInput::Event { event, .. } = &row.input {
                oracle.acknowledged.insert(event.message_id.clone(), (customer.clone(), event.name.clone()));
            }
        }
    }
    let ids: BTreeSet<_> = log.iter().map(|(_, batch)| &batch.customer).collect();
    for id in &ids {
        oracle.load(id, &cluster.shard(id).rows);
    }
    oracle.check_end(&cluster.shards);
    // This oracle has seen no permits, so it cannot check deliveries.
    oracle.violations.retain(|violation| !violation.ends_with("were delivered"));
    for id in ids {
        for alias in cluster.shard(id).customer(id).sections().identity.aliases.clone() {
            if cluster.shard(&alias.secondary).customer(&alias.secondary).sections().identity.seal.is_none() {
                oracle.violations.push(format!("{} was absorbed by {id}, and is no alias", alias.secondary));
            }
        }
    }
    oracle.violations
}

/// What `management/src/backups` adds to the rows: requests for half-archived merges, and the erasures that the
/// suppression list has.
fn repair(cluster: &mut MergeCluster, archived: &[(i64, SimBatch)], ends: [usize; 2]) {
    let rows = cluster.shards.iter().flat_map(|shard| shard.rows.range(KeyRange::all())).map(Result::unwrap);
    let rows: Vec<_> = rows.map(|row| RowWrite { key: row.key, value: Some(row.value) }).collect();
    for request in merges::repairs_after_restore(&rows, Timestamp::MIN).unwrap() {
        cluster.shard(&request.customer).rows.write(&[merges::request_write(&request)]);
    }
    for (index, (_, SimBatch { customer, decision, .. })) in archived.iter().enumerate() {
        // A tombstone is copied when its erasure ends, and before an alias is erased.
        let is_alias = |id| decision.iter().flat_map(|decision| &decision.requests).any(|request| request.other == id);
        let is_copied = archived[index..].iter().any(|(_, later)| match later.step {
            Some(ProtocolStep::EndErasure) => later.customer == *customer,
            Some(ProtocolStep::RecordErasure) => is_alias(later.customer.clone()),
            _ => false,
        });
        if let Some(CommandResponse::Erased(tombstone)) = decision.as_ref().map(|decision| &decision.response)
            && is_copied
            && index >= ends[shard_of(customer)]
        {
            cluster.shard(customer).rows.write(&[erasures::pending_write(customer, tombstone)]);
        }
    }
}
