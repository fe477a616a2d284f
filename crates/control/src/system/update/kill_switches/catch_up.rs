//! Topology updates that record a restore, and begin and finish its catch-up.
//!
//! During a *catch-up*, shards store events and send nothing. When the operator finishes it, they decide those events
//! in time order, and can drop the messages due before `drop_before`. A restore reads a backup or an *archive* (a
//! continuous backup). A *rehearsal* is a trial restore whose catch-up never finishes.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, DefinitionsVersion};
use baton_model::text_id::JourneyId;
use baton_ports::errors::ClusterError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::archive::{RestoreSource, restore_source_write};
use baton_storage::records::restoration_write;
use jiff::Timestamp;

use crate::system::topology::Topology;
use crate::system::update::TopologyUpdate;

impl Topology {
    /// Fails unless the cluster can be released in this way, or has been.
    pub fn check_release(&self, finish: CatchUpFinish, continued_journeys: &[JourneyId]) -> Result<(), ClusterError> {
        let catch_up = self.restoration.as_ref().and_then(|restoration| restoration.catch_up);
        let is_retry = |before: CatchUpFinish| {
            before.drop_before == finish.drop_before && continued_journeys == self.restore_source.continued_journeys
        };
        let reason = match catch_up.map(|catch_up| catch_up.finish) {
            _ if self.successor().is_some() => "another cluster has replaced this one, so it cannot be released",
            _ if finish.drop_before > Some(finish.at) => "the time of the failure is in the future",
            None => "the cluster is not waiting for a release",
            Some(_) if self.restore_source.is_rehearsal => {
                "a rehearsal cannot be released: delete this cluster when you have checked it"
            }
            Some(Some(before)) if !is_retry(before) => {
                "the cluster was already released, with another time or other continued journeys"
            }
            Some(_) => return Ok(()),
        };
        Err(ClusterError::refused(reason))
    }
}

impl TopologyUpdate {
    /// Records what is about to be restored.
    pub fn set_restore_source(&mut self, mut source: RestoreSource) {
        if self.topology.format() < Some(DataFormat::REPLACED_ARCHIVES) {
            // That format has room for one archive, which matters more than the address of a backup.
            let newest = std::mem::take(&mut source.replaced_archives).into_iter().rfind(|(_, last)| *last > 0);
            source.archive = source.archive.clone().filter(|(_, last)| *last > 0).or(newest).or(source.archive);
            source.is_behind_archive = false;
        }
        if self.topology.restore_source != source {
            self.writes.push(restore_source_write(&source));
            self.topology.restore_source = source;
        }
    }

    /// Finishes the catch-up. The messages of `continued_journeys` are not dropped. `budget_writes` add what the old
    /// cluster may have spent, and a repeated release ignores them.
    pub fn release_restore(
        &mut self,
        finish: CatchUpFinish,
        continued_journeys: Vec<JourneyId>,
        budget_writes: Vec<RowWrite>,
    ) -> Result<(), ClusterError> {
        self.topology.check_release(finish, &continued_journeys)?;
        let Some((mut known, catch_up)) = self.topology.restoration.clone().zip(self.topology.catch_up()) else {
            return Ok(());
        };
        known.catch_up = Some(CatchUpPhase { finish: Some(finish), ..catch_up });
        known.releases.push(finish);
        known.releases.drain(..known.releases.len().saturating_sub(RestoreState::RELEASES_MAX));
        self.put_restoration(known);
        self.set_restore_source(RestoreSource { continued_journeys, ..self.topology.restore_source.clone() });
        self.writes.extend(budget_writes);
        Ok(())
    }

    /// Begins a catch-up, because the archive at `address` has continued after the `last` round of this cluster. That
    /// round has everything up to `restored_time`, which is `backup_at` in customer time.
    pub fn fall_behind_archive(
        &mut self,
        address: String,
        last: u64,
        restored_time: Option<Timestamp>,
        backup_at: Timestamp,
        now: Timestamp,
    ) {
        let mut replaced_archives = self.topology.restore_source.replaced_archives.clone();
        replaced_archives.insert(address.clone(), last);
        self.set_restore_source(RestoreSource {
            has_begun: true,
            archive: Some((address, last)),
            replaced_archives,
            is_behind_archive: true,
            restored_time,
            ..RestoreSource::default()
        });
        if let Some(known) = self.topology.restoration.clone() {
            self.put_restoration(RestoreState { catch_up: known.unfinished_catch_up(), ..known });
        }
        self.begin_catch_up(None, backup_at, now);
    }

    /// Adopts the lineage (the original cluster's id, from which the ids of outgoing messages derive) of a backup whose
    /// cluster was itself restored. An unfinished catch-up continues too, because the backup contains its stored
    /// events.
    pub fn inherit_restoration(&mut self, backed_up: RestoreState, version: DefinitionsVersion) {
        if backed_up.unfinished_catch_up().is_some() {
            self.set_restore_source(RestoreSource {
                // A broadcast of this version may not have reached all customers yet.
                unadopted_version: version,
                // The backup also lacks what the first restore had lost.
                restored_time: None,
                ..self.topology.restore_source.clone()
            });
        }
        self.put_restoration(RestoreState { catch_up: backed_up.unfinished_catch_up(), ..backed_up });
    }

    /// Begins the catch-up when the last piece of a backup arrives, unless it has begun.
    pub fn begin_catch_up(&mut self, source_cluster: Option<ClusterId>, backup_at: Timestamp, now: Timestamp) {
        let Topology { cluster: Some(cluster), restoration, .. } = &self.topology else { return };
        let lineage = source_cluster.unwrap_or(cluster.cluster);
        let known = restoration.clone().unwrap_or(RestoreState { lineage, catch_up: None, releases: Vec::new() });
        let catch_up = known.catch_up.unwrap_or(CatchUpPhase { backup_at, since: now, finish: None });
        self.put_restoration(RestoreState { catch_up: Some(catch_up), ..known });
    }

    fn put_restoration(&mut self, restoration: RestoreState) {
        if self.topology.restoration.as_ref() != Some(&restoration) {
            self.writes.push(restoration_write(&restoration));
            self.topology.restoration = Some(restoration);
        }
    }
}
