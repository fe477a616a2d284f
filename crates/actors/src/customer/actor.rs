//! The actix actor of a customer. It runs while a command waits for the disk or for another time slice, and keeps later
//! commands in order.
//!
//! It stops when its mailbox is empty. A task and a mailbox take 800 bytes, and waking them costs more than a simple
//! decision.

use std::rc::Rc;

use actix::{Actor, ActorContext, ActorFutureExt, AsyncContext, Context, Handler, WrapFuture};

use super::{ActiveCustomer, DecideCommand, DelayedCommand};
use crate::shard::dead_letter::UndecidedCause;

/// More than the highest `actors.customer_queue_max`, which [`ActiveCustomer::admit`] enforces. It reserves no memory.
const MAILBOX_CAPACITY: usize = 1 << 17;

/// Decides a customer's queued commands in order, while one of them has to wait.
pub(super) struct CustomerActor(Rc<ActiveCustomer>);

impl ActiveCustomer {
    /// Decides an admitted command inline, or queues it behind the commands that are waiting.
    pub(crate) fn run(self: Rc<Self>, decide: DecideCommand) {
        let mut mailbox = self.mailbox.borrow_mut();
        if let Some((address, queued)) = &mut *mailbox {
            match address.try_send(decide) {
                Ok(()) => *queued += 1,
                // The actor has panicked. The shard loads the customer again.
                Err(error) => self.return_undecided(error.into_inner().number, UndecidedCause::NotDecided),
            }
        } else if let Some(wait) = self.step(decide) {
            let address = CustomerActor::create(|ctx| {
                ctx.set_mailbox_capacity(MAILBOX_CAPACITY);
                let actor = CustomerActor(Rc::clone(&self));
                actor.wait(wait, ctx);
                actor
            });
            *mailbox = Some((address, 1));
        }
    }
}

impl CustomerActor {
    /// Blocks the mailbox until the delayed command has been tried again.
    fn wait(&self, wait: DelayedCommand, ctx: &mut Context<Self>) {
        ctx.wait(wait.into_actor(self).map(|decide, actor, ctx| actor.handle(decide, ctx)));
    }
}

impl Actor for CustomerActor {
    type Context = Context<Self>;
}

impl Handler<DecideCommand> for CustomerActor {
    type Result = ();

    fn handle(&mut self, decide: DecideCommand, ctx: &mut Context<Self>) {
        if let Some(wait) = self.0.step(decide) {
            return self.wait(wait, ctx);
        }
        match &mut *self.0.mailbox.borrow_mut() {
            Some((_, queued)) if *queued > 1 => *queued -= 1,
            mailbox => {
                *mailbox = None;
                ctx.stop();
            }
        }
    }
}
