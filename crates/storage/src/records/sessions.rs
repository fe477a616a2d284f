//! The console sessions that were logged out before they expired, in the system group (the Raft group for cluster-wide
//! state).
//!
//! Key: kind 0x67 alone. Value, layout version 1.

use std::collections::BTreeMap;

use super::ReadRowError;
use super::cluster::{read_singleton, write};
use super::key::{self, RowKind};
use super::layout::layout_struct;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use jiff::Timestamp;

/// The most sessions that are remembered one by one.
const SESSIONS_MAX: usize = 2_000;

/// Sessions that must no longer be accepted.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EndedSessions {
    /// The original expiry time of each ended session, by session id.
    expiries: BTreeMap<u64, Timestamp>,
    /// All sessions that expire by this time have ended. It rises when one is forgotten early, so that none becomes
    /// valid again.
    floor: Timestamp,
}

layout_struct!(EndedSessions { expiries, floor });

impl EndedSessions {
    /// Returns whether a session has ended.
    pub fn contains(&self, id: u64, expires_at: Timestamp) -> bool {
        expires_at <= self.floor || self.expiries.contains_key(&id)
    }

    /// Adds a session, and forgets those that have expired.
    pub fn insert(&mut self, id: u64, expires_at: Timestamp, now: Timestamp) {
        self.expiries.insert(id, expires_at);
        if self.expiries.len() > SESSIONS_MAX {
            self.floor = self.floor.max(self.expiries.values().copied().min().unwrap_or(now));
        }
        self.expiries.retain(|_, expiry| *expiry > now.max(self.floor));
    }
}

/// Returns the write that stores the ended sessions.
pub fn ended_sessions_write(sessions: &EndedSessions) -> RowWrite {
    write(key::prefix(RowKind::EndedSessions).into(), sessions)
}

/// Reads the ended sessions.
pub fn ended_sessions(records: &dyn Records) -> Result<EndedSessions, ReadRowError> {
    Ok(read_singleton(records, RowKind::EndedSessions, "ended sessions")?.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_stays_ended_when_there_are_too_many() {
        let expiry = |id: u64| Timestamp::from_second(100 + id.cast_signed()).unwrap();
        let mut ended = EndedSessions::default();
        for id in 0..2_100 {
            ended.insert(id, expiry(id), Timestamp::UNIX_EPOCH);
        }
        assert_eq!(ended.expiries.len(), SESSIONS_MAX);
        assert!((0..2_100).all(|id| ended.contains(id, expiry(id))));
        assert!(!ended.contains(5_000, expiry(500)));
    }
}
