//! The archives from which a restored cluster descends. Nothing deletes them, and they keep the customers who are
//! erased later, so health names each until an operator has deleted it. One that has more than this cluster got from it
//! shows that data was lost, and one that grows shows that two clusters are running.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_backup::ArchiveHead;
use baton_backup::archive::ArchiveRound;
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_model::kill_switch::KillSwitchScope;
use baton_model::profile::SendingPause;
use baton_rpc::audit_actor::AuditActor;
use tokio::time::sleep;

use super::{Archiver, IDLE_INTERVALS, Result};
use crate::lock;

/// How a predecessor compares with what this cluster got from it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PredecessorState {
    Replaced,
    /// It has later data.
    Ahead,
    /// It has grown since the last look.
    Growing,
}

impl Archiver {
    /// The predecessors that still exist. Only the controller reports them.
    pub fn warnings(&self) -> Vec<String> {
        let replaced = self.predecessors_in(PredecessorState::Replaced).into_iter().map(|address| {
            format!(
                "the earlier archive {address} never expires, and keeps customers who are erased later: delete it once \
                 no cluster writes to it, and `baton backup verify` passes for the current one"
            )
        });
        let ahead = self.predecessors_in(PredecessorState::Ahead).into_iter().map(|address| {
            format!(
                "the archive {address} has later data that this cluster lacks, which may include opt-outs: unless that \
                 is intended, stop sending with the kill switch and restore that archive instead"
            )
        });
        ahead.chain(replaced).collect()
    }

    /// The predecessors to which a cluster still writes.
    pub fn problems(&self) -> Vec<String> {
        let problem = |address| {
            format!(
                "another cluster with the same customers is running, and writes to {address}: stop one of the two, \
                 because both send messages"
            )
        };
        self.predecessors_in(PredecessorState::Growing).into_iter().map(problem).collect()
    }

    /// Pauses the channels, because `archive` has continued without this cluster. This one runs on a copy of the disks,
    /// so it would repeat messages, and lacks the opt-outs since the copy.
    ///
    /// A switch is often on in a copy, and the operator expects to turn it off. So the switch for everything is used
    /// only to cover a channel that has another switch.
    pub(super) async fn pause_sending(&self, archive: &str) -> Result<()> {
        let system = &self.customers.system;
        let now = self.customers.clock.now();
        let channels = self.customers.definitions.newest().current().taxonomy.channels.clone();
        let mut scopes: Vec<_> = channels.into_keys().map(KillSwitchScope::Channel).collect();
        // An operator's switch also stops transactional messages, and must not be replaced.
        let on = system.kill_switches(now);
        if on.iter().any(|switch| scopes.contains(&switch.scope) && switch.hold.by.as_str() != SendingPause::BY_ARCHIVE)
        {
            scopes.push(KillSwitchScope::Everything);
        }
        scopes.retain(|scope| on.iter().all(|switch| switch.scope != *scope));
        let by = AuditActor::component(SendingPause::BY_ARCHIVE);
        let reason = format!(
            "this cluster runs on an earlier copy of its disks, and may lack opt-outs that {} has; transactional \
             messages are still sent",
            self.address_of(archive)
        );
        let pause = SendingPause { by: by.owner()?, reason, since: now, until: None };
        let turn_on = |update: &mut TopologyUpdate| {
            for scope in &scopes {
                update.set_kill_switch(scope, Some(pause.clone()), now);
            }
            Ok(())
        };
        Ok(system.administer(AuditedCall::new("kill-switch channels", &by), turn_on).await?)
    }

    fn predecessors_in(&self, wanted: PredecessorState) -> Vec<String> {
        let is_controller = self.customers.system.leader_term().is_some();
        let all = lock(&self.predecessors);
        all.iter()
            .filter(|(_, state)| is_controller && **state == wanted)
            .map(|(name, _)| self.address_of(name))
            .collect()
    }

    /// Completes the first round of a restored cluster with its lineage, and with the archives of that lineage in its
    /// location.
    pub(super) async fn add_predecessors(&self, first: &mut ArchiveRound) -> Result<()> {
        let topology = self.customers.system.topology();
        let Some(lineage) = topology.restoration.as_ref().map(|restoration| restoration.lineage.to_string()) else {
            return Ok(());
        };
        let source = topology.restore_source.archive.as_ref();
        for ArchiveHead { round, .. } in ArchiveHead::all_in(self.location().await?).await? {
            let restored = source.filter(|(address, _)| address.rsplit('/').next() == Some(&round.archive));
            if restored.is_some() || *round.lineage.as_ref().unwrap_or(&round.cluster) == lineage {
                // A backup of survivors has no time, and is as new as any archive can be.
                let restored_time = topology.restore_source.restored_time;
                let is_newer = restored_time.is_some() && round.restorable_time > restored_time;
                let last = restored.map_or(if is_newer { 0 } else { round.number }, |(_, last)| *last);
                first.predecessors.insert(round.archive, last);
            }
        }
        first.lineage = Some(lineage);
        Ok(())
    }

    pub(super) async fn watch_predecessors(self: Arc<Self>) -> Result<()> {
        let mut watched = String::new();
        let mut inherited = BTreeMap::new();
        let mut seen = BTreeMap::new();
        loop {
            if let Some(round) = self.stored_round().await?.filter(|round| round.archive != watched) {
                watched = round.archive;
                inherited = round.predecessors;
            }
            if !inherited.is_empty() {
                let present = self.location().await?.subdirectories().await?;
                inherited.retain(|name, _| present.contains(name));
            }
            let mut found = BTreeMap::new();
            for (name, last) in &inherited {
                // A predecessor may be damaged or partly deleted.
                let newest = self.open(name).await?.newest_round().await.map_or(0, |round| round.number);
                let has_grown = seen.insert(name.clone(), newest).is_some_and(|before| newest > before);
                let state = if has_grown {
                    PredecessorState::Growing
                } else if newest > *last {
                    PredecessorState::Ahead
                } else {
                    PredecessorState::Replaced
                };
                found.insert(name.clone(), state);
            }
            *lock(&self.predecessors) = found;
            sleep(self.interval() * if inherited.is_empty() { 1 } else { IDLE_INTERVALS }).await;
        }
    }
}
