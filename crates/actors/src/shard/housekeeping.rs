//! Schedules a shard's work: a periodic tick, and a pass over all stages whenever some work completes. Most of it runs
//! only during an *epoch*, one activation of the shard by its leader.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::Context;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_ports::clock::MachineTime;

use crate::handle::ShardStatus;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::stall::WorkStage;
use crate::standby::StandbySize;

/// How often a shard does its housekeeping.
pub(super) const HOUSEKEEPING_EVERY: Duration = Duration::from_millis(500);

impl ShardActor {
    /// Evicts idle customers, retries failed work, starts background tasks, and publishes the status.
    pub(super) fn housekeeping_tick(&mut self, ctx: &mut Context<Self>) {
        // A follower runs this too, to release the memory share of its former customers to other shards.
        self.customers.evict_idle(self.ports.clock.machine_now(), &self.config);
        self.end_stale_epoch(ctx);
        if let Some(context) = self.leading_context() {
            self.release_idle_versions(&context);
            self.read_ahead(&context, ctx);
            self.backlogs.retry_busy();
            self.erasures.retry_failed();
            if self.clock_step.is_none() {
                self.requests.retry_failed();
            }
            self.deliveries.outbox.expire(context.now());
            self.deliveries.outbox.evict_surplus(context.machine_now());
            self.count_backlog(&context, ctx);
            self.begin_conversion(&context, ctx);
            self.make_progress(&context, ctx);
            self.resume_after_kill_switches(&context, ctx);
        }
        self.customers.standby().housekeeping_tick(&self.ports, self.leading_context().is_some(), &self.config);
        self.publish_status();
    }

    /// Ends the epoch if a proposal has timed out, or a newer epoch was opened.
    fn end_stale_epoch(&mut self, ctx: &mut Context<Self>) {
        if let Some(context) = self.leading_context() {
            self.end_if_overdue(&context, ctx);
        }
        if self.leading_context().is_some_and(|context| self.ports.replica.gate().epoch != context.epoch) {
            // A shard with nothing to write would not notice otherwise.
            self.abort_epoch("a newer epoch was opened", ctx);
        }
    }

    /// Switches to the node's library of documents if it has the same current version, which frees the old versions
    /// that the node has unloaded. A newer version needs an explicit adoption.
    fn release_idle_versions(&self, context: &ShardContext) {
        let newest = self.ports.library.read().map(|library| Arc::clone(&library)).ok();
        if let Some(newest) = newest.filter(|newest| newest.current().version == context.version()) {
            context.library.replace(newest);
        }
    }

    /// Loads the timers that are due soon and the outbox entries that are not in memory.
    fn read_ahead(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.timers.rearm_refused();
        self.timers.near.keep_at_most(self.config.near_timers_max);
        self.refill_timers(context, ctx);
        self.refill_outbox(context, ctx);
    }

    /// Advances each stage of the shard as far as its limits allow. Call it whenever capacity may have been freed or
    /// work may have become due.
    pub(super) fn make_progress(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.handle_undecided(context, ctx);
        self.propose_batches(context, ctx);
        if self.transfers.is_in_progress() {
            return;
        }
        self.start_erasures(context, ctx);
        self.start_requests(context, ctx);
        self.start_waiting_calls(context, ctx);
        self.continue_catch_up(context, ctx);
        self.wake_customers(context, ctx);
        self.release_backlogs(context, ctx);
        self.start_attempts(context, ctx);
        self.continue_clock_step(ctx);
    }

    /// Returns since when each stage has had work without finishing any.
    fn observe_stalls(&mut self) -> BTreeMap<WorkStage, MachineTime> {
        let Some(context) = self.leading_context() else {
            self.in_flight.stall.record_progress();
            self.timers.stall.record_progress();
            return BTreeMap::new();
        };
        let now = context.machine_now();
        // A catch-up and a step of the test clock hold timers and messages back on purpose.
        let is_running = !self.is_catching_up() && self.clock_step.is_none();
        let has_commands = self.in_flight.len() + self.call_queue.events() > 0;
        let has_due_timers = is_running && self.timers.due(context.now()) > 0;
        // An idle shard reports this moment, which grows old if the actor's thread hangs.
        let events = self.in_flight.stall.observe(has_commands, now).unwrap_or(now);
        let mut stalls = BTreeMap::from([(WorkStage::Events, events)]);
        stalls.extend(self.timers.stall.observe(has_due_timers, now).map(|since| (WorkStage::Timers, since)));
        stalls.extend(self.observe_outbox(is_running, now).map(|since| (WorkStage::Messages, since)));
        stalls
    }

    /// Publishes the shard's status and metrics.
    pub(super) fn publish_status(&mut self) {
        let stalled_since = self.observe_stalls();
        let leading = self.leading_context();
        let outbox = &self.deliveries.outbox;
        let epoch = leading.as_ref().map_or(Epoch(0), |context| context.epoch);
        let definitions_version = leading.as_ref().map_or(DefinitionsVersion(0), |context| context.version());
        let StandbySize { cached, to_read, bytes } = self.customers.standby().size();
        let status = ShardStatus {
            leading: leading.is_some(),
            epoch,
            seq: self.writer.applied(),
            definitions_version,
            active_customers: self.customers.len(),
            memory_pressure: self.customers.has_memory_pressure(),
            customers_to_read: to_read,
            standby_customers: cached,
            outbox: outbox.len(),
            oldest_request: self.requests.oldest(),
            adopting: self.adoption.is_in_progress(),
            catching_up: leading.is_some() && self.is_catching_up(),
            stalled_since,
        };
        self.status.send_replace(status);
        let due =
            leading.as_ref().filter(|_| !self.is_catching_up()).map_or(0, |context| self.timers.due(context.now()));
        self.ports.observer.timers_due(due);
        self.ports.observer.active(self.customers.len(), self.customers.bytes());
        self.ports.observer.standby(cached, bytes);
        let oldest = leading.and_then(|context| outbox.oldest().map(|since| context.machine_now().since(since)));
        self.ports.observer.outbox(outbox.len(), oldest.unwrap_or_default());
        self.ports.observer.waiting_sends(self.waiting_sends());
    }
}
