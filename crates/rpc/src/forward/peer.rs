//! Another node, asked once: it gets the remaining time, and its answer comes back unchanged.

use std::fmt;
use std::future::Future;
use std::time::Duration;

use baton_model::ids::NodeId;
use baton_net::was_not_sent;
use baton_ports::routing::PeerNode;
use baton_telemetry::trace::Trace;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};

use crate::deadline::Deadline;
use crate::peer::{PeerChannels, reason};

/// Calls one method of a service at a peer, within the bounds of the peer port.
#[macro_export]
macro_rules! method {
    ($client:ident::$method:ident) => {
        |channel, request| async move {
            let client = $client::new(channel).max_encoding_message_size($crate::peer::MESSAGE_BYTES_MAX);
            client.max_decoding_message_size($crate::peer::MESSAGE_BYTES_MAX).$method(request).await
        }
    };
}

/// Another node.
#[derive(Clone)]
pub struct Peer {
    /// Its id and peer address.
    pub node: PeerNode,
    pub(crate) peers: PeerChannels,
}

/// Why another node did not do what was asked.
#[derive(Debug, thiserror::Error)]
pub enum PeerError {
    /// It was not reached: certainly nothing happened.
    #[error("node {node} at {address} cannot be reached: {reason}")]
    NotReached {
        /// Which.
        node: NodeId,
        /// Its peer address.
        address: String,
        /// What the network says.
        reason: String,
    },
    /// The connection broke or the time was over before the answer came: it may have happened.
    #[error("node {node} did not respond, so the outcome is unknown; it is safe to retry")]
    Unknown {
        /// Which.
        node: NodeId,
    },
    /// It said no; this is its answer as it came.
    #[error("{}", .0.message())]
    Answered(Box<Status>),
    /// There is no leader right now.
    #[error("{reason}; try again in {after:?}")]
    NoLeader {
        /// Why.
        reason: String,
        /// When it makes sense to try again.
        after: Duration,
    },
}

impl Peer {
    /// Asks the node, which gets the remaining time until `deadline` and keeps a margin of it for the way back.
    pub async fn ask<Q, A, F>(
        &self,
        deadline: Deadline,
        message: Q,
        call: impl FnOnce(Channel, Request<Q>) -> F,
    ) -> Result<A, PeerError>
    where
        F: Future<Output = Result<Response<A>, Status>>,
    {
        let channel = self.peers.to(&self.node.peer_address).map_err(|error| self.not_reached(error))?;
        let mut request = self.peers.request(message);
        request.set_timeout(deadline.remaining());
        let mut span = Trace::current().client("forward");
        span.set("baton.node", self.node.node);
        request.metadata_mut().as_mut().extend(span.trace().headers());
        let answered = match deadline.bound(Box::pin(call(channel, request))).await {
            Ok(Ok(answer)) => Ok(answer.into_inner()),
            Ok(Err(status)) => Err(self.failure(&status)),
            Err(_) => Err(PeerError::Unknown { node: self.node.node }),
        };
        answered.inspect_err(|_| span.fail("forwarding_failed"))
    }

    /// Tells an answer of the node from a fault of the way to it: every status that Baton makes has details.
    fn failure(&self, status: &Status) -> PeerError {
        if !status.details().is_empty() {
            // Headers of the answer are of that hop; the details are passed on as they came.
            let code = status.code();
            let message = status.message().to_owned();
            return PeerError::Answered(Box::new(Status::with_details(
                code,
                message,
                status.details().to_vec().into(),
            )));
        }
        if was_not_sent(status) {
            return self.not_reached(reason(status));
        }
        if status.code() == Code::Unimplemented {
            let node = self.node.node;
            let message =
                format!("node {node} runs an earlier release that does not support this call: upgrade it first");
            return PeerError::Answered(Box::new(Status::unimplemented(message)));
        }
        tracing::debug!(node = %self.node.node, %status, "the outcome of a forwarded call is unknown");
        PeerError::Unknown { node: self.node.node }
    }

    fn not_reached(&self, reason: impl fmt::Display) -> PeerError {
        let PeerNode { node, peer_address, .. } = &self.node;
        PeerError::NotReached { node: *node, address: peer_address.clone(), reason: reason.to_string() }
    }
}

#[cfg(test)]
mod tests {
    //! What is made of statuses without details.

    use super::*;
    use crate::tests::peers::{CLUSTER, channels};
    use crate::tests::scripted_cluster::node;

    #[tokio::test]
    async fn a_node_that_does_not_know_a_call_has_not_done_it() {
        let peer = Peer { node: node(2, "peer-2:7401"), peers: channels(CLUSTER) };
        let answered = peer.failure(&Status::unimplemented("")).to_string();
        assert!(answered.starts_with("node 2 runs an earlier release"), "{answered}");
        assert!(matches!(peer.failure(&Status::unknown("")), PeerError::Unknown { .. }));
    }
}
