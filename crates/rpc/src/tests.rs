//! A real server on a real loopback connection over a scripted gateway: codes, details, order, streams.

mod errors;
mod events;
pub(crate) mod fixture;
mod forwarding;
mod founding;
mod lists;
pub(crate) mod peers;
mod placement;
pub(crate) mod scripted;
mod scripted_access;
mod scripted_backups;
pub(crate) mod scripted_cluster;
mod scripted_contents;
mod scripted_placement;
mod scripted_sources;
mod scripted_suppressions;
mod server;
mod streams;
