//! Fake gRPC services that use the real forwarding code, but give canned responses. For example, the customer `ghost`
//! does not exist.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use baton_model::ids::{NodeId, ReplicaId, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::errors::{ClusterError, MembershipError, QueryError};
use baton_wire::pb::peer::v1 as peer;
use baton_wire::pb::v1 as pb;
use baton_wire::pb::v1::customer_service_client::CustomerServiceClient;
use futures::stream::BoxStream;
use tokio::sync::watch;
use tonic::{Request, Response, Status, Streaming};

use super::fake_cluster::{EchoInbox, JOIN_TOKEN, REMOVED_NODE, SHARD_COUNT};
use super::fake_node::FakeNode;
use crate::deadline::CALL_TIMEOUT_MAX;
use crate::forward::Forwarder;
use crate::method;
use crate::peer::admission::claimed_node_id;
use crate::peer::join::{self, JoinRequest, JoinResponse, JoinToken};
use crate::peer::transport;
use crate::status::{RpcError, grpc_response};

/// Implements a service with the given methods; the others are unimplemented.
macro_rules! service {
    (impl $service:path, $name:ident { $($methods:tt)* } $($other:ident($request:ty) -> $response:ty;)*) => {
        #[tonic::async_trait]
        impl $service for $name {
            $($methods)*
            $(async fn $other(&self, _: Request<$request>) -> Result<Response<$response>, Status> {
                Err(Status::unimplemented(""))
            })*
        }
    };
}

/// Exercises each kind of routing: `Get` runs on the leader of the customer's shard, `ListSegments` on all shard
/// leaders, and `Resume` on the leader of the system group (the Raft group for cluster-wide state).
pub(super) struct FakeCustomerService {
    pub(super) node: Arc<FakeNode>,
    pub(super) forwarder: Forwarder,
}

service! {
    impl pb::customer_service_server::CustomerService, FakeCustomerService {
        async fn get(&self, request: Request<pb::GetCustomerRequest>) -> Result<Response<pb::Customer>, Status> {
            let local = |_, customer| self.customer(customer);
            self.forwarder.serve_for_customer(request, local, method!(CustomerServiceClient::get)).await
        }

        async fn list_segments(
            &self,
            request: Request<pb::ListSegmentsRequest>,
        ) -> Result<Response<pb::ListSegmentsResponse>, Status> {
            grpc_response(self.segments(request)).await
        }

        async fn resume(
            &self,
            request: Request<pb::ResumeCustomerRequest>,
        ) -> Result<Response<pb::ResumeCustomerResponse>, Status> {
            let local = async |request: pb::ResumeCustomerRequest| {
                self.customer(request.customer_id.parse().unwrap()).await?;
                Ok(pb::ResumeCustomerResponse {})
            };
            self.forwarder.serve_on_system_leader(request, local, method!(CustomerServiceClient::resume)).await
        }
    }
    timeline(pb::TimelineRequest) -> pb::TimelineResponse;
    explain(pb::ExplainRequest) -> pb::ExplainResponse;
    pause(pb::PauseCustomerRequest) -> pb::PauseCustomerResponse;
    list_members(pb::ListMembersRequest) -> pb::ListMembersResponse;
    search(pb::SearchCustomersRequest) -> pb::SearchCustomersResponse;
    find(pb::FindCustomersRequest) -> pb::FindCustomersResponse;
    start_export(pb::StartExportRequest) -> pb::ExportCustomerResponse;
    update_contact(pb::UpdateContactRequest) -> pb::UpdateContactResponse;
    export(pb::ExportCustomerRequest) -> pb::ExportCustomerResponse;
    erase(pb::EraseCustomerRequest) -> pb::EraseCustomerResponse;
    allow(pb::AllowCustomerRequest) -> pb::Erasure;
    merge(pb::MergeCustomersRequest) -> pb::MergeCustomersResponse;
    read_histories(pb::ReadHistoriesRequest) -> pb::ReadHistoriesResponse;
    list_erasures(pb::ListErasuresRequest) -> pb::ListErasuresResponse;
}

impl FakeCustomerService {
    async fn customer(&self, customer: CustomerId) -> Result<pb::Customer, RpcError> {
        self.node.customer_calls.fetch_add(1, Ordering::SeqCst);
        match customer.as_str() {
            "slow" => std::future::pending().await,
            "refused" => return Err(ClusterError::refused("customer time is not stepped here").into()),
            "later" => return Err(ClusterError::unavailable("no quorum").into()),
            _ => canned_result(&customer)?,
        }
        Ok(pb::Customer { customer_id: customer.to_string(), ..Default::default() })
    }

    /// Returns one segment for each node that responded, named after the node's id.
    async fn segments(&self, request: Request<pb::ListSegmentsRequest>) -> Result<pb::ListSegmentsResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), CALL_TIMEOUT_MAX)?;
        let local = async {
            if self.node.not_ready.load(Ordering::SeqCst) {
                return Err(ClusterError::unavailable("not ready").into());
            }
            let id = self.forwarder.routing.local_node().node.to_string();
            Ok(pb::ListSegmentsResponse { segments: vec![pb::SegmentSize { id, ..Default::default() }] })
        };
        let merge = |parts: Vec<pb::ListSegmentsResponse>| {
            Ok(pb::ListSegmentsResponse { segments: parts.into_iter().flat_map(|part| part.segments).collect() })
        };
        let remote = method!(CustomerServiceClient::list_segments);
        self.forwarder.query_all_leaders(deadline, request.get_ref(), local, remote, merge).await
    }
}

