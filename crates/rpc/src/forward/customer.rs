//! Routes a call about one customer to its owner, the node that leads the customer's shard. The response names the
//! owner, so that the client can call it directly next time.
//!
//! In each method, `local` handles the call on this node, and `remote` makes the gRPC call to another node.

use std::future::Future;

use baton_model::ids::ShardId;
use baton_model::text_id::CustomerId;
use baton_ports::routing::{LeaderRoute, PeerNode, RETRY_WITHOUT_LEADER};
use baton_wire::pb::v1 as pb;
use tonic::metadata::AsciiMetadataValue;
use tonic::transport::Channel;
use tonic::{Extensions, Request, Response, Status};

use super::{ALIAS_HOPS_MAX, Forwarder, PeerError};
use crate::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use crate::request::{RequestError, check_workspace, parse_customer_id};
use crate::status::{RpcError, merged_into};

/// The response header that names the owner, as `<node>;<grpc address>;<shard>`.
pub(crate) const OWNER_KEY: &str = "baton-owner";

/// A request that names one customer.
pub trait CustomerRequest {
    /// Validates the workspace, and returns the customer's id.
    fn customer(&self) -> Result<CustomerId, RequestError>;

    /// Returns whether the request is a read that accepts stale data, which any replica may serve.
    fn may_be_stale(&self) -> bool;

    /// Replaces the customer id in the request.
    fn redirect(&mut self, customer: &CustomerId);
}

/// Implements [`CustomerRequest`] for protobuf requests. The first argument implements `may_be_stale`.
macro_rules! impl_customer_request {
    ($may_be_stale:expr; $($request:ident),*) => {
        $(impl CustomerRequest for pb::$request {
            fn customer(&self) -> Result<CustomerId, RequestError> {
                check_workspace(self.workspace)?;
                parse_customer_id(&self.customer_id)
            }

            fn may_be_stale(&self) -> bool {
                let may_be_stale: fn(&Self) -> bool = $may_be_stale;
                may_be_stale(self)
            }

            fn redirect(&mut self, customer: &CustomerId) {
                self.customer_id = customer.to_string();
            }
        })*
    };
}

impl_customer_request!(|request| request.stale; GetCustomerRequest, TimelineRequest, ExplainRequest);
impl_customer_request!(
    |_| false;
    PauseCustomerRequest, ResumeCustomerRequest, ListMessagesRequest, ReportOutcomeRequest, RetryMessageRequest,
    DropMessageRequest, ResendMessageRequest, GetMessageContentRequest, EndJourneyRequest, DecideApprovalRequest,
    SimulateRequest, PreviewTemplateRequest, ExportCustomerRequest, EraseCustomerRequest, AllowCustomerRequest,
    ListErasuresRequest, MergeCustomersRequest, RecommendRequest, SendMessageRequest,
    GetConversationRequest, GetMessageRequest,
    ConversationAction, StartExportRequest,
    UpdateContactRequest
);

impl Forwarder {
    /// Serves a call on the leader of the customer's shard, or on any replica if it accepts stale data. If the customer
    /// was merged into another one (the primary), repeats the call for the primary.
    pub async fn serve_for_customer<Q: CustomerRequest + Clone, A, H, P>(
        &self,
        request: Request<Q>,
        local: impl Fn(Q, CustomerId) -> H,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let (metadata, _, mut message) = request.into_parts();
        let mut hops = if self.may_forward() { ALIAS_HOPS_MAX } else { 0 };
        loop {
            let request = Request::from_parts(metadata.clone(), Extensions::default(), message.clone());
            let reply = self.serve_without_redirect(request, &local, &remote).await;
            let Some(primary) = reply.as_ref().err().and_then(merged_into).filter(|_| hops > 0) else { return reply };
            message.redirect(&primary);
            hops -= 1;
        }
    }

