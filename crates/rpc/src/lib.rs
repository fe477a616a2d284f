//! The machinery of gRPC: servers with their guard, JSON over HTTP, deadlines, pages, forwarding to the node that leads, and calls
//! between nodes. The only service here is that of events, which shares its router with every other way in.
//!
//! Every error has `google.rpc` details, made by one table (`status`). Every call has a deadline. Bounds are named beside
//! what they bound; those a client meets are in `baton_wire::limits`.

pub mod deadline;
pub mod events;
pub mod forward;
mod health;
pub mod observer;
pub mod page;
pub mod peer;
pub mod places;
pub mod request;
pub mod server;
pub mod status;

#[cfg(test)]
mod tests;
