//! The description of a job: its name, where and when it runs, and what a failure means.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use baton_control::system::SystemGroup;
use baton_model::ids::ShardId;
use futures::FutureExt;
use futures::future::BoxFuture;

use crate::customers::LocalCustomers;
use crate::shards::ServedShard;

/// Why an attempt failed. Each job has its own type of error, and the runner only shows it to operators.
pub type JobError = Box<dyn Error + Send + Sync>;

/// Starts one attempt.
pub(super) type StartFn = Box<dyn Fn() -> BoxFuture<'static, Result<(), JobError>> + Send + Sync>;

/// The term in which this node leads, if it does.
pub(super) type TermFn = Box<dyn Fn() -> Option<u64> + Send + Sync>;

/// The instances of a scheduled job for which this node is responsible at the moment.
pub(super) type InstancesFn = Box<dyn Fn() -> Vec<JobInstance> + Send + Sync>;

/// Background work for the [runner](super::JobRunner).
#[must_use]
pub struct Job {
    pub(super) name: &'static str,
    pub(super) instance: String,
    pub(super) scope: JobScope,
    pub(super) policy: FailurePolicy,
    pub(super) work: JobKind,
}

/// Which nodes run a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobScope {
    /// Every node.
    Node,
    /// The leader of the system group.
    Controller,
    /// The leader of the suppression list.
    ListLeader,
    /// The leader of each shard.
    ShardLeader,
}

/// What the failure of a job causes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailurePolicy {
    /// The job is restarted.
    Retry,
    /// The job is restarted, and the node is not ready until then.
    Unready,
}

pub(super) enum JobKind {
    Continuous { term: Option<TermFn>, start: StartFn },
    Scheduled { system: Arc<SystemGroup>, poll_every: Duration, instances: InstancesFn },
}

/// One instance of a scheduled job, such as that of one shard. It runs once for each new `occasion`.
pub(super) struct JobInstance {
    pub name: String,
    pub occasion: Option<String>,
    pub start: StartFn,
}

/// What the function of a job can return.
pub trait IntoJobResult: 'static {
    /// Converts the value to a result.
    fn into_result(self) -> Result<(), JobError>;
}

impl IntoJobResult for () {
    fn into_result(self) -> Result<(), JobError> {
        Ok(())
    }
}

impl<E: Into<JobError> + 'static> IntoJobResult for Result<(), E> {
    fn into_result(self) -> Result<(), JobError> {
        self.map_err(Into::into)
    }
}

impl Job {
    /// A job that runs on every node until `run` succeeds, which most never do. Each attempt gets a clone of `state`.
    pub fn continuous<S, F>(name: &'static str, state: &S, run: fn(S) -> F) -> Self
    where
        S: Clone + Send + Sync + 'static,
        F: Future<Output: IntoJobResult> + Send + 'static,
    {
        let state = state.clone();
        Self::new(name, JobScope::Node, JobKind::Continuous { term: None, start: starter(move || run(state.clone())) })
    }

    /// A job that the controller runs once for each `occasion`, such as a date. It is not due while that is `None`.
    pub fn scheduled<S, F>(
        name: &'static str,
        system: &Arc<SystemGroup>,
        poll_every: Duration,
        state: &Arc<S>,
        occasion: fn(&S) -> Option<String>,
        run: fn(Arc<S>) -> F,
    ) -> Self
    where
        S: Send + Sync + 'static,
        F: Future<Output: IntoJobResult> + Send + 'static,
    {
        let state = Arc::clone(state);
        let controller = Arc::clone(system);
        let instances = Box::new(move || {
            let state = Arc::clone(&state);
            let instance = |_| JobInstance {
                name: String::new(),
                occasion: occasion(&state),
                start: starter(move || run(Arc::clone(&state))),
            };
            controller.controller_term().map(instance).into_iter().collect()
        });
        Self::new(name, JobScope::Controller, JobKind::Scheduled { system: Arc::clone(system), poll_every, instances })
    }

    /// Like [`Self::scheduled`], for each shard on its leader.
    pub fn per_shard<S, F>(
        name: &'static str,
        customers: &Arc<LocalCustomers>,
        poll_every: Duration,
        state: &Arc<S>,
        occasion: fn(&S, &ServedShard) -> Option<String>,
        run: fn(Arc<S>, Arc<ServedShard>) -> F,
    ) -> Self
    where
        S: Send + Sync + 'static,
        F: Future<Output: IntoJobResult> + Send + 'static,
    {
        let state = Arc::clone(state);
        let shards = Arc::clone(&customers.shards);
        let instance = move |served: Arc<ServedShard>| {
            let state = Arc::clone(&state);
            JobInstance {
                name: Self::shard_instance(served.shard),
                occasion: occasion(&state, &served),
                start: starter(move || run(Arc::clone(&state), Arc::clone(&served))),
            }
        };
        let is_led = |served: &Arc<ServedShard>| served.handle.status().leading && served.group.has_quorum();
        let instances = Box::new(move || shards.all().into_iter().filter(is_led).map(&instance).collect());
        Self::new(
            name,
            JobScope::ShardLeader,
            JobKind::Scheduled { system: Arc::clone(&customers.system), poll_every, instances },
        )
    }

    /// The name of the instance that works on a shard.
    pub fn shard_instance(shard: ShardId) -> String {
        format!("shard {shard}")
    }

    /// Runs a continuous job only while `current` returns a term, and restarts it in each term.
    pub fn while_leading(mut self, scope: JobScope, current: impl Fn() -> Option<u64> + Send + Sync + 'static) -> Self {
        if let JobKind::Continuous { term, .. } = &mut self.work {
            *term = Some(Box::new(current));
        }
        Self { scope, ..self }
    }

    /// Runs a continuous job only on the leader of the system group.
    pub fn on_controller(self, system: &Arc<SystemGroup>) -> Self {
        let system = Arc::clone(system);
        self.while_leading(JobScope::Controller, move || system.controller_term())
    }

    /// Names one of several continuous jobs that a job of that scope starts.
    pub fn instance(self, scope: JobScope, instance: String) -> Self {
        Self { instance, scope, ..self }
    }

    /// The node cannot serve correctly without this job.
    pub fn essential(self) -> Self {
        Self { policy: FailurePolicy::Unready, ..self }
    }

    fn new(name: &'static str, scope: JobScope, work: JobKind) -> Self {
        Self { name, instance: String::new(), scope, policy: FailurePolicy::Retry, work }
    }
}

fn starter<F: Future<Output: IntoJobResult> + Send + 'static>(
    start: impl Fn() -> F + Send + Sync + 'static,
) -> StartFn {
    Box::new(move || start().map(IntoJobResult::into_result).boxed())
}
