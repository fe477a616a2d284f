//! Delivery of the sends that customers have released: an admission, a permit, a rendering, one attempt; and again later if no provider
//! took it.
//!
//! ```text
//!  release ──▶ outbox ──▶ lanes ──▶ permits ──▶ attempt ──▶ settling ──▶ the send is over
//!                 ▲                                            │
//!                 └─────────────────── backoff ────────────────┘
//! ```
//!
//! Invariant: no attempt without a permit of the current epoch, committed before the attempt begins. What it came to is kept as
//! `settling.rs` says. If the node dies in between, the next epoch attempts again under the same send id.

mod admissions;
mod attempt;
mod backoff;
mod cohort;
mod inheritance;
mod lanes;
mod outbox;
mod permits;
mod rendering;
mod rest;
mod settling;

pub(super) use admissions::Admissions;
pub(crate) use inheritance::TellAttempts;
pub(super) use outbox::WaitingSend;
pub use rendering::rendering;
pub(crate) use rest::BeginRest;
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
use crate::shard::context::{Ahead, ShardContext};
use crate::shard::housekeeping::HOUSEKEEPING_EVERY;
use backoff::backoff;
use cohort::Cohort;
use inheritance::Inheritance;
use outbox::Outbox;

/// The sends that a shard has to deliver, and the attempts at them.
pub(super) struct Deliveries {
    pub(super) outbox: Outbox,
    /// Those of this node. They outlive the epoch.
    pub(super) attempts: ShardAttempts,
    /// Attempts of earlier leaders on other nodes.
    inheritance: Inheritance,
    /// How many want no attempt to begin for now.
    rests: usize,
    /// The lanes that wait in the line of a provider.
    in_line: BTreeSet<(QueueId, DeliveryRoute)>,
    cohort: Cohort,
}

impl Deliveries {
    /// No send, and no attempt.
    pub(super) fn new(config: &ActorsConfig) -> Self {
        let outbox = Outbox::new(config.queued_sends_max);
        Self {
            outbox,
            attempts: ShardAttempts::default(),
            inheritance: Inheritance::default(),
            rests: 0,
            in_line: BTreeSet::new(),
            cohort: Cohort::default(),
        }
    }
}

impl ShardActor {
    /// Reads sends that are on disk and not in memory, when there is room for them.
    pub(super) fn refill_outbox(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if !self.deliveries.inheritance.is_known() {
            return;
        }
        let Some(wanted) = self.deliveries.outbox.begin_reading() else { return };
        context.permit_none_ahead();
        let replica = Arc::clone(&self.ports.replica);
        let limit = self.config.queued_sends_max;
        let task = read_rows(replica, move |rows| records::queued(rows, &wanted, limit)).into_actor(self);
        let read_context = Rc::clone(context);
        ctx.spawn(task.map(move |rows, actor, ctx| {
            if !actor.leads_with(&read_context) {
                return;
            }
            match rows {
                Ok(Ok(rows)) => {
                    let Deliveries { outbox, attempts, .. } = &mut actor.deliveries;
                    outbox.take_rows(rows, read_context.machine_now(), |send| attempts.borrow().has(send));
                }
                Ok(Err(error)) => actor.end_epoch(&format!("the outbox could not be read: {error}"), ctx),
                Err(error) => actor.end_epoch(&format!("the outbox could not be read: {error}"), ctx),
            }
            if actor.leads_with(&read_context) {
                actor.make_progress(&read_context, ctx);
            }
        }));
    }

    /// Begins attempts at the sends that are ready, as far as the bound of each queue allows; most need a permit first.
    pub(super) fn start_attempts(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let now = context.machine_now();
        context.admits_first.set(self.walk.is_none());
        if self.walk.is_some() {
            self.deliveries.outbox.leave_lanes();
        }
        self.admit_lanes(context, ctx);
        for queue in self.deliveries.outbox.ready(now) {
            while self.free_attempts(&queue) > 0
                && let Some(mut waiting) = self.deliveries.outbox.next(&queue, now)
            {
                if !self.deliveries.attempts.borrow_mut().begin(waiting.send, queue.clone()) {
                    continue;
                }
                if let Some(permitted) = waiting.permit.take() {
                    self.attempt(context, waiting, permitted, None, ctx);
                } else {
                    self.ask_permit(context, waiting, ctx);
                }
            }
        }
        self.deliveries.cohort.close();
        if self.may_attempt() && self.walk.is_none() && !self.transfers.is_in_progress() {
            let except = self.deliveries.outbox.backed_up();
            context.permit_ahead(Ahead { in_flight_max: self.config.attempts_in_flight_max, except });
        } else {
            context.permit_none_ahead();
        }
        self.set_retry_alarm(context, now, ctx);
    }

    /// Whether any attempt may begin now.
    fn may_attempt(&self) -> bool {
        self.deliveries.rests == 0 && self.deliveries.inheritance.is_known() && !self.is_catching_up()
    }

    /// How many more attempts may begin now for that queue.
    fn free_attempts(&self, queue: &QueueId) -> usize {
        let attempts = self.deliveries.attempts.borrow();
        // While the shard walks, ends are held back; such an attempt makes room all the same.
        let in_flight = if self.walk.is_some() { attempts.count_without_untold(queue) } else { attempts.count(queue) };
        if self.may_attempt() { self.config.attempts_in_flight_max.saturating_sub(in_flight) } else { 0 }
    }

    /// Puts a send back into the outbox until its next attempt. `asked` is how long the provider wants it to wait.
    fn retry_later(&mut self, waiting: WaitingSend, asked: Option<Duration>) {
        let wait = backoff(&self.config, &waiting, asked);
        let now = self.ports.clock.machine_now();
        self.deliveries.outbox.retry_at(waiting, MachineTime(now.0 + wait));
    }

    fn set_retry_alarm(&mut self, context: &Rc<ShardContext>, now: MachineTime, ctx: &mut Context<Self>) {
        let outbox = &mut self.deliveries.outbox;
        if let Some(alarm) = outbox.alarm.take() {
            ctx.cancel_future(alarm);
        }
        // The housekeeping tick starts attempts as well; this only makes a retry that is due sooner punctual.
        let is_sooner = |wait: &Duration| !wait.is_zero() && *wait < HOUSEKEEPING_EVERY;
        if let Some(wait) = outbox.next_retries().map(|at| at.since(now)).filter(is_sooner).min() {
            let alarm_context = Rc::clone(context);
            let alarm = ctx.run_later(wait, move |actor, ctx| {
                // If leadership is about to be transferred and stays, attempts start then.
                if actor.leads_with(&alarm_context) && actor.deciding().is_some() {
                    actor.deliveries.outbox.alarm = None;
                    actor.start_attempts(&alarm_context, ctx);
                }
            });
            outbox.alarm = Some(alarm);
        }
    }
}
