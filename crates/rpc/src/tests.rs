//! Tests of status codes, event order, streams and forwarding. They run real servers on loopback, with fake services
//! behind them.

mod bootstrap;
mod errors;
mod events;
pub(crate) mod fake_access;
pub(crate) mod fake_cluster;
pub(crate) mod fake_node;
mod fake_services;
pub(crate) mod fixture;
mod forwarding;
pub(crate) mod peers;
mod server;
mod streams;
