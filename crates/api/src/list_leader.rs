//! Forwards the calls that the leader of the suppression list answers: those about syncs and the consumers of the change feed.

use std::sync::Arc;

use baton_control::suppression::SuppressionList;
use baton_ports::errors::ClusterError;
use baton_rpc::deadline::{CALL_MAX, Deadline};
use baton_rpc::forward::Forwarder;
use baton_rpc::status::{Failure, answer};
use tonic::transport::Channel;
use tonic::{Request, Response, Status};

pub(crate) struct ListLeader {
    pub(crate) list: Arc<SuppressionList>,
    pub(crate) forwarder: Forwarder,
}

impl ListLeader {
    pub(crate) async fn ask<Q, A, H, P>(
        &self,
        request: Request<Q>,
        here: impl FnOnce(Q) -> H,
        there: impl FnOnce(Channel, Request<Q>) -> P,
    ) -> Result<Response<A>, Status>
    where
        H: Future<Output = Result<A, Failure>>,
        P: Future<Output = Result<Response<A>, Status>>,
    {
        answer(async {
            let deadline = Deadline::of(request.metadata(), CALL_MAX)?;
            let leader = self.list.leader();
            // Without a list, `here` names the data format that the call needs.
            if leader == Some(self.forwarder.routing.here().node) || !self.list.exists() {
                return deadline.bound(Box::pin(here(request.into_inner()))).await?;
            }
            let node = self
                .forwarder
                .routing
                .peers()
                .into_iter()
                .find(|peer| Some(peer.node) == leader && self.forwarder.forwards());
            let node = node.ok_or_else(|| ClusterError::unavailable("the suppression list has no leader"))?;
            Ok(self.forwarder.peer(node).ask(deadline, request.into_inner(), there).await?)
        })
        .await
    }
}
