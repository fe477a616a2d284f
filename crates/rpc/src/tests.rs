//! A real server on a real loopback connection, over scripted services: codes, details, order, streams, forwarding.

mod errors;
mod events;
pub(crate) mod fixture;
mod forwarding;
mod founding;
pub(crate) mod peers;
pub(crate) mod scripted;
mod scripted_access;
pub(crate) mod scripted_cluster;
mod scripted_services;
mod server;
mod streams;
