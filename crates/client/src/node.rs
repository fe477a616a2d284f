//! One node, and the services that it offers.

use baton_wire::json::JsonMethod;
use baton_wire::limits::RESPONSE_BYTES_MAX;
use baton_wire::pb::admin::v1::access_service_client::AccessServiceClient;
use baton_wire::pb::admin::v1::backup_service_client::BackupServiceClient;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use baton_wire::pb::v1::approval_service_client::ApprovalServiceClient;
use baton_wire::pb::v1::broadcast_service_client::BroadcastServiceClient;
use baton_wire::pb::v1::catalog_service_client::CatalogServiceClient;
use baton_wire::pb::v1::code_service_client::CodeServiceClient;
use baton_wire::pb::v1::contact_service_client::ContactServiceClient;
use baton_wire::pb::v1::conversation_service_client::ConversationServiceClient;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use baton_wire::pb::v1::definition_service_client::DefinitionServiceClient;
use baton_wire::pb::v1::draft_service_client::DraftServiceClient;
use baton_wire::pb::v1::event_service_client::EventServiceClient;
use baton_wire::pb::v1::fan_out_service_client::FanOutServiceClient;
use baton_wire::pb::v1::feed_service_client::FeedServiceClient;
use baton_wire::pb::v1::image_service_client::ImageServiceClient;
use baton_wire::pb::v1::inbox_service_client::InboxServiceClient;
use baton_wire::pb::v1::insight_service_client::InsightServiceClient;
use baton_wire::pb::v1::journey_service_client::JourneyServiceClient;
use baton_wire::pb::v1::message_service_client::MessageServiceClient;
use baton_wire::pb::v1::model_service_client::ModelServiceClient;
use baton_wire::pb::v1::proposal_service_client::ProposalServiceClient;
use baton_wire::pb::v1::source_service_client::SourceServiceClient;
use baton_wire::pb::v1::suppression_service_client::SuppressionServiceClient;
use baton_wire::pb::v1::sync_service_client::SyncServiceClient;
use serde_json::Value;
use tonic::client::Grpc;
use tonic::{Request, Response, Status};

use crate::channel::Channel;

/// A connection to one node. Calls made through it go to that node only and are never retried. Clones share the
/// connection.
#[derive(Debug, Clone)]
pub struct Node {
    channel: Channel,
}

impl Node {
    pub(crate) fn new(channel: Channel) -> Self {
        Self { channel }
    }

    /// Returns a client for sending events. It does not limit the request size, because the node rejects an oversized
    /// request with a clearer error than a closed connection.
    pub fn events(&self) -> EventServiceClient<Channel> {
        EventServiceClient::new(self.channel.clone())
    }

    /// Returns a client for publishing and reading documents.
    pub fn definitions(&self) -> DefinitionServiceClient<Channel> {
        DefinitionServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for inspecting and pausing customers.
    pub fn customers(&self) -> CustomerServiceClient<Channel> {
        CustomerServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for inspecting, retrying and resending messages.
    pub fn messages(&self) -> MessageServiceClient<Channel> {
        MessageServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for journey statistics, previews and simulations.
    pub fn journeys(&self) -> JourneyServiceClient<Channel> {
        JourneyServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for conversations.
    pub fn conversations(&self) -> ConversationServiceClient<Channel> {
        ConversationServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for approval requests.
    pub fn approvals(&self) -> ApprovalServiceClient<Channel> {
        ApprovalServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for the suppression list.
    pub fn suppressions(&self) -> SuppressionServiceClient<Channel> {
        SuppressionServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// The client of `ContactService`.
    pub fn contacts(&self) -> ContactServiceClient<Channel> {
        ContactServiceClient::new(self.channel.clone())
    }

    /// The client of `FanOutService`.
    pub fn fan_outs(&self) -> FanOutServiceClient<Channel> {
        FanOutServiceClient::new(self.channel.clone())
    }

    /// The client of `CodeService`.
    pub fn codes(&self) -> CodeServiceClient<Channel> {
        CodeServiceClient::new(self.channel.clone())
    }

    /// The client of `ImageService`.
    pub fn images(&self) -> ImageServiceClient<Channel> {
        ImageServiceClient::new(self.channel.clone())
    }

    /// Returns a client for insights, measures and segment sizes.
    pub fn insights(&self) -> InsightServiceClient<Channel> {
        InsightServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for models and their fits.
    pub fn models(&self) -> ModelServiceClient<Channel> {
        ModelServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for the change feed. [`Client::changes`](crate::Client::changes) also resumes its stream.
    pub fn feed(&self) -> FeedServiceClient<Channel> {
        FeedServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for syncs.
    pub fn syncs(&self) -> SyncServiceClient<Channel> {
        SyncServiceClient::new(self.channel.clone())
    }

    /// Returns a client for broadcasts.
    pub fn broadcasts(&self) -> BroadcastServiceClient<Channel> {
        BroadcastServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for drafts.
    pub fn drafts(&self) -> DraftServiceClient<Channel> {
        DraftServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for proposals.
    pub fn proposals(&self) -> ProposalServiceClient<Channel> {
        ProposalServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Calls any unary method with a request from [`JsonMethod::request`], and returns the response as JSON.
    pub async fn call_json(&self, method: &JsonMethod, request: Request<Vec<u8>>) -> Result<Response<Value>, Status> {
        method.call(Grpc::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX), request).await
    }

    /// Returns a client for catalog items.
    pub fn catalogs(&self) -> CatalogServiceClient<Channel> {
        CatalogServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for customers' inboxes.
    pub fn inboxes(&self) -> InboxServiceClient<Channel> {
        InboxServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for inspecting and testing sources.
    pub fn sources(&self) -> SourceServiceClient<Channel> {
        SourceServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for backing up a cluster and restoring into a new one.
    pub fn backups(&self) -> BackupServiceClient<Channel> {
        BackupServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }

    /// Returns a client for managing API keys.
    pub fn access(&self) -> AccessServiceClient<Channel> {
        AccessServiceClient::new(self.channel.clone())
    }

    /// Returns a client for inspecting and managing the cluster.
    pub fn cluster(&self) -> ClusterServiceClient<Channel> {
        ClusterServiceClient::new(self.channel.clone()).max_decoding_message_size(RESPONSE_BYTES_MAX)
    }
}
