//! Merges customers: the call `Merge`, and the [requests] that both it and events cause.

mod calls;
mod repair;
pub(crate) mod requests;

use std::sync::Arc;
use std::time::Duration;

use baton_customer::{Customer, CustomerCommand, MergeBatch, MergeCause, MergeStep, explain_merge_refusal};
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::{invalid_field, validate_reason};
use baton_rpc::status::RpcError;
use baton_storage::records::merges::{self, MergeCall, MergeReply};
use baton_wire::decision;
use baton_wire::pb::v1 as pb;
use tokio::time::{Instant, sleep};

use super::CustomerService;
use super::overview::customer_to_pb;
use crate::blocking;

/// How long a call waits for its merge to complete, and how often it checks.
const WAIT_MAX: Duration = Duration::from_secs(3);
const CHECK_EVERY: Duration = Duration::from_millis(10);

impl CustomerService {
    pub(super) async fn merge_here(
        &self,
        request: pb::MergeCustomersRequest,
        primary: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::MergeCustomersResponse, RpcError> {
        let cause = MergeCause::Operator { by: by.owner()?, reason: validate_reason(request.reason)? };
        let secondary = CustomerId::new(request.from_customer_id.trim())
            .map_err(|error| invalid_field("from_customer_id", error))?;
        let known = self.customers.customer(&primary).await?;
        let identity = known.sections().identity;
        // The ids are equal if `customer_id` named an alias of the other.
        if secondary != primary && !identity.has_alias(&secondary) && identity.claim_on(&secondary).is_none() {
            let claim = MergeStep::Claim { secondary: secondary.clone(), cause };
            let preview = self.preview_merge(known, &secondary, claim.clone()).await?;
            if request.dry_run || !preview.reason.is_empty() {
                return Ok(preview);
            }
            self.customers.execute(primary.clone(), CustomerCommand::Merge(Box::new(claim))).await?;
        }
        self.wait_for_requests(&primary, Some(&secondary)).await?;
        let merged = self.customers.customer(&primary).await?;
        let identity = merged.sections().identity;
        Ok(if secondary == primary || identity.has_alias(&secondary) {
            response("merged", &merged)
        } else if identity.claim_on(&secondary).is_some() {
            response("in_progress", &merged)
        } else {
            let refusal = identity.refused.iter().find(|refused| refused.secondary == secondary);
            refused(refusal.map_or(ReasonCode::Busy, |refused| refused.reason))
        })
    }

    /// Waits a few seconds for a customer's requests for one other id, or for the erasures of their aliases. Returns
    /// whether they are done.
    pub(super) async fn wait_for_requests(
        &self,
        customer: &CustomerId,
        other: Option<&CustomerId>,
    ) -> Result<bool, QueryError> {
        let until = Instant::now() + WAIT_MAX;
        loop {
            let id = customer.clone();
            let other = other.cloned();
            let served = self.customers.served_for(customer)?;
            let is_waiting =
                served.read_applied(move |records| merges::has_request(records, &id, other.as_ref())).await?;
            if !is_waiting || Instant::now() >= until {
                return Ok(!is_waiting);
            }
            sleep(CHECK_EVERY).await;
        }
    }

    /// Carries the merge out on a copy of the primary.
    async fn preview_merge(
        &self,
        mut primary: Customer,
        secondary: &CustomerId,
        claim: MergeStep,
    ) -> Result<pb::MergeCustomersResponse, RpcError> {
        let mut steps = vec![claim];
        let mut from = None;
        loop {
            let call = MergeCall::Seal { into: primary.id().clone(), claim: None, from };
            let (piece, next) = match self.call(secondary, &call).await? {
                MergeReply::Piece(piece, next) => (Arc::unwrap_or_clone(piece), next),
                MergeReply::Refused(reason) => return Ok(refused(reason)),
                MergeReply::Done | MergeReply::OptOuts(_) => {
                    return Err(QueryError::internal("a preview got no piece").into());
                }
            };
            let settings = self.customers.settings();
            if let Some(reason) =
                piece.state.as_ref().and_then(|state| primary.merge_refusal(secondary, state, &settings))
            {
                return Ok(refused(reason));
            }
            steps.push(MergeStep::Absorb(MergeBatch { rendered: Vec::new(), ..piece }));
            from = next;
            if from.is_none() {
                break;
            }
        }
        let snapshot = self.customers.environment_snapshot();
        let preview = blocking(move || {
            let decide = |step| primary.apply(CustomerCommand::Merge(Box::new(step)), &snapshot.environment()).records;
            let decisions = steps.into_iter().flat_map(decide).map(|record| decision::to_pb(&record)).collect();
            pb::MergeCustomersResponse { decisions, ..response("preview", &primary) }
        });
        Ok(preview.await?)
    }
}

fn response(state: &str, customer: &Customer) -> pb::MergeCustomersResponse {
    pb::MergeCustomersResponse {
        state: state.to_owned(),
        customer: Some(customer_to_pb(customer)),
        ..Default::default()
    }
}

fn refused(reason: ReasonCode) -> pb::MergeCustomersResponse {
    let message = explain_merge_refusal(reason).to_owned();
    let reason = reason.as_str().to_owned();
    pb::MergeCustomersResponse { state: "refused".to_owned(), reason, message, ..Default::default() }
}
