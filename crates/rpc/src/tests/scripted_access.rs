//! A cluster that is open and has no keys. Keys are tested on real nodes.

use std::sync::Arc;
use std::time::Duration;

use baton_model::access::{Key, Principal, Refusal};
use baton_model::ids::NodeId;
use baton_model::text_id::KeyName;
use baton_ports::gatekeeper::{Gatekeeper, Listed, Visit};
use baton_ports::gateway::{Access, AccessReport, CloseRequest, Closing, ClusterError, IssuedKey, NewKey};
use futures::future::{BoxFuture, ready};
use jiff::SignedDuration;

use crate::Entrance;

pub(super) struct Open;

pub(super) fn entrance() -> Entrance {
    let (gatekeeper, request_max) = (Arc::new(Open), Duration::from_mins(1));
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
    fn admit(&self, _: &Visit) -> Result<Principal, Refusal> {
        Ok(Principal::Anonymous)
    }

    fn pace(&self, _: &Principal) -> Result<(), Refusal> {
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

impl Access for Open {
    fn create_key(&self, _: NewKey, _: String) -> BoxFuture<'_, Result<IssuedKey, ClusterError>> {
        refused()
    }

    fn rotate_key(&self, _: KeyName, _: SignedDuration, _: String) -> BoxFuture<'_, Result<IssuedKey, ClusterError>> {
        refused()
    }

    fn revoke_key(&self, _: KeyName, _: String) -> BoxFuture<'_, Result<(), ClusterError>> {
        refused()
    }

    fn keys(&self) -> BoxFuture<'_, Vec<Key>> {
        Box::pin(ready(Vec::new()))
    }

    fn close(&self, _: CloseRequest) -> BoxFuture<'_, Result<Closing, ClusterError>> {
        refused()
    }

    fn report(&self, _: bool) -> BoxFuture<'_, AccessReport> {
        Box::pin(ready(AccessReport::default()))
    }
}

fn refused<T: Send + 'static>() -> BoxFuture<'static, Result<T, ClusterError>> {
    Box::pin(ready(Err(ClusterError::Refused { reason: "no keys here".to_owned() })))
}
