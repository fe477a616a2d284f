//! Topology updates that record a restore, and begin and finish its catch-up.
//!
//! During a *catch-up*, shards store events and send nothing. When the operator finishes it, they decide those events
//! in time order, and can drop the messages due before `drop_before`. A restore reads a backup or an *archive* (a
//! continuous backup). A *rehearsal* is a trial restore whose catch-up never finishes.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_model::ids::{ClusterId, DefinitionsVersion};
use baton_model::kill_switch::{KillSwitchScope, KillSwitches};
use baton_model::text_id::JourneyId;
use baton_ports::errors::ClusterError;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::archive::{RestoreSource, restore_source_write};
use baton_storage::records::restoration_write;
use jiff::Timestamp;

use crate::system::topology::Topology;
use crate::system::update::TopologyUpdate;

impl TopologyUpdate {
    /// Records what is about to be restored.
    pub fn set_restore_source(&mut self, source: RestoreSource) {
        if self.topology.restore_source != source {
            self.writes.push(restore_source_write(&source));
            self.topology.restore_source = source;
        }
    }

    /// Finishes the catch-up, and turns off the kill switch if that began it. The messages of `continued_journeys` are
    /// not dropped. `budget_writes` add what the old cluster may have spent, and a repeated release ignores them.
    pub fn release_restore(
        &mut self,
        finish: CatchUpFinish,
        continued_journeys: Vec<JourneyId>,
        budget_writes: Vec<RowWrite>,
    ) -> Result<(), ClusterError> {
        let is_waiting = self.topology.catch_up().is_some();
        self.finish_catch_up(true, finish)?;
        if continued_journeys != self.topology.restore_source.continued_journeys {
            if !is_waiting {
                return Err(ClusterError::refused("the cluster was already released, with other continued journeys"));
            }
            self.set_restore_source(RestoreSource { continued_journeys, ..self.topology.restore_source.clone() });
        }
        if is_waiting {
            self.writes.extend(budget_writes);
            if self.topology.restore_source.archive.is_none() {
                self.set_kill_switch(&KillSwitchScope::Everything, None, finish.at);
            }
        }
        Ok(())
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

    /// Records the restore when the last piece of the backup arrives, before the backup's kill switches are added.
    ///
    /// A catch-up begins if the source has an address, for a rehearsal, or if an operator has turned on this
    /// cluster's global kill switch, even if that has expired during the restore.
    pub fn end_restore(
        &mut self,
        source_cluster: Option<ClusterId>,
        backup_at: Timestamp,
        backed_up: &KillSwitches,
        now: Timestamp,
    ) {
        let Topology { cluster: Some(cluster), kill_switches, restoration, restore_source, .. } = &self.topology else {
            return;
        };
        // Ignore the backup's own switch, which is already on if the last piece is retried.
        let needs_catch_up = restore_source.archive.is_some()
            || restore_source.is_rehearsal
            || kill_switches
                .on
                .iter()
                .any(|switch| switch.scope == KillSwitchScope::Everything && !backed_up.on.contains(switch));
        let lineage = source_cluster.unwrap_or(cluster.cluster);
        let known = restoration.clone().unwrap_or(RestoreState { lineage, catch_up: None, releases: Vec::new() });
        let catch_up =
            known.catch_up.or(needs_catch_up.then_some(CatchUpPhase { backup_at, since: now, finish: None }));
        self.put_restoration(RestoreState { catch_up, ..known });
    }

    /// Finishes the catch-up if there is one and `is_finishing` is set. Otherwise refuses a `drop_before`, which would
    /// have no effect.
    pub fn finish_catch_up(&mut self, is_finishing: bool, finish: CatchUpFinish) -> Result<(), ClusterError> {
        let refused = |reason: &str| Err(ClusterError::Refused { reason: reason.to_owned() });
        let known = self.topology.restoration.clone().filter(|_| is_finishing);
        match known.and_then(|known| known.catch_up.map(|catch_up| (known, catch_up))) {
            _ if finish.drop_before > Some(finish.at) => {
                refused("drop_before is in the future: specify the time of the failure")
            }
            Some(_) if self.topology.restore_source.is_rehearsal => {
                refused("a rehearsal cannot be released: delete this cluster when you have checked it")
            }
            // No kill switch began this catch-up, so merely turning one off must not finish it and send messages again.
            Some(_) if self.topology.restore_source.archive.is_some() && finish.drop_before.is_none() => Ok(()),
            Some((mut known, catch_up @ CatchUpPhase { finish: None, .. })) => {
                known.catch_up = Some(CatchUpPhase { finish: Some(finish), ..catch_up });
                if finish.drop_before.is_some() {
                    known.releases.push(finish);
                    known.releases.drain(..known.releases.len().saturating_sub(RestoreState::RELEASES_MAX));
                }
                self.put_restoration(known);
                Ok(())
            }
            // A retry of the call that finished it.
            Some((_, CatchUpPhase { finish: Some(before), .. })) if before.drop_before == finish.drop_before => Ok(()),
            _ if finish.drop_before.is_none() => Ok(()),
            _ => refused(
                "drop_before applies only when the kill switch for everything is turned off during the catch-up after \
                 a restore",
            ),
        }
    }

    fn put_restoration(&mut self, restoration: RestoreState) {
        if self.topology.restoration.as_ref() != Some(&restoration) {
            self.writes.push(restoration_write(&restoration));
            self.topology.restoration = Some(restoration);
        }
    }
}
