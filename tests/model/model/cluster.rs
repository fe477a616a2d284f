//! The operations on the cluster, and the copies of its data that they leave for a restore.

use std::rc::Rc;

use super::{Model, require};
use crate::operation::ClusterOperation;

/// What exists besides the running cluster.
#[derive(Clone, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent of each other")]
pub(super) struct Copies {
    pub backup: Option<Rc<Model>>,
    /// Whether the backup is of the running cluster, with its present shards. Otherwise a supplement is a whole backup.
    takes_supplement: bool,
    has_snapshot: bool,
    /// Whether a replaced cluster has an archive, without which nothing could stop it.
    has_fenced_predecessor: bool,
    is_archive_lost: bool,
}

impl Model {
    pub(super) fn apply_to_cluster(&mut self, operation: ClusterOperation) -> Option<()> {
        let has_archive = !self.copies.is_archive_lost;
        match operation {
            ClusterOperation::Publish => self.publishes += 1,
            // A split waits for the archive, and so do the messages after a crash.
            ClusterOperation::Split => {
                require(has_archive)?;
                self.copies.takes_supplement = false;
            }
            ClusterOperation::Crash => {
                require(has_archive)?;
                self.copies.has_snapshot = true;
            }
            ClusterOperation::Backup => {
                require(self.copies.backup.is_none())?;
                self.copies.backup = Some(Rc::new(self.clone()));
                self.copies.takes_supplement = true;
            }
            ClusterOperation::LoseArchives => {
                require(has_archive)?;
                self.copies.is_archive_lost = true;
                self.copies.has_fenced_predecessor = false;
            }
            ClusterOperation::Return => require(self.copies.has_fenced_predecessor)?,
            ClusterOperation::RollBack
            | ClusterOperation::RestoreArchive
            | ClusterOperation::RestoreBackup
            | ClusterOperation::RestoreSupplement
            | ClusterOperation::RestoreOlder => {
                self.restore(operation, has_archive)?;
                let backup = self.copies.backup.take();
                self.copies = Copies { backup, has_fenced_predecessor: has_archive, ..Copies::default() };
            }
        }
        Some(())
    }

    fn restore(&mut self, operation: ClusterOperation, has_archive: bool) -> Option<()> {
        match operation {
            // An archive has everything.
            ClusterOperation::RestoreArchive => require(has_archive),
            ClusterOperation::RollBack => require(has_archive && self.copies.has_snapshot),
            ClusterOperation::RestoreSupplement => {
                require(self.copies.takes_supplement)?;
                self.restore_with_supplement()
            }
            ClusterOperation::RestoreBackup if !has_archive => self.restore_only_copy(),
            _ => self.restore_older_backup(),
        }
    }
}
