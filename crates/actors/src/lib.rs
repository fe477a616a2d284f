//! The actors that run customers: one for each shard that this node leads, and one for each active customer. They run
//! on dedicated threads ([`Arbiters`]), and other crates reach them through a [`ShardHandle`].
//!
//! Both kinds of actor are thin. They receive a command, call the pure core in `baton-customer`, and perform the
//! resulting effects once the decision is durable. They maintain these invariants:
//!
//! * A customer's commands are decided one at a time, in the order in which the shard sent them.
//! * No effect is speculative. Responses, timers and sends wait until the batch with their decision is applied.
//! * A proposal is never retried. The first one that is not accepted ends the epoch and stops its actors.
//! * No storage call runs on an arbiter thread.
//!
//! ```text
//!  ShardHandle ──▶ ShardActor ──command──▶ CustomerActor ──▶ Customer::apply (pure)
//!                    ▲   │ batch of rows          │ decision
//!                    │   ▼                        ▼
//!      applied ◀── Replica (Raft) ◀── writer ◀── queue
//!         └──▶ responses · timers armed · sends attempted
//! ```
//!
//! The crate must not depend on the Raft implementation, the network or providers. It uses them through
//! [`ShardPorts`].

mod arbiters;
mod config;
mod customer;
mod handle;
mod memory;
mod merges;
mod ports;
mod shard;
mod stall;
mod standby;
mod traffic;
mod waiting_sends;

pub use arbiters::{Arbiters, StartArbitersError};
pub use config::ActorsConfig;
pub use handle::{CommandError, DeliveryPause, ShardHandle, ShardStatus};
pub use memory::CustomerMemory;
pub use ports::{ActorObserver, MergeWork, ShardLimit, ShardPorts, WaitingSendGroup};
pub use shard::{ShardReadError, broadcast_copy, render_request};
pub use stall::WorkStage;
pub use traffic::IngestTraffic;
pub use waiting_sends::WaitingSends;

#[cfg(test)]
mod tests;
