//! One pass over a list: finds its changes, decides which of them may be sent, and records how far the list is behind.
//!
//! A pass that is not *due* sends only urgent removals. It still plans, so that the status includes the changes that
//! wait.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_control::suppression::ListHasher;
use baton_journey::sync::EVERY;
use baton_model::sync::{BrakeState, EditEffect, ExternalList};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::ReadRowError;
use baton_storage::records::syncs::{self as rows, SyncedListRecord};
use jiff::Timestamp;
use tokio::time::Instant;

use super::plan::{AttemptKind, ChangeQueue, ListAction, MEMBERS_MAX, SyncCounts, SyncPlan};
use super::sending::QueueBackOff;
use super::tracking::HolderTracker;
use super::{PassReport, SyncRunner, SyncedList, error_text};

/// The pause before a segment that was being built is read again.
const BUILDING_WAIT: Duration = Duration::from_secs(2);

/// A former list whose brake waits for its successor spends at most about a twentieth of its time on checking that.
const BRAKED_PAUSE_FACTOR: u32 = 20;

/// The most rows of one Raft entry. An opt-out may have to wait for it.
const ROWS_MAX: usize = 1_000;

/// What follows a pass that did not fail.
#[derive(Clone, Copy)]
pub(super) enum PassOutcome {
    NextIn(Duration),
    ListIsGone,
}

/// What one pass leaves for the next.
#[derive(Default)]
pub(super) struct PassState {
    pub(super) tracker: HolderTracker,
    pub(super) back_offs: BTreeMap<ChangeQueue, QueueBackOff>,
}

pub(super) struct SyncPass<'s> {
    pub(super) service: &'s SyncRunner,
    pub(super) memory: &'s mut PassState,
    pub(super) list: SyncedList,
    /// The other lists with the same id. They may be this one under another key or provider name.
    pub(super) same_id_lists: Vec<SyncedList>,
    /// Part of every member's hash, so changing it sends all members again.
    pub(super) generation: u64,
    pub(super) counts: SyncCounts,
    /// The first failure.
    pub(super) error: Option<String>,
    /// Some changes can be sent at once by a further pass.
    pub(super) is_unfinished: bool,
    term: u64,
    is_due: bool,
}

pub(super) async fn run(
    service: &SyncRunner,
    target: &ExternalList,
    term: u64,
    is_due: bool,
    memory: &mut PassState,
) -> Result<PassOutcome, String> {
    let began = service.system.now();
    service.store.catch_up().await.map_err(error_text)?;
    let mut lists = service.lists().await.map_err(error_text)?;
    let Some(list) = lists.remove(target) else { return Ok(PassOutcome::ListIsGone) };
    let namesakes = lists.into_values().filter(|other| other.record.target.list == target.list).collect();
    let PassReport { counts, is_abandoned, .. } = service.progress.update(target, |report| report.clone());
    let mut pass = SyncPass {
        service,
        memory,
        list,
        same_id_lists: namesakes,
        generation: 0,
        counts,
        error: None,
        is_unfinished: false,
        term,
        is_due,
    };
    if pass.list.sync.is_none() && pass.delete_list(is_abandoned).await? {
        return Ok(PassOutcome::ListIsGone);
    }
    let record = pass.list.record.clone();
    if !pass.list.is_stored {
        pass.write([rows::list_write(target, Some(&record))]).await?;
    }
    let ended = Box::pin(pass.reconcile()).await;
    let behind_since =
        (!matches!(ended, Ok(Some(_))) || pass.counts.is_behind()).then(|| record.behind_since.unwrap_or(began));
    if behind_since != record.behind_since {
        pass.write([rows::list_write(target, Some(&SyncedListRecord { behind_since, ..record }))]).await?;
    }
    Ok(PassOutcome::NextIn(ended?.unwrap_or(BUILDING_WAIT)))
}

