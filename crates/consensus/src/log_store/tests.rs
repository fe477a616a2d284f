//! Tests of the Raft log store: openraft's conformance suite, restarts, power loss and golden bytes.

mod format;
mod memory_machine;
mod restart;
mod suite;

use bytes::Bytes;
use openraft::vote::RaftLeaderId as _;
use openraft::{EntryPayload, alias};

use crate::type_config::{LogId, RaftLogEntry, RaftPayload, TypeConfig};

fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(alias::LeaderIdOf::<TypeConfig>::new(term, 1).to_committed(), index)
}

fn entry(term: u64, index: u64, payload: &str) -> RaftLogEntry {
    let payload = EntryPayload::Normal(RaftPayload(Bytes::copy_from_slice(payload.as_bytes())));
    RaftLogEntry { log_id: log_id(term, index), payload }
}
