//! The archives of the clusters that this one has replaced.
//!
//! Once this cluster is released, it marks each as replaced, in case the release could not. Their data then expires
//! like an older base, so that erased customers do not stay there. One that has more than this cluster got from it is
//! kept and reported instead, because it may have the only copy of some opt-outs.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_backup::archive::{self, ArchiveRound, ClusterArchive, Successor};
use baton_backup::{BackupErrorKind, StoreDirectory};
use baton_model::format::DataFormat;
use tokio::time::sleep;

use super::{Archiver, IDLE_INTERVALS, Result};
use crate::lock;

/// How a predecessor compares with what this cluster got from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PredecessorState {
    /// It waits for its retention to end.
    Replaced,
    /// It has later data, up to this round.
    Ahead(u64),
    /// It has grown to this round since the last look.
    Growing(u64),
    /// Its data is deleted.
    Gone,
}

impl Archiver {
    /// The predecessors that have data which this cluster lacks. Only the controller reports them.
    pub fn warnings(&self) -> Vec<String> {
        let warning = |address| {
            format!(
                "the archive {address} has later data that this cluster lacks, which may include opt-outs. It does not \
                 expire: import your providers' lists and repeat the erasures since then, and then delete its \
                 directories `base` and `log`"
            )
        };
        // Before the release, the better way is to restore that archive.
        let is_released = self.customers.system.topology().catch_up().is_none();
        self.predecessors_in(|state| is_released && matches!(state, PredecessorState::Ahead(_)))
            .into_iter()
            .map(warning)
            .collect()
    }

    /// The predecessors to which a cluster still writes. A release before data format 11 ignores their marks.
    pub(super) fn running_predecessors(&self) -> impl Iterator<Item = String> {
        self.predecessors_in(|state| matches!(state, PredecessorState::Growing(_))).into_iter().map(|address| {
            format!("another cluster with the same customers is running, and writes to {address}: stop one of the two")
        })
    }

    fn predecessors_in(&self, is_wanted: impl Fn(PredecessorState) -> bool) -> Vec<String> {
        let is_controller = self.customers.system.leader_term().is_some();
        let all = lock(&self.predecessors);
        all.iter()
            .filter(|(_, state)| is_controller && is_wanted(**state))
            .map(|(address, _)| address.clone())
            .collect()
    }

    /// Completes the first round of an archive with the cluster's lineage, and with the archives that it replaces.
    pub(super) fn add_predecessors(&self, first: &mut ArchiveRound) {
        let topology = self.customers.system.topology();
        first.lineage = topology.restoration.as_ref().map(|restoration| restoration.lineage.to_string());
        let source = &topology.restore_source;
        if topology.restoration.is_none() {
            return;
        }
        for (address, last) in source.archive.clone().into_iter().chain(source.replaced_archives.clone()) {
            first.predecessors.extend(archive::name_in(&address).map(|name| (name.to_owned(), last)));
        }
        let reached = source.replaced_archives.iter().filter(|(_, last)| **last > 0);
        first.needed_predecessors.extend(reached.map(|(address, _)| address.clone()));
    }

    pub(super) async fn watch_predecessors(self: Arc<Self>) -> Result<()> {
        let system = &self.customers.system;
        let mut last_look = None;
        for tick in 0_u32.. {
            if let Some(round) = self.stored_round().await?.filter(|_| system.may_archive()) {
                // A restore that was interrupted or refused has no catch-up either.
                let catch_up = system.topology().restoration.as_ref().map(|restoration| restoration.catch_up);
                let is_released = match catch_up.flatten() {
                    Some(catch_up) => catch_up.finish.is_some(),
                    None => system.topology().restore_source.replaced_archives.is_empty(),
                };
                let has_outlived = round.has_outlived_predecessors(system.now(), self.retention());
                let occasion = Some((tick / IDLE_INTERVALS, round.archive.clone(), is_released, has_outlived));
                if std::mem::replace(&mut last_look, occasion.clone()) != occasion {
                    self.look_after_all(&round, is_released, has_outlived).await?;
                }
            }
            sleep(self.interval()).await;
        }
        Ok(())
    }

    /// One predecessor that cannot be reached does not hold up the others.
    async fn look_after_all(&self, round: &ArchiveRound, is_released: bool, has_outlived: bool) -> Result<()> {
        let replaced = self.customers.system.topology().restore_source.replaced_archives.clone();
        let mut all: BTreeMap<_, _> =
            round.predecessors.iter().map(|(name, last)| (self.address_of(name), *last)).collect();
        all.extend(replaced.clone());
        // An earlier release may still control the cluster, and promises to keep these archives.
        let may_expire = is_released && has_outlived && self.customers.system.format() >= DataFormat::REPLACED_ARCHIVES;
        let mut failure = Ok(());
        for (address, last) in all {
            let before = lock(&self.predecessors).get(&address).copied();
            if before == Some(PredecessorState::Gone) {
                continue;
            }
            let must_mark = is_released && replaced.contains_key(&address);
            match self.look_after(&address, last, before, round, must_mark, may_expire).await {
                Ok(state) => drop(lock(&self.predecessors).insert(address, state)),
                Err(error) => {
                    failure = Err(format!("cannot mark or expire the earlier archive {address}: {error}").into());
                }
            }
        }
        failure
    }

    async fn look_after(
        &self,
        address: &str,
        last: u64,
        before: Option<PredecessorState>,
        own: &ArchiveRound,
        must_mark: bool,
        may_expire: bool,
    ) -> Result<PredecessorState> {
        let archive = match StoreDirectory::open(&address.parse()?, &self.target.server).await {
            // Its volume may come back.
            Err(error) if error.kind == BackupErrorKind::NotFound => return Ok(PredecessorState::Replaced),
            location => ClusterArchive { location: location? },
        };
        let newest = archive.newest_number().await?;
        let has_data = !archive.location.subdirectories().await?.is_empty();
        let expires = may_expire && newest <= last;
        if has_data && (must_mark || expires) {
            let topology = self.customers.system.topology();
            let catch_up = topology.restoration.as_ref().and_then(|restoration| restoration.catch_up);
            let own_address = self.address_of(&own.archive);
            let restored_at = catch_up.map_or_default(|catch_up| catch_up.since);
            archive
                .supersede(&Successor { cluster: own.cluster.clone(), restored_at, archive: Some(own_address) })
                .await?;
        }
        if has_data && expires {
            archive.delete_data().await?;
            tracing::info!(archive = address, "deleted the data of the earlier archive, which has expired");
        }
        Ok(match before {
            _ if expires => PredecessorState::Gone,
            _ if newest <= last => PredecessorState::Replaced,
            Some(PredecessorState::Ahead(seen) | PredecessorState::Growing(seen)) if newest > seen => {
                PredecessorState::Growing(newest)
            }
            _ => PredecessorState::Ahead(newest),
        })
    }
}
