//! Restores a replica from a snapshot in the files of this node.

use super::StoredReplica;
use super::error::StateMachineError;
use crate::snapshot::SnapshotError;
use crate::snapshot::local::LocalSnapshots;

impl StoredReplica {
    /// Installs the newest readable local snapshot that reaches `purged`, the last index missing from the log. Returns
    /// `false` if there is none.
    pub fn restore(&self, local: &LocalSnapshots, purged: u64) -> Result<bool, StateMachineError> {
        let group = self.group();
        for found in local.list(group).map_err(SnapshotError::Io)? {
            if found.last_log_id.index < purged {
                break;
            }
            match found.read().map_err(Into::into).and_then(|data| self.install(Some(found.last_log_id), data)) {
                Ok(()) => {
                    tracing::warn!(
                        %group,
                        last = %found.last_log_id,
                        "the records were restored from a local snapshot"
                    );
                    return Ok(true);
                }
                Err(error) => {
                    tracing::error!(%group, last = %found.last_log_id, %error, "cannot restore from a local snapshot");
                }
            }
        }
        Ok(false)
    }
}
