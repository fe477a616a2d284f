//! A fake node that accepts events for the shards that it leads, forwards others, and reports the leaders.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use baton_wire::pb::admin::v1 as admin;
use baton_wire::pb::admin::v1::cluster_service_server::{ClusterService, ClusterServiceServer};
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::event_result::Result as Answered;
use baton_wire::pb::v1::event_service_server::{EventService, EventServiceServer};
use futures::stream::BoxStream;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Server;
use tonic::{Code, Request, Response, Status, Streaming};

use super::{FakeClusterState, SHARDS, shard_of};
use crate::tests::initial_shard;

#[derive(Clone)]
struct FakeNode {
    id: u64,
    state: Arc<Mutex<FakeClusterState>>,
}

pub(super) async fn start(id: u64, state: Arc<Mutex<FakeClusterState>>) -> (Runtime, SocketAddr) {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let fake = FakeNode { id, state };
    let listening = runtime.spawn(async move {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let server = Server::builder()
            .add_service(EventServiceServer::new(fake.clone()))
            .add_service(ClusterServiceServer::new(fake));
        tokio::spawn(server.serve_with_incoming(TcpListenerStream::new(listener)));
        address
    });
    let address = listening.await.unwrap();
    (runtime, address)
}

fn unused() -> Status {
    Status::unimplemented("no test asks for it")
}

#[tonic::async_trait]
impl EventService for FakeNode {
    async fn ingest(&self, request: Request<pb::IngestRequest>) -> Result<Response<pb::IngestResponse>, Status> {
        let mut state = self.state.lock().unwrap();
        if state.shutting_down == Some(self.id) {
            state.refused_batches += 1;
            return Err(Status::with_details(Code::Unavailable, "the node is shutting down", vec![8, 1].into()));
        }
        state.responders.insert(self.id);
        let mut hints = Vec::new();
        let mut held_back = BTreeSet::new();
        let mut results = Vec::new();
        for event in request.into_inner().events {
            let shard = shard_of(&event.customer_id);
            let (leader, epoch) = state.leaders[shard as usize];
            let retry = |reason: &str| Answered::Retry(pb::Retry { reason: reason.to_owned(), after: None });
            let result = if held_back.contains(&event.customer_id) {
                retry("predecessor")
            } else if state.dead.contains(&leader) {
                held_back.insert(event.customer_id.clone());
                retry("no_leader")
            } else if state.accepted.iter().any(|taken| taken.message_id == event.message_id) {
                Answered::Duplicate(pb::Duplicate::default())
            } else {
                state.accepted.push(event);
                Answered::Accepted(pb::Accepted::default())
            };
            results.push(pb::EventResult { result: Some(result) });
            if leader != self.id {
                state.forwarded_events += 1;
                let grpc_address = state.nodes[&leader].to_string();
                hints.push(pb::RoutingHint { shard, node: leader, grpc_address, epoch });
            }
        }
        hints.retain(|_| state.gives_hints);
        Ok(Response::new(pb::IngestResponse { results, hints }))
    }

    type IngestStreamStream = BoxStream<'static, Result<pb::IngestStreamResponse, Status>>;

    async fn ingest_stream(
        &self,
        _: Request<Streaming<pb::IngestStreamRequest>>,
    ) -> Result<Response<Self::IngestStreamStream>, Status> {
        Err(unused())
    }
}

#[tonic::async_trait]
impl ClusterService for FakeNode {
    type WatchClusterStream = BoxStream<'static, Result<admin::ClusterUpdate, Status>>;

    async fn get_cluster(&self, _: Request<admin::GetClusterRequest>) -> Result<Response<admin::Cluster>, Status> {
        let state = self.state.lock().unwrap();
        let node = |(id, address): (&u64, &SocketAddr)| admin::Node {
            id: *id,
            address: address.to_string(),
            ready: !state.dead.contains(id),
            ..admin::Node::default()
        };
        let shard = |(id, (leader, epoch)): (u32, &(u64, u64))| {
            let leader = if state.dead.contains(leader) || !state.reports_leaders { 0 } else { *leader };
            admin::Shard { leader, epoch: *epoch, ..initial_shard(id, state.leaders.len()) }
        };
        Ok(Response::new(admin::Cluster {
            nodes: state.nodes.iter().map(node).collect(),
            shards: (0..).zip(&state.leaders).map(shard).collect(),
            ..admin::Cluster::default()
        }))
    }

    async fn get_settings(&self, _: Request<admin::GetSettingsRequest>) -> Result<Response<admin::Settings>, Status> {
        let mut state = self.state.lock().unwrap();
        state.settings_calls += 1;
        if let Some((times @ 1.., fault)) = &mut state.settings_fault {
            *times -= 1;
            return Err(fault.clone());
        }
        Ok(Response::new(admin::Settings { shard_count: SHARDS, ..admin::Settings::default() }))
    }

    async fn set_settings(&self, _: Request<admin::SetSettingsRequest>) -> Result<Response<admin::Settings>, Status> {
        Err(unused())
    }

    async fn split_shards(&self, _: Request<admin::SplitShardsRequest>) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn get_health(&self, _: Request<admin::GetHealthRequest>) -> Result<Response<admin::Health>, Status> {
        Err(unused())
    }