    async fn serve_without_redirect<Q: CustomerRequest + Clone, A, H, P>(
        &self,
        request: Request<Q>,
        local: impl FnOnce(Q, CustomerId) -> H,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let customer = request.get_ref().customer().map_err(RpcError::from)?;
        if !(request.get_ref().may_be_stale() && self.may_forward()) {
            return self.serve_on_customer_leader(customer, request, local, remote).await;
        }
        let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX).map_err(RpcError::from)?;
        let replica_nodes = self.routing.replica_nodes(self.routing.shard_of(&customer));
        if replica_nodes.contains(&self.routing.local_node()) {
            return with_owner_header(
                None,
                run_with_deadline(deadline, Box::pin(local(request.into_inner(), customer))).await,
            );
        }
        with_owner_header(None, self.call_any_replica(&replica_nodes, deadline, request.into_inner(), remote).await)
    }

    /// Serves a call on the leader of the customer's shard.
    pub async fn serve_on_customer_leader<Q, A, H, P>(
        &self,
        customer: CustomerId,
        request: Request<Q>,
        local: impl FnOnce(Q, CustomerId) -> H,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let shard = self.routing.shard_of(&customer);
        self.serve_on_shard_leader(shard, request, |request| local(request, customer), remote).await
    }

    /// Serves a call on the leader of `shard`.
    pub async fn serve_on_shard_leader<Q, A, H, P>(
        &self,
        shard: ShardId,
        request: Request<Q>,
        local: impl FnOnce(Q) -> H,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX).map_err(RpcError::from)?;
        let request = request.into_inner();
        let route = if self.may_forward() { self.routing.shard_leader(shard) } else { LeaderRoute::Local };
        let route = self.wait_for_leader(route, shard, deadline).await;
        let owner = self.owner_header(shard, &route);
        let result = match route {
            LeaderRoute::Local => run_with_deadline(deadline, Box::pin(local(request))).await,
            LeaderRoute::Peer(node) => self.peer(node).call(deadline, request, remote).await.map_err(RpcError::from),
            LeaderRoute::NoLeader { reason, after } => Err(PeerError::NoLeader { reason, after }.into()),
        };
        with_owner_header(owner, result)
    }

    /// Calls the first reachable node of `replica_nodes`.
    pub async fn call_any_replica<Q: Clone, A, P>(
        &self,
        replica_nodes: &[PeerNode],
        deadline: CallDeadline,
        request: Q,
        remote: impl Fn(Channel, Request<Q>) -> P,
    ) -> Result<A, RpcError>
    where
        P: Future<Output = Result<Response<A>, Status>>,
    {
        let mut error =
            PeerError::NoLeader { reason: "no node has the shard yet".to_owned(), after: RETRY_WITHOUT_LEADER };
        for node in replica_nodes {
            match self.peer(node.clone()).call(deadline, request.clone(), &remote).await {
                Err(not_reached @ PeerError::Unreachable { .. }) => error = not_reached,
                result => return result.map_err(RpcError::from),
            }
        }
        Err(error.into())
    }

    /// Returns the value of the [`OWNER_KEY`] header. Returns `None` if there is no leader, or if the caller is another
    /// node, which already knows the owner.
    fn owner_header(&self, shard: ShardId, route: &LeaderRoute) -> Option<AsciiMetadataValue> {
        let node = match route {
            LeaderRoute::Local if self.may_forward() => &self.routing.local_node(),
            LeaderRoute::Peer(node) => node,
            LeaderRoute::Local | LeaderRoute::NoLeader { .. } => return None,
        };
        let PeerNode { node, grpc_address, .. } = node;
        // An address that is not a valid header value could not be dialled either, so it is omitted.
        format!("{node};{grpc_address};{shard}").parse().ok()
    }
}

async fn run_with_deadline<A>(
    deadline: CallDeadline,
    local: impl Future<Output = Result<A, RpcError>>,
) -> Result<A, RpcError> {
    deadline.run(local).await?
}

/// Converts `result` to a gRPC response or status, and adds the owner header to either.
fn with_owner_header<A>(owner: Option<AsciiMetadataValue>, result: Result<A, RpcError>) -> Result<Response<A>, Status> {
    let mut reply = result.map(Response::new).map_err(Status::from);
    if let Some(owner) = owner {
        let metadata = match &mut reply {
            Ok(response) => response.metadata_mut(),
            Err(status) => status.metadata_mut(),
        };
        metadata.insert(OWNER_KEY, owner);
    }
    reply
}
