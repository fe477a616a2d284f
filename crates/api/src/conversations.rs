//! `baton.v1.ConversationService`: conversations between customers and support agents. The leader of a customer's shard
//! serves their thread and applies the agents' actions. The queue is merged from all leaders.

mod actions;
mod queue;
mod routes;
mod thread;
mod view;

use baton_model::conversation::AgentAction;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::method;
use baton_rpc::status::grpc_response;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::conversation_service_client::ConversationServiceClient;
use tonic::{Request, Response, Status};

use crate::messages::MessageService;

pub(crate) struct ConversationService {
    pub(crate) messages: MessageService,
}

#[baton_macros::grpc_service]
impl pb::conversation_service_server::ConversationService for ConversationService {
    async fn list(
        &self,
        request: Request<pb::ListConversationsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ListConversationsResponse>, Status> {
        grpc_response(self.queue(request, by)).await
    }

    async fn get(&self, request: Request<pb::GetConversationRequest>) -> Result<Response<pb::Thread>, Status> {
        let here = |request, customer| self.thread(request, customer);
        self.messages.forwarder.serve_for_customer(request, here, method!(ConversationServiceClient::get)).await
    }

    async fn take(
        &self,
        request: Request<pb::ConversationAction>,
        by: &AuditActor,
    ) -> Result<Response<pb::ConversationActionResponse>, Status> {
        let here = |request, customer| self.act(AgentAction::Take, request, customer, by);
        self.messages.forwarder.serve_for_customer(request, here, method!(ConversationServiceClient::take)).await
    }

    async fn release(
        &self,
        request: Request<pb::ConversationAction>,
        by: &AuditActor,
    ) -> Result<Response<pb::ConversationActionResponse>, Status> {
        let here = |request, customer| self.act(AgentAction::Release, request, customer, by);
        self.messages.forwarder.serve_for_customer(request, here, method!(ConversationServiceClient::release)).await
    }

    async fn reply(
        &self,
        request: Request<pb::ConversationAction>,
        by: &AuditActor,
    ) -> Result<Response<pb::ConversationActionResponse>, Status> {
        let here = |request, customer| self.act(AgentAction::Reply, request, customer, by);
        self.messages.forwarder.serve_for_customer(request, here, method!(ConversationServiceClient::reply)).await
    }

    async fn add_note(
        &self,
        request: Request<pb::ConversationAction>,
        by: &AuditActor,
    ) -> Result<Response<pb::ConversationActionResponse>, Status> {
        let here = |request, customer| self.act(AgentAction::Note, request, customer, by);
        self.messages.forwarder.serve_for_customer(request, here, method!(ConversationServiceClient::add_note)).await
    }

    async fn close(
        &self,
        request: Request<pb::ConversationAction>,
        by: &AuditActor,
    ) -> Result<Response<pb::ConversationActionResponse>, Status> {
        let here = |request, customer| self.act(AgentAction::Close, request, customer, by);
        self.messages.forwarder.serve_for_customer(request, here, method!(ConversationServiceClient::close)).await
    }
}

impl ConversationService {
    async fn view(&self, id: &CustomerId) -> Result<view::ConversationView, QueryError> {
        view::ConversationView::from_customer(&self.messages.customers.customer(id).await?)
            .ok_or_else(|| no_conversation(id))
    }
}

fn no_conversation(customer: &CustomerId) -> QueryError {
    QueryError::NotFound { what: "conversation", id: customer.to_string() }
}
