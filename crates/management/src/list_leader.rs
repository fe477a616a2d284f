//! Forwards the calls that the leader of the suppression list answers: those about syncs and the consumers of the
//! change feed.

use std::sync::Arc;

use baton_control::suppression::SuppressionList;
use baton_ports::errors::ClusterError;
use baton_rpc::deadline::{CALL_TIMEOUT_MAX, CallDeadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::status::{RpcError, grpc_response};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

pub(crate) struct ListLeaderForwarder {
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) forwarder: Forwarder,
}

impl ListLeaderForwarder {
    /// Runs `here` if this node leads the suppression list, and otherwise forwards the request with `there`.
    pub(crate) async fn call<Q, A, H, P>(
        &self,
        request: Request<Q>,
        here: impl FnOnce(Q) -> H,
        there: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, RpcError>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        grpc_response(async {
            let deadline = CallDeadline::from_metadata(request.metadata(), CALL_TIMEOUT_MAX)?;
            let leader = self.list.leader();
            if leader == Some(self.forwarder.routing.local_node().node) {
                return deadline.run(Box::pin(here(request.into_inner()))).await?;
            }
            let node = self
                .forwarder
                .routing
                .peers()
                .into_iter()
                .find(|peer| Some(peer.node) == leader && self.forwarder.may_forward());
            let node = node.ok_or_else(|| ClusterError::unavailable("the suppression list has no leader"))?;
            Ok(self.forwarder.peer(node).call(deadline, request.into_inner(), there).await?)
        })
        .await
    }
}
