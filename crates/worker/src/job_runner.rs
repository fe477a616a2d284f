//! Runs all background work of a node.
//!
//! A job that fails or panics is started again after a growing pause, and affects no other job. It may be cancelled at
//! any of its waits, just as the process may die there.

mod job;
mod registry;
#[cfg(test)]
mod tests;

use std::any::Any;
use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::time::Duration;

use baton_control::system::SystemGroup;
use baton_model::redaction::without_values;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};
use tokio_util::task::TaskTracker;

pub use self::job::{FailurePolicy, IntoJobResult, Job, JobError, JobScope};
use self::job::{InstancesFn, JobKind, StartFn, TermFn};
use self::registry::{JobFailure, JobRegistration};
pub use self::registry::{JobRegistry, JobState, JobStatus};

/// How often a leader's job checks who leads.
const LEADERSHIP_POLL: Duration = Duration::from_millis(100);

/// The pause after a first failure. It doubles up to the limit for its kind of job.
const BACKOFF_MIN: Duration = Duration::from_secs(1);
const CONTINUOUS_BACKOFF_MAX: Duration = Duration::from_secs(8);
const SCHEDULED_BACKOFF_MAX: Duration = Duration::from_mins(10);

/// A continuous job has recovered when it has run for this long. After a panic that takes longer, so that an operator
/// notices.
const RECOVERED_AFTER: Duration = Duration::from_secs(30);
const RECOVERED_FROM_PANIC_AFTER: Duration = Duration::from_mins(10);

/// The job runner of one node. Clones share it.
#[derive(Clone, Default)]
pub struct JobRunner {
    stop: CancellationToken,
    tasks: TaskTracker,
    registry: JobRegistry,
}

/// What this node remembers about one instance of a scheduled job.
struct InstanceProgress {
    registration: JobRegistration,
    /// The occasion (such as a date) of its last success. The cluster may not have stored that yet.
    done: Option<String>,
    next_check: Instant,
}

impl JobRunner {
    /// Runs a job until it finishes or the node stops.
    pub fn spawn(&self, job: Job) {
        self.tasks.spawn(self.stop.clone().run_until_cancelled_owned(self.supervise(job)));
    }

    /// Runs a job until it finishes or the future is dropped.
    pub fn supervise(&self, job: Job) -> BoxFuture<'static, ()> {
        let registry = self.registry.clone();
        Box::pin(async move {
            match &job.work {
                JobKind::Continuous { term: None, start } => run_continuously(&registry, &job, start).await,
                JobKind::Continuous { term: Some(term), start } => run_as_leader(&registry, &job, term, start).await,
                JobKind::Scheduled { system, poll_every, instances } => {
                    run_when_due(&registry, &job, system, *poll_every, instances).await;
                }
            }
        })
    }

    /// The state of all jobs.
    pub fn registry(&self) -> &JobRegistry {
        &self.registry
    }

    /// Ends when the node stops.
    pub fn stopped(&self) -> WaitForCancellationFutureOwned {
        self.stop.clone().cancelled_owned()
    }

    /// Tells all jobs to stop.
    pub fn stop(&self) {
        self.stop.cancel();
    }

    /// Waits until every job has ended.
    pub async fn join(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}

/// Restarts the job in each term in which this node leads.
async fn run_as_leader(registry: &JobRegistry, job: &Job, term: &TermFn, start: &StartFn) {
    loop {
        let current = term();
        let term_ends = async {
            while term() == current {
                sleep(LEADERSHIP_POLL).await;
            }
        };
        tokio::select! {
            () = run_continuously(registry, job, start), if current.is_some() => return,
            () = term_ends => {}
        }
    }
}

async fn run_continuously(registry: &JobRegistry, job: &Job, start: &StartFn) {
    let registration = registry.register(job, &job.instance);
    let mut recovered_after = Duration::ZERO;
    loop {
        registration.started();
        let mut running = std::pin::pin!(attempt(start));
        let result = if let Ok(result) = timeout(recovered_after, &mut running).await {
            result
        } else {
            registration.succeeded(JobState::Running);
            running.await
        };
        let Err(failure) = result else { return };
        recovered_after = if failure.is_panic { RECOVERED_FROM_PANIC_AFTER } else { RECOVERED_AFTER };
        sleep(backoff(BACKOFF_MIN, registration.failed(failure)).min(CONTINUOUS_BACKOFF_MAX)).await;
    }
}

/// An instance is due when its occasion is not that of its last run. Instances run one after the other.
async fn run_when_due(
    registry: &JobRegistry,
    job: &Job,
    system: &SystemGroup,
    poll_every: Duration,
    instances: &InstancesFn,
) {
    let mut all = BTreeMap::<String, InstanceProgress>::new();
    let mut pause = Duration::ZERO;
    loop {
        sleep(pause).await;
        pause = poll_every.min(BACKOFF_MIN);
        let current = instances();
        all.retain(|name, _| current.iter().any(|instance| instance.name == *name));
        for instance in current {
            let progress = all.entry(instance.name.clone()).or_insert_with(|| InstanceProgress {
                registration: registry.register(job, &instance.name),
                done: None,
                next_check: Instant::now() + poll_every,
            });
            if Instant::now() < progress.next_check {
                continue;
            }
            progress.next_check = Instant::now() + poll_every;
            let stored = system.topology().job_run(job.name, &instance.name).map(|run| run.occasion.clone());
            let Some(occasion) = instance.occasion.filter(|occasion| Some(occasion) != stored.as_ref()) else {
                progress.registration.succeeded(JobState::Waiting);
                continue;
            };
            let has_run = progress.done.as_ref() == Some(&occasion);
            if !has_run {
                progress.run(&instance.start, &occasion, poll_every).await;
            }
            if progress.done.as_ref() == Some(&occasion)
                && let Err(error) = system.record_job_run(job.name, &instance.name, &occasion).await
            {
                tracing::debug!(job = job.name, %error, "cannot store the last run of a job; will retry");
            }
            if !has_run {
                // A run can take long, so the other instances are looked up again.
                pause = Duration::ZERO;
                break;
            }
        }
    }
}

impl InstanceProgress {
    async fn run(&mut self, start: &StartFn, occasion: &str, poll_every: Duration) {
        self.registration.started();
        match attempt(start).await {
            Ok(()) => {
                self.registration.succeeded(JobState::Waiting);
                self.done = Some(occasion.to_owned());
            }
            Err(failure) => {
                let pause = backoff(poll_every.max(BACKOFF_MIN), self.registration.failed(failure));
                self.next_check = Instant::now() + pause.min(SCHEDULED_BACKOFF_MAX);
            }
        }
    }
}

async fn attempt(start: &StartFn) -> Result<(), JobFailure> {
    match AssertUnwindSafe(async { start().await }).catch_unwind().await {
        Ok(result) => result.map_err(|error| JobFailure { message: error.to_string(), is_panic: false }),
        Err(panic) => Err(JobFailure {
            message: format!("it panicked: {}", without_values(panic_message(&*panic))),
            is_panic: true,
        }),
    }
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref().copied()).unwrap_or("see the log")
}

fn backoff(first: Duration, failures: u32) -> Duration {
    first.saturating_mul(2_u32.saturating_pow(failures - 1))
}
