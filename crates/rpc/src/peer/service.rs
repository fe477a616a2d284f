//! `baton.peer.v1.PeerService`: takes what other nodes send, and makes callers nodes of the cluster.

use std::pin::Pin;
use std::sync::Arc;

use baton_consensus::network::transport::{Inbox, TransportError};
use baton_model::ids::{Epoch, ShardId};
use baton_net::Origin;
use baton_ports::gateway::{Access, Configured, Confirmation, Definitions, Membership, Placement, Suppressions};
use baton_ports::routing::Route;
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::v1::SendTestResponse;
use futures::{FutureExt, Stream, StreamExt};
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use super::admission::{caller, is_joining};
use super::{PART_MAX, PeerRefusal, access, attempts, join, recall, steer};
use crate::deadline::{CALL_MAX, Deadline, WALK_MAX};
use crate::definitions::templates;
use crate::forward::{Way, method};
use crate::status::answer;

/// The service.
pub(super) struct PeerService {
    pub(super) inbox: Arc<dyn Inbox>,
    pub(super) membership: Arc<dyn Membership>,
    pub(super) placement: Arc<dyn Placement>,
    pub(super) definitions: Arc<dyn Definitions>,
    pub(super) access: Arc<dyn Access>,
    pub(super) suppressions: Arc<dyn Suppressions>,
    pub(super) way: Way,
    /// Becomes true when the server ends.
    pub(super) ending: watch::Receiver<bool>,
}

#[tonic::async_trait]
impl pb::peer_service_server::PeerService for PeerService {
    type RaftStream = Pin<Box<dyn Stream<Item = Result<pb::RaftFrame, Status>> + Send>>;

    async fn raft(&self, request: Request<Streaming<pb::RaftFrame>>) -> Result<Response<Self::RaftStream>, Status> {
        let cut = |status: Status| TransportError { reason: status.message().to_owned() };
        let incoming = request.into_inner().map(move |frame| frame.map_err(cut)).boxed();
        let mut ending = self.ending.clone();
        let ended = async move {
            // An error means that the sender is gone, which is the end as well.
            let _ = ending.wait_for(|ending| *ending).await;
        };
        let answers = self.inbox.accept(incoming).take_until(ended.boxed());
        Ok(Response::new(answers.map(Ok).boxed()))
    }

    async fn put_snapshot(&self, request: Request<pb::SnapshotPart>) -> Result<Response<pb::SnapshotAnswer>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), PART_MAX)?;
            Ok(deadline.bound(self.inbox.put_snapshot(request.into_inner())).await?)
        })
        .await
    }

    /// A node that does not decide asks the one that does, for a caller that is not a node yet: so any node is a seed, and
    /// the call makes one hop more at most.
    async fn join(&self, request: Request<pb::JoinRequest>) -> Result<Response<pb::JoinResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let joining = is_joining(request.metadata());
            let certificate = request.extensions().get::<Arc<Origin>>().and_then(|origin| origin.certificate.as_ref());
            if joining && certificate.is_some_and(|shown| !shown.names(&request.get_ref().peer_address)) {
                return Err(PeerRefusal::WrongName.into());
            }
            let request = request.into_inner();
            match self.way.routing.system() {
                Route::Peer(peer) if joining => {
                    let peer = self.way.peer(peer);
                    Ok(peer.ask(deadline, request, method!(PeerServiceClient::join)).await?)
                }
                // A route that is behind is no reason to refuse: the system group knows its leader.
                Route::Here | Route::Peer(_) | Route::NoLeader { .. } => {
                    let joined = deadline.bound(self.membership.join(join::from_pb(request))).await?;
                    Ok(join::joined_to_pb(&joined?))
                }
            }
        })
        .await
    }

    async fn read_clock(
        &self,
        request: Request<pb::ReadClockRequest>,
    ) -> Result<Response<pb::ReadClockResponse>, Status> {
        let (unix_ms, declines_leads) = (self.membership.wall_clock_ms(), self.membership.declines_leadership());
        let leads =
            self.membership.led_shards().into_iter().map(|(shard, epoch)| pb::Lead { shard: shard.0, epoch: epoch.0 });
        let format = self.membership.format().0;
        let configured = self.membership.configured().map(configured_to_pb);
        let caller = caller(request.metadata());
        Ok(Response::new(pb::ReadClockResponse {
            unix_ms,
            declines_leads,
            leads: leads.collect(),
            format,
            configured,
            removed: caller.is_some_and(|caller| self.membership.was_removed(caller)),
            node: self.way.routing.here().node.0,
            cannot_reach_caller: caller.is_some_and(|caller| self.membership.cannot_reach(caller)),
        }))
    }

    async fn recall(&self, request: Request<pb::RecallRequest>) -> Result<Response<pb::RecallResponse>, Status> {
        let recalled = self.membership.recall(recall::request_from_pb(request.into_inner()));
        Ok(Response::new(recall::recalled_to_pb(recalled)))
    }

    async fn checksum(&self, request: Request<pb::ChecksumRequest>) -> Result<Response<pb::ChecksumResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), WALK_MAX)?;
            let pb::ChecksumRequest { shard, index } = request.into_inner();
            let checksum = deadline.bound(self.placement.checksum(ShardId(shard), index)).await??;
            let checksum = checksum.map(|checksum| checksum.to_vec().into()).unwrap_or_default();
            Ok(pb::ChecksumResponse { checksum })
        })
        .await
    }

    async fn steer(&self, request: Request<pb::SteerRequest>) -> Result<Response<pb::SteerResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let (shard, step) = steer::from_pb(request.into_inner());
            let steered = deadline.bound(self.placement.steer(shard, step)).await??;
            Ok(steer::steered_to_pb(steered))
        })
        .await
    }

    async fn held_attempts(
        &self,
        request: Request<pb::HeldAttemptsRequest>,
    ) -> Result<Response<pb::HeldAttemptsResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let pb::HeldAttemptsRequest { shard, epoch } = request.into_inner();
            let held = deadline.bound(self.placement.held_attempts(ShardId(shard), Epoch(epoch))).await??;
            Ok(pb::HeldAttemptsResponse { attempts: held.into_iter().map(attempts::to_pb).collect() })
        })
        .await
    }

    async fn report_access(
        &self,
        request: Request<pb::ReportAccessRequest>,
    ) -> Result<Response<pb::AccessReport>, Status> {
        Ok(Response::new(access::to_pb(self.access.report(request.get_ref().probe).await)))
    }

    async fn confirm(&self, request: Request<pb::ConfirmRequest>) -> Result<Response<pb::ConfirmResponse>, Status> {
        let Confirmation { index, digest, has_quorum, is_current } =
            self.suppressions.confirm(request.get_ref().suppression_list).await;
        Ok(Response::new(pb::ConfirmResponse { index, digest, has_quorum, is_current }))
    }

    async fn change_suppressions(
        &self,
        request: Request<pb::SuppressionChanges>,
    ) -> Result<Response<pb::SuppressionEffects>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let effects = deadline.bound(self.suppressions.change(request.into_inner().changes)).await??;
            Ok(pb::SuppressionEffects { effects })
        })
        .await
    }

    async fn send_test(&self, request: Request<pb::TestMessage>) -> Result<Response<SendTestResponse>, Status> {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            templates::send(&*self.definitions, request.into_inner(), deadline).await
        })
        .await
    }
}

fn configured_to_pb(configured: Configured) -> pb::Configured {
    let Configured { grpc_address, zone, capacity } = configured;
    pb::Configured { grpc_address, zone, capacity }
}
