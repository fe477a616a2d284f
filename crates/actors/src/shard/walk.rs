//! Stepping the test clock: the shard walks from one due instant to the next until `to`.
//!
//! At each instant: fire what is due; deliver what that released; apply the outcomes of each customer together, in order of
//! send id, when its attempts of that instant have ended; and again, until nothing is due or in flight. Batches carry the
//! instant. So decisions are the same on every run and any number of nodes.

use std::collections::BTreeSet;
use std::rc::Rc;

use actix::{Context, Handler, Message};
use baton_model::ids::SendId;
use jiff::Timestamp;
use tokio::sync::oneshot;

use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// Steps shard time to `to`, after everything that is due until then.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct AdvanceClock {
    pub(crate) to: Timestamp,
    /// Told whether the walk came to its end.
    pub(crate) done: oneshot::Sender<bool>,
}

/// A walk in progress.
pub(crate) struct Walk {
    to: Timestamp,
    done: oneshot::Sender<bool>,
}

impl Handler<AdvanceClock> for ShardActor {
    type Result = ();

    fn handle(&mut self, advance: AdvanceClock, ctx: &mut Context<Self>) {
        let AdvanceClock { to, done } = advance;
        if self.deciding().is_none() || self.walk.is_some() {
            // Whoever asked tries again; if they are gone, nobody does.
            let _ = done.send(false);
            return;
        }
        self.walk = Some(Walk { to, done });
        self.requests.retry_failed();
        self.continue_walk(ctx);
    }
}

impl ShardActor {
    /// Does the next thing of the walk, if nothing is in flight that it must wait for.
    pub(super) fn continue_walk(&mut self, ctx: &mut Context<Self>) {
        if self.walk.is_none() {
            return;
        }
        let Some(context) = self.leading() else {
            self.end_walk(false);
            return;
        };
        if let Some(catch_up) = self.catch_up() {
            // Nothing is due until the operator has finished. After that, the walk waits for the stored events.
            if let (None, Some(walk)) = (catch_up.finish, &self.walk) {
                context.advance_to(walk.to);
                self.end_walk(true);
            }
            return;
        }
        self.start_attempts(&context, ctx);
        self.start_requests(&context, ctx);
        if self.adoption.is_in_progress() || !self.requests.is_quiet() || !self.is_still() {
            return;
        }
        if self.apply_outcomes(&context, ctx) {
            return;
        }
        if self.deliveries.outbox.is_quiet() {
            self.walk_on(&context, ctx);
        }
    }

    /// Whether no command, batch or read is in flight. Attempts may be.
    fn is_still(&self) -> bool {
        let is_reading = self.deliveries.outbox.is_reading();
        self.in_flight.len() == 0 && self.writer.is_quiet() && self.timers.is_quiet() && !is_reading
    }

    /// Tells how attempts ended, when none is in flight or waits to be made again. Says whether there was anything to tell.
    fn apply_outcomes(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) -> bool {
        let ended: BTreeSet<SendId> = self.deliveries.attempts.borrow().untold().map(|(send, _)| send).collect();
        if ended.is_empty() || !self.deliveries.outbox.sends().all(|send| ended.contains(&send)) {
            return false;
        }
        self.tell_outcomes(context, ctx);
        true
    }

    /// Goes to the next due instant, or to the end.
    fn walk_on(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        let Some(to) = self.walk.as_ref().map(|walk| walk.to) else { return };
        let holds_all = self.timers.near.horizon().is_past(to);
        match self.timers.near.earliest().filter(|due| *due <= to) {
            Some(due) => {
                context.advance_to(due);
                self.wake_due(context, ctx);
            }
            None if !holds_all => self.read_timers_until(context, to, ctx),
            None => {
                context.advance_to(to);
                self.end_walk(true);
            }
        }
    }

    /// Ends the walk and says whether it came to its end.
    pub(super) fn end_walk(&mut self, arrived: bool) {
        if let Some(walk) = self.walk.take() {
            let _ = walk.done.send(arrived);
        }
    }
}
