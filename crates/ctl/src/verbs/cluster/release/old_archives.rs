//! The archives of the cluster that a release replaces. They show whether it is still running, and their marks stop it.

use std::collections::BTreeMap;

use baton_backup::archive::{ClusterArchive, Successor, name_in};
use baton_backup::{S3Config, StoreDirectory};
use baton_wire::catch_up::archive_reference;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as admin;
use futures::future::join_all;
use jiff::Timestamp;

use crate::{CliError, CliExit};

pub(super) struct OldArchives {
    /// The last round that the restore has read of each, by its address.
    rounds: BTreeMap<String, u64>,
    /// When the restored backup was taken. `None` for an archive.
    backup_time: Option<Timestamp>,
    successor: Successor,
    server: S3Config,
}

impl OldArchives {
    pub(super) fn new(cluster: &admin::Cluster, restored_at: Timestamp, server: S3Config) -> Self {
        let source = cluster.restore_source.clone().unwrap_or_default();
        let backup_time =
            source.restored_time.filter(|_| source.round == 0).and_then(|time| instant::from_pb(time).ok());
        // Data format 10 records only the archive that was restored. A backup has no rounds.
        let restored = (source.round > 0).then_some((source.archive, source.round));
        let rounds = restored.into_iter().chain(source.replaced_archives).collect();
        let successor = Successor { cluster: cluster.id.clone(), restored_at, archive: archive_reference(cluster) };
        Self { rounds, backup_time, successor, server }
    }

    /// Returns the reasons against a release. With `waits`, it also notices an old cluster that is running but idle.
    pub(super) async fn check(&self, waits: bool, now: Timestamp) -> Vec<String> {
        let check = async |address: &str, last: u64| {
            let archive = self.open(address).await?;
            if let Some(Successor { cluster, .. }) = self.other_successor(&archive.successors().await?) {
                return Ok(Some(format!(
                    "another restored cluster has already replaced {address}: cluster {cluster} may have newer opt-outs, \
                     and only you can stop it"
                )));
            }
            if last == 0 && archive.newest_number().await? > 0 {
                return Ok(Some(format!("the restore has skipped {address}, which may have newer opt-outs")));
            }
            let is_running = waits && archive.is_being_written(now).await?;
            Ok::<_, CliError>(if archive.newest_number().await? > last {
                Some(format!(
                    "{address} has grown since the restore: the old cluster may still be sending, and may have newer \
                     opt-outs"
                ))
            } else {
                is_running.then(|| format!("the old cluster is still running, and archives to {address}"))
            })
        };
        let unknown = |failure: CliError| {
            Some(format!("cannot check whether the old cluster is still archiving: {}", failure.message))
        };
        let results = join_all(self.rounds.iter().map(|(address, last)| check(address, *last))).await;
        results.into_iter().filter_map(|result| result.unwrap_or_else(unknown)).collect()
    }

    /// Marks each archive as replaced. If that fails for one and `is_forced`, the result has a warning about it.
    pub(super) async fn supersede(&self, is_forced: bool) -> Result<Vec<String>, CliError> {
        let mut warnings = Vec::new();
        for address in self.rounds.keys() {
            let marked = async { Ok::<_, CliError>(self.open(address).await?.supersede(&self.successor).await?) };
            let Err(failure) = marked.await else { continue };
            let message =
                format!("cannot mark {address}, so the old cluster may send if it returns: {}", failure.message);
            if !is_forced {
                return Err(CliError::new(CliExit::Refused, message, "allow writing to the archive, or add --force"));
            }
            warnings.push(message);
        }
        Ok(warnings)
    }

    /// Returns another successor whose data the restore has not read. This release would not stop that one.
    fn other_successor<'s>(&self, marks: &'s [Successor]) -> Option<&'s Successor> {
        let others = marks
            .iter()
            .filter(|it| (&it.cluster, it.restored_at) != (&self.successor.cluster, self.successor.restored_at));
        let is_read = |other: &str| {
            self.rounds
                .keys()
                .any(|read| read.starts_with(other) || name_in(other).is_some_and(|it| name_in(read) == Some(it)))
        };
        let newest: BTreeMap<_, _> = others.map(|it| ((&it.cluster, it.restored_at), it)).collect();
        // Without an archive, only a backup from after its restore can have its data.
        newest.into_values().find(|it| !it.archive.as_deref().map_or(self.backup_time > Some(it.restored_at), is_read))
    }

    async fn open(&self, address: &str) -> Result<ClusterArchive, CliError> {
        let address =
            address.parse().map_err(|error| CliError::new(CliExit::Refused, format!("{address}: {error}"), ""))?;
        Ok(ClusterArchive { location: StoreDirectory::open(&address, &self.server).await? })
    }
}
