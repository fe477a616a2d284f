//! Takes over the delivery attempts of earlier leaders.
//!
//! A node can lose leadership while it waits for a provider, and only that node gets the response. So at the start of
//! an epoch (a leader's activation of the shard), the leader queries the other replicas for attempts whose outcome is
//! not committed. It attempts no send (outbound message) before it has their responses.
//!
//! A node that does not respond is presumed dead, and its sends are attempted again. Remote attempts are counted under
//! [`QueueId::Unnamed`], so they use no capacity of a channel's queue.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_customer::{AttemptId, ProviderReply};
use baton_model::ids::{Epoch, SendId};
use baton_model::queue::QueueId;
use baton_ports::attempts::{RemoteAttempts, UnsettledAttempt, UnsettledOutcome};
use baton_ports::clock::MachineTime;
use baton_storage::records;
use tokio::sync::oneshot;

use super::outbox::WaitingSend;
use super::settling::FinishedAttempt;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// How often the other replicas are polled while they have attempts in flight, or one has not responded.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A replica that does not respond for this long is presumed dead. The shard sends no message meanwhile.
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(1);

/// How long the shard still waits for a remote attempt after its node has stopped responding.
const UNREACHABLE_ATTEMPT_WAIT_MAX: Duration = Duration::from_secs(15);

/// The leader's knowledge of attempts that other nodes began in earlier epochs.
#[derive(Default)]
pub(super) struct InheritedAttempts {
    /// Whether responses to the first query are still missing. No send is attempted meanwhile.
    is_unknown: bool,
    /// The sends that another node is attempting, each with the time of its last report.
    elsewhere: BTreeMap<SendId, MachineTime>,
    /// The sends whose outcome this node has taken over from another.
    adopted: BTreeSet<SendId>,
}

impl InheritedAttempts {
    /// Returns whether the first query of the other replicas has completed.
    pub(super) fn is_known(&self) -> bool {
        !self.is_unknown
    }

    /// Returns whether another node is attempting the send.
    pub(super) fn is_attempted_elsewhere(&self, send: SendId) -> bool {
        self.elsewhere.contains_key(&send)
    }
}

/// Requests this node's attempts whose outcome is not committed, on behalf of the leader of `epoch`.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct ListUnsettledAttempts {
    pub(crate) epoch: Epoch,
    pub(crate) done: oneshot::Sender<Vec<UnsettledAttempt>>,
}

impl Handler<ListUnsettledAttempts> for ShardActor {
    type Result = ();

    fn handle(&mut self, ListUnsettledAttempts { epoch, done }: ListUnsettledAttempts, ctx: &mut Context<Self>) {
        if self.leading_context().is_some_and(|context| context.epoch < epoch) {
            // Otherwise another attempt could begin here after the response.
            self.abort_epoch("a newer epoch was opened", ctx);
        }
        let unsettled = |(send, end): (SendId, Option<&FinishedAttempt>)| UnsettledAttempt {
            send,
            end: end.map(|end| UnsettledOutcome {
                customer: end.waiting.customer.clone(),
                epoch: end.attempt.epoch,
                number: end.attempt.number,
                failed: end.attempt.failed,
                outcome: records::encode_outcome(&end.outcome),
                provider: end.provider_reply.provider.clone(),
                response: end.provider_reply.response.clone(),
                extra_parts: end.provider_reply.extra_parts,
            }),
        };
        // If the caller has given up, it polls again.
        let _ = done.send(self.deliveries.attempts.borrow().all().map(unsettled).collect());
    }
}

impl ShardActor {
    /// Queries the other replicas for their attempts, and then starts to deliver the outbox.
    pub(in crate::shard) fn inherit_attempts(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.deliveries.inherited.is_unknown = true;
        self.poll_remote_attempts(context, context.machine_now(), ctx);
    }

    /// Forgets the remote attempts at the end of an epoch. The next epoch queries them again.
    pub(in crate::shard) fn clear_inherited_attempts(&mut self) {
        for send in std::mem::take(&mut self.deliveries.inherited).elsewhere.into_keys() {
            self.deliveries.attempts.borrow_mut().cancel(send);
        }
    }

