//! Runs the passes over each list while this node leads the suppression list. Each list has its own job, so a slow
//! provider delays no other.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_journey::sync::EVERY;
use baton_model::ids::DefinitionsVersion;
use baton_model::sync::ExternalList;
use baton_worker::job_runner::{Job, JobRunner, JobScope};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::pass::{self, PassOutcome};
use super::{PassReport, SyncRunner, SyncedList};

/// How often the leader looks for lists that are due.
pub(super) const POLL_EVERY: Duration = Duration::from_millis(500);

/// The pause after the first failed pass. It doubles with each further one, up to the default of `every`.
const RETRY_FIRST: Duration = Duration::from_secs(1);

/// How often a list looks at the change feed between its due passes. One with many open keys spends at most a fifth of
/// its time on that.
const CHECK_EVERY: Duration = Duration::from_secs(2);
const CHECK_PAUSE_FACTOR: u32 = 4;
const CHECK_PAUSE_MAX: Duration = Duration::from_secs(15);

impl SyncRunner {
    /// The job that starts another one for each list.
    pub fn job(self, runner: &JobRunner) -> Job {
        let job =
            Job::continuous("syncs", &(self.clone(), runner.clone()), |(syncs, runner)| syncs.run_as_leader(runner));
        job.while_leading(JobScope::ListLeader, move || self.term())
    }

    /// The term in which this node leads; `None` also during a restore, a rebuild and their catch-up, when consents are
    /// not current.
    pub(super) fn term(&self) -> Option<u64> {
        let topology = self.system.topology();
        let is_restoring = self.definitions.version() == DefinitionsVersion(0)
            || topology.catch_up().is_some()
            || topology.rebuilds.keys().any(|shard| topology.unreleased_rebuild(*shard).is_some());
        self.store.term().filter(|_| !is_restoring)
    }

    async fn run_as_leader(self, runner: JobRunner) {
        let mut tasks = JoinSet::new();
        let mut running = BTreeMap::<_, AbortHandle>::new();
        let mut reports = StatusPublisher { syncs: &self, lags: BTreeMap::new() };
        loop {
            while tasks.try_join_next().is_some() {}
            running.retain(|_, task| !task.is_finished());
            if let Some(term) = self.term()
                && let Ok(lists) = self.lists().await
            {
                for target in lists.keys() {
                    running.entry(target.clone()).or_insert_with(|| {
                        let state = (self.clone(), target.clone(), term);
                        let job =
                            Job::continuous("sync", &state, |(syncs, target, term)| syncs.run_passes(target, term));
                        tasks.spawn(runner.supervise(
                            job.instance(JobScope::ListLeader, format!("{}/{}", target.provider, target.list)),
                        ))
                    });
                }
                reports.update(&lists);
            }
            sleep(POLL_EVERY).await;
        }
    }

    /// Makes passes until the list is gone. A publish that changes its sync, or an operator's request, makes one due.
    async fn run_passes(self, target: ExternalList, term: u64) {
        let report = || self.progress.update(&target, |report| report.clone());
        let mut memory = pass::PassState::default();
        let mut retry = RETRY_FIRST;
        let mut due = Instant::now();
        loop {
            let before = self.instructions(&target);
            let PassReport { previews_requested, error: earlier, .. } = report();
            let is_due = Instant::now() >= due;
            let ended = pass::run(&self, &target, term, is_due, &mut memory).await;
            if is_due || ended.is_err() {
                self.progress.update(&target, |report| report.error = ended.clone().err());
            }
            if ended.is_err() && earlier.is_none() {
                tracing::warn!(
                    provider = target.provider,
                    list = target.list,
                    "a sync is failing; see `baton sync list`"
                );
            }
            if is_due {
                retry = if ended.is_err() && earlier.is_some() { EVERY.min(retry * 2) } else { RETRY_FIRST };
            }
            let next = Instant::now()
                + match ended {
                    Ok(PassOutcome::ListIsGone) => return,
                    Ok(PassOutcome::NextIn(pause)) => pause,
                    Err(_) => retry.min(before.every),
                };
            due = if is_due { next } else { due.min(next) };
            let check = Instant::now() + (report().check_time * CHECK_PAUSE_FACTOR).clamp(CHECK_EVERY, CHECK_PAUSE_MAX);
            let wake = if memory.tracker.is_incremental() { due.min(check) } else { due };
            while Instant::now() < wake
                && self.instructions(&target) == before
                && report().previews_requested == previews_requested
            {
                sleep(POLL_EVERY).await;
            }
            if self.instructions(&target) != before {
                retry = RETRY_FIRST;
                due = Instant::now();
                memory.back_offs.clear();
            }
        }
    }

    fn instructions(&self, target: &ExternalList) -> ListInstructions {
        let library = self.definitions.newest();
        let sync = library.current().syncs.values().find(|sync| sync.target == *target);
        let revision = sync.map(|sync| sync.revision(library.current()));
        self.progress.update(target, |report| {
            report.is_abandoned &= sync.is_none();
            ListInstructions {
                revision,
                every: sync.map_or(EVERY, |sync| sync.every),
                is_abandoned: report.is_abandoned,
                requests: report.requests,
            }
        })
    }
}

/// The settings and operator requests that currently apply to a list.
#[derive(PartialEq)]
struct ListInstructions {
    revision: Option<u64>,
    every: Duration,
    is_abandoned: bool,
    requests: u64,
}

/// Publishes the syncs' statuses. Dropping it withdraws them, which happens when the node no longer leads.
struct StatusPublisher<'s> {
    syncs: &'s SyncRunner,
    lags: BTreeMap<String, Option<u64>>,
}

impl StatusPublisher<'_> {
    /// A sync has the longest lag of its current and former lists.
    fn update(&mut self, lists: &BTreeMap<ExternalList, SyncedList>) {
        let Self { syncs, lags } = self;
        syncs.progress.reports().retain(|target, _| lists.contains_key(target));
        lags.retain(|_, lag| lag.take().is_some());
        let statuses: Vec<_> = lists.values().map(|list| syncs.status(list)).collect();
        crate::lock(&syncs.progress.statuses).clone_from(&statuses);
        for status in statuses {
            let lag = lags.entry(status.id).or_default();
            *lag = Some(status.lag_seconds).max(*lag);
        }
        for (sync, lag) in lags {
            syncs.metrics.syncs.set_lag(sync, *lag);
        }
    }
}

impl Drop for StatusPublisher<'_> {
    fn drop(&mut self) {
        self.update(&BTreeMap::new());
    }
}
