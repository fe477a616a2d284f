//! `baton.v1.MessageService`: sends, lists and retries messages, and accepts delivery reports. A call about one
//! customer goes to the leader of their shard, and other lists are merged from all leaders.

mod bad_addresses;
pub mod click_bursts;
pub mod content;
pub mod cursor;
mod find;
pub(crate) mod list;
pub mod merge;
pub mod opt_outs;
mod providers;
mod report_origins;
pub mod reports;
mod resending;
mod sending;

use std::sync::Arc;

use baton_config::Config;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::SuppressionList;
use baton_control::system::SystemGroup;
use baton_control::system::audit::AuditedCall;
use baton_delivery::items::CatalogItems;
use baton_delivery::links::MessageLinks;
use baton_delivery::provider_health::ProviderHealth;
use baton_model::access::{AccessRequirement, Role};
use baton_model::attempt_summary::AttemptSummary;
use baton_model::ids::SendId;
use baton_model::send::OutboundMessage;
use baton_model::text_id::CustomerId;
use baton_ports::clock::Clock;
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::method;
use baton_rpc::request::{RequestError, invalid_field};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::grpc_response;
use baton_storage::records::attempts;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use baton_worker::customers::LocalCustomers;
use tonic::{Request, Response, Status};

use crate::audit::audit_support;
use crate::events::LocalEvents;

pub(crate) struct MessageService {
    pub(crate) config: Arc<Config>,
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) providers: Arc<ProviderHealth>,
    pub(crate) items: Arc<CatalogItems>,
    pub(crate) clicks: Arc<click_bursts::ClickBursts>,
    pub(crate) links: MessageLinks,
    pub(crate) events: Arc<LocalEvents>,
    pub(crate) forwarder: Forwarder,
}

#[baton_macros::grpc_service]
impl pb::message_service_server::MessageService for MessageService {
    async fn send(
        &self,
        request: Request<pb::SendMessageRequest>,
    ) -> Result<Response<pb::SendMessageResponse>, Status> {
        let here = |request, customer| self.send_here(request, customer);
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::send)).await
    }

    async fn get(&self, request: Request<pb::GetMessageRequest>) -> Result<Response<pb::Message>, Status> {
        let may_read = AdmittedCall::allows(&request, AccessRequirement::OneOf(&[Role::Read]));
        let here = |request: pb::GetMessageRequest, customer| async move {
            Ok(self.get_here(&customer, parse_send_id(&request.message_id)?).await?)
        };
        let mut response = self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::get)).await?;
        if !may_read {
            // A provider's response can name the recipient.
            response.get_mut().detail.clear();
            response.get_mut().attempts.iter_mut().for_each(|attempt| attempt.answer.clear());
        }
        Ok(response)
    }

    async fn list(
        &self,
        request: Request<pb::ListMessagesRequest>,
    ) -> Result<Response<pb::ListMessagesResponse>, Status> {
        if request.get_ref().customer_id.is_empty() {
            return grpc_response(self.list_across_shards(request)).await;
        }
        let here = |request: pb::ListMessagesRequest, customer| async move {
            if !request.page_token.is_empty() {
                // The token names the primary, so an alias must be referred to it first.
                self.customers.read(&customer, |_| Ok(())).await?;
            }
            self.list_here(request).await
        };
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::list)).await
    }

    async fn get_content(
        &self,
        request: Request<pb::GetMessageContentRequest>,
    ) -> Result<Response<pb::MessageContent>, Status> {
        let here = |request: pb::GetMessageContentRequest, customer| async move {
            Ok(self.content(&customer, parse_send_id(&request.message_id)?).await?)
        };
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::get_content)).await
    }

    async fn report_outcome(
        &self,
        request: Request<pb::ReportOutcomeRequest>,
    ) -> Result<Response<pb::ReportOutcomeResponse>, Status> {
        let here = |request, customer| async move {
            self.report(reports::parse(request, customer)?).await?;
            Ok(pb::ReportOutcomeResponse {})
        };
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::report_outcome)).await
    }

    async fn find(
        &self,
        request: Request<pb::FindMessagesRequest>,
    ) -> Result<Response<pb::FindMessagesResponse>, Status> {
        grpc_response(async {
            self.find_within(request.get_ref(), CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?)
                .await
        })
        .await
    }

    async fn get_opt_out(&self, request: Request<pb::GetOptOutRequest>) -> Result<Response<pb::OptOut>, Status> {
        self.forwarder
            .serve_on_system_leader(
                request,
                |request| self.opt_out_here(request),
                method!(MessageServiceClient::get_opt_out),
            )
            .await
    }

    async fn set_opt_out(
        &self,
        request: Request<pb::SetOptOutRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::SetOptOutResponse>, Status> {
        self.forwarder
            .serve_on_system_leader(
                request,
                |request| self.set_opt_out_here(request, by),
                method!(MessageServiceClient::set_opt_out),
            )
            .await
    }

    async fn retry(
        &self,
        request: Request<pb::RetryMessageRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::RetryMessageResponse>, Status> {
        let here = |request: pb::RetryMessageRequest, customer| async move {
            let send = parse_send_id(&request.message_id)?;
            if !request.reason.is_empty() {
                self.customers.customer(&customer).await?;
                audit_support(
                    &self.system,
                    AuditedCall::new(format!("message retry {send}"), by),
                    &customer,
                    &request.reason,
                )
                .await?;
            }
            Ok(self.redeliver(customer, send, true, by.owner()?).await?)
        };
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::retry)).await
    }

    async fn drop(
        &self,
        request: Request<pb::DropMessageRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::DropMessageResponse>, Status> {
        let here = |request: pb::DropMessageRequest, customer| async move {
            self.redeliver(customer, parse_send_id(&request.message_id)?, false, by.owner()?).await?;
            Ok(pb::DropMessageResponse {})
        };
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::drop)).await
    }

    async fn list_providers(
        &self,
        request: Request<pb::ListProvidersRequest>,
    ) -> Result<Response<pb::ListProvidersResponse>, Status> {
        grpc_response(self.provider_status(request)).await
    }

    async fn resend(
        &self,
        request: Request<pb::ResendMessageRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ResendMessageResponse>, Status> {
        let here = |request, customer| self.resend_here(request, customer, by);
        self.forwarder.serve_for_customer(request, here, method!(MessageServiceClient::resend)).await
    }
}

impl MessageService {
    /// Returns the provider of the last attempt that reached one and has a recorded outcome.
    async fn last_provider(&self, customer: &CustomerId, send: OutboundMessage) -> Result<Option<String>, QueryError> {
        let id = customer.clone();
        let attempts = self.customers.read(customer, move |records| attempts(records, &id, [&send])).await?;
        let reached = |attempt: &AttemptSummary| {
            ![AttemptSummary::NOT_ASKED, AttemptSummary::RENDER_ERROR].contains(&attempt.outcome)
        };
        Ok(attempts
            .into_values()
            .flatten()
            .filter(reached)
            .max_by_key(|attempt| attempt.at)
            .map(|attempt| attempt.provider))
    }
}

fn parse_send_id(text: &str) -> Result<SendId, RequestError> {
    text.parse().map_err(|error| invalid_field("message_id", error))
}
