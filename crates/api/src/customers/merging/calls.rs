//! The calls that the shard of a merge's primary (the surviving customer) makes to the shard of the other id, and their
//! handlers. `testkit/src/simulation/merges/driver.rs` models the handlers and `erasing.rs`, and must change with them.

use std::sync::Arc;

use baton_customer::{CommandResponse, CustomerCommand, MergeClaim, MergeStep};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_ports::events::EventOutcome;
use baton_ports::record_store::Records;
use baton_rpc::forward::PeerError;
use baton_rpc::method;
use baton_rpc::request::{invalid_field, parse_customer_id};
use baton_rpc::status::RpcError;
use baton_storage::records::merges::{self, MergeCall, MergeCursor, MergeReply};
use baton_storage::records::{load_customer_lazily, merged_into};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_worker::customers::no_customer;
use futures::future::BoxFuture;
use tonic::Request;

use crate::customers::CustomerService;

impl CustomerService {
    /// Sends a call to the leader of that id's shard.
    pub(in crate::customers) async fn call(&self, id: &CustomerId, call: &MergeCall) -> Result<MergeReply, RpcError> {
        let request = Request::new(pb::MergeCall { customer_id: id.to_string(), call: call.encode() });
        let here = |request, _| self.handle_merge_call(request);
        let there = method!(PeerServiceClient::merge);
        let reply = self.forwarder.for_new_call().serve_on_customer_leader(id.clone(), request, here, there).await;
        let reply = reply.map_err(|status| PeerError::Remote(Box::new(status)))?;
        Ok(MergeReply::decode(&reply.get_ref().reply).map_err(QueryError::internal)?)
    }

    /// Carries out one step of a merge for another node, on the leader of the customer's shard.
    pub fn handle_merge_call(&self, request: pb::MergeCall) -> BoxFuture<'_, Result<pb::MergeReply, RpcError>> {
        Box::pin(async move {
            let id = parse_customer_id(&request.customer_id)?;
            let reply = match MergeCall::decode(&request.call).map_err(|error| invalid_field("call", error))? {
                MergeCall::Seal { into, claim: Some(claim), from } => self.seal(id, into, claim, from).await?,
                MergeCall::Seal { claim: None, from, .. } => self.read_unsealed(id, from).await?,
                MergeCall::OptOuts => self.events.opt_outs_here(id).await?,
                MergeCall::Step(step) => match self.customers.command(id, CustomerCommand::Merge(Box::new(step))).await
                {
                    Ok(_) | Err(QueryError::Merged { .. }) => MergeReply::Done,
                    Err(error) => return Err(error.into()),
                },
                MergeCall::Confirm => {
                    self.customers.execute(id, CustomerCommand::Merge(Box::new(MergeStep::Confirm))).await?;
                    MergeReply::Done
                }
                MergeCall::Forget { tombstone, expected_primary } => {
                    let primary = self.primary_of(&id).await?;
                    if merges::should_forget(primary.as_ref(), expected_primary.as_ref()) {
                        self.erase_alias(id, primary, &tombstone).await?;
                    }
                    MergeReply::Done
                }
            };
            Ok(pb::MergeReply { reply: reply.encode() })
        })
    }

    async fn seal(
        &self,
        id: CustomerId,
        into: CustomerId,
        claim: MergeClaim,
        from: Option<MergeCursor>,
    ) -> Result<MergeReply, QueryError> {
        if self.primary_of(&id).await?.as_ref() != Some(&into) {
            let visitors = Some(id.clone()).into_iter().filter(CustomerId::is_visitor).collect();
            match self.events.inherit_from_plain_ids(&*self.customers.served_for(&id)?, visitors).await.remove(&id) {
                Some(EventOutcome::Rejected { reason, .. }) => return Ok(MergeReply::Refused(reason.code)),
                Some(_) => {
                    return Err(QueryError::FailedPrecondition {
                        reason: "the visitor's earlier opt-outs cannot be read".to_owned(),
                    });
                }
                None => {}
            }
            let seal =
                CustomerCommand::Merge(Box::new(MergeStep::Seal { into: into.clone(), claim, is_forced: false }));
            match self.customers.command(id.clone(), seal).await {
                Ok(CommandResponse::NotMerged(reason)) => return Ok(MergeReply::Refused(reason)),
                Err(QueryError::Exhausted { .. }) => {
                    let reason = "the other customer has a message in flight or events waiting, or is parked";
                    return Err(QueryError::FailedPrecondition { reason: reason.to_owned() });
                }
                response => drop(response?),
            }
        }
        let served = self.customers.served_for(&id)?;
        let read = move |records: &dyn Records| merges::read_sealed_piece(records, &id, &into, from);
        served.read(read).await?.ok_or(QueryError::Unknown)
    }

    /// Reads the data that the customer would hand over if it were sealed for a merge now.
    async fn read_unsealed(&self, id: CustomerId, from: Option<MergeCursor>) -> Result<MergeReply, QueryError> {
        let served = self.customers.served_for(&id)?;
        let now = self.clock.now();
        let missing = no_customer(&id);
        let read = move |records: &dyn Records| match load_customer_lazily(records, &id)? {
            Some(known) if known.is_alias() => Ok(Some(MergeReply::Refused(ReasonCode::AlreadyMerged))),
            Some(known) => merges::read_piece(records, &id, Arc::new(known.handover(now)), from).map(Some),
            None => Ok(None),
        };
        served.read(read).await?.ok_or(missing)
    }

    async fn primary_of(&self, id: &CustomerId) -> Result<Option<CustomerId>, QueryError> {
        let served = self.customers.served_for(id)?;
        let id = id.clone();
        Ok(served.read(move |records| merged_into(records, &id)).await?.map(|(primary, _)| primary))
    }
}
