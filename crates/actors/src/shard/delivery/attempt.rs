//! Runs one delivery attempt of a send (an outbound message), and classifies its outcome for the customer.
//!
//! An attempt needs a *permit*, the customer's committed decision to allow it. It renders the message and calls one
//! provider. If the message needs catalog items, a preliminary attempt with the number 0 only reads those.
//!
//! A provider has a limited number of *slots* for concurrent requests. While the test clock is *stepped*, the shard
//! jumps from one due time to the next, and finishes all sends of an instant before it continues.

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
use super::backoff::TIMEOUTS_MAX;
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
        permit: Box<DeliveryPermit>,
        admitted: Option<AdmittedSend>,
        ctx: &mut Context<Self>,
    ) {
        let attempt = permit.attempt;
        let is_at_most_once = permit.is_at_most_once;
        let job = AttemptJob {
            ports: self.ports.clone(),
            epoch: context.epoch,
            customer: waiting.customer.clone(),
            kind: channel_kind(context.library.borrow().current(), &permit.channel),
            permit_times: admitted.as_ref().map(|admitted| (admitted.decided_at, context.machine_now())),
            is_clock_stepped: self.clock_step.is_some(),
        };
        waiting.permit = self.clock_step.is_some().then(|| permit.clone());
        let mut span = waiting.trace.client(if permit.lacks_items { "read items" } else { "send" });
        span.set("baton.journey", &permit.journey);
        span.set("baton.channel", &permit.channel);
        let running = self.ports.delivery_runtime.spawn(span.trace().scope(async move {
            let mut admitted = admitted;
            let result = job.run(*permit, admitted.as_mut().map(|admitted| &mut admitted.admission)).await;
            result.end_span(span);
            (result, admitted)
        }));
        // Attempts that begin together wait briefly for each other, so that their outcomes share a commit.
        let task = self.deliveries.cohort.join(running).into_actor(self);
        let context = Rc::clone(context);
        ctx.spawn(task.map(move |joined, actor, ctx| {
            let (result, admitted) =
                joined.unwrap_or_else(|error| (AttemptOutcome::Unknown(join_error_reason(&error)).into(), None));
            match admitted.filter(|_| actor.clock_step.is_none()) {
                // If a crash loses this outcome, the send cannot be repeated and its result stays unknown. Keeping the
                // slot until the outcome is recorded limits such sends to the number of slots.
                Some(admitted) if is_at_most_once => context.admissions.mark_spent(waiting.send, admitted),
                // This send can be repeated if its outcome is lost, so the next send gets the slot now.
                Some(admitted) => actor.pass_on_slot(&context, &admitted, ctx),
                None => {}
            }
            actor.on_attempt_finished(attempt, waiting, result, ctx);
        }));
    }

    fn on_attempt_finished(
        &mut self,
        attempt: AttemptId,
        mut waiting: WaitingSend,
        result: AttemptResult,
        ctx: &mut Context<Self>,
    ) {
        let AttemptResult { outcome, provider_reply, provider, retry_after, is_timeout } = result;
        if is_timeout {
            waiting.timeouts += 1;
            waiting.timed_out_at.clone_from(&provider);
        }
        waiting.last_provider = provider.or(waiting.last_provider);
        let was_provider_called = !matches!(outcome, AttemptOutcome::NotAttempted(_));
        let outcome = match outcome {
            outcome if outcome.is_shortage() => outcome,
            // A stepped test clock waits until every send of its instant has finished, so an unavailable provider must
            // count as a failure, or the step might never end. `waiting.permit` is set only if the attempt began during
            // the step. An earlier attempt is reported to the customer unchanged.
            AttemptOutcome::NotAttempted(reason) if self.clock_step.is_some() && waiting.permit.is_some() => {
                AttemptOutcome::Failed(reason)
            }
            outcome => outcome,
        };
        waiting.count_attempt(&outcome);
        let is_last = waiting.attempts >= self.config.attempts_max || waiting.timeouts >= TIMEOUTS_MAX;
        let may_repeat = |permit: &DeliveryPermit| !is_last && (!was_provider_called || !permit.is_at_most_once);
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
    /// Whether the attempt timed out at a provider without an idempotency key.
    is_timeout: bool,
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
        Self { outcome, provider_reply: ProviderReply::default(), provider: None, retry_after: None, is_timeout: false }
    }
}

fn join_error_reason(error: &tokio::task::JoinError) -> Reason {
    Reason::new(ReasonCode::Internal, format!("the delivery attempt did not complete: {error}"))
}

fn channel_kind(documents: &Definitions, channel: &ChannelId) -> Option<ChannelKind> {
    documents.taxonomy.channels.get(channel).map(|channel| channel.kind)
}
