//! What a node remembers of its own disk and of those of others: a small file that is replaced as a whole.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::Path;

use baton_model::ids::NodeId;
use baton_rpc::peer::recall::Incarnation;
use serde::{Deserialize, Serialize};

use super::history::History;

const FILE: &str = "incarnations.json";

/// The file until all of it is on the disk.
const UNFINISHED: &str = "incarnations.json.new";

/// The file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Memory {
    pub(super) own: History,
    /// Where others reached this node, when it was started last.
    pub(super) address: Option<String>,
    /// The other nodes, by number.
    pub(super) others: BTreeMap<u64, Other>,
}

/// Another node, as it was heard last.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Other {
    /// Where it was reached.
    pub(super) address: String,
    start: u64,
    id: u64,
    beat: u64,
}

impl Memory {
    /// Reads the file. Before the first start there is none.
    pub(super) fn read(folder: &Path) -> io::Result<Self> {
        match fs::read(folder.join(FILE)) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::default()),
            Err(error) => Err(error),
        }
    }

    /// Replaces the file; it is on the disk when this returns.
    pub(super) fn write(&self, folder: &Path) -> io::Result<()> {
        let mut file = fs::File::create(folder.join(UNFINISHED))?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        fs::rename(folder.join(UNFINISHED), folder.join(FILE))?;
        fs::File::open(folder)?.sync_all()
    }

    /// What was heard last of a node.
    pub(super) fn known(&self, node: NodeId) -> Option<Incarnation> {
        self.others.get(&node.0).map(|Other { start, id, beat, .. }| Incarnation {
            start_count: *start,
            id: *id,
            tick: *beat,
        })
    }

    /// Remembers what a node said. Returns whether it was started since it was heard last.
    pub(super) fn hear(&mut self, node: NodeId, address: &str, now: Incarnation) -> bool {
        let is_new = self.known(node).is_none_or(|known| known.id != now.id);
        let Incarnation { start_count: start, id, tick: beat } = now;
        self.others.insert(node.0, Other { address: address.to_owned(), start, id, beat });
        is_new
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_written_is_read_again_and_nothing_is_needed_at_first() {
        let folder = tempfile::tempdir().unwrap();
        let mut memory = Memory::read(folder.path()).unwrap();
        assert_eq!(memory, Memory::default());
        memory.own.begin(u64::MAX);
        let heard = Incarnation { start_count: 4, id: 5, tick: 6 };
        assert!(memory.hear(NodeId(2), "node-2:7401", heard));
        assert!(!memory.hear(NodeId(2), "node-2:7401", Incarnation { tick: 7, ..heard }), "it only ran on");
        memory.write(folder.path()).unwrap();
        assert_eq!(Memory::read(folder.path()).unwrap(), memory);
        assert_eq!(memory.known(NodeId(2)), Some(Incarnation { tick: 7, ..heard }));
    }
}
