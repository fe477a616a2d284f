//! Corrects the sequence number with which fjall continues after a reopening.
//!
//! fjall 3.1.13 recovers that number from the journal and the keyspaces, but not from the tree that lists the
//! keyspaces. A new keyspace can then get the id of a dropped one with a lower number than that of the drop, and the
//! next reopening deletes it with all its rows. fjall 3.1.14 does what this module does, and replaces it.

use std::path::Path;

use ::fjall::Database;
use lsm_tree::{AbstractTree as _, SequenceNumberCounter};

/// The tree that lists the keyspaces, within the store's directory.
const META_TREE: &str = "keyspaces/0";

/// Call this right after opening. `database` has then locked the directory, and nothing is changing that tree.
pub(super) fn recover(database: &Database, directory: &Path) -> Result<(), ::fjall::Error> {
    let unused = SequenceNumberCounter::default;
    let meta_tree = lsm_tree::Config::new(directory.join(META_TREE), unused(), unused()).open()?;
    if let Some(highest) = meta_tree.get_highest_seqno() {
        database.supervisor.seqno.fetch_max(highest + 1);
    }
    Ok(())
}
