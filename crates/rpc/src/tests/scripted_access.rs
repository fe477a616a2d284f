//! A cluster that is open and has no keys. Keys are tested on real nodes.

use std::sync::Arc;
use std::time::Duration;

use baton_model::access::{AccessError, Principal};
use baton_model::ids::NodeId;
use baton_ports::gatekeeper::{Gatekeeper, Listed, Visit};

use crate::server::Entrance;

pub(super) struct Open;

pub(super) fn entrance() -> Entrance {
    let gatekeeper = Arc::new(Open);
    let request_max = Duration::from_mins(1);
    Entrance {
        gatekeeper,
        links: baton_model::redaction::SignedLinks::default(),
        certificates: None,
        socket: None,
        connections_max: 100,
        streams_max: 100,
        request_max,
    }
}

impl Gatekeeper for Open {
    fn admit(&self, _: &Visit) -> Result<Principal, AccessError> {
        Ok(Principal::Anonymous)
    }

    fn pace(&self, _: &Principal) -> Result<(), AccessError> {
        Ok(())
    }

    fn count(&self, _: &'static str) {}

    fn is_closed(&self) -> bool {
        false
    }

    fn knows_origin(&self, _: &str) -> bool {
        false
    }

    fn node(&self, _: NodeId) -> Listed {
        Listed::Unknown
    }
}
