//! Runs one delivery attempt of a send (an outbound message), and classifies its outcome for the customer.
//!
//! An attempt needs a *permit*, the customer's committed decision to allow it. It renders the message and calls one
//! provider. If the message needs catalog items, a preliminary attempt with the number 0 only reads those.

mod job;

use std::rc::Rc;
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{AttemptId, DeliveryPermit, ProviderReply};
use baton_governance::AttemptOutcome;
use baton_journey::definitions::Definitions;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::ChannelId;
use baton_telemetry::trace::Span;

use self::job::AttemptJob;
use super::admissions::AdmittedSend;
use super::outbox::WaitingSend;
use super::settling::FinishedAttempt;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

impl ShardActor {
    /// Spawns a permitted attempt. `admitted` is its provider slot; while the test clock is stepped, the attempt gets a
    /// slot itself.
    pub(super) fn attempt(
        &mut self,
        context: &Rc<ShardContext>,
        mut waiting: WaitingSend,
        permitted: Box<DeliveryPermit>,
        admitted: Option<AdmittedSend>,
        ctx: &mut Context<Self>,
    ) {
        let attempt = permitted.attempt;
        let is_unrepeatable = permitted.record_first;
        let job = AttemptJob {
            ports: self.ports.clone(),
            epoch: context.epoch,
            customer: waiting.customer.clone(),
            kind: channel_kind(context.library.borrow().current(), &permitted.channel),
            permit_times: admitted.as_ref().map(|admitted| (admitted.decided_at, context.machine_now())),
            is_clock_stepped: self.clock_step.is_some(),
        };
        waiting.permit = self.clock_step.is_some().then(|| permitted.clone());
        let mut span = waiting.trace.client(if permitted.lacks_items { "read items" } else { "send" });
        span.set("baton.journey", &permitted.journey);
        span.set("baton.channel", &permitted.channel);
        let running = self.ports.runtime.spawn(span.trace().scope(async move {
            let mut admitted = admitted;
            let attempted = job.run(*permitted, admitted.as_mut().map(|admitted| &mut admitted.admission)).await;
            attempted.end_span(span);
            (attempted, admitted)
        }));
        let task = self.deliveries.cohort.join(running).into_actor(self);
        let context = Rc::clone(context);
        ctx.spawn(task.map(move |result, actor, ctx| {
            let (attempted, admitted) =
                result.unwrap_or_else(|error| (AttemptOutcome::Unknown(join_error_reason(&error)).into(), None));
            match admitted.filter(|_| actor.clock_step.is_none()) {
                Some(admitted) if is_unrepeatable => context.admissions.mark_spent(waiting.send, admitted),
                // After a crash this send is attempted again, so it need not keep its slot.
                Some(admitted) => actor.pass_on_slot(&context, &admitted, ctx),
                None => {}
            }
            actor.on_attempt_finished(attempt, waiting, attempted, ctx);
        }));
    }

    fn on_attempt_finished(
        &mut self,
        attempt: AttemptId,
        mut waiting: WaitingSend,
        attempted: AttemptResult,
        ctx: &mut Context<Self>,
    ) {
        let AttemptResult { outcome, provider_reply, provider, retry_after } = attempted;
        waiting.last_provider = provider.or(waiting.last_provider);
        let was_provider_called = !matches!(outcome, AttemptOutcome::NotAttempted(_));
        let outcome = match outcome {
            outcome if outcome.is_over_budget() => outcome,
            // A stepped test clock waits until every send of its instant has finished, so this must count towards the
            // limit on attempts. An attempt that began before the step has no stored permit, and returns it to the
            // customer first.
            AttemptOutcome::NotAttempted(reason) if self.clock_step.is_some() && waiting.permit.is_some() => {
                AttemptOutcome::Failed(reason)
            }
            outcome => outcome,
        };
        waiting.count_attempt(&outcome);
        let is_last = waiting.attempts >= self.config.attempts_max;
        let may_repeat = |permitted: &DeliveryPermit| !is_last && (!was_provider_called || !permitted.record_first);
        let outcome = match outcome {
            // While the test clock is stepped, only the last outcome is recorded, because the number of tries depends
            // on real time. The retry reuses the permit.
            AttemptOutcome::Failed(_) | AttemptOutcome::Unknown(_)
                if self.clock_step.is_some() && waiting.permit.as_deref().is_some_and(may_repeat) =>
            {
                self.deliveries.attempts.borrow_mut().cancel(waiting.send);
                self.retry_later(waiting, retry_after);
                self.continue_clock_step(ctx);
                return;
            }
            // Only the first failure to read the items is recorded in the customer's history.
            AttemptOutcome::NotAttempted(_) if attempt.number == 0 && waiting.not_attempted_streak > 1 => {
                self.deliveries.attempts.borrow_mut().cancel(waiting.send);
                return self.retry_later(waiting, retry_after);
            }
            AttemptOutcome::Failed(reason) | AttemptOutcome::Unknown(reason) if is_last => {
                AttemptOutcome::Exhausted { reason, maybe_delivered: waiting.maybe_delivered }
            }
            outcome => outcome,
        };
        waiting.permit = None;
        self.settle_attempt(FinishedAttempt::new(attempt, outcome, provider_reply, waiting, retry_after), ctx);
    }
}

/// The outcome of an attempt, with the provider's response and the wait that it requested.
struct AttemptResult {
    outcome: AttemptOutcome,
    provider_reply: ProviderReply,
    /// The provider that was called, or was unavailable.
    provider: Option<String>,
    retry_after: Option<Duration>,
}

impl AttemptResult {
    /// Ends the span of the attempt. It omits the reason, which can quote the recipient's address.
    fn end_span(&self, mut span: Span) {
        if let Some(provider) = &self.provider {
            span.set("baton.provider", provider);
        }
        match &self.outcome {
            outcome if outcome.is_accepted() => {}
            AttemptOutcome::ItemsFetched(_) => {}
            AttemptOutcome::NotAttempted(_) => span.fail("not_attempted"),
            AttemptOutcome::Unknown(_) => span.fail("unknown"),
            AttemptOutcome::Refused(_) => span.fail("refused"),
            AttemptOutcome::RenderError(_) => span.fail("render"),
            _ => span.fail("failed"),
        }
    }
}

impl From<AttemptOutcome> for AttemptResult {
    fn from(outcome: AttemptOutcome) -> Self {
        Self { outcome, provider_reply: ProviderReply::default(), provider: None, retry_after: None }
    }
}

fn join_error_reason(error: &tokio::task::JoinError) -> Reason {
    Reason::new(ReasonCode::Internal, format!("the delivery attempt did not complete: {error}"))
}

fn channel_kind(documents: &Definitions, channel: &ChannelId) -> Option<ChannelKind> {
    documents.taxonomy.channels.get(channel).map(|channel| channel.kind)
}
