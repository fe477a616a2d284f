//! The restore of a cluster is recorded, and its catch-up begins and is finished.

use baton_model::catch_up::{CatchUpFinish, CatchUpPhase, RestoreState};
use baton_model::format::DataFormat;
use baton_model::ids::{ClusterId, DefinitionsVersion};
use baton_model::kill_switch::{KillSwitchScope, KillSwitches};
use baton_ports::errors::ClusterError;
use baton_storage::records::archive::{RestoreSource, restore_source_write};
use baton_storage::records::restoration_write;
use jiff::Timestamp;

use crate::system::placing::Placing;
use crate::system::topology::Topology;

impl Placing {
    /// Records what is about to be restored.
    pub fn begin_restore(&mut self, source: RestoreSource) {
        if self.topology.restore_source != source {
            self.writes.push(restore_source_write(&source));
            self.topology.restore_source = source;
        }
    }

    /// Finishes the catch-up. After a backup, that turns off the kill switch which began it.
    pub fn release_restore(&mut self, finish: CatchUpFinish) -> Result<(), ClusterError> {
        let is_waiting = self.topology.catch_up().is_some();
        self.finish_catch_up(true, finish)?;
        if is_waiting && self.topology.restore_source.archive.is_none() {
            self.set_kill_switch(&KillSwitchScope::Everything, None, finish.at);
        }
        Ok(())
    }

    /// Continues the lineage of a backup whose cluster was itself restored. A catch-up that was not finished continues too, because the
    /// backup holds its stored events.
    pub fn inherit_restoration(&mut self, backed_up: RestoreState, version: DefinitionsVersion) {
        if backed_up.unfinished_catch_up().is_some() && self.topology.format() >= Some(DataFormat::ARCHIVES) {
            // A broadcast may still be on its way to customers.
            self.begin_restore(RestoreSource { unadopted_version: version, ..self.topology.restore_source.clone() });
        }
        self.put_restoration(RestoreState { catch_up: backed_up.unfinished_catch_up(), ..backed_up });
    }

    /// Records the restore with its last piece, before the backup's kill switches are added. A catch-up begins after an archive,
    /// in a rehearsal, and if an operator has turned the kill switch of everything on here, even if it has expired during the restore.
    pub fn end_restore(
        &mut self,
        of_cluster: Option<ClusterId>,
        backup_at: Timestamp,
        backed_up: &KillSwitches,
        now: Timestamp,
    ) {
        let Topology { cluster: Some(cluster), kill_switches, restoration, restore_source, .. } = &self.topology else {
            return;
        };
        // When the last piece is repeated, the backup's own switch is on already.
        let is_held = restore_source.archive.is_some()
            || restore_source.is_rehearsal
            || kill_switches
                .on
                .iter()
                .any(|switch| switch.scope == KillSwitchScope::Everything && !backed_up.on.contains(switch));
        let known =
            restoration.unwrap_or(RestoreState { lineage: of_cluster.unwrap_or(cluster.cluster), catch_up: None });
        let catch_up = known.catch_up.or(is_held.then_some(CatchUpPhase { backup_at, since: now, finish: None }));
        self.put_restoration(RestoreState { catch_up, ..known });
    }

    /// Finishes the catch-up if there is one and `is_finishing`. Otherwise there is nothing that `finish` could drop.
    pub fn finish_catch_up(&mut self, is_finishing: bool, finish: CatchUpFinish) -> Result<(), ClusterError> {
        let refused = |reason: &str| Err(ClusterError::Refused { reason: reason.to_owned() });
        let known = self.topology.restoration.filter(|_| is_finishing).and_then(|known| Some((known, known.catch_up?)));
        match known {
            _ if finish.drop_before > Some(finish.at) => {
                refused("drop_before is in the future: specify the time of the failure")
            }
            Some(_) if self.topology.restore_source.is_rehearsal => {
                refused("a rehearsal cannot be released: delete this cluster when you have checked it")
            }
            // No kill switch began this catch-up, so turning one off must not repeat messages.
            Some(_) if self.topology.restore_source.archive.is_some() && finish.drop_before.is_none() => Ok(()),
            Some((known, catch_up @ CatchUpPhase { finish: None, .. })) => {
                self.put_restoration(RestoreState {
                    catch_up: Some(CatchUpPhase { finish: Some(finish), ..catch_up }),
                    ..known
                });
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
        if self.topology.format() >= Some(DataFormat::CATCH_UP) && self.topology.restoration != Some(restoration) {
            self.writes.push(restoration_write(&restoration));
            self.topology.restoration = Some(restoration);
        }
    }
}
