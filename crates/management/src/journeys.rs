//! `baton.v1.JourneyService`: lists journeys, reports their statistics, previews and simulates them, and ends them for
//! one customer.

mod audience;
mod enrolments;
pub(crate) mod event_names;
mod outlines;
mod preview;
pub(crate) mod rows;
mod simulation;
pub(crate) mod stats;
pub(crate) mod warnings;

use std::sync::Arc;

use baton_api::not_found::no_journey;
use baton_control::definitions::DefinitionStore;
use baton_control::system::SystemGroup;
use baton_customer::{CommandResponse, CustomerCommand};
use baton_delivery::items::CatalogItems;
use baton_delivery::links::MessageLinks;
use baton_model::access::{AccessError, Role};
use baton_model::text_id::{CorrelationKey, CustomerId, JourneyId};
use baton_ports::clock::Clock;
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, SCAN_TIMEOUT_MAX};
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{check_workspace, invalid_field, parse_optional_id, validate_reason};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_worker::customers::LocalCustomers;
use tonic::{Request, Response, Status};

pub(crate) struct JourneyService {
    pub(crate) customer_service: baton_api::customers::CustomerService,
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) list: Arc<baton_control::suppression::SuppressionList>,
    pub(crate) names: Arc<baton_api::events::names::NameCounter>,
    pub(crate) items: Arc<CatalogItems>,
    pub(crate) links: MessageLinks,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::journey_service_server::JourneyService for JourneyService {
    async fn list(
        &self,
        request: Request<pb::ListJourneysRequest>,
    ) -> Result<Response<pb::ListJourneysResponse>, Status> {
        grpc_response(self.outlines(request.get_ref())).await
    }

    async fn stats(&self, request: Request<pb::StatsRequest>) -> Result<Response<pb::StatsResponse>, Status> {
        grpc_response(async {
            let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
            let mut stats = self.stats_across_shards(deadline, request.get_ref()).await?;
            if AdmittedCall::key_without_read(&request).is_some() {
                stats.rows.iter_mut().for_each(rows::remove_examples);
            }
            Ok(stats)
        })
        .await
    }

    async fn get_audience(&self, request: Request<pb::GetAudienceRequest>) -> Result<Response<pb::Audience>, Status> {
        Box::pin(self.audience(request)).await
    }

    async fn simulate(&self, request: Request<pb::SimulateRequest>) -> Result<Response<pb::SimulateResponse>, Status> {
        if let Some(key) = AdmittedCall::key_without_read(&request).filter(|_| request.get_ref().events.is_empty()) {
            // Without events of its own, a simulation replays the customer's history.
            return Err(RpcError::Access(AccessError::Role { key, needed: &[Role::Read] }).into());
        }
        let here = |request, customer| self.simulate_here(request, customer);
        self.forwarder.serve_for_customer(request, here, method!(JourneyServiceClient::simulate)).await
    }

    async fn get_stats(&self, request: Request<pb::GetStatsRequest>) -> Result<Response<pb::GetStatsResponse>, Status> {
        grpc_response(async {
            let deadline = self.forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?;
            check_workspace(request.get_ref().workspace)?;
            self.enrolments(deadline, request.get_ref()).await
        })
        .await
    }

    async fn preview(&self, request: Request<pb::PreviewRequest>) -> Result<Response<pb::PreviewResponse>, Status> {
        grpc_response(async {
            let deadline = self.forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?;
            if AdmittedCall::key_without_read(&request).is_some() {
                self.snapshot_with_drafts(&request.get_ref().files).await?;
                return Ok(pb::PreviewResponse { counts_withheld: true, ..Default::default() });
            }
            self.preview_across_shards(deadline, request.get_ref()).await
        })
        .await
    }

    async fn end_journey(
        &self,
        request: Request<pb::EndJourneyRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::EndJourneyResponse>, Status> {
        let here = |request, customer| self.end_here(request, customer, by);
        self.forwarder.serve_for_customer(request, here, method!(JourneyServiceClient::end_journey)).await
    }
}

impl JourneyService {
    async fn end_here(
        &self,
        request: pb::EndJourneyRequest,
        customer: CustomerId,
        by: &AuditActor,
    ) -> Result<pb::EndJourneyResponse, RpcError> {
        let pb::EndJourneyRequest { journey, key, reason, .. } = request;
        let journey = JourneyId::new(&journey).map_err(|error| invalid_field("journey", error))?;
        let key = parse_optional_id("key", &key, CorrelationKey::new)?;
        let by = by.owner()?;
        let reason = validate_reason(reason)?;
        let known = self.customers.customer(&customer).await?;
        let is_in = known.sections().enrolments.live.values().any(|one| one.journey == journey);
        let library = self.definitions.newest();
        if !is_in && !library.current().has_ever_contained(&journey) {
            return Err(no_journey(&library, &journey).into());
        }
        let ended =
            match self.customers.command(customer, CustomerCommand::EndJourney { journey, key, by, reason }).await? {
                CommandResponse::Ended(enrolments) => enrolments,
                CommandResponse::Unknown => Vec::new(),
                other => {
                    return Err(QueryError::internal(format!("unexpected response to the command: {other:?}")).into());
                }
            };
        Ok(pb::EndJourneyResponse { enrolments: ended.iter().map(ToString::to_string).collect() })
    }
}
