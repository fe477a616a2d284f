//! The metrics of a node, as typed handles over one Prometheus registry.
//!
//! Names begin with `baton_`, end in their unit, and follow the Prometheus naming rules. Process metrics have their
//! standard names. `metrics/tests.rs` pins each name, type, unit and help text, because dashboards and alerts depend on
//! them. Label values come from fixed sets, shards, nodes, published channels or configured providers, so the number of
//! series is bounded.

use std::sync::atomic::AtomicU64;

use baton_model::ids::ShardId;
use baton_model::text_id::ChannelId;
use prometheus_client::encoding::{prometheus_text, text};
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

mod access;
mod delays;
mod labels;
mod node_state;
#[cfg(target_os = "linux")]
mod process;
mod providers;
mod registration;
mod rules;
mod sources;
mod syncs;
mod units;

pub use access::AccessMetrics;
pub use delays::DelayMetrics;
pub use labels::{Bound, EventResult};
use labels::{
    BoundLabel, CallLabels, DeliveryLabels, MethodLabel, ProviderLabel, ReasonLabel, ResultLabel, ShardLabel,
};
use node_state::NodeCollector;
pub use node_state::{DiskGauges, NodeGauges, PeerGauges, ShardGauges};
pub use providers::{ProviderGauges, RecipeMetrics};
pub use sources::{SourceGauges, SourceMetrics};
use units::{decades, saturating};

/// The `Content-Type` of [`Metrics::encode`].
pub const METRICS_CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The `Content-Type` of [`Metrics::encode_plain`].
pub const PLAIN_METRICS_CONTENT_TYPE: &str = prometheus_text::CONTENT_TYPE;

/// The prefix of all names except those of process metrics.
const PREFIX: &str = "baton";

/// Every metric of a node. One per process; share it behind an `Arc`.
#[derive(Debug)]
pub struct Metrics {
    registry: Registry,
    node: NodeCollector,
    /// Access control.
    pub access: AccessMetrics,
    /// Sources of events.
    pub sources: SourceMetrics,
    /// Rules that fail.
    pub rules: rules::RuleMetrics,
    /// External lists.
    pub syncs: syncs::SyncMetrics,
    /// Providers with a recipe.
    pub recipes: RecipeMetrics,
    /// Delivery delays.
    pub delays: DelayMetrics,
    calls: Family<CallLabels, Counter>,
    call: Family<MethodLabel, Histogram, fn() -> Histogram>,
    events: Family<ResultLabel, Counter>,
    event_warnings: Family<ReasonLabel, Counter>,
    refused_merges: Family<ReasonLabel, Counter>,
    refusals: Family<BoundLabel, Counter>,
    deliveries: Family<DeliveryLabels, Counter>,
    timers_fired: Counter,
    timers_late: Counter,
    timer_lateness: Histogram,
    apply_lag: Family<ShardLabel, Gauge>,
    provider_failing: Family<ProviderLabel, Gauge<f64, AtomicU64>>,
    provider_response_code: Family<ProviderLabel, Gauge>,
    provider_waiting_sends: Family<ProviderLabel, Gauge>,
    provider_refused_calls: Family<ProviderLabel, Counter>,
    outbox_sends: Family<ShardLabel, Gauge>,
    outbox_oldest_age: Family<ShardLabel, Gauge<f64, AtomicU64>>,
    active_customers: Family<ShardLabel, Gauge>,
    active_customers_memory: Family<ShardLabel, Gauge>,
    standby_customers: Family<ShardLabel, Gauge>,
    standby_customers_memory: Family<ShardLabel, Gauge>,
    /// Reads of a customer's records before a decision, because the customer was not in memory.
    pub customer_reads: Counter,
    /// Erasures of customers that this node completed.
    pub erasures: Counter,
    /// Inactive customers whom retention has erased.
    pub expired_customers: Counter,
    /// Merges of customers that this node completed.
    pub merges: Counter,
    /// How long the core took for one decision, in seconds.
    pub decision: Histogram,
    /// How many decisions went into one proposal.
    pub batch_decisions: Histogram,
    /// How long an append to the log took until it was durable, in seconds.
    pub log_append: Histogram,
    /// How long one sync of the log took, in seconds.
    pub log_sync: Histogram,
    /// How long it took to apply a batch of entries, in seconds.
    pub apply: Histogram,
    /// How long one attempt to deliver took, in seconds.
    pub delivery: Histogram,
    /// Timers that are due and not yet fired.
    timers_due: Family<ShardLabel, Gauge>,
    /// Enrolments found without anything that will ever wake them.
    pub wake_source_violations: Counter,
    /// Decisions that panicked, for example because they broke an invariant.
    pub failed_decisions: Counter,
    /// How often this node was found to have started from an older copy of its disk.
    pub disk_rollbacks: Counter,
    /// The totals of accepted events and of accepted messages. They are not exported: the node computes its own rates
    /// from them.
    pub accepted: (Counter, Counter),
}

