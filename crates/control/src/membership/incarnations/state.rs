//! The file in which a node stores its own and its peers' incarnations, to detect disks that were restored from a copy.
//!
//! An *incarnation* consists of the number and random id of a node's start, and a counter (the *beat*, or `tick` in
//! messages between nodes) that grows while the node runs.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

use baton_model::ids::NodeId;
use baton_rpc::peer::recall::Incarnation;
use serde::{Deserialize, Serialize};

use super::history::StartHistory;

const FILE: &str = "incarnations.json";

/// Written first, and renamed to `FILE` once it is durable.
const TEMP_FILE: &str = "incarnations.json.new";

/// The content of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IncarnationState {
    pub(super) own: StartHistory,
    /// This node's peer address at its last start.
    pub(super) address: Option<String>,
    /// The other nodes, by node id.
    pub(super) others: BTreeMap<u64, PeerIncarnation>,
}

/// The incarnation that a peer last reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PeerIncarnation {
    /// The peer's address.
    pub(super) address: String,
    start: u64,
    id: u64,
    beat: u64,
}

impl IncarnationState {
    /// Reads the file, or returns an empty state if there is none yet.
    pub(super) fn read(directory: &Path) -> io::Result<Self> {
        match fs::read(directory.join(FILE)) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    /// Replaces the file atomically and durably.
    pub(super) fn write(&self, directory: &Path) -> io::Result<()> {
        let mut file = fs::File::create(directory.join(TEMP_FILE))?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        fs::rename(directory.join(TEMP_FILE), directory.join(FILE))?;
        fs::File::open(directory)?.sync_all()
    }

    /// Returns the incarnation that a peer last reported.
    pub(super) fn last_seen(&self, node: NodeId) -> Option<Incarnation> {
        self.others.get(&node.0).map(|PeerIncarnation { start, id, beat, .. }| Incarnation {
            start_count: *start,
            id: *id,
            tick: *beat,
        })
    }

    /// Records a peer's incarnation. Returns whether the peer is new or has restarted since its last report.
    pub(super) fn record_peer(&mut self, node: NodeId, address: &str, reported: Incarnation) -> bool {
        let is_new = self.last_seen(node).is_none_or(|known| known.id != reported.id);
        let Incarnation { start_count: start, id, tick: beat } = reported;
        self.others.insert(node.0, PeerIncarnation { address: address.to_owned(), start, id, beat });
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_round_trips_and_a_missing_file_is_empty() {
        let directory = tempfile::tempdir().unwrap();
        let mut state = IncarnationState::read(directory.path()).unwrap();
        assert_eq!(state, IncarnationState::default());
        state.own.begin(u64::MAX);
        let reported = Incarnation { start_count: 4, id: 5, tick: 6 };
        assert!(state.record_peer(NodeId(2), "node-2:7401", reported));
        assert!(
            !state.record_peer(NodeId(2), "node-2:7401", Incarnation { tick: 7, ..reported }),
            "a later beat is not a restart"
        );
        state.write(directory.path()).unwrap();
        assert_eq!(IncarnationState::read(directory.path()).unwrap(), state);
        assert_eq!(state.last_seen(NodeId(2)), Some(Incarnation { tick: 7, ..reported }));
    }
}
