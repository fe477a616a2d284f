//! Keeps the receipt of an erasure true although a sync needs the customer's key until the provider has removed it.
//!
//! The receipt is withheld while the customer is a holder of some list. Before a holder is deleted, their erasure is
//! queued for another scrub, which removes the key from the disks.

use std::collections::BTreeMap;

use baton_model::erasure::{ErasureId, Tombstone};
use baton_model::ids::ShardId;
use baton_model::sync::MemberResponse;
use baton_ports::errors::QueryError;
use baton_ports::record_store::Records;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::syncs::{self as rows, SyncedListRecord, holders};
use baton_storage::records::{ReadRowError, erasures, receipts};
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::peer::v1::{self as peer};
use baton_wire::pb::v1 as pb;
use jiff::Timestamp;
use tonic::Request;

use super::SyncRunner;

/// The lists that still have a key of an erased customer. `records` are those of the suppression list.
pub fn outstanding_removals(
    records: &dyn Records,
    tombstone: &Tombstone,
) -> Result<Vec<pb::OutstandingRemoval>, ReadRowError> {
    let mut outstanding = Vec::new();
    for SyncedListRecord { target, sync, .. } in rows::lists(records)? {
        let Some(holder) = holders::holder(records, &target, tombstone.id)? else { continue };
        let has_returned =
            tombstone.allowed.is_some() && (holder.since > tombstone.erased_at || holder.former_keys.is_empty());
        if has_returned {
            continue;
        }
        let mut reason = None;
        let mut is_accepted = true;
        for key in holder.all_keys() {
            if let Some(sent) = rows::member(records, &target, key)? {
                is_accepted &= sent.state.is_none() && sent.response == MemberResponse::Accepted;
                reason = reason.or(rows::refusal(records, &target, key)?.filter(|_| sent.state.is_none()));
            }
        }
        let state = if reason.is_some() {
            "refused"
        } else if is_accepted {
            "settling"
        } else {
            "pending"
        };
        outstanding.push(pb::OutstandingRemoval {
            sync: sync.to_string(),
            provider: target.provider,
            list: target.list,
            state: state.to_owned(),
            reason: reason.unwrap_or_default(),
        });
    }
    Ok(outstanding)
}

impl SyncRunner {
    /// Has the next scrub cover the erasures of these holders, if they were erased after the given times.
    pub(super) async fn requeue(&self, holders: Vec<(ErasureId, Timestamp)>) -> Result<(), String> {
        let topology = self.system.topology();
        let mut requests = BTreeMap::<ShardId, peer::ErasureRequeue>::new();
        for (id, since) in holders {
            requests
                .entry(topology.slots.owner(id.slot))
                .or_default()
                .known_since
                .insert(id.to_string(), since.as_millisecond());
        }
        for (shard, request) in requests {
            let request = Request::new(peer::ErasureRequeue { shard: shard.0, ..request });
            let call = self.forwarder.serve_on_shard_leader(
                shard,
                request,
                |request| self.requeue_here(request),
                method!(PeerServiceClient::requeue_erasures),
            );
            Box::pin(call).await.map_err(|status| status.message().to_owned())?;
        }
        Ok(())
    }

    /// Queues erasures for another scrub, in a shard that this node leads.
    pub async fn requeue_here(&self, request: peer::ErasureRequeue) -> Result<peer::ErasureRequeueResponse, RpcError> {
        let served = self.customers.served(ShardId(request.shard))?;
        let epoch = served.group.gate().epoch;
        let writes = served
            .read(move |records| {
                let mut writes = Vec::new();
                let unfinished = erasures::pending(records)?;
                for (id, since) in request.known_since.iter().filter_map(|(id, since)| Some((id.parse().ok()?, *since)))
                {
                    // An erasure in progress queues itself when it is complete.
                    let is_due = |found: &Tombstone| {
                        found.erased_at.as_millisecond() >= since && unfinished.values().all(|other| other.id != id)
                    };
                    writes
                        .extend(erasures::tombstone(records, id)?.filter(is_due).as_ref().map(receipts::waiting_write));
                }
                Ok(writes)
            })
            .await?;
        if writes.is_empty() || served.handle.write(epoch, writes).await {
            return Ok(peer::ErasureRequeueResponse {});
        }
        Err(QueryError::unavailable(served.shard, "its leader is changing").into())
    }
}
