//! What a shard does by the clock, and what it does each time that something has ended.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::Context;
use baton_model::ids::{DefinitionsVersion, Epoch};

use crate::handle::ShardStatus;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::standby::Size;

/// How often a shard does its housekeeping.
pub(super) const HOUSEKEEPING_EVERY: Duration = Duration::from_millis(500);

impl ShardActor {
    /// One housekeeping tick.
    pub(super) fn housekeeping_tick(&mut self, ctx: &mut Context<Self>) {
        // Also without leadership: then others have the memory of those who were active.
        self.customers.evict_idle(self.ports.clock.machine_now(), &self.config);
        self.end_stale_epoch(ctx);
        if let Some(context) = self.leading() {
            self.release_idle_versions(&context);
            self.read_ahead(&context, ctx);
            self.backlogs.retry_busy();
            self.erasures.retry_failed();
            if self.walk.is_none() {
                self.requests.retry_failed();
            }
            self.deliveries.outbox.expire(context.now());
            self.begin_index(&context, ctx);
            self.begin_conversion(&context, ctx);
            self.begin_counting(&context, ctx);
            self.make_progress(&context, ctx);
            self.ask_unheld(&context, ctx);
        }
        self.customers.standby().housekeeping_tick(&self.ports, self.leading().is_some(), &self.config);
        self.publish_status();
    }

    /// Ends an epoch whose batches are not applied any more, or after which a newer epoch was opened.
    fn end_stale_epoch(&mut self, ctx: &mut Context<Self>) {
        if let Some(context) = self.leading() {
            self.end_if_overdue(&context, ctx);
        }
        if self.leading().is_some_and(|context| self.ports.replica.gate().epoch != context.epoch) {
            // A shard with nothing to write would not hear of it.
            self.end_epoch("a newer epoch was opened", ctx);
        }
    }

    /// Takes the node's library if it differs only by the versions that it has unloaded. A newer version must be adopted.
    fn release_idle_versions(&self, context: &ShardContext) {
        let newest = self.ports.library.read().map(|library| Arc::clone(&library)).ok();
        if let Some(newest) = newest.filter(|newest| newest.current().version == context.version()) {
            context.library.replace(newest);
        }
    }

    /// Reads what is due soon and not in memory.
    fn read_ahead(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.timers.rearm_refused();
        self.timers.near.keep_at_most(self.config.near_timers_max);
        self.refill_timers(context, ctx);
        self.refill_outbox(context, ctx);
    }

    /// Goes through the stages of the shard, each as far as its bounds allow. For whenever something may have made room or become due.
    pub(super) fn make_progress(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.take_given_back(context, ctx);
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
        self.continue_walk(ctx);
    }

    /// Tells the node and its metrics where the shard stands.
    pub(super) fn publish_status(&self) {
        let leading = self.leading();
        let outbox = &self.deliveries.outbox;
        let epoch = leading.as_ref().map_or(Epoch(0), |context| context.epoch);
        let definitions_version = leading.as_ref().map_or(DefinitionsVersion(0), |context| context.version());
        let Size { cached, to_read, bytes } = self.customers.standby().size();
        let status = ShardStatus {
            leading: leading.is_some(),
            epoch,
            seq: self.writer.applied(),
            definitions_version,
            active_customers: self.customers.len(),
            crowded: self.customers.are_crowded(),
            customers_to_read: to_read,
            standby_customers: cached,
            outbox: outbox.len(),
            oldest_request: self.requests.oldest(),
            adopting: self.adoption.is_in_progress(),
            catching_up: leading.is_some() && self.is_catching_up(),
        };
        self.status.send_if_modified(|current| std::mem::replace(current, status.clone()) != status);
        let due =
            leading.as_ref().filter(|_| !self.is_catching_up()).map_or(0, |context| self.timers.due(context.now()));
        self.ports.observer.timers_due(due);
        self.ports.observer.active(self.customers.len(), self.customers.bytes());
        self.ports.observer.standby(cached, bytes);
        let oldest = leading.and_then(|context| outbox.oldest().map(|since| context.machine_now().since(since)));
        self.ports.observer.outbox(outbox.len(), oldest.unwrap_or_default());
        self.ports.observer.waiting(self.waiting_sends());
    }
}
