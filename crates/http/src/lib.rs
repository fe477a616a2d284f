//! The HTTP servers of a node, with or without TLS.
//!
//! [`HttpServer::bind`] opens the listener for operators, load balancers, orchestrators and Prometheus:
//!
//! | Path | Response |
//! |---|---|
//! | `/livez` | 200 as long as the process responds; restart the process if it does not |
//! | `/readyz` | 200, or 503 with the reasons as JSON; route traffic to other nodes until it is 200 |
//! | `/console/…` | The pages of `baton_console` |
//! | `/metrics` | All metrics, as `OpenMetrics`, or in the Prometheus text format if `Accept` prefers it |
//!
//! [`HttpServer::bind_public`] opens the public listener, which serves preference pages for recipients, tracked links,
//! inboxes, the Segment HTTP API, and the webhooks of sources and providers. [`PublicHandlers`] contains their
//! handlers, and [`HttpAccess`] configures TLS and authentication for either listener.
//!
//! The crate reaches the rest of the node through the traits of `baton-ports`. It must not depend on shards or on the
//! meaning of events.

mod body;
mod callback;
mod connections;
mod guard;
mod inbox;
mod public;
mod response;
mod routes;
mod segment;
mod server;
mod track;
mod webhook;
mod write_key;

pub use guard::HttpAccess;
pub use server::{BindError, HttpServer, PublicHandlers};
