//! The archives from which a restored cluster descends. Nothing deletes them, and they keep the customers who are
//! erased later, so health names each until an operator has deleted it.

use std::sync::Arc;

use baton_backup::ArchiveHead;
use baton_backup::archive::ArchiveRound;
use baton_model::format::DataFormat;
use tokio::time::sleep;

use super::{Archiver, IDLE_INTERVALS, Result};
use crate::lock;

impl Archiver {
    /// The predecessors that still exist. Only the controller reports them.
    pub fn warnings(&self) -> Vec<String> {
        let warning = |name: &String| {
            format!(
                "the earlier archive {} never expires, and keeps customers who are erased later: delete it once no \
                 cluster writes to it, and `baton backup verify` passes for the current one",
                self.address_of(name)
            )
        };
        let is_controller = self.customers.system.leader_term().is_some();
        lock(&self.predecessors).iter().filter(|_| is_controller).map(warning).collect()
    }

    /// Completes the first round of a restored cluster with its lineage, and with the archives of that lineage in its
    /// location.
    pub(super) async fn add_predecessors(&self, first: &mut ArchiveRound) -> Result<()> {
        let topology = self.customers.system.topology();
        let restoration =
            topology.restoration.as_ref().filter(|_| topology.format() >= Some(DataFormat::ARCHIVE_PREDECESSORS));
        let Some(lineage) = restoration.map(|restoration| restoration.lineage.to_string()) else { return Ok(()) };
        let source = topology.restore_source.archive.as_ref();
        for ArchiveHead { round, .. } in ArchiveHead::all_in(self.location().await?).await? {
            let restored = source.filter(|(address, _)| address.rsplit('/').next() == Some(&round.archive));
            if restored.is_some() || *round.lineage.as_ref().unwrap_or(&round.cluster) == lineage {
                first.predecessors.insert(round.archive, restored.map_or(round.number, |(_, last)| *last));
            }
        }
        first.lineage = Some(lineage);
        Ok(())
    }

    pub(super) async fn watch_predecessors(self: Arc<Self>) -> Result<()> {
        let mut watched = String::new();
        let mut names = Vec::new();
        loop {
            if let Some(round) = self.stored_round().await?.filter(|round| round.archive != watched) {
                watched = round.archive;
                names = round.predecessors.into_keys().collect();
            }
            if !names.is_empty() {
                let present = self.location().await?.subdirectories().await?;
                names.retain(|name| present.contains(name));
            }
            lock(&self.predecessors).clone_from(&names);
            sleep(self.interval() * if names.is_empty() { 1 } else { IDLE_INTERVALS }).await;
        }
    }
}
