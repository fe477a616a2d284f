//! The network between the replicas of Raft groups.
//!
//! All groups share one stream in each direction between two nodes. A [`link::PeerLink`] carries this node's requests
//! to one peer. It sends all queued requests as one frame, so the heartbeats of many groups cost one write. An
//! [`inbox::GroupsInbox`] dispatches the requests of peers to the local replicas.
//!
//! ```text
//! group ─▶ client ─┐                                    ┌─▶ replica: appends, in order
//! group ─▶ client ─┼─▶ link ┄┄┄ transport ┄┄┄▶ inbox ───┼─▶ replica: vote
//! group ─▶ client ─┘        ◀┄┄ responses ┄┄┄┄          └─▶ refused: no such replica
//! ```

pub(crate) mod append;
mod heartbeat;
pub mod inbox;
pub(crate) mod incoming_snapshot;
pub(crate) mod link;
pub(crate) mod match_hints;
pub(crate) mod peer;
mod queue;
pub(crate) mod send_snapshot;
#[cfg(test)]
mod tests;
pub mod transport;
mod unnamed_transfer;
