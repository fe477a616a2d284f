//! One attempt: the message is rendered, and one provider asked; or its items are read, which comes first. What came of it goes to `settling.rs`.

use std::rc::Rc;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use actix::{ActorFutureExt, AsyncContext, Context, WrapFuture};
use baton_customer::{Asked, Attempt, HttpCall, Permitted};
use baton_governance::{AttemptOutcome, destination};
use baton_journey::definitions::Definitions;
use baton_model::ids::Epoch;
use baton_model::inbox::InboxMessage;
use baton_model::queue::Route;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::suppression::{Destination, Subject};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{ChannelId, CustomerId};
use baton_model::value::Value;
use baton_ports::budgets::BudgetError;
use baton_ports::channel::{Delivery, Note, Outcome, RenderError, RenderRequest, Rendered, Request};
use baton_ports::clock::MachineTime;
use baton_ports::courier::{self, Admission, BRIEFLY, Obstacle, Screening};
use baton_ports::items::ItemsError;
use baton_telemetry::trace::Span;
use tokio::time::timeout;

use super::admissions::Admitted;
use super::outbox::WaitingSend;
use super::rendering::rendering;
use super::settling::AttemptEnd;
use crate::ports::ShardPorts;
use crate::shard::ShardActor;
use crate::shard::context::ShardContext;

/// How old the checks of a permit may be when its request begins. An opt-out or exit that is decided later is acknowledged later, so no
/// request begins more than a second after it.
const PERMIT_AGE_MAX: Duration = Duration::from_millis(750);

