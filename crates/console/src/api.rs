//! Calls this node's gRPC API with the credentials of one console user.

use std::convert::Infallible;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::http::HeaderValue;
use axum::http::header::AUTHORIZATION;
use baton_journey::text::edit;
use baton_journey::text::path::DocumentPath;
use baton_model::access::SsoUser;
use baton_model::conversation::AGENT_REPLY_ID;
use baton_net::ConnectionOrigin;
use baton_wire::limits::RESPONSE_BYTES_MAX;
use baton_wire::pb::admin::v1::access_service_client::AccessServiceClient;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::approval_service_client::ApprovalServiceClient;
use baton_wire::pb::v1::broadcast_service_client::BroadcastServiceClient;
use baton_wire::pb::v1::code_service_client::CodeServiceClient;
use baton_wire::pb::v1::contact_service_client::ContactServiceClient;
use baton_wire::pb::v1::conversation_service_client::ConversationServiceClient;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_wire::pb::v1::definition_service_client::DefinitionServiceClient;
use baton_wire::pb::v1::draft_service_client::DraftServiceClient;
use baton_wire::pb::v1::image_service_client::ImageServiceClient;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;
use baton_wire::pb::v1::proposal_service_client::ProposalServiceClient;
use baton_wire::pb::v1::source_service_client::SourceServiceClient;
use baton_wire::pb::v1::suppression_service_client::SuppressionServiceClient;
use baton_wire::pb::v1::sync_service_client::SyncServiceClient;
use baton_wire::proposal::OPEN;
use futures::FutureExt;
use futures::future::BoxFuture;
use jiff::Timestamp;
use tonic::codegen::Service;
use tonic::{IntoRequest, Request, Status};

use crate::{ConsoleApiRequest, ConsoleApiResponse, ConsoleBackend};

/// The default timeout of a call, in the format of `grpc-timeout`. It outlasts an election, and is as long as users
/// wait for a page.
const TIMEOUT: &str = "8S";

/// An in-process gRPC channel to this node that carries the user's API key or single sign-on identity.
#[derive(Clone)]
pub(crate) struct ConsoleApi {
    pub(crate) node: Arc<dyn ConsoleBackend>,
    pub(crate) origin: Arc<ConnectionOrigin>,
    pub(crate) key: Option<String>,
    pub(crate) person: Option<Arc<SsoUser>>,
}

