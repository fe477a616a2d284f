//! `baton.v1.ProposalService`: changes to documents that wait for a person's approval. The leader of the system group
//! handles all calls.

mod drafting;

mod review;

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_control::definitions::requests::ApplyRequest;
use baton_jobs::review::Reviewer;
use baton_model::ids::DefinitionsVersion;
use baton_ports::errors::DefinitionsError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::CallDeadline;
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::RpcError;
use baton_rpc::status::document_errors::document_error_to_pb;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::proposal_service_client::ProposalServiceClient;
use baton_wire::proposal::{APPROVED, OPEN, STATES, is_fit};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

use crate::definitions::{DefinitionService, sources, warning_details, warning_texts};
use crate::insights::InsightService;

const TITLE_MAX: usize = 200;
const REASON_MAX: usize = 4_000;
const COMMENT_MAX: usize = 1_000;

pub(crate) struct ProposalService {
    pub(crate) publisher: DefinitionService,
    /// Queries all nodes, even for a call that was forwarded to this one.
    pub(crate) insights: InsightService,
    pub(crate) reviewer: Reviewer,
}

#[baton_macros::grpc_service]
impl pb::proposal_service_server::ProposalService for ProposalService {
    async fn create(
        &self,
        request: Request<pb::CreateProposalRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Proposal>, Status> {
        let here = |deadline, request| self.create_here(deadline, request, by);
        let may_read = AdmittedCall::key_without_read(&request).is_none();
        let proposal =
            self.at_leader(request.get_ref().workspace, request, here, method!(ProposalServiceClient::create)).await?;
        Ok(if may_read { proposal } else { proposal.map(without_counts) })
    }

    async fn list(
        &self,
        request: Request<pb::ListProposalsRequest>,
    ) -> Result<Response<pb::ListProposalsResponse>, Status> {
        let here = |_, pb::ListProposalsRequest { state, .. }| async move {
            if !state.is_empty() && !STATES.contains(&state.as_str()) {
                return Err(invalid_field(
                    "state",
                    format!("`{state}` is unknown: expected one of {}", STATES.join(", ")),
                )
                .into());
            }
            let mut proposals = self.store().proposals().await?;
            proposals.retain(|proposal| state.is_empty() || proposal.state == state);
            Ok(pb::ListProposalsResponse { proposals })
        };
        self.at_leader(request.get_ref().workspace, request, here, method!(ProposalServiceClient::list)).await
    }

    async fn get(&self, request: Request<pb::GetProposalRequest>) -> Result<Response<pb::Proposal>, Status> {
        let here = |deadline, request: pb::GetProposalRequest| self.get_here(deadline, request.number);
        let may_read = AdmittedCall::key_without_read(&request).is_none();
        let proposal =
            self.at_leader(request.get_ref().workspace, request, here, method!(ProposalServiceClient::get)).await?;
        Ok(if may_read { proposal } else { proposal.map(without_counts) })
    }

    async fn approve(
        &self,
        request: Request<pb::DecideProposalRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Proposal>, Status> {
        let here = |_, pb::DecideProposalRequest { number, comment, .. }| async move {
            self.publisher.check_disk()?;
            let approved = self.store().approve(number, by, bounded("comment", &comment, COMMENT_MAX)?).await?;
            self.publisher.wait_for_adoption(DefinitionsVersion(approved.published_version), true).await;
            Ok(approved)
        };
        self.at_leader(request.get_ref().workspace, request, here, method!(ProposalServiceClient::approve)).await
    }

    async fn reject(
        &self,
        request: Request<pb::DecideProposalRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Proposal>, Status> {
        let here = |_, pb::DecideProposalRequest { number, comment, .. }| async move {
            let comment = bounded("comment", &comment, COMMENT_MAX)?;
            if comment.is_empty() && !self.store().proposal(number).await?.is_note {
                return Err(invalid_field("comment", "is required: tell the author why you reject the proposal").into());
            }
            Ok(self.store().reject(number, by, comment).await?)
        };
        self.at_leader(request.get_ref().workspace, request, here, method!(ProposalServiceClient::reject)).await
    }

    async fn review(&self, request: Request<pb::ReviewRequest>) -> Result<Response<pb::ListProposalsResponse>, Status> {
        let here = |deadline, _| async move {
            Ok(pb::ListProposalsResponse { proposals: self.reviewer.review(self, deadline).await? })
        };
        self.at_leader(request.get_ref().workspace, request, here, method!(ProposalServiceClient::review)).await
    }
}

impl ProposalService {
    fn store(&self) -> &Arc<DefinitionStore> {
        &self.publisher.definitions
    }

    async fn at_leader<Q, A, H, P>(
        &self,
        workspace: u32,
        request: Request<Q>,
        here: impl FnOnce(CallDeadline, Q) -> H,
        there: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        check_workspace(workspace).map_err(RpcError::from)?;
        self.publisher.forwarder.serve_long_call_on_system_leader(request, here, there).await
    }

    async fn create_here(
        &self,
        deadline: CallDeadline,
        request: pb::CreateProposalRequest,
        by: &AuditActor,
    ) -> Result<pb::Proposal, RpcError> {
        let pb::CreateProposalRequest { files, title, reason, evidence, edited_version, .. } = request;
        let title = bounded("title", &title.split_whitespace().collect::<Vec<_>>().join(" "), TITLE_MAX)?;
        let reason = bounded("reason", &reason, REASON_MAX)?;
        let evidence = bounded("evidence", &evidence, REASON_MAX)?;
        if title.is_empty() {
            return Err(invalid_field("title", "is required: say in one line what you propose").into());
        }
        if reason.is_empty() {
            return Err(invalid_field("reason", "is required: tell the reviewer why you propose it").into());
        }
        let proposal = pb::Proposal {
            title,
            author: by.to_string(),
            base_version: edited_version.unwrap_or(u64::MAX).min(self.store().version().0),
            details: Some(pb::ProposalDetails { reason, evidence, ..Default::default() }),
            ..Default::default()
        };
        self.complete_and_store(deadline, proposal, sources(files)?).await
    }

    /// Adds what is not stored: whether an open proposal can be published now, or what followed an approved one.
    async fn get_here(&self, deadline: CallDeadline, number: u64) -> Result<pb::Proposal, RpcError> {
        let mut proposal = self.store().proposal(number).await?;
        let is_fit = is_fit(&proposal);
        let details = proposal.details.get_or_insert_default();
        if proposal.state == OPEN && !proposal.is_note && !is_fit {
            let sources = self.store().files_for_changes(&details.changes).await?;
            match self.insights.0.dry_run(ApplyRequest { sources, ..ApplyRequest::default() }).await {
                Ok(report) => {
                    details.warnings = warning_texts(&report.consequences);
                    details.warning_details = warning_details(&report.consequences);
                    details.messages = report.consequences.messages;
                }
                Err(DefinitionsError::Invalid { faults }) => {
                    details.errors = faults.iter().map(document_error_to_pb).collect();
                }
                Err(other) => return Err(other.into()),
            }
            let others = self.store().proposals().await?.into_iter().filter(|other| {
                let shares_a_document = other.documents.iter().any(|name| proposal.documents.contains(name));
                other.number != number && other.state == OPEN && !other.is_note && shares_a_document
            });
            details.competing = others.map(|other| other.number).collect();
        } else if proposal.state == APPROVED {
            let calendar = self.insights.0.customers.calendar();
            let approved = calendar.day(instant::from_pb(proposal.review_time.unwrap_or_default()).unwrap_or_default());
            let days = u32::try_from((calendar.day(calendar.now) - approved).get_days()).unwrap_or(0) + 1;
            (details.insights_since, details.experiments_since) =
                self.results(deadline, &proposal.documents, days).await?;
        }
        Ok(proposal)
    }
}

/// The text without surrounding space, if it has at most `max` characters.
fn bounded(field: &'static str, text: &str, max: usize) -> Result<String, RequestError> {
    if text.trim().chars().count() > max {
        return Err(invalid_field(field, format!("is too long: expected at most {max} characters")));
    }
    Ok(text.trim().to_owned())
}

/// A proposal's own rules can select one person, so its preview is only for callers who may read customers.
fn without_counts(mut proposal: pb::Proposal) -> pb::Proposal {
    if let Some(details) = proposal.details.as_mut().filter(|_| !proposal.is_note) {
        details.preview = Some(pb::PreviewResponse { counts_withheld: true, ..Default::default() });
    }
    proposal
}
