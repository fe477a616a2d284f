//! Sends that wait for a provider. They wait in memory, in a lane for each route, and nothing is written until one is admitted.

use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_model::ids::SendId;
use baton_model::queue::{DeliveryRoute, QueueId};
use baton_ports::courier::Admission;

use super::admissions::Admitted;
use crate::ports::Waiting;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// How long a lane keeps its place in a provider's line. Only a very low rate or a long `Retry-After` takes longer; then it asks again.
const PATIENCE: Duration = Duration::from_hours(2);

/// How often a lane asks while its providers are paused or not configured.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);

/// An admission for the first send of a lane.
type Successor = (QueueId, DeliveryRoute, Box<dyn Admission>);

impl ShardActor {
    /// Asks for permits for the sends that a provider has room for, and has the other lanes wait for room.
    pub(super) fn admit_lanes(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        for (queue, route) in self.deliveries.outbox.lanes_except(&self.deliveries.in_line) {
            while self.wanted(&queue, &route) > 0 {
                let Some(admission) = self.ports.courier.try_admit(&route) else {
                    self.join_line(queue, route, ctx);
                    break;
                };
                self.use_admission(context, (&queue, &route), admission, ctx);
            }
        }
    }

    /// Passes the slot of an at-most-once send on, now that its outcome is in the chain. No log then has the next permit without that
    /// outcome, so one commit serves both, and no more sends are in doubt than there are slots.
    pub(in crate::shard) fn pass_on_spent(
        &mut self,
        context: &Rc<ShardContext>,
        send: SendId,
        ctx: &mut Context<Self>,
    ) {
        let next = context.admissions.with_spent(send, |spent| self.successor(spent));
        self.use_successor(context, next, ctx);
    }

    /// Passes the slot of a send whose request has ended to the next in its lane.
    pub(super) fn pass_on(&mut self, context: &Rc<ShardContext>, admitted: &Admitted, ctx: &mut Context<Self>) {
        self.use_successor(context, self.successor(admitted), ctx);
    }

    fn successor(&self, Admitted { route, admission, .. }: &Admitted) -> Option<Successor> {
        let queue = QueueId::Named(route.category, route.channel.clone());
        let is_wanted = self.walk.is_none() && self.deciding().is_some() && self.wanted(&queue, route) > 0;
        Some((queue, route.clone(), is_wanted.then(|| admission.successor(route))??))
    }

    fn use_successor(&mut self, context: &Rc<ShardContext>, next: Option<Successor>, ctx: &mut Context<Self>) {
        if let Some((queue, route, admission)) = next.filter(|_| self.leads_with(context)) {
            self.use_admission(context, (&queue, &route), admission, ctx);
        }
    }

    /// What waits for providers, for health and metrics.
    pub(in crate::shard) fn waiting_sends(&self) -> Vec<Waiting> {
        let now = self.ports.clock.machine_now();
        self.deliveries.outbox.waiting(now, |route| self.ports.courier.obstacle(route))
    }

    /// How many sends of a lane could begin an attempt now.
    fn wanted(&self, queue: &QueueId, route: &DeliveryRoute) -> usize {
        self.deliveries.outbox.lane_len(queue, route).min(self.free_attempts(queue))
    }

    fn join_line(&mut self, queue: QueueId, route: DeliveryRoute, ctx: &mut Context<Self>) {
        let admit = self.ports.courier.admit(route.clone(), self.wanted(&queue, &route), PATIENCE);
        let admitted = async move {
            let admissions = admit.await;
            if admissions.is_empty() {
                tokio::time::sleep(ASK_AGAIN_AFTER).await;
            }
            admissions
        };
        let lane = (queue, route);
        self.deliveries.in_line.insert(lane.clone());
        ctx.spawn(admitted.into_actor(self).map(move |admissions, actor, ctx| {
            actor.deliveries.in_line.remove(&lane);
            // Of whatever epoch: an admission belongs to none. What is not needed any more is dropped.
            let Some(context) = actor.deciding() else { return };
            for admission in admissions {
                if actor.wanted(&lane.0, &lane.1) > 0 {
                    actor.use_admission(&context, (&lane.0, &lane.1), admission, ctx);
                }
            }
            actor.make_progress(&context, ctx);
        }));
    }

    /// Gives an admission to the first send of a lane, and asks for its permit.
    fn use_admission(
        &mut self,
        context: &Rc<ShardContext>,
        (queue, route): (&QueueId, &DeliveryRoute),
        admission: Box<dyn Admission>,
        ctx: &mut Context<Self>,
    ) {
        let Some(waiting) = self.deliveries.outbox.next_in_lane(queue, route) else { return };
        if !self.deliveries.attempts.borrow_mut().begin(waiting.send, queue.clone()) {
            return;
        }
        context
            .admissions
            .grant(waiting.send, Admitted { route: route.clone(), admission, decided_at: context.machine_now() });
        self.ask_permit(context, waiting, ctx);
    }
}
