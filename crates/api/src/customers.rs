//! `baton.v1.CustomerService`: reads, pauses, merges, exports and erases customers. The leader of the customer's shard
//! handles a call, or any replica if the caller accepts a stale read.

mod address_scan;
pub mod addresses;
mod contact;
mod copied_opt_outs;
mod edit;
mod erasing;
pub mod erasures;
mod expiry;
mod explain;
mod export;
mod histories;
pub(crate) mod merging;
mod overview;
mod permissions;
mod restored_opt_outs;
mod search;
mod segments;
mod shortened_retention;
pub(crate) mod subscribers;
mod timeline;

use std::sync::Arc;

use baton_actors::WaitingSends;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_customer::CustomerCommand;
use baton_model::profile::SendingPause;
use baton_model::redaction::SignedLinks;
use baton_model::text_id::CustomerId;
use baton_ports::clock::Clock;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{parse_optional_timestamp, validate_reason};
use baton_rpc::status::grpc_response;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_worker::customers::{LocalCustomers, ReadLevel, Staleness};
use tonic::{Request, Response, Status};

use crate::audit::{ExportAudit, FAILED, audit_support};
use crate::events::LocalEvents;

/// Handles the calls about one customer, and searches for customers.
#[derive(Clone)]
pub struct CustomerService {
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) waiting: Arc<WaitingSends>,
    pub(crate) events: Arc<LocalEvents>,
    pub(crate) links: SignedLinks,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::customer_service_server::CustomerService for CustomerService {
    async fn get(&self, request: Request<pb::GetCustomerRequest>) -> Result<Response<pb::Customer>, Status> {
        let here = |request, customer| self.overview(request, customer);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::get)).await
    }

    async fn timeline(&self, request: Request<pb::TimelineRequest>) -> Result<Response<pb::TimelineResponse>, Status> {
        let here = |request, customer| self.timeline_here(request, customer);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::timeline)).await
    }

    async fn explain(&self, request: Request<pb::ExplainRequest>) -> Result<Response<pb::ExplainResponse>, Status> {
        let here = |request, customer| self.explain_here(request, customer);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::explain)).await
    }

    async fn pause(
        &self,
        request: Request<pb::PauseCustomerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::PauseCustomerResponse>, Status> {
        let here = |pb::PauseCustomerRequest { reason, until, .. }, customer| async move {
            let by = by.owner()?;
            let reason = validate_reason(reason)?;
            let until = parse_optional_timestamp("until", until)?;
            self.customers.customer(&customer).await?;
            let pause = SendingPause { by, reason, since: self.clock.now(), until };
            self.customers.execute(customer, CustomerCommand::Pause(pause)).await?;
            Ok(pb::PauseCustomerResponse {})
        };
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::pause)).await
    }

    async fn resume(
        &self,
        request: Request<pb::ResumeCustomerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ResumeCustomerResponse>, Status> {
        let here = |_, customer| async move {
            let by = by.owner()?;
            self.customers.customer(&customer).await?;
            self.customers.execute(customer, CustomerCommand::Resume { by, reason: String::new() }).await?;
            Ok(pb::ResumeCustomerResponse {})
        };
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::resume)).await
    }

    async fn merge(
        &self,
        request: Request<pb::MergeCustomersRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::MergeCustomersResponse>, Status> {
        let here = |request, customer| self.merge_here(request, customer, by);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::merge)).await
    }

    async fn export(
        &self,
        request: Request<pb::ExportCustomerRequest>,
    ) -> Result<Response<pb::ExportCustomerResponse>, Status> {
        let customer = CustomerId::new(&request.get_ref().customer_id).ok();
        let audit = customer.filter(|_| request.get_ref().page_token.is_empty()).map(|customer| {
            ExportAudit::new(&self.system, &request, "export customer", customer.pseudonym().to_string())
        });
        let here = |request, customer| self.export_here(request, customer);
        let page = self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::export)).await;
        match audit {
            Some(audit) => audit.record(page).await,
            None => page,
        }
    }

    async fn start_export(
        &self,
        request: Request<pb::StartExportRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ExportCustomerResponse>, Status> {
        let here = |pb::StartExportRequest { reason, .. }, customer: CustomerId| async move {
            let first = self.export_here(pb::ExportCustomerRequest::default(), customer.clone()).await;
            let reason = if first.is_ok() { reason } else { format!("{FAILED}: {reason}") };
            audit_support(&self.system, AuditedCall::new("customer export", by), &customer, &reason).await?;
            first
        };
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::start_export)).await
    }

    async fn read_histories(
        &self,
        request: Request<pb::ReadHistoriesRequest>,
    ) -> Result<Response<pb::ReadHistoriesResponse>, Status> {
        self.histories(request).await
    }

    async fn update_contact(
        &self,
        request: Request<pb::UpdateContactRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::UpdateContactResponse>, Status> {
        let here = |request, customer| self.update_contact_here(request, customer, by);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::update_contact)).await
    }

    async fn erase(
        &self,
        request: Request<pb::EraseCustomerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::EraseCustomerResponse>, Status> {
        let here = |request, customer| self.erase_here(request, customer, by);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::erase)).await
    }

    async fn allow(
        &self,
        request: Request<pb::AllowCustomerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Erasure>, Status> {
        let here = |_, customer| self.allow_here(customer, by);
        self.forwarder.serve_for_customer(request, here, method!(CustomerServiceClient::allow)).await
    }

    async fn list_erasures(
        &self,
        request: Request<pb::ListErasuresRequest>,
    ) -> Result<Response<pb::ListErasuresResponse>, Status> {
        self.erasures(request).await
    }

    async fn list_segments(
        &self,
        request: Request<pb::ListSegmentsRequest>,
    ) -> Result<Response<pb::ListSegmentsResponse>, Status> {
        grpc_response(self.segments(request)).await
    }

    async fn list_members(
        &self,
        request: Request<pb::ListMembersRequest>,
    ) -> Result<Response<pb::ListMembersResponse>, Status> {
        grpc_response(self.members(request)).await
    }

    async fn search(
        &self,
        request: Request<pb::SearchCustomersRequest>,
    ) -> Result<Response<pb::SearchCustomersResponse>, Status> {
        self.search_next_page(request).await
    }

    async fn find(
        &self,
        request: Request<pb::FindCustomersRequest>,
    ) -> Result<Response<pb::FindCustomersResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            self.find_with_sign_ups(request.into_inner(), deadline).await
        })
        .await
    }
}

fn read_level(stale: bool) -> ReadLevel {
    if stale { ReadLevel::Stale } else { ReadLevel::Linearizable }
}

fn staleness_to_pb(staleness: Staleness) -> pb::Staleness {
    let at_most = match staleness {
        Staleness::AtMost(age) => age.try_into().ok(),
        Staleness::Unknown => None,
    };
    pb::Staleness { at_most }
}