impl ShardActor {
    /// Makes the attempt that was permitted. While the test clock is stepped, the admission comes after the permit.
    pub(super) fn attempt(
        &mut self,
        context: &Rc<ShardContext>,
        mut waiting: WaitingSend,
        permitted: Box<Permitted>,
        admitted: Option<Admitted>,
        ctx: &mut Context<Self>,
    ) {
        let (attempt, is_unrepeatable) = (permitted.attempt, permitted.record_first);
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
        let (task, context) = (self.deliveries.cohort.join(made).into_actor(self), Rc::clone(context));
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
        let repeats = |permitted: &Permitted| !last && (!is_asked || !permitted.record_first);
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

/// What an attempt needs beside its permit, on the network runtime.
struct Job {
    ports: ShardPorts,
    epoch: Epoch,
    customer: CustomerId,
    kind: Option<ChannelKind>,
    /// When the permit was decided, and when it was applied.
    permit_times: Option<(MachineTime, MachineTime)>,
    /// The test clock is being stepped. The shard is then ahead of the node's clock, so only the permit can tell which kill switches are on.
    is_stepped: bool,
}

impl Job {
    async fn run(self, mut permitted: Permitted, admission: Option<&mut Box<dyn Admission>>) -> Attempted {
        if permitted.lacks_items {
            return prepare(&self.ports, &permitted).await.into();
        }
        let Some(charge) = permitted.charge.take() else { return self.send(permitted, admission).await };
        let refusal = match self.ports.budgets.take(&charge).await {
            Ok(()) => None,
            Err(BudgetError::UsedUp) => Some(Reason::new(ReasonCode::Budget, charge.budget.used_up())),
            Err(error) => Some(provider(error.to_string())),
        };
        if let Some(reason) = refusal {
            return AttemptOutcome::NotAsked(reason).into();
        }
        let attempted = Box::pin(self.send(permitted, admission)).await;
        if !attempted.outcome.is_taken() && !matches!(attempted.outcome, AttemptOutcome::InDoubt(_)) {
            self.ports.budgets.refund(&charge).await;
        }
        attempted
    }

    async fn send(&self, permitted: Permitted, admission: Option<&mut Box<dyn Admission>>) -> Attempted {
        let Self { ports, .. } = self;
        let (route, screening) = (route(&permitted), self.screening(&permitted));
        let delivery = match self.delivery(permitted, screening.destination.as_ref()) {
            Ok(delivery) => delivery,
            Err(ended) => return ended.into(),
        };
        let began = ports.clock.machine_now();
        let mut late =
            if admission.is_none() { ports.courier.admit(route.clone(), 1, BRIEFLY).await } else { Vec::new() };
        let attempted = match admission.or(late.first_mut()) {
            Some(admission) => self.request(admission.as_mut(), delivery, screening).await,
            None => Ok(ports.courier.obstacle(&route).into()),
        };
        let name = attempted.as_ref().map_or("failed", |attempted| attempted.outcome.name());
        ports.observer.attempted(&route.channel, name, ports.clock.machine_now().since(began));
        attempted.map_or_else(|suppressed| AttemptOutcome::Refused(suppressed).into(), told)
    }

    fn screening(&self, permitted: &Permitted) -> Screening {
        let Permitted { journey, address, country_traits: traits, category, topic, subscribed_at, .. } = permitted;
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        let destination =
            self.kind.and_then(|kind| destination::of(kind, address, traits, settings.default_country.as_deref()));
        let subject = Subject { category: *category, topic: topic.clone(), subscribed_at: *subscribed_at };
        Screening { journey: (!self.is_stepped).then(|| journey.clone()), destination, subject }
    }

    /// Renders the message. The error is how the attempt ends without a provider.
    fn delivery(
        &self,
        mut permitted: Permitted,
        destination: Option<&Destination>,
    ) -> Result<Delivery, AttemptOutcome> {
        let Self { ports, epoch, customer, kind, .. } = self;
        let (send_id, attempt, channel) = (permitted.send, permitted.attempt.number, permitted.channel.clone());
        let (category, device, tracking) = (permitted.category, permitted.device.take(), permitted.tracking.take());
        let rendered = if let Some(HttpCall { method, url, headers, body }) = permitted.call.take() {
            Ok(Rendered::Request(Request { method, url, headers, body }))
        } else {
            let address = destination.map(|destination| &destination.address);
            let unsubscribe =
                permitted.topic.as_ref().and_then(|topic| ports.links.link(customer, topic, send_id, address));
            permitted.address = destination.and_then(|known| known.corrected.clone()).unwrap_or(permitted.address);
            let library = Arc::clone(&ports.library.read().unwrap_or_else(PoisonError::into_inner));
            let form_link = |form| ports.links.form_link(customer, send_id, form, address);
            ports
                .renderer
                .render(&RenderRequest { unsubscribe, ..rendering(customer, *kind, permitted, &library, form_link) })
        };
        let message = match rendered {
            Ok(Rendered::Note(note)) if *kind == Some(ChannelKind::Inbox) => {
                let outcome = filed(note);
                ports.observer.attempted(
                    &channel,
                    if outcome.is_taken() { "accepted" } else { "failed" },
                    Duration::ZERO,
                );
                return Err(outcome);
            }
            Ok(message) => message,
            // This is a fault of the node, not of the message, so the message waits.
            Err(error @ RenderError::UnknownVersion { .. }) => {
                return Err(AttemptOutcome::NotAsked(provider(error.to_string())));
            }
            Err(error) => return Err(AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, error.to_string()))),
        };
        let (epoch, customer_id, attempted_at) = (*epoch, customer.clone(), ports.clock.wall_now());
        Ok(Delivery {
            send_id,
            epoch,
            attempt,
            customer_id,
            channel,
            category,
            device,
            tracking,
            attempted_at,
            message,
        })
    }

    async fn request(
        &self,
        admission: &mut dyn Admission,
        delivery: Delivery,
        screening: Screening,
    ) -> Result<courier::Attempted, Reason> {
        admission.pace().await;
        if !self.is_permit_current().await {
            let reason = "the node was delayed after the permit, so it checks the message again".to_owned();
            return Ok(Obstacle { provider: None, reason }.into());
        }
        admission.attempt(Delivery { attempted_at: self.ports.clock.wall_now(), ..delivery }, screening).await
    }

