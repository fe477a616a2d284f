//! The observers that record a node's activity as metrics.

use std::sync::Arc;
use std::time::Duration;

use baton_actors::{ActorObserver, WaitingSends};
use baton_consensus::group::GroupHandle;
use baton_consensus::observer::{ApplyStats, ConsensusObserver};
use baton_control::load::LoadMeter;
use baton_control::rule_health::FailingRules;
use baton_model::ids::ShardId;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_ports::clock::Clock;
use baton_telemetry::{Bound, EventResult, Metrics};

/// Records the metrics of one shard's actors.
pub struct ShardObserver {
    pub(crate) shard: ShardId,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) waiting: Arc<WaitingSends>,
    pub(crate) rules: Arc<FailingRules>,
    pub(crate) group: GroupHandle,
    pub(crate) load: Arc<LoadMeter>,
}

impl ActorObserver for ShardObserver {
    fn decided(&self, customer: &CustomerId, took: Duration) {
        self.load.add(customer, took);
        self.metrics.decision.observe(took.as_secs_f64());
    }

    fn customers_read(&self, customers: usize) {
        self.metrics.customer_reads.inc_by(u64::try_from(customers).unwrap_or(u64::MAX));
    }

    fn active(&self, customers: usize, bytes: usize) {
        self.metrics.set_active_customers(self.shard, customers, bytes);
    }

    fn standby(&self, customers: usize, bytes: usize) {
        self.metrics.set_standby_customers(self.shard, customers, bytes);
    }

    #[expect(clippy::cast_precision_loss, reason = "a batch has a few thousand decisions at most")]
    fn proposed(&self, decisions: usize) {
        self.metrics.batch_decisions.observe(decisions as f64);
    }

    fn timer_fired(&self, lateness: Duration) {
        self.metrics.timer_fired(lateness.as_secs_f64());
    }

    fn timers_due(&self, due: usize) {
        self.metrics.set_timers_due(self.shard, u64::try_from(due).unwrap_or(u64::MAX));
    }

    fn outbox(&self, depth: usize, oldest: Duration) {
        self.metrics.set_outbox(self.shard, u64::try_from(depth).unwrap_or(u64::MAX), oldest.as_secs_f64());
        self.metrics.set_apply_lag(self.shard, apply_lag(&self.group));
    }

    fn waiting_sends(&self, waiting: Vec<baton_actors::WaitingSendGroup>) {
        self.waiting.set(self.shard, waiting);
    }

    fn limit_exceeded(&self, bound: baton_actors::ShardLimit) {
        self.metrics.refusal(match bound {
            baton_actors::ShardLimit::CustomerQueue => Bound::CustomerQueue,
            baton_actors::ShardLimit::ShardQueue => Bound::ShardQueue,
            baton_actors::ShardLimit::CustomerSize => Bound::CustomerSize,
            baton_actors::ShardLimit::Enrolments => Bound::Enrolments,
            baton_actors::ShardLimit::PendingSends => Bound::PendingSends,
            baton_actors::ShardLimit::DecisionBudget => Bound::DecisionBudget,
        });
    }

    fn attempted(&self, channel: &ChannelId, outcome: &'static str, took: Duration) {
        self.metrics.record_delivery(channel, outcome);
        self.metrics.accepted.1.inc_by(u64::from(outcome == "accepted"));
        self.metrics.delivery.observe(took.as_secs_f64());
    }

    fn rule_failed(&self, document: &str, customer: &CustomerId) {
        self.rules.record_failure(document, customer);
    }

    fn erased(&self, is_expiry: bool) {
        if is_expiry { &self.metrics.expired_customers } else { &self.metrics.erasures }.inc();
    }

    fn decision_failed(&self) {
        self.metrics.failed_decisions.inc();
    }

    fn wake_violation(&self) {
        self.metrics.wake_source_violations.inc();
    }
}

impl Drop for ShardObserver {
    fn drop(&mut self) {
        self.metrics.remove_shard(self.shard);
        self.waiting.forget(self.shard);
    }
}

/// Entries that are committed and not yet applied.
pub(crate) fn apply_lag(group: &GroupHandle) -> u64 {
    let status = group.status();
    let index = |index: Option<u64>| index.map_or(0, |index| index + 1);
    index(status.committed).saturating_sub(index(status.applied))
}

/// Records the metrics of API calls and ingested events.
pub struct CallsObserver {
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
}

impl baton_rpc::observer::RpcObserver for CallsObserver {
    fn record_events(&self, result: &'static str, count: u64) {
        if let Some(result) = EventResult::ALL.iter().find(|known| known.name() == result) {
            self.metrics.event(*result, count);
            self.metrics.accepted.0.inc_by(if *result == EventResult::Accepted { count } else { 0 });
        }
    }

    fn record_call(&self, method: &str, code: &'static str, took: Duration) {
        self.metrics.call(method, code, took.as_secs_f64());
    }
}

/// Records the metrics of the node's Raft groups.
pub struct GroupsObserver {
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// The node's metrics.
    pub metrics: Arc<Metrics>,
}

impl ConsensusObserver for GroupsObserver {
    fn machine_time(&self) -> Duration {
        self.clock.machine_now().0
    }

    fn applied(&self, done: &ApplyStats) {
        self.metrics.apply.observe(done.took.as_secs_f64());
        tracing::trace!(group = %done.group, entries = done.entries, took = ?done.took, "applied");
    }

    fn checkpointed(&self, took: Duration) {
        tracing::debug!(?took, "checkpoint");
    }
}
