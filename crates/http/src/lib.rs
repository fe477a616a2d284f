//! What a node says over HTTP, plain or within TLS: to load balancers, orchestrators and Prometheus, and on a listener of its own to the
//! world: pages for customers, tracked links, inboxes, the Segment HTTP API, and the webhooks of sources and of providers.
//!
//! | path | answer |
//! |---|---|
//! | `/livez` | 200 as long as the process can answer at all; restart it otherwise |
//! | `/readyz` | 200, or 503 with every reason as JSON; send traffic elsewhere meanwhile |
//! | `/console/…` | the pages of `baton_console` |
//! | `/metrics` | every metric, in the `OpenMetrics` text format, or in the plain one of Prometheus if `Accept` asks for it |

mod answer;
mod body;
mod callback;
mod connections;
mod guard;
mod inbox;
mod public;
mod routes;
mod segment;
mod server;
mod track;
mod webhook;
mod write_key;

pub use guard::HttpEntrance;
pub use server::{BindError, HttpServer, Public};
