//! `baton.v1.ApprovalService`: lists and decides the approvals that journeys request from people. A decision goes to
//! the leader of the customer's shard, and a list is merged from all leaders.

mod list;

use std::sync::Arc;

use baton_customer::{CommandResponse, CustomerCommand, Enrolment, ModelChoice, WaitState};
use baton_journey::step::recommend::thousandths;
use baton_model::ids::EnrolmentId;
use baton_model::text_id::CustomerId;
use baton_model::value::EncodedFields;
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::invalid_field;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::approval_service_client::ApprovalServiceClient;
use baton_worker::customers::LocalCustomers;
use jiff::Timestamp;
use tonic::{Request, Response, Status};

pub(crate) struct ApprovalService {
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::approval_service_server::ApprovalService for ApprovalService {
    async fn list(
        &self,
        request: Request<pb::ListApprovalsRequest>,
    ) -> Result<Response<pb::ListApprovalsResponse>, Status> {
        grpc_response(self.list_across_shards(request)).await
    }

    async fn decide(
        &self,
        request: Request<pb::DecideApprovalRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::DecideApprovalResponse>, Status> {
        let here = |request, customer| self.decide_here(request, customer, by);
        self.forwarder.serve_for_customer(request, here, method!(ApprovalServiceClient::decide)).await
    }
}

impl ApprovalService {
    async fn decide_here(
        &self,
        request: pb::DecideApprovalRequest,
        customer: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::DecideApprovalResponse, RpcError> {
        let pb::DecideApprovalRequest { approval_id, answer, reason, choice, confidence, .. } = request;
        let approved = match pb::ApprovalAnswer::try_from(answer) {
            Ok(pb::ApprovalAnswer::Approve) => true,
            Ok(pb::ApprovalAnswer::Reject) => false,
            _ => {
                return Err(invalid_field(
                    "answer",
                    "is required: expected APPROVAL_ANSWER_APPROVE or APPROVAL_ANSWER_REJECT",
                )
                .into());
            }
        };
        let enrolment: EnrolmentId = approval_id.parse().map_err(|error| invalid_field("approval_id", error))?;
        if !(0.0..=1.0).contains(&confidence) {
            return Err(invalid_field("confidence", format!("`{confidence}` is out of range: expected 0 to 1")).into());
        }

        let choice = (!choice.is_empty()).then(|| ModelChoice { value: choice, confidence: thousandths(confidence) });
        let command = CustomerCommand::Approve { enrolment, approved, by: by.owner()?, reason, choice };
        let not_found = || RpcError::from(QueryError::NotFound { what: "approval", id: enrolment.to_string() });
        let known = self.customers.customer(&customer).await?;
        known.sections().enrolments.live.get(&enrolment).and_then(pending_approval).ok_or_else(not_found)?;
        match self.customers.command(customer, command).await? {
            CommandResponse::Done => Ok(pb::DecideApprovalResponse {}),
            // Another decision arrived first, or the approval's deadline has passed.
            CommandResponse::Unknown => Err(not_found()),
            other => Err(QueryError::internal(format!("unexpected response to the command: {other:?}")).into()),
        }
    }
}

/// Returns the approver, payload and deadline if the enrolment waits for an approval. An enrolment that only a pause
/// keeps on the step has already been decided.
fn pending_approval(enrolment: &Enrolment) -> Option<(&String, &EncodedFields, &Option<Timestamp>)> {
    match &enrolment.position.waiting {
        WaitState::Approval { who, shown, deadline } if enrolment.paused_departure.is_none() => {
            Some((who, shown, deadline))
        }
        _ => None,
    }
}
