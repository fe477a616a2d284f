//! A leadership transfer, as the shard sees it: it stops deciding for a moment, so that another node can take over without a call that
//! fails halfway.
//!
//! A split uses the same pause for its seal.
//!
//! New commands are answered `retry`, what is in flight comes to its end, and then whoever asked may transfer leadership. If it stays here
//! after all, the shard decides again in the same epoch. If not, this node may be the preferred successor: its standby takes the customers.

use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use tokio::sync::oneshot;

use crate::shard::ShardActor;

/// How long what is in flight may take to end. Then the shard decides again: callers wait for nothing so long.
const QUIET_WAIT: Duration = Duration::from_millis(500);

/// How often the shard looks whether it is quiet. Well below the pause that callers see.
const LOOK_EVERY: Duration = Duration::from_millis(1);

/// Stops deciding until `over` ends.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct PrepareTransfer {
    /// Told when nothing is in flight any more; dropped if that takes too long, or the shard does not lead.
    pub(crate) quiet: oneshot::Sender<()>,
    /// Ends when the transfer has ended, either way.
    pub(crate) over: oneshot::Receiver<()>,
}

/// The transfers of a shard, one after the other. A timer or an end of an earlier one does not disturb the next.
#[derive(Default)]
pub(super) struct Transfers {
    begun: u64,
    in_progress: bool,
}

impl Transfers {
    fn begin(&mut self) -> u64 {
        self.begun = self.begun + 1;
        self.in_progress = true;
        self.begun
    }

    /// Whether leadership is about to be transferred.
    pub(super) fn is_in_progress(&self) -> bool {
        self.in_progress
    }

    /// Whether that is still the transfer of this number.
    fn is_still(&self, number: u64) -> bool {
        self.in_progress && self.begun == number
    }
}

impl Handler<PrepareTransfer> for ShardActor {
    type Result = ();

    fn handle(&mut self, message: PrepareTransfer, ctx: &mut Context<Self>) {
        let PrepareTransfer { quiet, over } = message;
        let Some(context) = self.deciding().filter(|_| self.walk.is_none()) else { return };
        context.permit_none_ahead();
        let number = self.transfers.begin();
        self.refuse_waiting_calls();
        // No batch lingers any more.
        self.propose_batches(&context, ctx);
        self.wait_for_quiet(number, quiet, QUIET_WAIT, ctx);
        ctx.spawn(over.into_actor(self).map(move |_, actor, ctx| actor.decide_again(number, ctx)));
    }
}

impl ShardActor {
    fn wait_for_quiet(
        &mut self,
        number: u64,
        quiet: oneshot::Sender<()>,
        remaining: Duration,
        ctx: &mut Context<Self>,
    ) {
        if !self.transfers.is_still(number) {
            return;
        }
        if self.in_flight.len() == 0 && self.writer.is_quiet() {
            self.prepare_hand_off();
            // Whoever asked may have given up; then `over` has ended as well.
            let _ = quiet.send(());
            return;
        }
        if remaining.is_zero() {
            drop(quiet);
            self.decide_again(number, ctx);
            return;
        }
        ctx.run_later(LOOK_EVERY, move |actor, ctx| {
            actor.wait_for_quiet(number, quiet, remaining.saturating_sub(LOOK_EVERY), ctx);
        });
    }

    /// Has the standby await all active customers, should leadership come back, unless somebody else decides already.
    fn prepare_hand_off(&mut self) {
        let Some(context) = self.leading() else { return };
        self.customers.prepare_hand_off(context.epoch);
        // Only now: from here on the standby hears of all that somebody else decides.
        if self.ports.replica.gate().epoch != context.epoch {
            self.customers.cancel_hand_off();
        }
    }

    fn decide_again(&mut self, number: u64, ctx: &mut Context<Self>) {
        if !self.transfers.is_still(number) {
            return;
        }
        self.transfers.in_progress = false;
        if self.ports.replica.gate().is_sealed() {
            self.customers.cancel_hand_off();
            return self.leave_epoch("the shard was split", ctx);
        }
        // Leadership may have gone unheard as yet. If it stays, the standby awaits each customer until the next command for them.
        if let Some(context) = self.leading() {
            self.tell_outcomes(&context, ctx);
            self.make_progress(&context, ctx);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_remains_of_an_earlier_transfer_does_not_end_this_one() {
        let mut transfers = Transfers::default();
        let first = transfers.begin();
        transfers.in_progress = false;
        assert!(!transfers.is_still(first));
        let second = transfers.begin();
        assert!(!transfers.is_still(first) && transfers.is_still(second));
    }
}