impl Metrics {
    /// A timer that fires later than this after its instant counts as late, in seconds.
    pub const TIMER_LATE_SECONDS: f64 = 1.0;

    /// Every metric, at zero.
    pub fn new() -> Self {
        let mut metrics = Self {
            registry: Registry::default(),
            node: NodeCollector::default(),
            access: AccessMetrics::default(),
            sources: SourceMetrics::default(),
            rules: rules::RuleMetrics::default(),
            syncs: syncs::SyncMetrics::default(),
            recipes: RecipeMetrics::default(),
            delays: DelayMetrics::default(),
            calls: Family::default(),
            call: Family::new_with_constructor(|| Histogram::new(decades(-4, 1))),
            events: Family::default(),
            event_warnings: Family::default(),
            refusals: Family::default(),
            deliveries: Family::default(),
            timers_fired: Counter::default(),
            timers_late: Counter::default(),
            timer_lateness: Histogram::new(decades(-3, 5)),
            apply_lag: Family::default(),
            provider_failing: Family::default(),
            provider_response_code: Family::default(),
            provider_waiting_sends: Family::default(),
            provider_refused_calls: Family::default(),
            outbox_sends: Family::default(),
            outbox_oldest_age: Family::default(),
            active_customers: Family::default(),
            active_customers_memory: Family::default(),
            standby_customers: Family::default(),
            standby_customers_memory: Family::default(),
            customer_reads: Counter::default(),
            erasures: Counter::default(),
            expired_customers: Counter::default(),
            merges: Counter::default(),
            refused_merges: Family::default(),
            accepted: Default::default(),
            decision: Histogram::new(decades(-6, 0)),
            batch_decisions: Histogram::new((0..=12).map(|power| f64::from(1 << power))),
            log_append: Histogram::new(decades(-5, 1)),
            log_sync: Histogram::new(decades(-5, 1)),
            apply: Histogram::new(decades(-5, 1)),
            delivery: Histogram::new(decades(-3, 2)),
            timers_due: Family::default(),
            wake_source_violations: Counter::default(),
            failed_decisions: Counter::default(),
            disk_rollbacks: Counter::default(),
        };
        metrics.register();
        metrics.register_providers();
        metrics.register_node();
        // Create these series up front, so that the first refusal shows as an increase.
        for &bound in Bound::ALL {
            drop(metrics.refusals.get_or_create(&BoundLabel { bound }));
        }
        metrics
    }

    /// Registers the callback that reports the node's state. It runs on every scrape, so it must be cheap and must not
    /// block.
    pub fn set_node_state_source(&self, source: impl Fn() -> Option<NodeGauges> + Send + Sync + 'static) {
        self.node.set_source(Box::new(source));
    }

    /// Records a completed call. `method` must be an existing method, and `code` the name of a gRPC code.
    pub fn call(&self, method: &str, code: &'static str, took_seconds: f64) {
        self.calls.get_or_create(&CallLabels { method: method.to_owned(), code }).inc();
        self.call.get_or_create(&MethodLabel { method: method.to_owned() }).observe(took_seconds);
    }

    /// Counts ingested events with this result.
    pub fn event(&self, result: EventResult, count: u64) {
        self.events.get_or_create(&ResultLabel { result }).inc_by(count);
    }

    /// Counts a warning to the sender of an event. `reason` must come from a small fixed set.
    pub fn event_warning(&self, reason: &str) {
        self.event_warnings.get_or_create(&ReasonLabel { reason: reason.to_owned() }).inc();
    }

