//! Pauses delivery: no attempt begins, and those in flight finish. The shard's next leader then knows the outcome of
//! every message.

use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use tokio::sync::oneshot;

use super::settling::FinishedAttempt;
use crate::shard::ShardActor;

/// How often the shard checks for attempts in flight. It is short compared with an attempt.
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Stops new delivery attempts until `resume` resolves.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct PauseDelivery {
    /// Signalled when no attempt is in flight, and all outcomes that can be recorded are applied.
    pub(crate) settled: oneshot::Sender<()>,
    /// Resolves when attempts may begin again.
    pub(crate) resume: oneshot::Receiver<()>,
}

impl Handler<PauseDelivery> for ShardActor {
    type Result = ();

    fn handle(&mut self, PauseDelivery { settled, resume }: PauseDelivery, ctx: &mut Context<Self>) {
        self.deliveries.pauses += 1;
        if let Some(context) = self.leading_context() {
            context.forbid_early_permits();
        }
        self.wait_for_attempts(settled, ctx);
        ctx.spawn(resume.into_actor(self).map(|_, actor, ctx| {
            actor.deliveries.pauses -= 1;
            if let Some(context) = actor.deciding_context() {
                actor.make_progress(&context, ctx);
            }
        }));
    }
}

impl ShardActor {
    fn wait_for_attempts(&mut self, settled: oneshot::Sender<()>, ctx: &mut Context<Self>) {
        if settled.is_closed() {
            return;
        }
        let is_drained = {
            let attempts = self.deliveries.attempts.borrow();
            // Do not wait for outcomes that cannot be recorded, because this node does not lead or the customer is
            // unreadable.
            let is_unreportable = |end: &FinishedAttempt| self.leading_context().is_none() || end.is_stuck();
            self.deliveries.inherited.is_known() && attempts.all().all(|(_, end)| end.is_some_and(is_unreportable))
        };
        if is_drained {
            // The caller may have just given up.
            let _ = settled.send(());
            return;
        }
        ctx.run_later(POLL_INTERVAL, move |actor, ctx| actor.wait_for_attempts(settled, ctx));
    }
}
