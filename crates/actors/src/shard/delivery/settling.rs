//! Telling customers how attempts at their sends ended, until each has taken it.
//!
//! Invariant: what a provider said is kept until a decision about it is applied, whatever becomes of the epoch, of the send's place in the
//! outbox, and of the customer's mailbox. See [`baton_shard_protocol::attempts`].

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use actix::{AsyncContext, Context};
use baton_customer::{Asked, Attempt, CommandResponse, CustomerCommand};
use baton_governance::AttemptOutcome;
use baton_model::ids::{Epoch, SendId};
use baton_model::queue::QueueId;
use baton_ports::events::RetryReason;
use baton_shard_protocol::attempts::Attempts;

use super::outbox::WaitingSend;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;
use crate::shard::decided::{Fate, Reply};

/// The wait before a customer is told again who could not listen: by then a batch or two have been applied. Doubled each time, up to a
/// bound for those who cannot be read.
const TELL_AGAIN_AFTER: Duration = Duration::from_millis(20);
const TELL_AGAIN_AFTER_MAX: Duration = Duration::from_secs(10);

/// Somebody who did not listen so often, over a few seconds, cannot be read.
const REFUSED_MAX: u32 = 8;

/// The attempts of this node at the sends of one shard.
pub(crate) type ShardAttempts = Rc<RefCell<Attempts<AttemptEnd>>>;

/// How an attempt ended.
#[derive(Debug, Clone)]
pub(crate) struct AttemptEnd {
    pub(crate) attempt: Attempt,
    pub(crate) outcome: AttemptOutcome,
    pub(crate) asked: Asked,
    pub(crate) waiting: WaitingSend,
    /// How long the provider asked us to wait before another attempt.
    pub(crate) after: Option<Duration>,
    /// How often the customer was told in vain.
    pub(crate) refused: u32,
    /// No decision about it succeeds: only the send is to take it.
    pub(crate) only_noted: bool,
}

impl AttemptEnd {
    /// An end of which nobody was told yet.
    pub(crate) fn new(
        attempt: Attempt,
        outcome: AttemptOutcome,
        asked: Asked,
        waiting: WaitingSend,
        after: Option<Duration>,
    ) -> Self {
        Self { attempt, outcome, asked, waiting, after, refused: 0, only_noted: false }
    }

    /// Which of several ends of one send counts: an acceptance, else the last.
    pub(super) fn rank(&self) -> (bool, Epoch, u32) {
        (self.outcome.is_taken(), self.attempt.epoch, self.attempt.number)
    }

    /// Whether another attempt follows.
    fn comes_again(&self) -> bool {
        (self.outcome.returns_permit() && !self.outcome.is_over_budget())
            || matches!(self.outcome, AttemptOutcome::Failed(_) | AttemptOutcome::InDoubt(_))
    }

    /// Whether the customer did not listen for so long that nobody is to wait for it.
    pub(super) fn is_told_in_vain(&self) -> bool {
        self.refused >= REFUSED_MAX
    }

    /// The customer did not take it.
    fn refuse(&mut self, fate: &Fate) -> Duration {
        self.only_noted |= matches!(fate, Fate::Failed(_) | Fate::Retry(RetryReason::CustomerParked));
        let wait = TELL_AGAIN_AFTER.saturating_mul(1_u32.checked_shl(self.refused).unwrap_or(u32::MAX));
        self.refused += 1;
        wait.min(TELL_AGAIN_AFTER_MAX)
    }
}

impl ShardActor {
    /// Keeps how an attempt ended, and tells its customer. While the shard walks, all of an instant are told together.
    pub(super) fn keep_outcome(&mut self, end: AttemptEnd, ctx: &mut Context<Self>) {
        let send = end.waiting.send;
        self.deliveries.attempts.borrow_mut().end(send, end);
        self.tell_again(send, ctx);
    }

    /// Tells every customer who is to be told something.
    pub(in crate::shard) fn tell_outcomes(&mut self, context: &Rc<ShardContext>, ctx: &mut Context<Self>) {
        if self.deciding().is_none() || !self.deliveries.inheritance.is_known() {
            return;
        }
        let mut untold: Vec<_> = self
            .deliveries
            .attempts
            .borrow()
            .untold()
            .map(|(send, end)| (end.waiting.customer.clone(), send))
            .collect();
        untold.sort();
        for (_, send) in untold {
            self.tell_outcome(context, send, ctx);
        }
    }

    fn tell_again(&mut self, send: SendId, ctx: &mut Context<Self>) {
        if self.walk.is_some() {
            self.continue_walk(ctx);
        } else if let Some(context) = self.deciding().filter(|_| self.deliveries.inheritance.is_known()) {
            // Else it is told as soon as the shard decides again and has heard of the others.
            self.tell_outcome(&context, send, ctx);
        }
    }

    fn tell_outcome(&mut self, context: &Rc<ShardContext>, send: SendId, ctx: &mut Context<Self>) {
        let Some(end) = self.deliveries.attempts.borrow_mut().tell(send) else { return };
        let AttemptEnd { attempt, outcome, asked, waiting, only_noted, .. } = end;
        let attempt = Some(attempt);
        let command = if only_noted {
            CustomerCommand::NoteOutcome { send, attempt, outcome, asked }
        } else {
            CustomerCommand::Settle { send, attempt, outcome, asked }
        };
        // Also after the epoch: then it tells whether the next one has to.
        let reply: Reply = Box::new(move |actor, ctx, fate| actor.outcome_told(send, &fate, ctx));
        waiting.trace.sync_scope(|| self.send(context, &waiting.customer, command, reply, ctx));
    }

    fn outcome_told(&mut self, send: SendId, fate: &Fate, ctx: &mut Context<Self>) {
        if let Some(context) = self.leading() {
            context.admissions.forget(send);
        }
        if let Fate::Applied(answer, _) = fate {
            let end = self.deliveries.attempts.borrow_mut().applied(send);
            match end {
                // This end was one of long ago.
                _ if self.deliveries.inheritance.is_attempted_elsewhere(send) => {
                    let _ = self.deliveries.attempts.borrow_mut().begin(send, QueueId::Unnamed);
                }
                Some(end) if end.comes_again() && *answer != CommandResponse::Unknown => {
                    if let AttemptOutcome::Prepared(_) = end.outcome {
                        self.deliveries.outbox.retry_at(end.waiting, self.ports.clock.machine_now());
                    } else {
                        self.retry_later(end.waiting, end.after);
                    }
                }
                // If it was none of the send as it is now, the row says how that stands.
                _ => self.deliveries.outbox.forget(send, *answer == CommandResponse::Unknown),
            }
            return;
        }
        let mut wait = TELL_AGAIN_AFTER;
        self.deliveries.attempts.borrow_mut().not_taken(send, |end| wait = end.refuse(fate));
        ctx.run_later(wait, move |actor, ctx| actor.tell_again(send, ctx));
    }
}
