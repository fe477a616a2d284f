//! The replication protocol of a shard, as pure state machines.
//!
//! The leader decides first and replicates the result. A [`RowBatch`](entry::RowBatch) contains the rows that its
//! decisions wrote, never the commands that caused them. Followers only store those rows, so replicas that run
//! different versions of Baton cannot diverge.
//!
//! * The [`gate`] of every replica decides which log entries take effect.
//! * [`leadership`] opens and ends *epochs*, the activations of a shard by a leader.
//! * A [`chain`] orders the leader's batches within one epoch.
//! * [`attempts`] keeps the outcomes of delivery attempts across epochs.
//!
//! Each state machine receives events and returns actions; the caller proposes entries, waits and responds. This crate
//! must not perform I/O or read a clock, and depends on no Baton crate except `baton-model`.

pub mod attempts;
pub mod chain;
pub mod ended_chain;
pub mod entry;
pub mod gate;
pub mod leadership;
pub mod outcome;
