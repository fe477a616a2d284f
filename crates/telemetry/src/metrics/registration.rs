//! The names, units and help texts under which the metrics are exported.

use prometheus_client::registry::Unit;

use super::units::seconds;
use super::{Metrics, PREFIX};

impl Metrics {
    pub(super) fn register(&mut self) {
        let r = self.registry.sub_registry_with_prefix(PREFIX);
        r.register("events", "Events processed, by result", self.events.clone());
        r.register(
            "event_warnings",
            "Warnings returned to senders for accepted events, by reason",
            self.event_warnings.clone(),
        );
        r.register("refusals", "Work refused because a limit was reached, by bound", self.refusals.clone());
        r.register("deliveries", "Delivery attempts, by channel and outcome", self.deliveries.clone());
        r.register("timers_due", "Timers that are due and not yet fired, by shard", self.timers_due.clone());
        r.register("timers_fired", "Timers that fired", self.timers_fired.clone());
        r.register("timers_late", "Timers that fired more than one second late", self.timers_late.clone());
        r.register(
            "active_customers",
            "Active customers that the leader keeps in memory, by shard",
            self.active_customers.clone(),
        );
        r.register(
            "standby_customers",
            "Customers kept in warm standby in case this node becomes leader, by shard",
            self.standby_customers.clone(),
        );
        r.register_with_unit(
            "active_customers_memory",
            "Approximate memory used by active customers, by shard",
            Unit::Bytes,
            self.active_customers_memory.clone(),
        );
        r.register_with_unit(
            "standby_customers_memory",
            "Approximate memory used by customers in warm standby on this node, by shard",
            Unit::Bytes,
            self.standby_customers_memory.clone(),
        );
        let reads = "Reads of a customer's records before a decision, because they were not in memory";
        r.register("customer_reads", reads, self.customer_reads.clone());
        r.register("erasures", "Erasures of customers that this node completed", self.erasures.clone());
        r.register("expired_customers", "Silent customers that this node erased", self.expired_customers.clone());
        r.register("merges", "Merges of customers that this node completed", self.merges.clone());
        r.register("refused_merges", "Merges of customers that were refused, by reason", self.refused_merges.clone());
        r.register("batch_decisions", "Decisions per Raft proposal", self.batch_decisions.clone());
        r.register("apply_lag_entries", "Log entries committed and not yet applied, by shard", self.apply_lag.clone());
        r.register("outbox_sends", "Sends in the outbox that have not finished, by shard", self.outbox_sends.clone());
        seconds(
            r,
            "outbox_oldest_age",
            "Age of the oldest send in the outbox, by shard",
            self.outbox_oldest_age.clone(),
        );
        seconds(r, "decision", "Time taken to make one decision", self.decision.clone());
        seconds(r, "log_append", "Time until an append to the Raft log is durable", self.log_append.clone());
        seconds(r, "log_sync", "Time taken to sync the Raft log to disk", self.log_sync.clone());
        seconds(r, "apply", "Time taken to apply a batch of log entries", self.apply.clone());
        seconds(r, "timer_lateness", "Delay between a timer's due time and its firing", self.timer_lateness.clone());
        seconds(r, "delivery", "Duration of one delivery attempt", self.delivery.clone());
        let violations = self.wake_source_violations.clone();
        r.register("wake_source_violations", "Enrolments found with nothing that can ever resume them", violations);
        r.register("failed_decisions", "Decisions that panicked or broke an invariant", self.failed_decisions.clone());
        let put_back = self.disk_rollbacks.clone();
        r.register("disks_put_back", "Times this node started from an older disk than its peers last saw", put_back);
    }

    pub(super) fn register_providers(&mut self) {
        let r = self.registry.sub_registry_with_prefix(PREFIX);
        seconds(
            r,
            "provider_failing",
            "How long a provider has been failing, or 0 if it is healthy, by provider",
            self.provider_failing.clone(),
        );
        r.register(
            "provider_answer_code",
            "Status code of a failing provider's last response, or 0 if there was none, by provider",
            self.provider_response_code.clone(),
        );
        r.register(
            "provider_waiting_sends",
            "Sends waiting to be retried at a failing provider, by provider",
            self.provider_waiting_sends.clone(),
        );
        r.register(
            "provider_refused_calls",
            "Calls from journeys refused because of their host or address, by provider",
            self.provider_refused_calls.clone(),
        );
    }

    pub(super) fn register_node(&mut self) {
        #[cfg(target_os = "linux")]
        self.registry
            .sub_registry_with_prefix("process")
            .register_collector(Box::new(super::process::ProcessCollector));
        let r = self.registry.sub_registry_with_prefix(PREFIX);
        r.register_collector(Box::new(self.node.clone()));
        self.access.register(r);
        self.sources.register(r);
        self.syncs.register(r);
        self.rules.register(r);
        self.recipes.register(r);
        self.delays.register(r);
        r.register("calls", "Client calls completed, by method and gRPC code", self.calls.clone());
        seconds(r, "call", "Duration of a call, or time until a stream began, by method", self.call.clone());
    }
}
