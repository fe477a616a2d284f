//! The state of a node's jobs, for health, metrics and `baton cluster jobs`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::time::Instant;

use super::{FailurePolicy, Job, JobScope};

/// From this many consecutive failures on, a job makes the cluster unhealthy. Fewer can be caused by an election.
const FAILING_FROM: u32 = 3;

/// The jobs for which a node is responsible at the moment. Clones share it.
#[derive(Clone, Default)]
pub struct JobRegistry(Arc<Mutex<Entries>>);

#[derive(Default)]
struct Entries {
    last_id: u64,
    jobs: BTreeMap<u64, JobStatus>,
    failure_totals: BTreeMap<&'static str, u64>,
}

/// One job.
#[derive(Debug, Clone)]
pub struct JobStatus {
    /// Its name.
    pub name: &'static str,
    /// What it works on, if a node can have several of it.
    pub instance: String,
    /// Which nodes run it.
    pub scope: JobScope,
    /// What its failure causes.
    pub policy: FailurePolicy,
    /// What it is doing.
    pub state: JobState,
    /// When this node last started it.
    pub started: Option<Instant>,
    /// Its consecutive failures.
    pub failures: u32,
    /// The message of its last failure.
    pub error: String,
    /// It has panicked, or keeps failing.
    pub is_failing: bool,
}

/// What a job is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobState {
    /// It is not due.
    Waiting,
    /// It is running.
    Running,
    /// It pauses after a failure.
    Retrying,
}

pub(super) struct JobFailure {
    pub message: String,
    pub is_panic: bool,
}

/// A job's entry in the registry, which is removed when this is dropped.
pub(super) struct JobRegistration {
    registry: JobRegistry,
    id: u64,
}

impl JobRegistry {
    /// All jobs.
    pub fn statuses(&self) -> Vec<JobStatus> {
        self.lock().jobs.values().cloned().collect()
    }

    /// An essential job that is not running because it has failed.
    pub fn stopped_essential(&self) -> Option<JobStatus> {
        self.lock()
            .jobs
            .values()
            .find(|job| job.policy == FailurePolicy::Unready && job.state == JobState::Retrying)
            .cloned()
    }

    /// How often each job has failed since the node started.
    pub fn failure_totals(&self) -> BTreeMap<&'static str, u64> {
        self.lock().failure_totals.clone()
    }

    pub(super) fn register(&self, job: &Job, instance: &str) -> JobRegistration {
        let status = JobStatus {
            name: job.name,
            instance: instance.to_owned(),
            scope: job.scope,
            policy: job.policy,
            state: JobState::Waiting,
            started: None,
            failures: 0,
            error: String::new(),
            is_failing: false,
        };
        let mut entries = self.lock();
        entries.last_id += 1;
        let id = entries.last_id;
        entries.jobs.insert(id, status);
        entries.failure_totals.entry(job.name).or_default();
        JobRegistration { registry: self.clone(), id }
    }

    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl JobStatus {
    /// A sentence about its last failure.
    pub fn problem(&self) -> String {
        let instance = if self.instance.is_empty() { String::new() } else { format!(" ({})", self.instance) };
        format!("the job {}{instance} has failed and is being retried: {}", self.name, self.error)
    }
}

impl JobRegistration {
    pub(super) fn started(&self) {
        self.update(|job| {
            job.state = JobState::Running;
            job.started = Some(Instant::now());
        });
    }

    pub(super) fn succeeded(&self, state: JobState) {
        self.update(|job| {
            job.state = state;
            job.failures = 0;
            job.is_failing = false;
            job.error.clear();
        });
    }

    /// Returns the number of consecutive failures.
    pub(super) fn failed(&self, failure: JobFailure) -> u32 {
        let job = self.update(|job| {
            job.state = JobState::Retrying;
            job.failures = job.failures.saturating_add(1);
            job.is_failing |= failure.is_panic || job.failures >= FAILING_FROM;
            job.error = failure.message;
            job.clone()
        });
        *self.registry.lock().failure_totals.entry(job.name).or_default() += 1;
        tracing::warn!(job = job.name, instance = job.instance, error = job.error, "a job has failed; will retry");
        job.failures
    }

    fn update<T>(&self, change: impl FnOnce(&mut JobStatus) -> T) -> T {
        change(self.registry.lock().jobs.get_mut(&self.id).expect("only dropping the registration removes it"))
    }
}

impl Drop for JobRegistration {
    fn drop(&mut self) {
        self.registry.lock().jobs.remove(&self.id);
    }
}
