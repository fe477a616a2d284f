//! Gets provider capacity for waiting sends (outbound messages).
//!
//! Sends with the same route to providers wait in memory, in a *lane*. Nothing is written until a send gets an
//! *admission*, a slot at a provider. The shard then requests its *permit*, the customer's decision that allows one
//! attempt.

use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_model::ids::SendId;
use baton_model::queue::{DeliveryRoute, QueueId};
use baton_ports::clock::MachineTime;
use baton_ports::courier::ProviderAdmission;

use super::admissions::AdmittedSend;
use crate::ports::WaitingSendGroup;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// How long a lane waits for an admission before it requests one again. Only a very low rate limit or a long
/// `Retry-After` takes longer.
const ADMISSION_WAIT_MAX: Duration = Duration::from_hours(2);

/// How often a lane requests an admission while its providers are paused or not configured.
const RETRY_AFTER: Duration = Duration::from_millis(250);

/// A lane, and the slot that a finished attempt passes on to its first send.
type Successor = (QueueId, DeliveryRoute, Box<dyn ProviderAdmission>);

impl ShardActor {
    /// Requests permits for the sends that a provider admits immediately, and makes the other lanes wait for admission.
    pub(super) fn admit_lanes(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        for (queue, route) in self.deliveries.outbox.lanes_except(&self.deliveries.awaiting_admission) {
            while self.startable_sends(&queue, &route) > 0 {
                let Some(admission) = self.ports.courier.try_admit(&route) else {
                    self.await_admission(queue, route, ctx);
                    break;
                };
                self.use_admission(context, &queue, &route, admission, ctx);
            }
        }
    }

    /// Passes on the slot of an at-most-once send, once its outcome is queued for the log. Such a send keeps its slot
    /// until then, because it cannot be repeated if a crash loses its outcome. The next permit follows that outcome in
    /// the log, so both can share a commit, and a crash still leaves no more unknown outcomes than there are slots.
    pub(in crate::shard) fn pass_on_spent_slot(
        &mut self,
        context: &Rc<ShardContext>,
        send: SendId,
        ctx: &mut Context<Self>,
    ) {
        let next = context.admissions.with_spent(send, |spent| self.successor(spent));
        self.use_successor(context, next, ctx);
    }

    /// Passes the slot of a send whose request has ended to the next in its lane.
    pub(super) fn pass_on_slot(
        &mut self,
        context: &Rc<ShardContext>,
        admitted: &AdmittedSend,
        ctx: &mut Context<Self>,
    ) {
        self.use_successor(context, self.successor(admitted), ctx);
    }

    fn successor(&self, AdmittedSend { route, admission, .. }: &AdmittedSend) -> Option<Successor> {
        let queue = QueueId::Named(route.category, route.channel.clone());
        let is_wanted =
            self.clock_step.is_none() && self.deciding_context().is_some() && self.startable_sends(&queue, route) > 0;
        Some((queue, route.clone(), is_wanted.then(|| admission.admit_next(route))??))
    }

    fn use_successor(&mut self, context: &Rc<ShardContext>, next: Option<Successor>, ctx: &mut Context<Self>) {
        if let Some((queue, route, admission)) = next.filter(|_| self.is_current_epoch(context)) {
            self.use_admission(context, &queue, &route, admission, ctx);
        }
    }

    /// Returns the sends that wait for providers, for health checks and metrics.
    pub(in crate::shard) fn waiting_sends(&self) -> Vec<WaitingSendGroup> {
        let now = self.ports.clock.machine_now();
        self.deliveries.outbox.waiting_groups(now, |route| self.ports.courier.blocker(route))
    }

    /// Returns since when a queue has had sends that could leave, without any of them leaving.
    ///
    /// Waiting for a provider is no stall. Its rate limit is deliberate, its failures are reported separately, and if
    /// its requests hang, the sends that occupy its slots stall.
    pub(in crate::shard) fn observe_outbox(&mut self, is_running: bool, now: MachineTime) -> Option<MachineTime> {
        let may_attempt = self.may_attempt();
        let waits_for_provider =
            |route: &DeliveryRoute| may_attempt && self.ports.courier.blocker(route).provider.is_some();
        self.deliveries.outbox.observe_stalls(is_running, now, waits_for_provider)
    }

    /// Returns how many sends of a lane could begin an attempt now.
    fn startable_sends(&self, queue: &QueueId, route: &DeliveryRoute) -> usize {
        self.deliveries.outbox.lane_len(queue, route).min(self.free_attempts(queue))
    }

    fn await_admission(&mut self, queue: QueueId, route: DeliveryRoute, ctx: &mut Context<Self>) {
        let admit = self.ports.courier.admit(route.clone(), self.startable_sends(&queue, &route), ADMISSION_WAIT_MAX);
        let admitted = async move {
            let admissions = admit.await;
            if admissions.is_empty() {
                tokio::time::sleep(RETRY_AFTER).await;
            }
            admissions
        };
        let lane = (queue, route);
        self.deliveries.awaiting_admission.insert(lane.clone());
        ctx.spawn(admitted.into_actor(self).map(move |admissions, actor, ctx| {
            actor.deliveries.awaiting_admission.remove(&lane);
            // Admissions stay valid even if the shard was activated again meanwhile. Surplus ones are dropped.
            let Some(context) = actor.deciding_context() else { return };
            let (queue, route) = &lane;
            for admission in admissions {
                if actor.startable_sends(queue, route) > 0 {
                    actor.use_admission(&context, queue, route, admission, ctx);
                }
            }
            actor.make_progress(&context, ctx);
        }));
    }

    /// Gives an admission to the first send of a lane, and requests its permit.
    fn use_admission(
        &mut self,
        context: &Rc<ShardContext>,
        queue: &QueueId,
        route: &DeliveryRoute,
        admission: Box<dyn ProviderAdmission>,
        ctx: &mut Context<Self>,
    ) {
        let Some(waiting) = self.deliveries.outbox.pop_from_lane(queue, route, context.machine_now()) else { return };
        if !self.deliveries.attempts.borrow_mut().begin(waiting.send, queue.clone()) {
            return;
        }
        context
            .admissions
            .grant(waiting.send, AdmittedSend { route: route.clone(), admission, decided_at: context.machine_now() });
        self.request_permit(context, waiting, ctx);
    }
}
