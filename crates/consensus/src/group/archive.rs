//! Reads row changes from the Raft log for the archive (the continuous backup) and for shard splits, and retains the
//! entries that they have not read yet.

use std::collections::BTreeMap;
use std::io;

use baton_shard_protocol::entry::AppliedChanges;
use baton_shard_protocol::gate::EpochGate;

use super::groups::RaftGroups;
use crate::log_store::reader;
use crate::state_machine::generations::GroupId;
use crate::state_machine::replica::apply::apply_entry;
use crate::state_machine::rows::AppliedState;
use crate::type_config::LogId;

impl RaftGroups {
    /// Records the last archived index of each group. Later entries are retained, unless the log is too large or a
    /// scrub must purge them to remove deleted data.
    pub fn set_archived(&self, indexes: BTreeMap<GroupId, u64>) {
        self.inner.archived.send_replace(indexes);
    }

    /// Records the last index that was copied to the children of a splitting group. Later entries are retained as for
    /// the archive. `None` releases them.
    pub fn set_copied(&self, group: GroupId, index: Option<u64>) {
        self.inner.copied.send_modify(|indexes| {
            indexes.remove(&group);
            indexes.extend(index.map(|index| (group, index)));
        });
    }

    /// Returns the rows written by the entries in `after + 1..=through`, reading about `bytes_max` at most. Returns
    /// `None` if the entries are purged.
    ///
    /// `gate`, which decides whether a batch is accepted, must be as of the entry at `after`. The entry at `through`
    /// must be applied.
    pub async fn read_changes(
        &self,
        group: GroupId,
        after: u64,
        gate: EpochGate,
        through: u64,
        bytes_max: usize,
    ) -> io::Result<Option<AppliedChanges>> {
        if through <= after {
            return Ok(Some(AppliedChanges { after, index: after, gate, rows: Vec::new() }));
        }
        let entries = reader::entries(&self.inner.log, group.0, after + 1..through + 1, bytes_max).await?;
        if entries.first().is_none_or(|first| first.log_id.index != after + 1) {
            return Ok(None);
        }
        let mut state =
            AppliedState { gate, position: Some(LogId::new_term_index(0, after)), ..AppliedState::default() };
        let mut rows = Vec::new();
        for entry in &entries {
            apply_entry(&mut state, entry, &mut rows).map_err(io::Error::other)?;
        }
        Ok(Some(AppliedChanges { after, index: after + entries.len() as u64, gate: state.gate, rows }))
    }
}
