//! This node as its console knows it.

use std::sync::Arc;

use baton_console::{Call, Node, Reply};
use baton_delivery::links::Links;
use baton_ports::clock::Clock;
use baton_ports::gatekeeper::Gatekeeper;
use baton_rpc::server::OwnApi;
use baton_worker::background::Background;
use futures::future::BoxFuture;
use jiff::Timestamp;

pub(crate) struct ConsoleNode {
    pub(crate) api: OwnApi,
    pub(crate) gatekeeper: Arc<dyn Gatekeeper>,
    pub(crate) links: Links,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) background: Background,
}

impl Node for ConsoleNode {
    fn call(&self, call: Call) -> BoxFuture<'static, Reply> {
        self.api.call(call)
    }

    fn gatekeeper(&self) -> &dyn Gatekeeper {
        &*self.gatekeeper
    }

    fn seal(&self, kind: &str, contents: &[u8]) -> Option<String> {
        Some(self.links.signer(kind)?.seal(contents))
    }

    fn open(&self, kind: &str, sealed: &str) -> Option<Vec<u8>> {
        self.links.signer(kind)?.open(sealed)
    }

    fn wall_now(&self) -> Timestamp {
        self.clock.wall_now()
    }

    fn stopped(&self) -> BoxFuture<'static, ()> {
        Box::pin(self.background.stopped())
    }
}
