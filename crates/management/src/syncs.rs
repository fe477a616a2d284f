//! `baton.v1.SyncService`. The leader of the suppression list runs the syncs, and answers all calls.

use baton_jobs::syncs::{SyncCommand, SyncRunner};
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::method;
use baton_rpc::request::check_workspace;
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::sync_service_client::SyncServiceClient;
use tonic::{Request, Response, Status};

use crate::list_leader::ListLeaderForwarder;

pub(crate) struct SyncService {
    pub(crate) syncs: SyncRunner,
    pub(crate) leader: ListLeaderForwarder,
}

#[baton_macros::grpc_service]
impl pb::sync_service_server::SyncService for SyncService {
    async fn list(&self, request: Request<pb::ListSyncsRequest>) -> Result<Response<pb::ListSyncsResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |_| async { Ok(pb::ListSyncsResponse { syncs: self.syncs.statuses().await? }) };
        self.leader.call(request, here, method!(SyncServiceClient::list)).await
    }

    async fn preview(
        &self,
        request: Request<pb::PreviewSyncRequest>,
    ) -> Result<Response<pb::PreviewSyncResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::PreviewSyncRequest| async move { self.syncs.preview(&request.sync).await };
        self.leader.call(request, here, method!(SyncServiceClient::preview)).await
    }

    async fn list_refused(
        &self,
        request: Request<pb::ListRefusedRequest>,
    ) -> Result<Response<pb::ListRefusedResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::ListRefusedRequest| async move { self.syncs.refused(request).await };
        self.leader.call(request, here, method!(SyncServiceClient::list_refused)).await
    }

    async fn pause(
        &self,
        request: Request<pb::ControlSyncRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ControlSyncResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here =
            |request: pb::ControlSyncRequest| async move { self.syncs.control(SyncCommand::Pause, request, by).await };
        self.leader.call(request, here, method!(SyncServiceClient::pause)).await
    }

    async fn resume(
        &self,
        request: Request<pb::ControlSyncRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ControlSyncResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here =
            |request: pb::ControlSyncRequest| async move { self.syncs.control(SyncCommand::Resume, request, by).await };
        self.leader.call(request, here, method!(SyncServiceClient::resume)).await
    }

    async fn resync(
        &self,
        request: Request<pb::ControlSyncRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ControlSyncResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here =
            |request: pb::ControlSyncRequest| async move { self.syncs.control(SyncCommand::Resync, request, by).await };
        self.leader.call(request, here, method!(SyncServiceClient::resync)).await
    }

    async fn confirm(
        &self,
        request: Request<pb::ControlSyncRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::ControlSyncResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::ControlSyncRequest| async move {
            self.syncs.control(SyncCommand::Confirm, request, by).await
        };
        self.leader.call(request, here, method!(SyncServiceClient::confirm)).await
    }

    async fn abandon(
        &self,
        request: Request<pb::AbandonListsRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::AbandonListsResponse>, Status> {
        check_workspace(request.get_ref().workspace).map_err(RpcError::from)?;
        let here = |request: pb::AbandonListsRequest| async move { self.syncs.abandon(&request.sync, by).await };
        self.leader.call(request, here, method!(SyncServiceClient::abandon)).await
    }
}
