//! Attempts of earlier leaders. Leadership may be lost while a provider takes its time, and the answer comes to the node that asked. So
//! whoever begins to decide asks the others for it, and attempts nothing that may have gone out before it knows.
//!
//! A node that does not answer has died, as far as anybody can tell: what it attempted is attempted again. Attempts of other nodes take no
//! room in a named queue.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, Handler, Message, WrapFuture};
use baton_customer::{Asked, Attempt};
use baton_model::ids::{Epoch, SendId};
use baton_model::queue::QueueId;
use baton_ports::attempts::{HeldAttempt, HeldElsewhere, HeldEnd};
use baton_ports::clock::MachineTime;
use baton_storage::records;
use tokio::sync::oneshot;

use super::outbox::WaitingSend;
use super::settling::AttemptEnd;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// How often the others are asked while attempts of theirs are in flight, or somebody is silent.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(200);

/// Who is silent for so long has died. Meanwhile no message of the shard goes out.
const SILENCE_MAX: Duration = Duration::from_secs(1);

/// An attempt is waited for as long as its node reports it in flight, and for so long after that node has fallen silent.
const SILENT_ATTEMPT_MAX: Duration = Duration::from_secs(15);

/// What an epoch has to do with attempts of earlier ones on other nodes.
#[derive(Default)]
pub(super) struct Inheritance {
    /// The others were asked for the first time, and not all have answered: until then no send is attempted.
    is_unknown: bool,
    /// Sends that another node attempts, and when it last said so.
    elsewhere: BTreeMap<SendId, MachineTime>,
    /// Sends of which an end was taken over.
    taken: BTreeSet<SendId>,
}

impl Inheritance {
    /// Whether it is known which sends others have attempted.
    pub(super) fn is_known(&self) -> bool {
        !self.is_unknown
    }

    /// Whether another node attempts the send.
    pub(super) fn is_attempted_elsewhere(&self, send: SendId) -> bool {
        self.elsewhere.contains_key(&send)
    }
}

/// Asks for the attempts of this node, for somebody who decides in that epoch.
#[derive(Message)]
#[rtype(result = "()")]
pub(crate) struct TellAttempts {
    pub(crate) epoch: Epoch,
    pub(crate) done: oneshot::Sender<Vec<HeldAttempt>>,
}

impl Handler<TellAttempts> for ShardActor {
    type Result = ();

    fn handle(&mut self, TellAttempts { epoch, done }: TellAttempts, ctx: &mut Context<Self>) {
        if self.leading().is_some_and(|context| context.epoch < epoch) {
            // Else another attempt could begin after the answer.
            self.end_epoch("a newer epoch was opened", ctx);
        }
        let held = |(send, end): (SendId, Option<&AttemptEnd>)| HeldAttempt {
            send,
            end: end.map(|end| HeldEnd {
                customer: end.waiting.customer.clone(),
                epoch: end.attempt.epoch,
                number: end.attempt.number,
                failed: end.attempt.failed,
                outcome: records::outcome(&end.outcome),
                provider: end.asked.provider.clone(),
                answer: end.asked.answer.clone(),
            }),
        };
        // Whoever asked may have given up; then they ask again.
        let _ = done.send(self.deliveries.attempts.borrow().all().map(held).collect());
    }
}

impl ShardActor {
    /// Asks the others for their attempts, and then attempts what is in the outbox.
    pub(in crate::shard) fn inherit_attempts(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        self.deliveries.inheritance.is_unknown = true;
        self.ask_for_attempts(context, context.machine_now(), ctx);
    }

    /// The epoch is over: whoever opens the next one asks anew.
    pub(in crate::shard) fn end_inheritance(&mut self) {
        for send in std::mem::take(&mut self.deliveries.inheritance).elsewhere.into_keys() {
            self.deliveries.attempts.borrow_mut().give_up(send);
        }
    }

