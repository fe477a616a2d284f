//! An adapter that serves Baton's API in front of a peer (a system that Baton is compared with), so that `baton bench`
//! loads, times and verifies both in the same way.
//!
//! ```text
//!  baton bench ──baton.v1 Ingest──▶ front ──▶ the peer's server, a child process
//!        ▲                            │
//!        └────────HTTP POST───────────┘
//! ```
//!
//! * Once an event is durable, the peer reports whether it was new ([`Peer::ingest`]). For other calls, the adapter
//!   imitates a cluster of one node with one shard.
//! * SIGUSR1 is a crash: the server is killed with SIGKILL and this process replaced by itself, so nothing in memory
//!   survives. SIGTERM and Ctrl-C end both.
//! * Everything listens on loopback. The data is thrown away at each start but that after a crash.

mod event;
mod options;
mod program;
mod server;
mod service;
mod sink;

pub use event::{Event, Message};
pub use options::PeerOptions;
pub use program::{Peer, run};
pub use server::{Server, User};
pub use sink::SinkClient;
