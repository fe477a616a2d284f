//! Before data format 11, merging could be off, and a visitor's customer id was then their plain anonymous id. Their
//! next event creates `anonymous:ID`, usually on another shard. That customer starts with the opt-outs of the plain id,
//! and is refused if the plain id was erased.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::opt_out_event;
use baton_model::identity::VISITOR_PREFIX;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::text_id::CustomerId;
use baton_ports::errors::{ClusterError, QueryError};
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::routing::RETRY_WITHOUT_LEADER;
use baton_rpc::forward::PeerError;
use baton_rpc::method;
use baton_rpc::status::RpcError;
use baton_storage::records::merges::{MergeCall, MergeReply};
use baton_storage::records::{erasures, is_known_customer, load_customer_lazily};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_worker::shards::ServedShard;
use futures::{FutureExt, StreamExt, stream};
use tonic::Request;

use super::LocalEvents;

/// The new visitors of one call and shard that are looked up at once.
const LOOKUPS_AT_ONCE: usize = 32;

const SOURCE: &str = "before merging was turned on";

impl LocalEvents {
    /// Gives a shard's new visitors the opt-outs of their plain ids. Returns a result for each visitor whose events
    /// must not be ingested.
    pub(crate) async fn inherit_from_plain_ids(
        &self,
        served: &ServedShard,
        visitors: BTreeSet<CustomerId>,
    ) -> BTreeMap<CustomerId, EventOutcome> {
        if visitors.is_empty() || !self.may_have_plain_ids() {
            return BTreeMap::new();
        }
        let inherit = |visitor: CustomerId| {
            async move {
                let retry = EventOutcome::Retry { reason: RetryReason::NoLeader, after: RETRY_WITHOUT_LEADER };
                let refusal = self.inherit(served, &visitor).await.unwrap_or(Some(retry))?;
                Some((visitor, refusal))
            }
            .boxed()
        };
        let refusals: Vec<_> = stream::iter(visitors).map(inherit).buffer_unordered(LOOKUPS_AT_ONCE).collect().await;
        refusals.into_iter().flatten().collect()
    }

    /// Answers [`MergeCall::OptOuts`].
    pub(crate) async fn opt_outs_here(&self, id: CustomerId) -> Result<MergeReply, RpcError> {
        let erasure = self.list.hasher().map_err(ClusterError::from)?.erasure_id(&id);
        let served = self.customers.served_for(&id)?;
        let reply = served.read(move |records| {
            if let Some(customer) = load_customer_lazily(records, &id)? {
                return Ok(MergeReply::OptOuts(customer.opt_outs()));
            }
            Ok(match erasures::tombstone(records, erasure)? {
                Some(tombstone) if tombstone.allowed.is_none() => MergeReply::Refused(ReasonCode::Erased),
                tombstone => MergeReply::OptOuts(tombstone.map_or_default(|tombstone| tombstone.kept)),
            })
        });
        Ok(reply.await?)
    }

    fn may_have_plain_ids(&self) -> bool {
        let topology = self.customers.system.topology();
        !topology.merge.was_never_off || topology.restoration.is_some()
    }

    async fn inherit(&self, served: &ServedShard, visitor: &CustomerId) -> Result<Option<EventOutcome>, RpcError> {
        let Some(Ok(plain)) = visitor.as_str().strip_prefix(VISITOR_PREFIX).map(CustomerId::new) else {
            return Ok(None);
        };
        let id = visitor.clone();
        if served.read_applied(move |records| is_known_customer(records, &id)).await? {
            return Ok(None);
        }
        let erased = self.list.hasher().map_err(ClusterError::from)?.erasure_id(&plain);
        self.list.share_links(erased, visitor).await.map_err(ClusterError::from)?;
        let request = Request::new(pb::MergeCall { customer_id: plain.to_string(), call: MergeCall::OptOuts.encode() });
        let here = |_, id| async move { Ok(pb::MergeReply { reply: self.opt_outs_here(id).await?.encode() }) };
        let reply = self
            .forwarder
            .for_new_call()
            .serve_on_customer_leader(plain, request, here, method!(PeerServiceClient::merge))
            .await;
        let reply = reply.map_err(|status| PeerError::Remote(Box::new(status)))?;
        let MergeReply::OptOuts(kept) = MergeReply::decode(&reply.get_ref().reply).map_err(QueryError::internal)?
        else {
            let detail = "the visitor was erased before merging was turned on: stop sending their events, or allow \
                          the id without its prefix";
            return Ok(Some(EventOutcome::Rejected {
                reason: Reason::new(ReasonCode::Erased, detail),
                field: Some("customer_id".to_owned()),
            }));
        };
        let events: Vec<_> = kept
            .statements(SOURCE)
            .map(|opt_out| IngestEvent { customer: visitor.clone(), event: opt_out_event(&opt_out) })
            .collect();
        if events.is_empty() {
            return Ok(None);
        }
        let outcomes = served.handle.ingest(events, ParkedEventPolicy::Store).await;
        Ok(outcomes.into_iter().find(|outcome| matches!(outcome, EventOutcome::Retry { .. } | EventOutcome::Unknown)))
    }
}
