//! One attempt: the message is rendered, and one provider asked; or its items are read, which comes first. What came of it goes to `settling.rs`.

mod job;

use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{Asked, Attempt, DeliveryPermit};
use baton_governance::AttemptOutcome;
use baton_journey::definitions::Definitions;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::ChannelId;
use baton_telemetry::trace::Span;

use self::job::Job;
use super::admissions::Admitted;
use super::outbox::WaitingSend;
use super::settling::AttemptEnd;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

impl ShardActor {
    /// Makes the attempt that was permitted. While the test clock is stepped, the admission comes after the permit.
    pub(super) fn attempt(
        &mut self,
        context: &Rc<ShardContext>,
        mut waiting: WaitingSend,
        permitted: Box<DeliveryPermit>,
        admitted: Option<Admitted>,
        ctx: &mut Context<Self>,
    ) {
        let attempt = permitted.attempt;
        let is_unrepeatable = permitted.record_first;
        let job = Job {
            ports: self.ports.clone(),
            epoch: context.epoch,
            customer: waiting.customer.clone(),
            kind: kind(context.library.borrow().current(), &permitted.channel),
            permit_times: admitted.as_ref().map(|admitted| (admitted.decided_at, context.machine_now())),
            is_stepped: self.walk.is_some(),
        };
        waiting.permit = self.walk.is_some().then(|| permitted.clone());
        let mut span = waiting.trace.client(if permitted.lacks_items { "read items" } else { "send" });
        span.set("baton.journey", &permitted.journey);
        span.set("baton.channel", &permitted.channel);
        let made = self.ports.runtime.spawn(span.trace().scope(async move {
            let mut admitted = admitted;
            let attempted = job.run(*permitted, admitted.as_mut().map(|admitted| &mut admitted.admission)).await;
            attempted.end(span);
            (attempted, admitted)
        }));
        let task = self.deliveries.cohort.join(made).into_actor(self);
        let context = Rc::clone(context);
        ctx.spawn(task.map(move |result, actor, ctx| {
            let (attempted, admitted) =
                result.unwrap_or_else(|error| (AttemptOutcome::InDoubt(lost(&error)).into(), None));
            match admitted.filter(|_| actor.walk.is_none()) {
                Some(admitted) if is_unrepeatable => context.admissions.spend(waiting.send, admitted),
                // After a crash this send is attempted again, so it need not keep its slot.
                Some(admitted) => actor.pass_on(&context, &admitted, ctx),
                None => {}
            }
            actor.attempted(attempt, waiting, attempted, ctx);
        }));
    }

    fn attempted(&mut self, attempt: Attempt, mut waiting: WaitingSend, attempted: Attempted, ctx: &mut Context<Self>) {
        let Attempted { outcome, asked, provider, after } = attempted;
        waiting.waits_for = provider.or(waiting.waits_for);
        let is_asked = !matches!(outcome, AttemptOutcome::NotAsked(_));
        let outcome = match outcome {
            outcome if outcome.is_over_budget() => outcome,
            // A stepped clock stands still until every send of its instant has ended, so there this must come to an end, too. One that began
            // before gives its permit back first.
            AttemptOutcome::NotAsked(reason) if self.walk.is_some() && waiting.permit.is_some() => {
                AttemptOutcome::Failed(reason)
            }
            outcome => outcome,
        };
        waiting.count(&outcome);
        let last = waiting.attempts >= self.config.attempts_max;
        let repeats = |permitted: &DeliveryPermit| !last && (!is_asked || !permitted.record_first);
        let outcome = match outcome {
            // While the test clock is stepped only the last outcome counts: how often it was tried is machine time. So the permit stays.
            AttemptOutcome::Failed(_) | AttemptOutcome::InDoubt(_)
                if self.walk.is_some() && waiting.permit.as_deref().is_some_and(repeats) =>
            {
                self.deliveries.attempts.borrow_mut().give_up(waiting.send);
                self.retry_later(waiting, after);
                self.continue_walk(ctx);
                return;
            }
            // Its history says once that its items cannot be read.
            AttemptOutcome::NotAsked(_) if attempt.number == 0 && waiting.turned_away > 1 => {
                self.deliveries.attempts.borrow_mut().give_up(waiting.send);
                return self.retry_later(waiting, after);
            }
            AttemptOutcome::Failed(reason) | AttemptOutcome::InDoubt(reason) if last => {
                AttemptOutcome::Exhausted { reason, in_doubt: waiting.in_doubt }
            }
            outcome => outcome,
        };
        waiting.permit = None;
        self.keep_outcome(AttemptEnd::new(attempt, outcome, asked, waiting, after), ctx);
    }
}

/// How an attempt ended, who was asked, and how long they want us to wait.
struct Attempted {
    outcome: AttemptOutcome,
    asked: Asked,
    /// Who was asked, or could not be.
    provider: Option<String>,
    after: Option<Duration>,
}

impl Attempted {
    /// Ends the span of the attempt. It omits the reason, which can quote the recipient's address.
    fn end(&self, mut span: Span) {
        if let Some(provider) = &self.provider {
            span.set("baton.provider", provider);
        }
        match &self.outcome {
            outcome if outcome.is_taken() => {}
            AttemptOutcome::Prepared(_) => {}
            AttemptOutcome::NotAsked(_) => span.fail("not_attempted"),
            AttemptOutcome::InDoubt(_) => span.fail("unknown"),
            AttemptOutcome::Refused(_) => span.fail("refused"),
            AttemptOutcome::RenderError(_) => span.fail("render"),
            _ => span.fail("failed"),
        }
    }
}

impl From<AttemptOutcome> for Attempted {
    fn from(outcome: AttemptOutcome) -> Self {
        Self { outcome, asked: Asked::default(), provider: None, after: None }
    }
}

fn lost(error: &tokio::task::JoinError) -> Reason {
    Reason::new(ReasonCode::Internal, format!("the delivery attempt did not complete: {error}"))
}

fn kind(documents: &Definitions, channel: &ChannelId) -> Option<ChannelKind> {
    documents.taxonomy.channels.get(channel).map(|channel| channel.kind)
}
