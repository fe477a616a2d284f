//! The API, as gRPC and as JSON, over the gateway of `baton-ports`: parse, ask this node or the leader, answer. And the peer port,
//! over which the nodes of a cluster talk. Nothing is decided here.
//!
//! Every error has `google.rpc` details, made by one table (`status`). Every call has a deadline. Bounds are named beside
//! what they bound; those a client meets are in `baton_wire::limits`.

mod access;
mod approvals;
mod backups;
mod catalogs;
mod cluster;
mod customers;
mod deadline;
mod definitions;
mod events;
mod forward;
mod health;
mod held_template;
mod inboxes;
mod journeys;
mod messages;
mod observer;
mod own_calls;
mod page;
mod peer;
mod places;
mod request;
mod server;
mod services;
mod sources;
mod status;
mod suppressions;

pub use observer::{NoObserver, Observer};
pub use own_calls::{KnownCustomer, OwnCallError, OwnCalls};
pub use peer::{
    Caller, ChecksumError, JoinError, PeerChannels, PeerClock, PeerRefusal, PeerServer, PeerServices, PeerTransport,
    ReadClockError, SteerError, change_suppressions, checksum, confirm, held_attempts, join, read_clock, recall,
    report_access, steer,
};
pub use server::{Entrance, FoundingServer, OwnApi, Server, ServerError};
pub use services::Services;

#[cfg(test)]
mod tests;