    /// Whether the customer can have decided nothing against the message long ago. After a slow commit that holds only if this node still
    /// leads: it may have been paused, and another leader may have acknowledged an opt-out meanwhile.
    async fn is_permit_current(&self) -> bool {
        let Some((decided_at, applied_at)) = self.permit_times else { return true };
        let is_recent = |at| self.ports.clock.machine_now().since(at) < PERMIT_AGE_MAX;
        let replica = &self.ports.replica;
        let leads = async || {
            let confirmed = timeout(PERMIT_AGE_MAX, replica.confirm_leadership()).await;
            matches!(confirmed, Ok(Ok(()))) && replica.gate().epoch == self.epoch
        };
        is_recent(decided_at) || (leads().await && is_recent(applied_at))
    }
}

fn route(permitted: &Permitted) -> Route {
    let Permitted { category, channel, providers, device, .. } = permitted;
    let platform = device.as_ref().map(|device| device.kind.clone());
    Route {
        category: *category,
        channel: channel.clone(),
        providers: providers.clone(),
        platform,
        was_turned_away: true,
    }
}

/// Reads the items of a message. They are stored before its first attempt, so that each shows the same.
async fn prepare(ports: &ShardPorts, permitted: &Permitted) -> AttemptOutcome {
    match ports.items.of(permitted.version, &permitted.template, &permitted.vars).await {
        Ok(items) => AttemptOutcome::Prepared(items.into()),
        Err(ItemsError::Unfit(reason)) => AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, reason)),
        Err(ItemsError::Unavailable(reason)) => AttemptOutcome::NotAsked(provider(reason)),
    }
}

/// No provider has a part in a message for the inbox.
fn filed(Note { title, body, data, .. }: Note) -> AttemptOutcome {
    let message = InboxMessage { title: title.unwrap_or_default(), text: body, data: data.into() };
    if message.weight() <= InboxMessage::WEIGHT_MAX {
        return AttemptOutcome::Filed(message);
    }
    let reason = format!("the message and its `vars` exceed the inbox limit of {} bytes", InboxMessage::WEIGHT_MAX);
    AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, reason))
}

/// What the customer is told of it.
fn told(attempted: courier::Attempted) -> Attempted {
    let is_asked = !matches!(attempted.outcome, Outcome::NotAsked { .. });
    let asked_provider = attempted.provider.clone().filter(|_| is_asked).unwrap_or_default();
    let (mut asked, mut wait) = (Asked { provider: asked_provider, ..Asked::default() }, None);
    let outcome = match attempted.outcome {
        Outcome::Accepted { provider_message_id } => {
            asked.answer = provider_message_id.unwrap_or_default();
            AttemptOutcome::Accepted
        }
        Outcome::Answered { status, body } => {
            let status = Value::from(i64::from(status));
            let answer = [("status".to_owned(), status), ("body".to_owned(), body)];
            AttemptOutcome::Answered(answer.into_iter().collect())
        }
        Outcome::FailedForGood { reason } => AttemptOutcome::Refused(provider(reason)),
        Outcome::NoAddress { reason } => AttemptOutcome::Refused(Reason::new(ReasonCode::Unreachable, reason)),
        Outcome::OptedOut { reason } => AttemptOutcome::Refused(Reason::new(ReasonCode::Unsubscribed, reason)),
        Outcome::Postponed { reason } => AttemptOutcome::Failed(provider(reason)),
        Outcome::Unknown { reason } => AttemptOutcome::InDoubt(provider(reason)),
        Outcome::RetryLater { reason, after } => {
            wait = after;
            AttemptOutcome::Failed(provider(reason))
        }
        Outcome::NotAsked { reason, after } => {
            wait = after;
            AttemptOutcome::NotAsked(provider(reason))
        }
        Outcome::Throttled { reason, after } => {
            wait = Some(after);
            AttemptOutcome::NotAsked(provider(reason))
        }
        Outcome::OurFault { reason } => AttemptOutcome::NotAsked(provider(reason)),
    };
    Attempted { outcome, asked, provider: attempted.provider, after: wait }
}

fn kind(documents: &Definitions, channel: &ChannelId) -> Option<ChannelKind> {
    documents.taxonomy.channels.get(channel).map(|channel| channel.kind)
}

fn provider(reason: String) -> Reason {
    Reason::new(ReasonCode::Provider, reason)
}
