//! `baton.v1.FeedService`. Any node reads the feed, and the leader of the suppression list changes its consumers.

use std::sync::Arc;

use baton_api::audit::ExportAudit;
use baton_control::access::NodeGatekeeper;
use baton_jobs::feed::ChangeFeed;
use baton_model::access::Principal;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::method;
use baton_rpc::request::{RequestError, check_workspace, invalid_field};
use baton_rpc::server::admitted_call::AdmittedCall;
use baton_rpc::status::{RpcError, grpc_response};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::feed_service_client::FeedServiceClient;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use tokio::sync::watch;
use tonic::{Request, Response, Status};

use crate::list_leader::ListLeaderForwarder;

pub(crate) struct FeedService {
    pub(crate) feed: ChangeFeed,
    pub(crate) guard: Arc<NodeGatekeeper>,
    pub(crate) leader: ListLeaderForwarder,
    /// Becomes true when the server shuts down.
    pub(crate) shutdown: watch::Receiver<bool>,
}

#[baton_macros::grpc_service]
impl pb::feed_service_server::FeedService for FeedService {
    type FollowStream = BoxStream<'static, Result<pb::ChangeBatch, Status>>;

    async fn create_consumer(
        &self,
        request: Request<pb::CreateConsumerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Consumer>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        self.check_key_exists(&request.get_ref().key).map_err(RpcError::from)?;
        let here = |request: pb::CreateConsumerRequest| async move { self.feed.create(request, by).await };
        self.leader.call(request, here, method!(FeedServiceClient::create_consumer)).await
    }

    async fn list_consumers(
        &self,
        request: Request<pb::ListConsumersRequest>,
    ) -> Result<Response<pb::ListConsumersResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_| async move { Ok(pb::ListConsumersResponse { consumers: self.feed.statuses().await? }) };
        self.leader.call(request, here, method!(FeedServiceClient::list_consumers)).await
    }

    async fn reset_consumer(
        &self,
        request: Request<pb::ResetConsumerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::Consumer>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::ResetConsumerRequest| async move { self.feed.reset(request, by).await };
        self.leader.call(request, here, method!(FeedServiceClient::reset_consumer)).await
    }

    async fn skip_change(
        &self,
        request: Request<pb::SkipChangeRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::SkipChangeResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::SkipChangeRequest| async move {
            self.feed.skip(&request.name, request.change_id, by).await.map(|()| pb::SkipChangeResponse {})
        };
        self.leader.call(request, here, method!(FeedServiceClient::skip_change)).await
    }

    async fn delete_consumer(
        &self,
        request: Request<pb::DeleteConsumerRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::DeleteConsumerResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::DeleteConsumerRequest| async move {
            self.feed.delete(&request.name, by).await.map(|()| pb::DeleteConsumerResponse {})
        };
        self.leader.call(request, here, method!(FeedServiceClient::delete_consumer)).await
    }

    async fn acknowledge(
        &self,
        mut request: Request<pb::AcknowledgeRequest>,
    ) -> Result<Response<pb::AcknowledgeResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        // Only the node that has admitted the call knows the caller.
        if let Some(call) = request.extensions().get::<Arc<AdmittedCall>>() {
            let key = if let Principal::Key(key) = &call.principal { Some(key.name.to_string()) } else { None };
            self.feed.check_key(&request.get_ref().consumer, key.as_deref()).await?;
            request.get_mut().key = key.unwrap_or_default();
        }
        let here = |request: pb::AcknowledgeRequest| async move {
            let key = Some(request.key.as_str()).filter(|key| !key.is_empty());
            self.feed.acknowledge(&request.consumer, &request.cursor, key).await.map(|()| pb::AcknowledgeResponse {})
        };
        self.leader.call(request, here, method!(FeedServiceClient::acknowledge)).await
    }

    async fn list_changed(
        &self,
        request: Request<pb::ListChangedRequest>,
    ) -> Result<Response<pb::ListChangedResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::ListChangedRequest| async move { self.feed.list_changed(&request.cursor).await };
        self.leader.call(request, here, method!(FeedServiceClient::list_changed)).await
    }

    async fn read(&self, request: Request<pb::ReadFeedRequest>) -> Result<Response<pb::ChangeBatch>, Status> {
        grpc_response(async {
            check_workspace(request.get_ref().workspace)?;
            let batch = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?
                .run(self.feed.read(request.get_ref().clone()))
                .await??;
            self.audit(&request).record(Ok(batch)).await
        })
        .await
    }

    async fn follow(
        &self,
        request: Request<pb::ReadFeedRequest>,
    ) -> Result<Response<BoxStream<'static, Result<pb::ChangeBatch, Status>>>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let batches = self.feed.clone().follow(request.get_ref().clone()).await?;
        let batches = self.audit(&request).record(Ok::<_, Status>(batches)).await?;
        let mut ending = self.shutdown.clone();
        let ended = async move { drop(ending.wait_for(|ends| *ends).await) };
        let last = stream::iter([Err(RequestError::ShuttingDown.into())]);
        Ok(Response::new(batches.take_until(ended).chain(last).map_err(Status::from).boxed()))
    }
}

impl FeedService {
    fn check_key_exists(&self, name: &str) -> Result<(), RequestError> {
        let keyring = self.guard.all_keys(&self.feed.customers.system.topology());
        if name.is_empty() || keyring.keys.keys().any(|known| known.as_str() == name) {
            return Ok(());
        }
        Err(invalid_field("key", "is not the name of an API key: see `baton key list`"))
    }

    /// Only a successful read is recorded. A failed one may name any consumer, and could flood the log.
    fn audit(&self, request: &Request<pb::ReadFeedRequest>) -> ExportAudit<'_> {
        let subject = format!("consumer {}", request.get_ref().consumer);
        ExportAudit::new(&self.feed.customers.system, request, "feed read", subject)
    }
}
