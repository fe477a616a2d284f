//! `baton.peer.v1.PeerService`: handles the calls of other nodes. The calling side is in `baton_rpc::peer`.

use std::sync::Arc;

use baton_consensus::network::transport::RaftInbox;
use baton_control::budgets::NodeBudgets;
use baton_control::controller::operations::MembershipExecutor;
use baton_control::membership::incarnations::IncarnationTracker;
use baton_control::system::audit::AuditedCall;
use baton_delivery::provider_health::ProviderHealth;
use baton_jobs::archive::Archiver;
use baton_model::format::DataFormat;
use baton_model::ids::{Epoch, NodeId, ShardId};
use baton_model::time::from_millis;
use baton_placement::observed::RaftGroup;
use baton_ports::clock::Clock;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline, SCAN_TIMEOUT_MAX};
use baton_rpc::forward::Forwarder;
use baton_rpc::peer::admission::claimed_node_id;
use baton_rpc::peer::clock::{AdvertisedConfig, status_to_pb};
use baton_rpc::peer::{access, attempts, join, membership_step, recall, transport};
use baton_rpc::request::invalid_field;
use baton_rpc::status::{RpcError, grpc_response};
use baton_storage::records::rebuilds::SystemRebuildRecord;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::v1::SendTestResponse;
use baton_worker::customers::LocalCustomers;
use baton_worker::leadership::ShardLeadership;
use baton_worker::scrub::Scrubber;
use futures::stream::BoxStream;
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use crate::access::keys::KeyStore;
use crate::cluster::replicas::checksum_here;
use crate::definitions::DefinitionService;

pub(crate) struct PeerService {
    pub(crate) inbox: Arc<dyn RaftInbox>,
    pub(crate) leadership: ShardLeadership,
    pub(crate) customers: Arc<LocalCustomers>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) incarnations: Arc<IncarnationTracker>,
    pub(crate) scrubber: Arc<Scrubber>,
    pub(crate) archiver: Option<Arc<Archiver>>,
    pub(crate) budgets: Arc<NodeBudgets>,
    pub(crate) providers: Arc<ProviderHealth>,
    pub(crate) keys: Arc<KeyStore>,
    pub(crate) definitions: DefinitionService,
    pub(crate) merges: baton_api::customers::CustomerService,
    pub(crate) syncs: baton_jobs::syncs::SyncRunner,
    pub(crate) outcomes: Arc<baton_jobs::deliveries::OutcomeReader>,
    /// The newest format that this node reads.
    pub(crate) format: DataFormat,
    pub(crate) configured: AdvertisedConfig,
    pub(crate) forwarder: Forwarder,
    /// Becomes true when the server shuts down.
    pub(crate) shutdown: watch::Receiver<bool>,
}

#[baton_macros::grpc_service]
impl pb::peer_service_server::PeerService for PeerService {
    type RaftStream = BoxStream<'static, Result<pb::RaftFrame, Status>>;

