//! Steps the test clock: advances the shard from one due time to the next, up to a target.
//!
//! At each instant the shard fires the due timers and delivers the resulting messages. Once all attempts have ended, it
//! applies their outcomes in order of customer and send id. It repeats this until nothing is due or in flight. Batches
//! are stamped with the instant, so decisions are the same on every run and with any number of nodes.

use std::collections::BTreeSet;
use std::rc::Rc;

use actix::{Context, Handler, Message};
use baton_model::ids::SendId;
use jiff::Timestamp;
use tokio::sync::oneshot;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// Advances the shard's time to `to`, running everything that is due until then.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct StepShardClock {
    pub(crate) to: Timestamp,
    /// Receives whether the shard reached `to`.
    pub(crate) done: oneshot::Sender<bool>,
}

/// A [`StepShardClock`] request in progress.
pub(crate) struct ClockStep {
    to: Timestamp,
    done: oneshot::Sender<bool>,
}

impl Handler<StepShardClock> for ShardActor {
    type Result = ();

    fn handle(&mut self, advance: StepShardClock, ctx: &mut Context<Self>) {
        let StepShardClock { to, done } = advance;
        if self.deciding_context().is_none() || self.clock_step.is_some() {
            // The caller retries, unless it has given up.
            let _ = done.send(false);
            return;
        }
        self.clock_step = Some(ClockStep { to, done });
        self.requests.retry_failed();
        self.continue_clock_step(ctx);
    }
}

impl ShardActor {
    /// Continues the clock step, if there is one and it need not wait for work in flight.
    pub(super) fn continue_clock_step(&mut self, ctx: &mut Context<Self>) {
        if self.clock_step.is_none() {
            return;
        }
        let Some(context) = self.leading_context() else {
            self.end_clock_step(false);
            return;
        };
        if let Some(catch_up) = self.catch_up() {
            // During the catch-up after a restore, nothing is due until the operator finishes it. From then on, the
            // step waits for the stored events to be applied.
            if let (None, Some(step)) = (catch_up.finish, &self.clock_step) {
                context.advance_to(step.to);
                self.end_clock_step(true);
            }
            return;
        }
        self.start_attempts(&context, ctx);
        self.start_requests(&context, ctx);
        if self.adoption.is_in_progress() || !self.requests.is_idle() || !self.is_quiescent() {
            return;
        }
        if self.apply_outcomes(&context, ctx) {
            return;
        }
        if self.deliveries.outbox.is_idle() {
            self.advance_to_next_due(&context, ctx);
        }
    }

    /// Returns whether no command, batch or read is in flight. Delivery attempts may be.
    fn is_quiescent(&self) -> bool {
        let is_reading = self.deliveries.outbox.is_reading();
        self.in_flight.len() == 0 && self.writer.is_idle() && self.timers.is_idle() && !is_reading
    }

    /// Reports the outcomes of delivery attempts, once none is in flight or awaits a retry. Returns whether it reported
    /// any.
    fn apply_outcomes(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) -> bool {
        let ended: BTreeSet<SendId> = self.deliveries.attempts.borrow().unreported().map(|(send, _)| send).collect();
        if ended.is_empty() || !self.deliveries.outbox.sends().all(|send| ended.contains(&send)) {
            return false;
        }
        self.report_outcomes(context, ctx);
        true
    }

    /// Advances to the next due timer, or to the target if there is none.
    fn advance_to_next_due(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let Some(to) = self.clock_step.as_ref().map(|step| step.to) else { return };
        let has_all_timers = self.timers.near.horizon().is_past(to);
        match self.timers.near.earliest().filter(|due| *due <= to) {
            Some(due) => {
                context.advance_to(due);
                self.wake_due(context, ctx);
            }
            None if !has_all_timers => self.read_timers_until(context, to, ctx),
            None => {
                context.advance_to(to);
                self.end_clock_step(true);
            }
        }
    }

    /// Ends the clock step, and reports to the caller whether it reached its target.
    pub(super) fn end_clock_step(&mut self, arrived: bool) {
        if let Some(step) = self.clock_step.take() {
            // The caller may read the metrics next, to learn whether a merge has failed during the step.
            self.publish_status();
            let _ = step.done.send(arrived);
        }
    }
}
