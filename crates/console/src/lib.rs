//! The web console, rendered on the server.
//!
//! ```text
//! browser ─▶ serve ─▶ visitor (cookie → API key) ─▶ page or action ─▶ this node's gRPC API ─▶ HTML
//! ```
//!
//! [`Console`] provides the routes, and [`ConsoleBackend`] is what the console needs from the node that serves it.
//!
//! * The console is a client of the public API and must not depend on a node's internals. It calls the API with the
//!   visitor's API key or login, so roles and audit records work as they do for any other client.
//! * The console has no state. A session is a sealed cookie, drafts are stored by the API, and the rest is in the URL.
//! * Pages and forms work without JavaScript. `console.js` adds the `/` shortcut, live updates, and searches that
//!   continue automatically. `editor.js` saves drafts as they are typed, `uploads.js` sends files, and `customers.js`
//!   selects rows.
//! * `maud` escapes every string. The only foreign markup, the HTML of an email, is shown in a sandboxed frame.

mod actions;
mod api;
mod components;
mod downloads;
mod editor;
mod error;
mod frame;
mod live;
mod login;
mod navigation;
mod page_url;
mod pages;
mod serve;
mod single_sign_on;
mod upload;
mod visitor;

use std::sync::{Arc, OnceLock};

use baton_ports::errors::ClusterError;
use baton_ports::gatekeeper::Gatekeeper;
use futures::future::BoxFuture;
use jiff::Timestamp;
pub use single_sign_on::SingleSignOn;
pub use visitor::ConsoleSession;

/// A gRPC request, with the `Arc<Origin>` of the browser's connection as an extension.
pub type ConsoleApiRequest = axum::http::Request<tonic::body::Body>;

/// A gRPC response.
pub type ConsoleApiResponse = axum::http::Response<tonic::body::Body>;

/// The services that the console needs from its node.
pub trait ConsoleBackend: Send + Sync {
    /// Handles a gRPC request as the public API port does.
    fn call(&self, call: ConsoleApiRequest) -> BoxFuture<'static, ConsoleApiResponse>;

    /// Returns the component that authenticates and authorises callers.
    fn gatekeeper(&self) -> &dyn Gatekeeper;

    /// Seals `contents` into a string that only nodes of this cluster can create and read, and only with the same
    /// `kind`. Returns `None` while the cluster has no sealing key.
    fn seal(&self, kind: &str, contents: &[u8]) -> Option<String>;

    /// Returns the contents of a sealed string, or `None` if it was not sealed by this cluster as `kind`.
    fn unseal(&self, kind: &str, sealed: &str) -> Option<Vec<u8>>;

    /// Whether the user has logged out of a session.
    fn has_ended(&self, session: ConsoleSession) -> bool;

    /// Ends a session on every node. With `only_once`, fails if it has already ended.
    fn end_session(&self, session: ConsoleSession, only_once: bool) -> BoxFuture<'_, Result<(), ClusterError>>;

    /// The identity provider, if one is configured.
    fn single_sign_on(&self) -> Option<&SingleSignOn>;

    /// The wall clock.
    fn wall_now(&self) -> Timestamp;

    /// Returns a future that completes when the node stops.
    fn stopped(&self) -> BoxFuture<'static, ()>;
}

/// The console of a node. Until [`Console::serve`] is called, its pages report that the node is starting.
#[derive(Clone, Default)]
pub struct Console(Arc<OnceLock<Arc<dyn ConsoleBackend>>>);

impl Console {
    /// Returns the console's routes. Each request needs the `Arc<Origin>` of its connection as an extension.
    pub fn router(&self) -> axum::Router {
        serve::router(self.clone())
    }

    /// Connects the console to its node, once that has started.
    pub fn serve(&self, node: impl ConsoleBackend + 'static) {
        self.0.get_or_init(|| Arc::new(node));
    }
}