    async fn raft(
        &self,
        request: Request<Streaming<pb::RaftFrame>>,
    ) -> Result<Response<BoxStream<'static, Result<pb::RaftFrame, Status>>>, Status> {
        Ok(Response::new(transport::accept(&*self.inbox, request.into_inner(), self.shutdown.clone())))
    }

    async fn put_snapshot(&self, request: Request<pb::SnapshotPart>) -> Result<Response<pb::SnapshotAnswer>, Status> {
        grpc_response(transport::receive_snapshot(&*self.inbox, request)).await
    }

    async fn join(&self, request: Request<pb::JoinRequest>) -> Result<Response<pb::JoinResponse>, Status> {
        let system = &self.leadership.system;
        grpc_response(join::handle_join(&self.forwarder, request, |request| {
            system.join(request, &self.forwarder.peers, self.keys.guard.cluster_ca())
        }))
        .await
    }

    async fn read_clock(
        &self,
        request: Request<pb::ReadClockRequest>,
    ) -> Result<Response<pb::ReadClockResponse>, Status> {
        let leads = self.customers.led().into_iter();
        let leads = leads.map(|served| pb::Lead { shard: served.shard.0, epoch: served.group.gate().epoch.0 });
        let AdvertisedConfig { grpc_address, zone, capacity } = self.configured.clone();
        let caller = claimed_node_id(request.metadata());
        self.record_caller(caller);
        let status = self.leadership.system.own_status();
        Ok(Response::new(pb::ReadClockResponse {
            status: Some(status_to_pb(status)),
            unix_ms: self.clock.wall_now().as_millisecond(),
            leads: leads.collect(),
            format: self.format.0,
            configured: Some(pb::Configured { grpc_address, zone, capacity }),
            removed: false,
            node: self.forwarder.routing.local_node().node.0,
            cannot_reach_caller: caller.is_some_and(|caller| self.cannot_reach(caller)),
        }))
    }

    async fn recall(&self, request: Request<pb::RecallRequest>) -> Result<Response<pb::RecallResponse>, Status> {
        let recalled = self.incarnations.handle_request(recall::request_from_pb(request.into_inner()));
        Ok(Response::new(recall::response_to_pb(recalled)))
    }

    async fn checksum(&self, request: Request<pb::ChecksumRequest>) -> Result<Response<pb::ChecksumResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), SCAN_TIMEOUT_MAX)?;
            let pb::ChecksumRequest { shard, index } = request.into_inner();
            let missing = || ClusterError::unavailable(format!("this node has no replica of shard {shard}"));
            let served = self.leadership.shards.get(ShardId(shard)).ok_or_else(missing)?;
            let checksum = deadline.run(checksum_here(&served, index)).await?;
            let checksum = checksum.map_or_default(|checksum| checksum.to_vec().into());
            Ok(pb::ChecksumResponse { checksum })
        })
        .await
    }

    async fn read_sync_members(&self, request: Request<pb::SyncQuery>) -> Result<Response<pb::SyncMembers>, Status> {
        grpc_response(self.syncs.members_here(request.into_inner())).await
    }

    async fn requeue_erasures(
        &self,
        request: Request<pb::ErasureRequeue>,
    ) -> Result<Response<pb::ErasureRequeueResponse>, Status> {
        grpc_response(self.syncs.requeue_here(request.into_inner())).await
    }

    async fn read_feed(&self, request: Request<pb::FeedQuery>) -> Result<Response<pb::FeedPage>, Status> {
        grpc_response(self.syncs.feed.read_here(request.into_inner())).await
    }

    async fn read_history_part(&self, request: Request<pb::HistoryQuery>) -> Result<Response<pb::HistoryPart>, Status> {
        grpc_response(self.merges.history_part(request.into_inner())).await
    }

    async fn read_address_fingerprints(
        &self,
        request: Request<pb::FingerprintQuery>,
    ) -> Result<Response<pb::Fingerprints>, Status> {
        grpc_response(self.merges.fingerprints_here(request.into_inner())).await
    }

    async fn borrow_rates(
        &self,
        request: Request<pb::BorrowRatesRequest>,
    ) -> Result<Response<pb::BorrowRatesResponse>, Status> {
        Ok(Response::new(baton_jobs::rates::lend(&self.providers, request.into_inner())))
    }

    async fn read_outcomes(&self, request: Request<pb::OutcomeQuery>) -> Result<Response<pb::Outcomes>, Status> {
        grpc_response(async {
            let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
            deadline.run(self.outcomes.read_here(request.into_inner())).await?
        })
        .await
    }

    async fn steer(&self, request: Request<pb::SteerRequest>) -> Result<Response<pb::SteerResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let (shard, step) = membership_step::from_pb(request.into_inner());
            let steered = deadline.run(self.leadership.execute_step(shard, step)).await??;
            Ok(membership_step::report_to_pb(steered))
        })
        .await
    }

    async fn held_attempts(
        &self,
        request: Request<pb::HeldAttemptsRequest>,
    ) -> Result<Response<pb::HeldAttemptsResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let pb::HeldAttemptsRequest { shard, epoch } = request.into_inner();
            let Some(served) = self.leadership.shards.get(ShardId(shard)) else {
                return Ok(pb::HeldAttemptsResponse::default());
            };
            let held = deadline.run(served.handle.unsettled_attempts(Epoch(epoch))).await?;
            let held =
                held.ok_or_else(|| ClusterError::unavailable(format!("shard {shard} is too busy to respond")))?;
            Ok(pb::HeldAttemptsResponse { attempts: held.into_iter().map(attempts::to_pb).collect() })
        })
        .await
    }

    async fn report_access(
        &self,
        request: Request<pb::ReportAccessRequest>,
    ) -> Result<Response<pb::AccessReport>, Status> {
        Ok(Response::new(access::to_pb(self.keys.report(request.get_ref().probe).await)))
    }

    async fn confirm(&self, request: Request<pb::ConfirmRequest>) -> Result<Response<pb::ConfirmResponse>, Status> {
        self.record_caller(claimed_node_id(request.metadata()));
        Ok(Response::new(self.leadership.list.confirmation(request.get_ref().suppression_list).await.into()))
    }

    async fn draw_budget(&self, request: Request<pb::BudgetDraw>) -> Result<Response<pb::BudgetGrant>, Status> {
        grpc_response(async {
            let granted = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?
                .run(self.budgets.grant(request.into_inner()))
                .await?;
            Ok(granted.map_err(ClusterError::unavailable)?)
        })
        .await
    }

    async fn draw_codes(&self, request: Request<pb::CodeDraw>) -> Result<Response<pb::CodeGrant>, Status> {
        grpc_response(async {
            let granted = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?
                .run(baton_control::codes::grant(&self.definitions.system, request.into_inner()))
                .await?;
            Ok(granted.map_err(ClusterError::unavailable)?)
        })
        .await
    }

    async fn change_suppressions(
        &self,
        request: Request<pb::SuppressionChanges>,
    ) -> Result<Response<pb::SuppressionEffects>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let effects = deadline.run(self.leadership.list.write_encoded(&request.get_ref().changes)).await?;
            let effects = effects.map_err(ClusterError::from)?;
            Ok(pb::SuppressionEffects { effects })
        })
        .await
    }

    async fn archive(&self, request: Request<pb::ArchiveRound>) -> Result<Response<pb::ArchiveReport>, Status> {
        grpc_response(async {
            let archiver =
                self.archiver.as_ref().ok_or_else(|| ClusterError::refused("archive.location is not set"))?;
            let report = archiver.handle_round(request.get_ref()).await.map_err(ClusterError::refused)?;
            Ok(pb::ArchiveReport { report })
        })
        .await
    }

    async fn report_scrub(
        &self,
        request: Request<pb::ReportScrubRequest>,
    ) -> Result<Response<pb::ScrubReport>, Status> {
        let report = Arc::clone(&self.scrubber).report(request.get_ref().hold).await.encode();
        Ok(Response::new(pb::ScrubReport { node: self.leadership.system.node().0, report }))
    }

    async fn merge(&self, request: Request<pb::MergeCall>) -> Result<Response<pb::MergeReply>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            deadline.run(self.merges.handle_merge_call(request.into_inner())).await?
        })
        .await
    }

    async fn audit(
        &self,
        request: Request<pb::SupportAction>,
        by: &AuditActor,
    ) -> Result<Response<pb::AuditResponse>, Status> {
        let pb::SupportAction { action, subject, reason, .. } = request.into_inner();
        let change = baton_model::audit::AuditChange { what: subject, before: String::new(), after: reason };
        grpc_response(async {
            self.leadership
                .system
                .write_audit_entry(AuditedCall::new(action, by), vec![change])
                .await
                .map_err(ClusterError::unavailable)?;
            Ok(pb::AuditResponse {})
        })
        .await
    }

    async fn record(&self, request: Request<pb::RecordRequest>) -> Result<Response<pb::RecordResponse>, Status> {
        grpc_response(async {
            let record = request.into_inner().record.ok_or_else(|| invalid_field("record", "is required"))?;
            self.leadership.system.record_as_leader(record).await?;
            Ok(pb::RecordResponse {})
        })
        .await
    }

    async fn change_address(
        &self,
        request: Request<pb::ChangeAddressRequest>,
    ) -> Result<Response<pb::ChangeAddressResponse>, Status> {
        grpc_response(async {
            let node = claimed_node_id(request.metadata()).unwrap_or_default();
            self.leadership.system.accept_address(node, &request.get_ref().peer_address).await?;
            Ok(pb::ChangeAddressResponse {})
        })
        .await
    }

    async fn take_over(
        &self,
        request: Request<pb::TakeOverRequest>,
        by: &AuditActor,
    ) -> Result<Response<pb::TakeOverResponse>, Status> {
        let request = request.into_inner();
        let group = if request.suppression_list { RaftGroup::SuppressionList } else { RaftGroup::System };
        let record = SystemRebuildRecord {
            lost_nodes: request.lost_nodes.into_iter().map(NodeId).collect(),
            system_complete_at: request.system_complete_unix_ms.map(from_millis),
            list_complete_at: request.list_complete_unix_ms.map(from_millis),
            is_released: false,
        };
        self.leadership.system.take_over(group, record, by).await.map_err(RpcError::from)?;
        Ok(Response::new(pb::TakeOverResponse {}))
    }

    async fn send_test(
        &self,
        request: Request<pb::TestMessage>,
        by: &AuditActor,
    ) -> Result<Response<SendTestResponse>, Status> {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            deadline.run(self.definitions.send_test_here(request.into_inner(), by)).await?
        })
        .await
    }
}

impl PeerService {
    fn record_caller(&self, caller: Option<NodeId>) {
        if let Some(caller) = caller {
            self.leadership.peers.record_call(caller);
        }
    }

    /// Whether this node cannot connect to that one, although it reaches a majority of the cluster.
    fn cannot_reach(&self, node: NodeId) -> bool {
        let topology = self.leadership.system.topology();
        let peers = &self.leadership.peers;
        match topology.nodes.get(&node).and_then(|old| topology.replacement_of(old)) {
            // The replaced node still runs somewhere, but its address now leads to its replacement.
            Some(new) => peers.get(new.node).is_some_and(|peer| peer.outage.is_none()),
            None => peers.cannot_reach(node),
        }
    }
}