    fn ask_for_attempts(&mut self, context: &Rc<ShardContext>, since: MachineTime, ctx: &mut Context<Self>) {
        let held = self.ports.runtime.spawn(self.ports.others.held_attempts(context.epoch)).into_actor(self);
        let asked_in = Rc::clone(context);
        ctx.spawn(held.map(move |held, actor, ctx| {
            if !actor.leads_with(&asked_in) {
                return;
            }
            let held = held.unwrap_or_default();
            let waited = asked_in.machine_now().since(since);
            if held.is_all || actor.deliveries.inheritance.is_known() || waited >= SILENCE_MAX {
                actor.take_held(&asked_in, held, ctx);
            }
            if !actor.deliveries.inheritance.is_known() || !actor.deliveries.inheritance.elsewhere.is_empty() {
                ctx.run_later(ASK_AGAIN_AFTER, move |actor, ctx| {
                    if actor.leads_with(&asked_in) {
                        actor.ask_for_attempts(&asked_in, since, ctx);
                    }
                });
            }
        }));
    }

    /// Takes what the others said. Attempts that are in flight are waited for.
    fn take_held(&mut self, context: &Rc<ShardContext>, held: HeldElsewhere, ctx: &mut Context<Self>) {
        let HeldElsewhere { attempts, is_all } = held;
        let now = context.machine_now();
        let in_flight = attempts.iter().filter(|held| held.end.is_none()).map(|held| (held.send, now));
        let before = std::mem::replace(&mut self.deliveries.inheritance.elsewhere, in_flight.collect());
        for send in self.deliveries.inheritance.elsewhere.keys() {
            // Where there is an end of an earlier attempt, that is told first.
            let _ = self.deliveries.attempts.borrow_mut().begin(*send, QueueId::Unnamed);
        }
        let ends = self.newest_ends(attempts, now);
        let is_over = |(send, _): &(SendId, MachineTime)| !self.deliveries.inheritance.is_attempted_elsewhere(*send);
        let (ended, gone): (BTreeMap<_, _>, BTreeMap<_, _>) =
            before.into_iter().filter(is_over).partition(|(send, _)| ends.contains_key(send));
        for (send, reported_at) in gone {
            if !is_all && now.since(reported_at) < SILENT_ATTEMPT_MAX {
                // Somebody is silent who spoke of it before.
                self.deliveries.inheritance.elsewhere.insert(send, reported_at);
            } else {
                self.deliveries.attempts.borrow_mut().give_up(send);
                self.deliveries.outbox.forget(send, true);
            }
        }
        self.deliveries.inheritance.is_unknown = false;
        for (send, end) in ends {
            if !self.deliveries.inheritance.taken.contains(&send)
                && (ended.contains_key(&send) || self.is_newest_end(send, &end))
            {
                self.deliveries.inheritance.taken.insert(send);
                self.keep_outcome(end, ctx);
            }
        }
        self.tell_outcomes(context, ctx);
        self.refill_outbox(context, ctx);
    }

    /// Whether this node has made no attempt at the send, or only earlier ones.
    fn is_newest_end(&self, send: SendId, end: &AttemptEnd) -> bool {
        let mut attempts = self.deliveries.attempts.borrow_mut();
        attempts.begin(send, QueueId::Unnamed)
            || attempts.untold().any(|(known, own)| known == send && own.rank() < end.rank())
    }

    /// How the attempts ended that nobody makes again by now. Several nodes may know an end of one send.
    fn newest_ends(&self, attempts: Vec<HeldAttempt>, now: MachineTime) -> BTreeMap<SendId, AttemptEnd> {
        let mut newest = BTreeMap::<SendId, AttemptEnd>::new();
        for HeldAttempt { send, end } in attempts {
            let Some(end) = end.filter(|_| !self.deliveries.inheritance.is_attempted_elsewhere(send)) else { continue };
            let HeldEnd { customer, epoch, number, failed, outcome, provider, answer } = end;
            match records::read_outcome(&outcome) {
                Ok(outcome) => {
                    let waiting = WaitingSend::new(send, customer, now);
                    let asked = Asked { provider, answer, extra_parts: 0 };
                    let end = AttemptEnd::new(Attempt { epoch, number, failed }, outcome, asked, waiting, None);
                    if newest.get(&send).is_none_or(|known| known.rank() < end.rank()) {
                        newest.insert(send, end);
                    }
                }
                // Then nobody knows of it: it is attempted again.
                Err(error) => {
                    tracing::error!(shard = %self.shard, %send, %error, "the outcome of a delivery attempt could not be read");
                }
            }
        }
        newest
    }
}
