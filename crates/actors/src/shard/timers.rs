//! Wakes customers when their timers are due.
//!
//! A wake is an ordinary command. The batch that applies it deletes the timer's row, so a timer fires once across
//! crashes and failovers. After an outage, overdue timers fire oldest first, at most `wakes_in_flight_max` at a time.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use actix::{ActorFutureExt, AsyncContext, Context, SpawnHandle, WrapFuture};
use baton_customer::CustomerCommand;
use baton_model::text_id::CustomerId;
use baton_model::time::saturating_add;
use baton_ports::events::RetryReason;
use baton_ports::replica::read_rows;
use baton_storage::records::{self, ArmedTimer};
use jiff::{SignedDuration, Timestamp};

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::in_flight::{CommandOutcome, ReplyFn};
use crate::shard::near_timers::NearTimers;
use crate::shard::parked::ParkedCustomers;
use crate::stall::StallTimer;

/// The timers that a shard has in memory, because they are due or nearly due.
#[derive(Default)]
pub(crate) struct ShardTimers {
    pub(crate) near: NearTimers,
    /// The customers with a wake in flight, each with their timers that became due meanwhile.
    waking: BTreeMap<CustomerId, Vec<ArmedTimer>>,
    /// Timers whose wake must be retried. Their rows still exist.
    refused: Vec<ArmedTimer>,
    pub(crate) parked: ParkedCustomers,
    pub(super) stall: StallTimer,
    reading: bool,
    /// The due time of the earliest timer, and the callback that is scheduled for it.
    alarm: Option<(Timestamp, SpawnHandle)>,
}

impl ShardTimers {
    /// Returns how many timers are due at `now` or being fired.
    pub(crate) fn due(&self, now: Timestamp) -> usize {
        self.near.due(now) + self.waking.len()
    }

    /// Returns whether no wake is in flight or awaits a retry, and no timers are being read.
    pub(crate) fn is_idle(&self) -> bool {
        self.waking.is_empty() && self.refused.is_empty() && !self.reading
    }

    /// Removes a timer whose row was deleted.
    pub(crate) fn disarm(&mut self, timer: &ArmedTimer) {
        self.near.disarm(timer);
        self.parked.disarm(timer);
        if let Some(queued) = self.waking.get_mut(&timer.1) {
            queued.retain(|other| other != timer);
        }
    }

    /// Arms the timers again whose wake was refused.
    pub(crate) fn rearm_refused(&mut self) {
        for timer in self.refused.drain(..) {
            self.near.arm(timer);
        }
    }

    /// Drops all timers when the shard stops deciding.
    pub(crate) fn clear(&mut self) {
        self.near.clear();
        self.waking.clear();
        self.refused.clear();
        self.parked.clear();
        self.reading = false;
    }
}

impl ShardActor {
    /// Wakes the customers with due timers, and sets the alarm for the next timer.
    pub(super) fn wake_customers(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if self.clock_step.is_some() || self.is_catching_up() {
            return;
        }
        self.wake_due(context, ctx);
        self.set_alarm(ctx);
    }

    /// Wakes the customers with due timers, up to the limit. A timer waits if its customer already has a wake in
    /// flight.
    pub(super) fn wake_due(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let now = context.now();
        while self.timers.waking.len() < self.config.wakes_in_flight_max {
            let Some(timer) = self.timers.near.pop_due(now) else { break };
            match self.timers.waking.get_mut(&timer.1) {
                Some(queued) => queued.push(timer),
                None => self.wake(context, timer, ctx),
            }
        }
    }

    fn wake(&mut self, context: &Rc<ShardContext>, timer: ArmedTimer, ctx: &mut Context<Self>) {
        let customer = timer.1.clone();
        let lateness = context.now().duration_since(timer.0).unsigned_abs();
        self.timers.waking.insert(customer.clone(), Vec::new());
        let woken_context = Rc::clone(context);
        let reply: ReplyFn = Box::new(move |actor, _, outcome| actor.on_wake_outcome(&woken_context, timer, &outcome));
        self.ports.observer.timer_fired(lateness);
        self.send_command(context, &customer, CustomerCommand::Wake, reply, ctx);
    }

