//! What every peer has in front of it, so that `baton bench` can load it as it loads Baton: the same events, the same
//! clock, the same proof.
//!
//! ```text
//!  baton bench ──baton.v1 Ingest──▶ front ──▶ the peer's server, a child process
//!        ▲                            │
//!        └────────HTTP POST───────────┘
//! ```
//!
//! * A peer says of each event whether it is new, once it is durable ([`Peer::take`]). Everything else of Baton's API
//!   is answered as by a cluster of one node with one shard.
//! * SIGUSR1 is a crash: the server is killed with SIGKILL and this process replaced by itself, so nothing in memory
//!   survives. SIGTERM and Ctrl-C end both.
//! * Everything listens on loopback. The data is thrown away at each start but that after a crash.

mod event;
mod place;
mod post;
mod program;
mod server;
mod service;

pub use event::{Event, Message};
pub use place::Place;
pub use post::Post;
pub use program::{Peer, run};
pub use server::{Server, User};