    fn poll_remote_attempts(&mut self, context: &Rc<ShardContext>, since: MachineTime, ctx: &mut Context<Self>) {
        let unsettled =
            self.ports.runtime.spawn(self.ports.other_replicas.unsettled_attempts(context.epoch)).into_actor(self);
        let polled_in = Rc::clone(context);
        ctx.spawn(unsettled.map(move |unsettled, actor, ctx| {
            if !actor.is_current_epoch(&polled_in) {
                return;
            }
            let unsettled = unsettled.unwrap_or_default();
            let waited = polled_in.machine_now().since(since);
            if unsettled.is_complete || actor.deliveries.inherited.is_known() || waited >= RESPONSE_WAIT_MAX {
                actor.merge_remote_attempts(&polled_in, unsettled, ctx);
            }
            if !actor.deliveries.inherited.is_known() || !actor.deliveries.inherited.elsewhere.is_empty() {
                ctx.run_later(POLL_INTERVAL, move |actor, ctx| {
                    if actor.is_current_epoch(&polled_in) {
                        actor.poll_remote_attempts(&polled_in, since, ctx);
                    }
                });
            }
        }));
    }

    /// Processes the replicas' responses: waits for their attempts in flight, and takes over the outcomes of finished
    /// ones.
    fn merge_remote_attempts(
        &mut self,
        context: &Rc<ShardContext>,
        unsettled: RemoteAttempts,
        ctx: &mut Context<Self>,
    ) {
        let RemoteAttempts { attempts, is_complete } = unsettled;
        let now = context.machine_now();
        let in_flight =
            attempts.iter().filter(|unsettled| unsettled.end.is_none()).map(|unsettled| (unsettled.send, now));
        let before = std::mem::replace(&mut self.deliveries.inherited.elsewhere, in_flight.collect());
        for send in self.deliveries.inherited.elsewhere.keys() {
            // This fails if an earlier attempt's outcome is pending here. That outcome is reported first.
            let _ = self.deliveries.attempts.borrow_mut().begin(*send, QueueId::Unnamed);
        }
        let finished = self.best_finished_attempts(attempts, now);
        let is_over = |(send, _): &(SendId, MachineTime)| !self.deliveries.inherited.is_attempted_elsewhere(*send);
        let (ended, gone): (BTreeMap<_, _>, BTreeMap<_, _>) =
            before.into_iter().filter(is_over).partition(|(send, _)| finished.contains_key(send));
        for (send, reported_at) in gone {
            if !is_complete && now.since(reported_at) < UNREACHABLE_ATTEMPT_WAIT_MAX {
                // The node that reported this attempt may be the one that did not respond, so keep waiting.
                self.deliveries.inherited.elsewhere.insert(send, reported_at);
            } else {
                self.deliveries.attempts.borrow_mut().cancel(send);
                self.deliveries.outbox.forget(send, true);
            }
        }
        self.deliveries.inherited.is_unknown = false;
        for (send, end) in finished {
            if !self.deliveries.inherited.adopted.contains(&send)
                && (ended.contains_key(&send) || self.supersedes_local_attempt(send, &end))
            {
                self.deliveries.inherited.adopted.insert(send);
                self.settle_attempt(end, ctx);
            }
        }
        self.report_outcomes(context, ctx);
        self.refill_outbox(context, ctx);
    }

    /// Returns whether this node has no attempt of the send, in which case it registers one, or only an unreported
    /// outcome that ranks below `end`.
    fn supersedes_local_attempt(&self, send: SendId, end: &FinishedAttempt) -> bool {
        let mut attempts = self.deliveries.attempts.borrow_mut();
        attempts.begin(send, QueueId::Unnamed)
            || attempts.unreported().any(|(known, own)| known == send && own.rank() < end.rank())
    }

    /// Returns the highest-ranking outcome of each send that no other node is still attempting. Several nodes may
    /// report the same send.
    fn best_finished_attempts(
        &self,
        attempts: Vec<UnsettledAttempt>,
        now: MachineTime,
    ) -> BTreeMap<SendId, FinishedAttempt> {
        let mut best = BTreeMap::<SendId, FinishedAttempt>::new();
        for UnsettledAttempt { send, end } in attempts {
            let Some(end) = end.filter(|_| !self.deliveries.inherited.is_attempted_elsewhere(send)) else { continue };
            let UnsettledOutcome { customer, epoch, number, failed, outcome, provider, response, extra_parts } = end;
            match records::decode_outcome(&outcome) {
                Ok(outcome) => {
                    let waiting = WaitingSend::new(send, customer, now);
                    let provider_reply = ProviderReply { provider, response, extra_parts };
                    let end = FinishedAttempt::new(
                        AttemptId { epoch, number, failed },
                        outcome,
                        provider_reply,
                        waiting,
                        None,
                    );
                    if best.get(&send).is_none_or(|known| known.rank() < end.rank()) {
                        best.insert(send, end);
                    }
                }
                // The outcome is lost, so the send is attempted again.
                Err(error) => {
                    tracing::error!(
                        shard = %self.shard,
                        %send,
                        %error,
                        "the outcome of a delivery attempt could not be read"
                    );
                }
            }
        }
        best
    }
}