    async fn watch_cluster(
        &self,
        _: Request<admin::WatchClusterRequest>,
    ) -> Result<Response<Self::WatchClusterStream>, Status> {
        Err(unused())
    }

    async fn rebuild_system(
        &self,
        _: Request<admin::RebuildSystemRequest>,
    ) -> Result<Response<admin::SystemRebuild>, Status> {
        Err(unused())
    }

    async fn rebuild_shard(
        &self,
        _: Request<admin::RebuildShardRequest>,
    ) -> Result<Response<admin::ShardRebuild>, Status> {
        Err(unused())
    }

    async fn release_restore(
        &self,
        _: Request<admin::ReleaseRestoreRequest>,
    ) -> Result<Response<admin::ReleaseRestoreResponse>, Status> {
        Err(unused())
    }

    async fn release_shard(
        &self,
        _: Request<admin::ReleaseShardRequest>,
    ) -> Result<Response<admin::ReleaseShardResponse>, Status> {
        Err(unused())
    }

    async fn list_jobs(&self, _: Request<admin::ListJobsRequest>) -> Result<Response<admin::ListJobsResponse>, Status> {
        Err(unused())
    }

    async fn drain(&self, _: Request<admin::DrainRequest>) -> Result<Response<admin::DrainResponse>, Status> {
        Err(unused())
    }

    async fn check(&self, _: Request<admin::CheckRequest>) -> Result<Response<admin::CheckResponse>, Status> {
        Err(unused())
    }

    async fn advance_clock(
        &self,
        _: Request<admin::AdvanceClockRequest>,
    ) -> Result<Response<admin::AdvanceClockResponse>, Status> {
        Err(unused())
    }

    async fn init(&self, _: Request<admin::InitRequest>) -> Result<Response<admin::InitResponse>, Status> {
        Err(unused())
    }

    async fn plan_rebalance(&self, _: Request<admin::PlanRebalanceRequest>) -> Result<Response<admin::Plan>, Status> {
        Err(unused())
    }

    async fn apply_plan(&self, _: Request<admin::ApplyPlanRequest>) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn move_replica(&self, _: Request<admin::MoveReplicaRequest>) -> Result<Response<admin::Operation>, Status> {
        Err(unused())
    }

    async fn transfer_leader(
        &self,
        _: Request<admin::TransferLeaderRequest>,
    ) -> Result<Response<admin::TransferLeaderResponse>, Status> {
        Err(unused())
    }

    async fn pin_leader(
        &self,
        _: Request<admin::PinLeaderRequest>,
    ) -> Result<Response<admin::PinLeaderResponse>, Status> {
        Err(unused())
    }

    async fn list_operations(
        &self,
        _: Request<admin::ListOperationsRequest>,
    ) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn cancel_operation(
        &self,
        _: Request<admin::CancelOperationRequest>,
    ) -> Result<Response<admin::Operation>, Status> {
        Err(unused())
    }

    async fn set_maintenance(
        &self,
        _: Request<admin::SetMaintenanceRequest>,
    ) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn decommission(
        &self,
        _: Request<admin::DecommissionRequest>,
    ) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn recommission(
        &self,
        _: Request<admin::RecommissionRequest>,
    ) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn remove_node(&self, _: Request<admin::RemoveNodeRequest>) -> Result<Response<admin::Operations>, Status> {
        Err(unused())
    }

    async fn pause_balancer(
        &self,
        _: Request<admin::PauseBalancerRequest>,
    ) -> Result<Response<admin::Balancer>, Status> {
        Err(unused())
    }

    async fn resume_balancer(
        &self,
        _: Request<admin::ResumeBalancerRequest>,
    ) -> Result<Response<admin::Balancer>, Status> {
        Err(unused())
    }

    async fn set_throttles(&self, _: Request<admin::SetThrottlesRequest>) -> Result<Response<admin::Balancer>, Status> {
        Err(unused())
    }

    async fn preview_catch_up(
        &self,
        _: Request<admin::PreviewCatchUpRequest>,
    ) -> Result<Response<admin::CatchUpPreview>, Status> {
        Err(unused())
    }

    async fn set_kill_switch(
        &self,
        _: Request<admin::SetKillSwitchRequest>,
    ) -> Result<Response<admin::KillSwitches>, Status> {
        Err(unused())
    }

    async fn get_audit_log(&self, _: Request<admin::GetAuditLogRequest>) -> Result<Response<admin::AuditLog>, Status> {
        Err(unused())
    }

    async fn get_join_token(
        &self,
        _: Request<admin::GetJoinTokenRequest>,
    ) -> Result<Response<admin::JoinToken>, Status> {
        Err(unused())
    }

    async fn renew_join_token(
        &self,
        _: Request<admin::RenewJoinTokenRequest>,
    ) -> Result<Response<admin::JoinToken>, Status> {
        Err(unused())
    }

    async fn start_scrub(&self, _: Request<admin::StartScrubRequest>) -> Result<Response<admin::Scrub>, Status> {
        Err(unused())
    }

    async fn get_diagnostics(
        &self,
        _: Request<admin::GetDiagnosticsRequest>,
    ) -> Result<Response<admin::Diagnostics>, Status> {
        Err(unused())
    }
}