impl ConsoleApi {
    pub(crate) fn customers(&self) -> CustomerServiceClient<Self> {
        CustomerServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn messages(&self) -> MessageServiceClient<Self> {
        MessageServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn conversations(&self) -> ConversationServiceClient<Self> {
        ConversationServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn approvals(&self) -> ApprovalServiceClient<Self> {
        ApprovalServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn journeys(&self) -> JourneyServiceClient<Self> {
        JourneyServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn definitions(&self) -> DefinitionServiceClient<Self> {
        DefinitionServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn insights(&self) -> InsightServiceClient<Self> {
        InsightServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn models(&self) -> ModelServiceClient<Self> {
        ModelServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn proposals(&self) -> ProposalServiceClient<Self> {
        ProposalServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn broadcasts(&self) -> BroadcastServiceClient<Self> {
        BroadcastServiceClient::new(self.clone())
    }

    pub(crate) fn contacts(&self) -> ContactServiceClient<Self> {
        ContactServiceClient::new(self.clone())
    }

    pub(crate) fn codes(&self) -> CodeServiceClient<Self> {
        CodeServiceClient::new(self.clone())
    }

    pub(crate) fn images(&self) -> ImageServiceClient<Self> {
        ImageServiceClient::new(self.clone())
    }

    pub(crate) fn syncs(&self) -> SyncServiceClient<Self> {
        SyncServiceClient::new(self.clone())
    }

    pub(crate) fn drafts(&self) -> DraftServiceClient<Self> {
        DraftServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn sources(&self) -> SourceServiceClient<Self> {
        SourceServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn suppressions(&self) -> SuppressionServiceClient<Self> {
        SuppressionServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) fn access(&self) -> AccessServiceClient<Self> {
        AccessServiceClient::new(self.clone())
    }

    pub(crate) fn cluster(&self) -> ClusterServiceClient<Self> {
        ClusterServiceClient::new(self.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    pub(crate) async fn stats(&self, request: impl IntoRequest<pb::StatsRequest>) -> Result<pb::StatsResponse, Status> {
        Ok(self.journeys().stats(request).await?.into_inner())
    }

    /// Returns the newest version of the documents. If that publish only deleted documents, no document has this
    /// version.
    pub(crate) async fn version(&self) -> Result<u64, Status> {
        Ok(self.journeys().list(pb::ListJourneysRequest::default()).await?.into_inner().definitions_version)
    }

    /// The time by the cluster's clock, which may be a test clock.
    pub(crate) async fn now(&self) -> Result<Timestamp, Status> {
        let time = self.stats(pb::StatsRequest::default()).await?.time;
        Ok(baton_wire::instant::from_pb(time.unwrap_or_default()).unwrap_or_default())
    }

    /// The published documents that refer to a segment or a template.
    pub(crate) async fn dependents(&self, name: &str) -> Result<Vec<pb::Definition>, Status> {
        let request = pb::ListDefinitionsRequest { uses: name.to_owned(), page_size: 1_000, ..Default::default() };
        Ok(self.definitions().list(request).await?.into_inner().definitions)
    }

    /// A journey as it was at a version; 0 is the newest.
    pub(crate) async fn journey(&self, id: &str, version: u64) -> Result<pb::Journey, Status> {
        let missing = || Status::invalid_argument("the URL does not specify a journey");
        let request = pb::ListJourneysRequest {
            workspace: 0,
            journey: Some(id).filter(|id| !id.is_empty()).ok_or_else(missing)?.to_owned(),
            version,
        };
        self.journeys().list(request).await?.into_inner().journeys.pop().ok_or_else(missing)
    }

    /// A document as it was at a version; 0 is the newest.
    pub(crate) async fn document(&self, kind: &str, id: &str, version: u64) -> Result<pb::Definition, Status> {
        let request = pb::GetDefinitionRequest { workspace: 0, kind: kind.to_owned(), id: id.to_owned(), version };
        Ok(self.definitions().get(request).await?.into_inner())
    }

    /// Returns the newest version of a document as JSON.
    pub(crate) async fn document_json(&self, kind: &str, id: &str) -> Result<serde_json::Value, Status> {
        Ok(edit::get(&self.document(kind, id, 0).await?.text, &DocumentPath::root()).unwrap_or_default())
    }

    /// The published documents of a kind, or of all kinds, without their texts.
    pub(crate) async fn documents(&self, kind: &str) -> Result<Vec<pb::Definition>, Status> {
        let mut request = pb::ListDefinitionsRequest { kind: kind.to_owned(), page_size: 1_000, ..Default::default() };
        let mut all = Vec::new();
        loop {
            let page = self.definitions().list(request.clone()).await?.into_inner();
            all.extend(page.definitions);
            if page.next_page_token.is_empty() {
                return Ok(all);
            }
            request.page_token = page.next_page_token;
        }
    }

    pub(crate) async fn customer(&self, id: &str) -> Result<pb::Customer, Status> {
        let request = pb::GetCustomerRequest { customer_id: id.to_owned(), overview: true, ..Default::default() };
        Ok(self.customers().get(request).await?.into_inner())
    }

    pub(crate) async fn proposal(&self, number: u64) -> Result<pb::Proposal, Status> {
        Ok(self.proposals().get(pb::GetProposalRequest { workspace: 0, number }).await?.into_inner())
    }

    /// The proposals that wait for a decision, newest first.
    pub(crate) async fn open_proposals(&self, time: Duration) -> Result<Vec<pb::Proposal>, Status> {
        let request = pb::ListProposalsRequest { workspace: 0, state: OPEN.to_owned() };
        Ok(self.proposals().list(with_timeout(time, request)).await?.into_inner().proposals)
    }

    pub(crate) async fn ids(&self, kind: &str) -> Result<Vec<String>, Status> {
        Ok(self.documents(kind).await?.into_iter().map(|document| document.id).collect())
    }
}

/// The name that people have given one of these documents, or else its id.
pub(crate) fn display_name<'a>(documents: &'a [pb::Definition], kind: &str, id: &'a str) -> &'a str {
    if id == AGENT_REPLY_ID {
        return "Agents' replies";
    }
    documents
        .iter()
        .find(|it| it.id == id && it.kind == kind && !it.name.is_empty())
        .map_or(id, |document| &document.name)
}

/// Wraps a request with a timeout that replaces the default.
pub(crate) fn with_timeout<T>(time: Duration, request: T) -> Request<T> {
    let mut request = Request::new(request);
    request.set_timeout(time);
    request
}

impl Service<ConsoleApiRequest> for ConsoleApi {
    type Response = ConsoleApiResponse;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<ConsoleApiResponse, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, mut call: ConsoleApiRequest) -> Self::Future {
        let bearer = self.key.as_ref().and_then(|key| HeaderValue::try_from(format!("Bearer {key}")).ok());
        call.headers_mut().extend(bearer.map(|bearer| (AUTHORIZATION, bearer)));
        call.headers_mut().entry("grpc-timeout").or_insert(HeaderValue::from_static(TIMEOUT));
        call.extensions_mut().insert(Arc::clone(&self.origin));
        if let Some(person) = &self.person {
            call.extensions_mut().insert(Arc::clone(person));
        }
        self.node.call(call).map(Ok).boxed()
    }
}