/// Returns the error that a special customer id selects.
fn canned_result(customer: &CustomerId) -> Result<(), QueryError> {
    match customer.as_str() {
        "ghost" => Err(QueryError::NotFound { what: "customer", id: customer.to_string() }),
        "wrong" => Err(QueryError::Invalid { field: "until", message: "has passed: write a later instant".to_owned() }),
        "elsewhere" => Err(QueryError::Unavailable {
            shard: ShardId(3),
            reason: "no leader".to_owned(),
            after: Duration::from_millis(300),
        }),
        "busy" => Err(QueryError::Exhausted { bound: "mailbox", after: Duration::from_millis(20) }),
        "lost" => Err(QueryError::Unknown),
        "broken" => Err(QueryError::Internal { detail: "secret row 7".to_owned() }),
        _ => Ok(()),
    }
}

/// The node-to-node service. It passes Raft traffic to `inbox`, and records join requests in `node`.
pub(super) struct FakePeerService {
    pub(super) node: Arc<FakeNode>,
    pub(super) inbox: Arc<EchoInbox>,
    pub(super) forwarder: Forwarder,
    pub(super) shutting_down: watch::Receiver<bool>,
}

service! {
    impl peer::peer_service_server::PeerService, FakePeerService {
        type RaftStream = BoxStream<'static, Result<peer::RaftFrame, Status>>;

        async fn raft(
            &self,
            request: Request<Streaming<peer::RaftFrame>>,
        ) -> Result<Response<Self::RaftStream>, Status> {
            Ok(Response::new(transport::accept(&*self.inbox, request.into_inner(), self.shutting_down.clone())))
        }

        async fn put_snapshot(
            &self,
            request: Request<peer::SnapshotPart>,
        ) -> Result<Response<peer::SnapshotAnswer>, Status> {
            grpc_response(transport::receive_snapshot(&*self.inbox, request)).await
        }

        async fn join(&self, request: Request<peer::JoinRequest>) -> Result<Response<peer::JoinResponse>, Status> {
            let joined = join::handle_join(&self.forwarder, request, |request| std::future::ready(self.admit(request)));
            grpc_response(joined).await
        }

        async fn read_clock(
            &self,
            request: Request<peer::ReadClockRequest>,
        ) -> Result<Response<peer::ReadClockResponse>, Status> {
            let removed = claimed_node_id(request.metadata()) == Some(REMOVED_NODE);
            let node = self.forwarder.routing.local_node().node.0;
            Ok(Response::new(peer::ReadClockResponse { unix_ms: 1_234, removed, node, ..Default::default() }))
        }

        async fn checksum(
            &self,
            request: Request<peer::ChecksumRequest>,
        ) -> Result<Response<peer::ChecksumResponse>, Status> {
            let checksum = if request.get_ref().index == 0 { Vec::new() } else { vec![7; 32] };
            Ok(Response::new(peer::ChecksumResponse { checksum: checksum.into() }))
        }

        async fn recall(&self, _: Request<peer::RecallRequest>) -> Result<Response<peer::RecallResponse>, Status> {
            Ok(Response::new(peer::RecallResponse::default()))
        }
    }
    steer(peer::SteerRequest) -> peer::SteerResponse;
    held_attempts(peer::HeldAttemptsRequest) -> peer::HeldAttemptsResponse;
    report_access(peer::ReportAccessRequest) -> peer::AccessReport;
    confirm(peer::ConfirmRequest) -> peer::ConfirmResponse;
    change_suppressions(peer::SuppressionChanges) -> peer::SuppressionEffects;
    report_scrub(peer::ReportScrubRequest) -> peer::ScrubReport;
    archive(peer::ArchiveRound) -> peer::ArchiveReport;
    merge(peer::MergeCall) -> peer::MergeReply;
    draw_budget(peer::BudgetDraw) -> peer::BudgetGrant;
    draw_codes(peer::CodeDraw) -> peer::CodeGrant;
    read_sync_members(peer::SyncQuery) -> peer::SyncMembers;
    read_feed(peer::FeedQuery) -> peer::FeedPage;
    requeue_erasures(peer::ErasureRequeue) -> peer::ErasureRequeueResponse;
    borrow_rates(peer::BorrowRatesRequest) -> peer::BorrowRatesResponse;
    read_address_fingerprints(peer::FingerprintQuery) -> peer::Fingerprints;
    read_outcomes(peer::OutcomeQuery) -> peer::Outcomes;
    read_history_part(peer::HistoryQuery) -> peer::HistoryPart;
    audit(peer::SupportAction) -> peer::AuditResponse;
    record(peer::RecordRequest) -> peer::RecordResponse;
    change_address(peer::ChangeAddressRequest) -> peer::ChangeAddressResponse;
    take_over(peer::TakeOverRequest) -> peer::TakeOverResponse;
    send_test(peer::TestMessage) -> pb::SendTestResponse;
}

impl FakePeerService {
    fn admit(&self, request: JoinRequest) -> Result<JoinResponse, MembershipError> {
        let joined = if request.token == JoinToken(JOIN_TOKEN.to_owned()) {
            let shard_count = request.shard_count.unwrap_or(SHARD_COUNT);
            Ok(JoinResponse {
                cluster_ca: None,
                cluster: None,
                node: NodeId(9),
                system_replica: ReplicaId(17),
                shard_count,
                is_secured: false,
            })
        } else {
            Err(MembershipError::WrongToken)
        };
        self.node.joins.lock().unwrap().push(request);
        joined
    }
}