impl SyncPass<'_> {
    /// Deletes the rows of a former list if it is empty or abandoned, and returns whether it did.
    async fn delete_list(&mut self, is_abandoned: bool) -> Result<bool, String> {
        if !is_abandoned && self.read(|records, _, target| Ok(rows::members(records, target).next().is_some())).await? {
            return Ok(false);
        }
        loop {
            let deletions: Vec<_> = self
                .read(|records, _, target| rows::member_deletions(records, target).take(ROWS_MAX).collect())
                .await?;
            if deletions.is_empty() {
                break;
            }
            self.write(deletions).await?;
        }
        self.delete_holders().await?;
        self.resync_same_id_lists().await?;
        self.write([rows::control_write(self.target(), None), rows::list_write(self.target(), None)]).await?;
        Ok(true)
    }

    /// Returns the pause before the next due pass; `None` while the segment is being built.
    async fn reconcile(&mut self) -> Result<Option<Duration>, String> {
        let SyncRunner { system, progress, .. } = self.service;
        let started = Instant::now();
        let now = system.now();
        let before = progress.update(self.target(), |report| report.clone());
        let every = self.list.sync.as_ref().map_or(EVERY.min(self.repeat_after()), |sync| sync.every);
        let found = self.plan(now, before.previews_planned < before.previews_requested).await?;
        let (mut plan, brake) = match found {
            PlanOutcome::Building => {
                progress.update(self.target(), |report| report.checked_at = None);
                return Ok(None);
            }
            PlanOutcome::Unchanged => {
                progress.update(self.target(), |report| {
                    report.checked_at = report.checked_at.and(Some(now));
                    report.check_time = started.elapsed();
                });
                return Ok(Some(every));
            }
            PlanOutcome::Plan(plan, brake) => (*plan, brake),
        };
        self.counts = plan.counts;
        progress.update(self.target(), |report| {
            *report = PassReport {
                counts: plan.counts,
                preview: plan.preview,
                checked_at: Some(now),
                check_time: started.elapsed(),
                revision: self.list.revision,
                brake,
                previews_planned: before.previews_requested,
                ..report.clone()
            }
        });
        self.write(plan.finished.iter().map(|key| rows::member_write(self.target(), key, None)).collect::<Vec<_>>())
            .await?;
        self.release(plan.released).await?;
        self.memory.tracker.planned = Some((plan.open, plan.closed));
        let is_sending = self.is_due && !self.list.is_paused;
        plan.queues.retain(|queue, _| match queue.action {
            ListAction::UrgentRemoval => self.is_due || queue.attempt == AttemptKind::First,
            ListAction::Removal => is_sending && brake == BrakeState::Open,
            ListAction::Addition => is_sending,
        });
        if self.send_queues(plan.queues).await? && self.list.sync.is_none() {
            self.resync_same_id_lists().await?;
        }
        if let Some(error) = self.error.take() {
            return Err(error);
        }
        if plan.is_full {
            return Err(format!("the list has reached the limit of {MEMBERS_MAX} members: use a smaller segment"));
        }
        Ok(Some(if self.is_unfinished || self.memory.tracker.is_behind {
            Duration::ZERO
        } else if brake == BrakeState::Waiting {
            every.min(BUILDING_WAIT + before.check_time)
        } else if brake != BrakeState::Open && self.list.successor.is_some() {
            // The successor may have failed only once, and nothing wakes this list when it fills up.
            every.min(BUILDING_WAIT + before.check_time * BRAKED_PAUSE_FACTOR)
        } else {
            every
        }))
    }

    async fn plan(&mut self, now: Timestamp, is_requested: bool) -> Result<PlanOutcome, String> {
        let service = self.service;
        let control = service.change_control(self.target(), |control| *control).await.map_err(error_text)?;
        let incarnation = service.feed.ensure_incarnation().await.map_err(error_text)?;
        // After a restore all members are sent again, because the lost cluster may have removed some.
        self.generation = control.generation ^ control.incarnation ^ incarnation;
        service.progress.update(self.target(), |report| report.is_unverified = control.incarnation != incarnation);
        // This is checked first, so that the members of a finished segment are all in the feed.
        let is_building = control.brake.accepted != Some(self.list.revision) && self.measure_segment().await?;
        if is_building && !control.has_holders {
            return Ok(PlanOutcome::Building);
        }
        self.track().await?;
        if !(self.is_due || is_requested || self.memory.tracker.has_changes) {
            return Ok(PlanOutcome::Unchanged);
        }
        let plan = self.plan_from_holders(now).await?;
        let effect = self.edit_effect(plan.counts, is_building);
        let brake = service.change_control(self.target(), |control| {
            control.has_holders = true;
            control.brake.review(self.list.revision, effect)
        });
        Ok(PlanOutcome::Plan(Box::new(plan), brake.await.map_err(error_text)?))
    }

    /// A former list is emptied only once its successor has half as many members, so a mistyped `to` or `list` loses no
    /// members.
    fn edit_effect(&self, counts: SyncCounts, is_building: bool) -> EditEffect {
        let mut effect = EditEffect {
            size: counts.at_provider,
            removals: counts.optional_removals,
            is_incomplete: is_building || self.memory.tracker.is_behind,
        };
        if self.list.rules().is_none_or(|sync| !sync.has_brake) {
            effect.removals = 0;
        }
        if let Some(successor) = self.list.successor.as_ref().filter(|_| effect.removals > 0) {
            let new = self.service.progress.update(&successor.target, |report| report.clone());
            if new.counts.size * 2 >= counts.at_provider {
                effect.removals = 0;
            } else {
                effect.is_incomplete |=
                    new.error.is_none() && !new.is_backing_off && (new.checked_at.is_none() || new.counts.pending > 0);
            }
        }
        effect
    }

    /// Removals from a former list may have removed the same people from a current one, which therefore sends all its
    /// members again.
    async fn resync_same_id_lists(&self) -> Result<(), String> {
        for SyncedList { record, sync, .. } in &self.same_id_lists {
            if sync.is_some() {
                self.service
                    .change_control(&record.target, |control| control.generation = crate::random())
                    .await
                    .map_err(error_text)?;
                self.service.progress.update(&record.target, |report| {
                    report.requests += 1;
                    report.checked_at = None;
                });
            }
        }
        Ok(())
    }

    /// The shards that have its segment. If one of them is split meanwhile, the pass fails and starts again.
    pub(super) fn shards(&self) -> Vec<u32> {
        self.service
            .system
            .topology()
            .slots
            .starts()
            .iter()
            .filter(|_| self.list.sync.is_some())
            .map(|(_, shard)| shard.0)
            .collect()
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn Records, &ListHasher, &ExternalList) -> Result<T, ReadRowError> + Send + 'static,
    ) -> Result<T, String> {
        let target = self.target().clone();
        self.service.store.read(move |records, hasher| read(records, hasher, &target)).await.map_err(error_text)
    }

    pub(super) async fn write(&self, rows: impl AsRef<[RowWrite]>) -> Result<(), String> {
        for part in rows.as_ref().chunks(ROWS_MAX) {
            // In a later term, another leader may have changed the rows that this pass has read.
            if self.service.term() != Some(self.term) {
                return Err("the leader has changed".to_owned());
            }
            self.service
                .store
                .write_as_leader(part.iter().cloned().map(Into::into).collect())
                .await
                .map_err(error_text)?;
        }
        Ok(())
    }

    pub(super) fn target(&self) -> &ExternalList {
        &self.list.record.target
    }

    pub(super) fn repeat_after(&self) -> Duration {
        Duration::from_secs(self.list.record.repeat_after_seconds)
    }
}

/// The result of planning a pass.
enum PlanOutcome {
    /// The segment is still being built. It begins empty, so a plan would remove its members from the list.
    Building,
    /// No customer has changed.
    Unchanged,
    Plan(Box<SyncPlan>, BrakeState),
}