    fn on_wake_outcome(&mut self, context: &Rc<ShardContext>, timer: ArmedTimer, outcome: &CommandOutcome) {
        if !self.is_current_epoch(context) {
            return;
        }
        let queued = self.timers.waking.remove(&timer.1).unwrap_or_default();
        for other in queued {
            self.timers.near.arm(other);
        }
        match outcome {
            // The timer fired or its failed decision was set aside as a dead letter, so its row is deleted. If setting
            // it aside failed too, the shard's next activation retries.
            CommandOutcome::Applied(..) | CommandOutcome::Failed(_) => self.timers.stall.record_progress(),
            CommandOutcome::Retry(RetryReason::CustomerParked) => {
                self.timers.refused.extend(self.timers.parked.keep_timer(timer));
            }
            // The row remains. Retry at the next housekeeping tick, because an immediate retry would spin.
            CommandOutcome::Retry(_) | CommandOutcome::Unknown(_) => self.timers.refused.push(timer),
        }
    }

    fn set_alarm(&mut self, ctx: &mut Context<Self>) {
        let full = self.timers.waking.len() >= self.config.wakes_in_flight_max;
        let due = self.timers.near.earliest().filter(|_| !full);
        if due == self.timers.alarm.map(|(due, _)| due) {
            return;
        }
        if let Some((_, alarm)) = self.timers.alarm.take() {
            ctx.cancel_future(alarm);
        }
        if let Some((due, wait)) = due.and_then(|due| Some((due, self.ports.clock.until(due)?))) {
            let alarm = ctx.run_later(wait, move |actor, ctx| {
                actor.timers.alarm = None;
                // Use the current context, because the alarm may outlive the activation that set it. During a
                // leadership transfer, customers are woken when the shard resumes.
                if let Some(context) = actor.deciding_context() {
                    actor.wake_customers(&context, ctx);
                }
            });
            self.timers.alarm = Some((due, alarm));
        }
    }

    /// Reads more timers when those in memory cover less than half of `near_window`.
    pub(super) fn refill_timers(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let window = SignedDuration::try_from(self.config.near_window).unwrap_or(SignedDuration::MAX);
        let now = context.now();
        let enough = self.timers.near.horizon().is_past(saturating_add(now, window / 2));
        let room = self.timers.near.len() < self.config.near_timers_max / 2;
        if enough || self.timers.reading || !room {
            return;
        }
        self.read_timers_until(context, saturating_add(now, window), ctx);
    }

    /// Reads the timers up to `until` that are not in memory yet, on a storage thread.
    pub(super) fn read_timers_until(&mut self, context: &Rc<ShardContext>, until: Timestamp, ctx: &mut Context<Self>) {
        self.timers.reading = true;
        let from = self.timers.near.horizon().clone();
        // Extend the window first, so that it picks up timers that are armed during the read.
        self.timers.near.extend_to(until);
        let replica = Arc::clone(&self.ports.replica);
        let limit = self.config.near_timers_max;
        let task = read_rows(replica, move |rows| records::timers_between(rows, from, until, limit)).into_actor(self);
        let read_context = Rc::clone(context);
        ctx.spawn(task.map(move |rows, actor, ctx| {
            if !actor.is_current_epoch(&read_context) {
                return;
            }
            actor.timers.reading = false;
            match rows {
                Ok(Ok(rows)) => actor.arm_loaded_timers(rows),
                Ok(Err(error)) => actor.abort_epoch(&format!("timers could not be read: {error}"), ctx),
                Err(error) => actor.abort_epoch(&format!("timers could not be read: {error}"), ctx),
            }
            if actor.is_current_epoch(&read_context) {
                actor.make_progress(&read_context, ctx);
            }
        }));
    }

    fn arm_loaded_timers(&mut self, rows: Vec<ArmedTimer>) {
        // If the read hit its limit, later timers stay on disk until there is room.
        let last = rows.last().filter(|_| rows.len() >= self.config.near_timers_max).cloned();
        for timer in rows {
            self.timers.near.arm(timer);
        }
        if let Some(last) = last {
            self.timers.near.truncate_after(last);
        }
    }
}
