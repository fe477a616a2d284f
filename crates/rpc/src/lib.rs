//! gRPC infrastructure: servers with access control, JSON over HTTP, deadlines, pagination and calls between nodes.
//!
//! [`server::ApiServer`] serves the API, and [`forward::Forwarder`] forwards a call to the leader of a shard. The event
//! service is implemented here because every other ingestion path shares its router. The other services are in
//! `baton-api`. This crate must not depend on them or on storage.
//!
//! Every call has a deadline, and every error carries `google.rpc` details from the single mapping in [`status`].
//! Limits are defined next to the code that they apply to, except that those visible to clients are in
//! `baton_wire::limits`.

pub mod audit_actor;
pub mod deadline;
pub mod events;
pub mod forward;
mod health;
pub mod observer;
pub mod page;
pub mod peer;
pub mod request;
pub mod server;
pub mod sharded_list;
pub mod status;

#[cfg(test)]
mod tests;
