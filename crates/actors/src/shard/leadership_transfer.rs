//! Pauses a shard for a leadership transfer, so that another node can take over without any call failing halfway. A
//! shard split uses the same pause to close the old shard to writes.
//!
//! New commands get `retry`, and those in flight finish. The caller may then transfer leadership. If this node still
//! leads afterwards, the shard resumes without a new activation. Otherwise the node may be next in line to lead, and
//! hands its customers off to its warm standby, the cache that it keeps as a follower.

use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use tokio::sync::oneshot;

use crate::shard::ShardActor;

/// How long the work in flight may take to finish. After that the shard resumes, so that clients are not blocked any
/// longer.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(500);

/// How often the shard checks whether it has drained. It is well below the pause that clients see.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// Stops accepting commands until `resume` resolves.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct PrepareTransfer {
    /// Signalled when nothing is in flight. Dropped if that takes too long, or this node does not lead.
    pub(crate) drained: oneshot::Sender<()>,
    /// Resolves when the transfer has succeeded or failed.
    pub(crate) resume: oneshot::Receiver<()>,
}

/// Numbers a shard's transfers, so that a late callback of one cannot affect the next.
#[derive(Default)]
pub(super) struct LeadershipTransfers {
    begun: u64,
    in_progress: bool,
}

impl LeadershipTransfers {
    fn begin(&mut self) -> u64 {
        self.begun += 1;
        self.in_progress = true;
        self.begun
    }

    /// Returns whether the shard is paused for a transfer.
    pub(super) fn is_in_progress(&self) -> bool {
        self.in_progress
    }

    /// Returns whether transfer `number` is still in progress.
    fn is_current(&self, number: u64) -> bool {
        self.in_progress && self.begun == number
    }
}

impl Handler<PrepareTransfer> for ShardActor {
    type Result = ();

    fn handle(&mut self, message: PrepareTransfer, ctx: &mut Context<Self>) {
        let PrepareTransfer { drained, resume } = message;
        let Some(context) = self.deciding_context().filter(|_| self.clock_step.is_none()) else { return };
        context.forbid_early_permits();
        let number = self.transfers.begin();
        self.refuse_waiting_calls();
        // Propose any batch that was waiting for more decisions.
        self.propose_batches(&context, ctx);
        self.wait_until_drained(number, drained, DRAIN_TIMEOUT, ctx);
        ctx.spawn(resume.into_actor(self).map(move |_, actor, ctx| actor.resume_deciding(number, ctx)));
    }
}

impl ShardActor {
    fn wait_until_drained(
        &mut self,
        number: u64,
        drained: oneshot::Sender<()>,
        remaining: Duration,
        ctx: &mut Context<Self>,
    ) {
        if !self.transfers.is_current(number) {
            return;
        }
        if self.in_flight.len() == 0 && self.writer.is_idle() {
            self.prepare_hand_off();
            // If the caller has given up, `resume` has resolved too.
            let _ = drained.send(());
            return;
        }
        if remaining.is_zero() {
            drop(drained);
            self.resume_deciding(number, ctx);
            return;
        }
        ctx.run_later(POLL_INTERVAL, move |actor, ctx| {
            actor.wait_until_drained(number, drained, remaining.saturating_sub(POLL_INTERVAL), ctx);
        });
    }

    /// Makes the standby expect all active customers, in case leadership returns, unless another leader is already
    /// active.
    fn prepare_hand_off(&mut self) {
        let Some(context) = self.leading_context() else { return };
        self.customers.prepare_hand_off(context.epoch);
        // Check only now, because from here on the standby sees every row that another leader writes.
        if self.ports.replica.gate().epoch != context.epoch {
            self.customers.cancel_hand_off();
        }
    }

    fn resume_deciding(&mut self, number: u64, ctx: &mut Context<Self>) {
        if !self.transfers.is_current(number) {
            return;
        }
        self.transfers.in_progress = false;
        if self.ports.replica.gate().is_sealed() {
            self.customers.cancel_hand_off();
            return self.leave_epoch("the shard was split", ctx);
        }
        // Keep the hand-off prepared, because leadership may have moved without this actor knowing yet. If it stays,
        // each customer's next command cancels their hand-off.
        if let Some(context) = self.leading_context() {
            self.report_outcomes(&context, ctx);
            self.make_progress(&context, ctx);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_latest_transfer_is_current() {
        let mut transfers = LeadershipTransfers::default();
        let first = transfers.begin();
        transfers.in_progress = false;
        assert!(!transfers.is_current(first));
        let second = transfers.begin();
        assert!(!transfers.is_current(first) && transfers.is_current(second));
    }
}
