//! Delivers the *sends* (outbound messages) that customers' decisions have released.
//!
//! A send goes through these stages:
//! 1. It waits in the `outbox`, in a *lane* with the other sends for the same providers, until a provider *admits* it.
//! 2. Its customer decides on a *permit*, which allows one attempt.
//! 3. The `attempt` renders the message and calls the provider.
//! 4. `settling` records the outcome. After a temporary failure, the send returns to the outbox with a `backoff`.
//!
//! Invariant: an attempt begins only after its permit is committed in the current epoch (this leader's activation). If
//! the node dies before the outcome is recorded, the next leader attempts again under the same send id.

mod admissions;
mod attempt;
mod backlog_count;
mod backoff;
mod broadcast_copy;
mod cohort;
mod inheritance;
mod lanes;
mod outbox;
mod pause;
mod permits;
mod rendering;
mod settling;

pub(super) use admissions::Admissions;
pub use broadcast_copy::broadcast_copy;
pub(crate) use inheritance::ListUnsettledAttempts;
pub(super) use outbox::WaitingSend;
pub(crate) use pause::PauseDelivery;
pub use rendering::render_request;
pub(super) use settling::ShardAttempts;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_model::queue::{DeliveryRoute, QueueId};
use baton_ports::clock::MachineTime;
use baton_ports::replica::read_rows;
use baton_storage::records;

use crate::config::ActorsConfig;
use crate::shard::ShardActor;
use crate::shard::context::{EarlyPermits, ShardContext};
use crate::shard::housekeeping::HOUSEKEEPING_EVERY;
use backoff::backoff;
use cohort::AttemptCohort;
use inheritance::InheritedAttempts;
use outbox::Outbox;

/// The sends that a shard has to deliver, and their attempts.
pub(super) struct DeliveryState {
    pub(super) outbox: Outbox,
    /// This node's attempts. They outlive the epoch.
    pub(super) attempts: ShardAttempts,
    /// Attempts of earlier leaders on other nodes.
    inherited: InheritedAttempts,
    /// The number of active delivery pauses. No attempt begins unless it is 0.
    pauses: usize,
    /// The lanes with a pending request for admission at a provider.
    awaiting_admission: BTreeSet<(QueueId, DeliveryRoute)>,
    cohort: AttemptCohort,
    /// When the rows of the outbox may next be counted. `None` while they are being counted.
    next_count: Option<MachineTime>,
}

impl DeliveryState {
    /// Creates a state without sends or attempts.
    pub(super) fn new(config: &ActorsConfig) -> Self {
        let outbox = Outbox::new(config.queued_sends_max);
        Self {
            outbox,
            attempts: ShardAttempts::default(),
            inherited: InheritedAttempts::default(),
            pauses: 0,
            awaiting_admission: BTreeSet::new(),
            cohort: AttemptCohort::default(),
            next_count: Some(MachineTime::default()),
        }
    }
}

impl ShardActor {
    /// Reads sends that are on disk and not in memory, when there is room for them.
    pub(super) fn refill_outbox(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if !self.deliveries.inherited.is_known() {
            return;
        }
        let Some(wanted) = self.deliveries.outbox.begin_reading() else { return };
        context.forbid_early_permits();
        let replica = Arc::clone(&self.ports.replica);
        let limit = self.config.queued_sends_max;
        let task = read_rows(replica, move |rows| records::queued_sends(rows, &wanted, limit)).into_actor(self);
        let read_context = Rc::clone(context);
        ctx.spawn(task.map(move |rows, actor, ctx| {
            if !actor.is_current_epoch(&read_context) {
                return;
            }
            match rows {
                Ok(Ok(rows)) => {
                    let DeliveryState { outbox, attempts, .. } = &mut actor.deliveries;
                    outbox.finish_reading(rows, read_context.machine_now(), |send| attempts.borrow().contains(send));
                }
                Ok(Err(error)) => actor.abort_epoch(&format!("the outbox could not be read: {error}"), ctx),
                Err(error) => actor.abort_epoch(&format!("the outbox could not be read: {error}"), ctx),
            }
            if actor.is_current_epoch(&read_context) {
                actor.make_progress(&read_context, ctx);
            }
        }));
    }

    /// Begins attempts for the sends that are ready, up to each queue's limit. Most need a permit first.
    pub(super) fn start_attempts(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let now = context.machine_now();
        context.requires_admission.set(self.clock_step.is_none());
        if self.clock_step.is_some() {
            self.deliveries.outbox.leave_lanes();
        }
        self.admit_lanes(context, ctx);
        for queue in self.deliveries.outbox.ready(now) {
            while self.free_attempts(&queue) > 0
                && let Some(mut waiting) = self.deliveries.outbox.pop_ready(&queue, now)
            {
                if !self.deliveries.attempts.borrow_mut().begin(waiting.send, queue.clone()) {
                    continue;
                }
                if let Some(permit) = waiting.permit.take() {
                    self.attempt(context, waiting, permit, None, ctx);
                } else {
                    self.request_permit(context, waiting, ctx);
                }
            }
        }
        self.deliveries.cohort.close();
        if self.may_attempt() && self.clock_step.is_none() && !self.transfers.is_in_progress() {
            let except = self.deliveries.outbox.backed_up();
            context.allow_early_permits(EarlyPermits { in_flight_max: self.config.attempts_in_flight_max, except });
        } else {
            context.forbid_early_permits();
        }
        self.set_retry_alarm(context, now, ctx);
    }

    /// Returns whether any attempt may begin now.
    fn may_attempt(&self) -> bool {
        self.deliveries.pauses == 0 && self.deliveries.inherited.is_known() && !self.is_catching_up()
    }

    /// Returns how many more attempts may begin in `queue`.
    fn free_attempts(&self, queue: &QueueId) -> usize {
        let attempts = self.deliveries.attempts.borrow();
        // While the test clock is stepped, outcomes are reported late, so finished attempts must not count towards the
        // limit.
        let in_flight =
            if self.clock_step.is_some() { attempts.count_except_unreported(queue) } else { attempts.count(queue) };
        if self.may_attempt() { self.config.attempts_in_flight_max.saturating_sub(in_flight) } else { 0 }
    }

    /// Puts a send back into the outbox until its next attempt. `retry_after` is the wait that the provider requested.
    fn retry_later(&mut self, waiting: WaitingSend, retry_after: Option<Duration>) {
        let wait = backoff(&self.config, &waiting, retry_after);
        let now = self.ports.clock.machine_now();
        self.deliveries.outbox.retry_at(waiting, MachineTime(now.0 + wait));
    }

    fn set_retry_alarm(&mut self, context: &Rc<ShardContext>, now: MachineTime, ctx: &mut Context<Self>) {
        let outbox = &mut self.deliveries.outbox;
        if let Some(alarm) = outbox.alarm.take() {
            ctx.cancel_future(alarm);
        }
        // The housekeeping tick also starts attempts, so only retries that are due sooner need an alarm.
        let is_sooner = |wait: &Duration| !wait.is_zero() && *wait < HOUSEKEEPING_EVERY;
        if let Some(wait) = outbox.next_retries().map(|at| at.since(now)).filter(is_sooner).min() {
            let alarm_context = Rc::clone(context);
            let alarm = ctx.run_later(wait, move |actor, ctx| {
                // During a leadership transfer, attempts start when the shard resumes.
                if actor.is_current_epoch(&alarm_context) && actor.deciding_context().is_some() {
                    actor.deliveries.outbox.alarm = None;
                    actor.start_attempts(&alarm_context, ctx);
                }
            });
            outbox.alarm = Some(alarm);
        }
    }
}
