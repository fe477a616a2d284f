//! Access control for the test servers: an unsecured cluster without API keys. Keys are tested on real nodes.

use std::sync::Arc;
use std::time::Duration;

use baton_model::access::{AccessError, Principal};
use baton_model::ids::NodeId;
use baton_ports::gatekeeper::{Gatekeeper, IncomingCall, NodeListing};

use crate::server::ServerOptions;

/// Admits every call as anonymous, without a rate limit.
pub(crate) struct AllowAll;

/// The only node that [`AllowAll`] lists as removed.
pub(super) const REFUSED_NODE: NodeId = NodeId(6);

pub(super) fn server_options() -> ServerOptions {
    let gatekeeper = Arc::new(AllowAll);
    let request_timeout = Duration::from_mins(1);
    ServerOptions {
        gatekeeper,
        links: baton_model::redaction::SignedLinks::default(),
        certificates: None,
        socket: None,
        connections_max: 100,
        streams_max: 100,
        request_timeout,
    }
}

impl Gatekeeper for AllowAll {
    fn admit(&self, _: &IncomingCall) -> Result<Principal, AccessError> {
        Ok(Principal::Anonymous)
    }

    fn check_rate_limit(&self, _: &Principal) -> Result<(), AccessError> {
        Ok(())
    }

    fn count_refusal(&self, _: &'static str) {}

    fn is_secured(&self) -> bool {
        false
    }

    fn restore_refusal(&self) -> Option<AccessError> {
        None
    }

    fn allows_origin(&self, _: &str) -> bool {
        false
    }

    fn node(&self, node: NodeId) -> NodeListing {
        if node == REFUSED_NODE { NodeListing::Removed } else { NodeListing::Unknown }
    }
}
