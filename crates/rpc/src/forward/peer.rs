//! Makes one call to another node, without retries. The node gets the caller's remaining time, and its response is
//! returned unchanged.

use std::fmt;
use std::future::Future;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_net::was_not_sent;
use baton_ports::events::RetryReason;
use baton_ports::routing::PeerNode;
use baton_telemetry::trace::Trace;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::deadline::CallDeadline;
use crate::peer::{PeerChannels, describe_status};

/// Expands to a closure that calls one method of a generated gRPC client, with the message size limit between nodes.
#[macro_export]
macro_rules! method {
    ($client:ident::$method:ident) => {
        |channel, request| async move {
            let client = $client::new(channel).max_encoding_message_size($crate::peer::MESSAGE_BYTES_MAX);
            client.max_decoding_message_size($crate::peer::MESSAGE_BYTES_MAX).$method(request).await
        }
    };
}

/// A client for forwarding calls to one other node.
#[derive(Clone)]
pub struct PeerClient {
    /// The node's id and addresses.
    pub node: PeerNode,
    pub(crate) peers: PeerChannels,
}

/// The failure of a call to another node.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// The request was never sent, so it certainly had no effect.
    #[error("node {node} at {address} cannot be reached: {reason}")]
    Unreachable {
        /// The node that was called.
        node: NodeId,
        /// Its peer address.
        address: String,
        /// The connection error.
        reason: String,
    },
    /// The connection broke or the deadline passed before the response arrived, so the call may have taken effect.
    #[error("node {node} did not respond, so the outcome is unknown; it is safe to retry")]
    OutcomeUnknown {
        /// The node that was called.
        node: NodeId,
    },
    /// The node responded with this error status.
    #[error("{}", .0.message())]
    Remote(Box<Status>),
    /// There is currently no leader to call.
    #[error("{reason}; try again in {after:?}")]
    NoLeader {
        /// Why there is no leader.
        reason: String,
        /// The suggested delay before a retry.
        after: Duration,
    },
}

impl PeerError {
    /// Returns what to tell the sender of an event that the other node has not attempted.
    pub(crate) fn retry_reason(&self) -> RetryReason {
        match self {
            Self::Remote(status) if status.code() == Code::ResourceExhausted => RetryReason::ShardBusy,
            _ => RetryReason::NoLeader,
        }
    }
}

impl PeerClient {
    /// Calls the node with the time left until `deadline` as the timeout. The node reserves a margin of it for the
    /// response.
    pub async fn call<Q, A, F>(
        &self,
        deadline: CallDeadline,
        message: Q,
        call: impl FnOnce(Channel, Request<Q>) -> F,
    ) -> Result<A, PeerError>
    where
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let channel = self.peers.channel(&self.node.peer_address).map_err(|error| self.unreachable_error(error))?;
        let mut request = self.peers.request(message);
        request.set_timeout(deadline.remaining());
        let mut span = Trace::current().client("forward");
        span.set("baton.node", self.node.node);
        request.metadata_mut().as_mut().extend(span.trace().headers());
        let result = match deadline.run(Box::pin(call(channel, request))).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(self.classify_status(&status)),
            Err(_) => Err(PeerError::OutcomeUnknown { node: self.node.node }),
        };
        result.inspect_err(|_| span.fail("forwarding_failed"))
    }

    /// Distinguishes an error response from a transport failure: every status that Baton creates has details.
    fn classify_status(&self, status: &Status) -> PeerError {
        if !status.details().is_empty() {
            // Drop the response headers, which apply only to that hop, and keep the details unchanged.
            let code = status.code();
            let message = status.message().to_owned();
            return PeerError::Remote(Box::new(Status::with_details(code, message, status.details().to_vec().into())));
        }
        if was_not_sent(status) {
            return self.unreachable_error(describe_status(status));
        }
        if status.code() == Code::Unimplemented {
            let node = self.node.node;
            let message =
                format!("node {node} runs an earlier release that does not support this call: upgrade it first");
            return PeerError::Remote(Box::new(Status::unimplemented(message)));
        }
        tracing::debug!(node = %self.node.node, %status, "the outcome of a forwarded call is unknown");
        PeerError::OutcomeUnknown { node: self.node.node }
    }

    fn unreachable_error(&self, reason: impl fmt::Display) -> PeerError {
        let PeerNode { node, peer_address, .. } = &self.node;
        PeerError::Unreachable { node: *node, address: peer_address.clone(), reason: reason.to_string() }
    }
}

#[cfg(test)]
mod tests {
    //! Tests the classification of statuses.

    use baton_model::access::AccessError;

    use super::*;
    use crate::status::RpcError;
    use crate::tests::fake_cluster::peer_node;
    use crate::tests::peers::{CLUSTER, channels};

    #[tokio::test]
    async fn an_overloaded_leader_is_busy_and_not_missing() {
        let peer = PeerClient { node: peer_node(2, "peer-2:7401"), peers: channels(CLUSTER) };
        let reason = |refusal| peer.classify_status(&RpcError::Access(refusal).into()).retry_reason();
        assert_eq!(reason(AccessError::Memory), RetryReason::ShardBusy);
        assert_eq!(reason(AccessError::Removed), RetryReason::NoLeader);
    }

    #[tokio::test]
    async fn an_unimplemented_call_is_not_an_unknown_outcome() {
        let peer = PeerClient { node: peer_node(2, "peer-2:7401"), peers: channels(CLUSTER) };
        let message = peer.classify_status(&Status::unimplemented("")).to_string();
        assert!(message.starts_with("node 2 runs an earlier release"), "{message}");
        assert!(matches!(peer.classify_status(&Status::unknown("")), PeerError::OutcomeUnknown { .. }));
    }
}