    /// Counts a merge that was refused.
    pub fn refused_merge(&self, reason: &str) {
        self.refused_merges.get_or_create(&ReasonLabel { reason: reason.to_owned() }).inc();
    }

    /// Counts work that was refused because a limit was reached.
    pub fn refusal(&self, bound: Bound) {
        self.refusals.get_or_create(&BoundLabel { bound }).inc();
    }

    /// Counts one delivery attempt under the name of its outcome.
    pub fn record_delivery(&self, channel: &ChannelId, outcome: &'static str) {
        self.deliveries.get_or_create(&DeliveryLabels { channel: channel.to_string(), outcome }).inc();
    }

    /// Counts a timer that fired that many seconds after its instant.
    pub fn timer_fired(&self, lateness_seconds: f64) {
        self.timers_fired.inc();
        self.timer_lateness.observe(lateness_seconds);
        if lateness_seconds > Self::TIMER_LATE_SECONDS {
            self.timers_late.inc();
        }
    }

    /// Sets how many timers of a shard are due and not yet fired.
    pub fn set_timers_due(&self, shard: ShardId, timers: u64) {
        self.timers_due.get_or_create(&ShardLabel::new(shard)).set(saturating(timers));
    }

    /// Sets how many customers of a shard are active, and the bytes that they take in memory.
    pub fn set_active_customers(&self, shard: ShardId, customers: usize, bytes: usize) {
        self.active_customers.get_or_create(&ShardLabel::new(shard)).set(saturating(customers));
        self.active_customers_memory.get_or_create(&ShardLabel::new(shard)).set(saturating(bytes));
    }

    /// Sets the number and memory of a shard's warm standby customers, which are cached because this node may lead the
    /// shard next.
    pub fn set_standby_customers(&self, shard: ShardId, customers: usize, bytes: usize) {
        self.standby_customers.get_or_create(&ShardLabel::new(shard)).set(saturating(customers));
        self.standby_customers_memory.get_or_create(&ShardLabel::new(shard)).set(saturating(bytes));
    }

    /// Sets how many entries of a shard's log are committed and not yet applied here.
    pub fn set_apply_lag(&self, shard: ShardId, entries: u64) {
        self.apply_lag.get_or_create(&ShardLabel::new(shard)).set(saturating(entries));
    }

    /// Sets what a shard's outbox holds: how many sends, and the age of the oldest in seconds.
    pub fn set_outbox(&self, shard: ShardId, sends: u64, oldest_age_seconds: f64) {
        self.outbox_sends.get_or_create(&ShardLabel::new(shard)).set(saturating(sends));
        self.outbox_oldest_age.get_or_create(&ShardLabel::new(shard)).set(oldest_age_seconds);
    }

    /// Sets a provider's health gauges.
    pub fn set_provider(&self, provider: &str, state: &ProviderGauges) {
        let label = ProviderLabel { provider: provider.to_owned() };
        self.provider_failing.get_or_create(&label).set(state.failing_seconds);
        self.provider_response_code.get_or_create(&label).set(i64::from(state.response_code));
        self.provider_waiting_sends.get_or_create(&label).set(saturating(state.waiting));
    }

    /// Removes the series of a shard that is no longer on this node.
    pub fn remove_shard(&self, shard: ShardId) {
        let shard = ShardLabel::new(shard);
        for gauges in [
            &self.timers_due,
            &self.active_customers,
            &self.active_customers_memory,
            &self.standby_customers,
            &self.standby_customers_memory,
            &self.apply_lag,
            &self.outbox_sends,
        ] {
            gauges.remove(&shard);
        }
        self.outbox_oldest_age.remove(&shard);
    }

    /// Encodes all metrics in the `OpenMetrics` text format.
    pub fn encode(&self) -> String {
        let mut out = String::new();
        text::encode(&mut out, &self.registry).expect("writing to a string cannot fail");
        out
    }

    /// Encodes all metrics in the plain text format of Prometheus.
    pub fn encode_plain(&self) -> String {
        let mut out = String::new();
        prometheus_text::encode(&mut out, &self.registry).expect("writing to a string cannot fail");
        out
    }
}

impl Default for Metrics {
    fn default() -> Self {
        Self::new()
    }
}

#[cfg(test)]
mod tests;
