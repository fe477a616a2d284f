//! The part of an attempt that runs on the network runtime: reading items, rendering, and the request to a provider.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_customer::{Asked, DeliveryPermit, HttpCall};
use baton_governance::{AttemptOutcome, destination};
use baton_journey::definitions::Definitions;
use baton_model::ids::Epoch;
use baton_model::inbox::InboxMessage;
use baton_model::money::Money;
use baton_model::permission::ContactIntent;
use baton_model::queue::DeliveryRoute;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::suppression::DestinationAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_ports::budgets::BudgetError;
use baton_ports::channel::{Delivery, Note, Outcome, RenderError, RenderRequest, Rendered, Request};
use baton_ports::clock::MachineTime;
use baton_ports::courier::{self, Admission, BRIEFLY, Obstacle, Screening};
use baton_ports::items::ItemsError;
use tokio::time::timeout;

use super::Attempted;
use crate::ports::ShardPorts;
use crate::shard::delivery::rendering::rendering;

/// How old the checks of a permit may be when its request begins. An opt-out or exit that is decided later is acknowledged later, so no
/// request begins more than a second after it.
const PERMIT_AGE_MAX: Duration = Duration::from_millis(750);

/// What an attempt needs beside its permit, on the network runtime.
pub(super) struct Job {
    pub(super) ports: ShardPorts,
    pub(super) epoch: Epoch,
    pub(super) customer: CustomerId,
    pub(super) kind: Option<ChannelKind>,
    /// When the permit was decided, and when it was applied.
    pub(super) permit_times: Option<(MachineTime, MachineTime)>,
    /// The test clock is being stepped. The shard is then ahead of the node's clock, so only the permit can tell which kill switches are on.
    pub(super) is_stepped: bool,
}

impl Job {
    pub(super) async fn run(
        self,
        mut permitted: DeliveryPermit,
        admission: Option<&mut Box<dyn Admission>>,
    ) -> Attempted {
        if permitted.lacks_items {
            return Box::pin(self.prepare(permitted)).await.into();
        }
        let (extra_parts, price) = self.extra_parts(&permitted).unwrap_or_default();
        if let Some(charge) = &mut permitted.charge {
            charge.cost = charge.cost.plus(price.times(extra_parts));
        }
        let mut attempted = self.send_within_budget(permitted, admission).await;
        attempted.asked.extra_parts = extra_parts;
        attempted
    }

    /// The parts of an SMS after the first, and the price of each, if its channel charges for them.
    fn extra_parts(&self, permitted: &DeliveryPermit) -> Option<(u32, Money)> {
        if self.kind != Some(ChannelKind::Sms) {
            return None;
        }
        let library = Arc::clone(&self.ports.library.read().unwrap_or_else(PoisonError::into_inner));
        let channel = library.current().taxonomy.channels.get(&permitted.channel).filter(|it| it.is_cost_per_part)?;
        let delivery = self.delivery(permitted.clone(), self.screening(permitted).destination.as_ref()).ok()?;
        let Rendered::Note(note) = delivery.message else { return None };
        Some((baton_model::sms::parts(&note.body).saturating_sub(1), channel.cost))
    }

    async fn send_within_budget(
        &self,
        mut permitted: DeliveryPermit,
        admission: Option<&mut Box<dyn Admission>>,
    ) -> Attempted {
        let Some(charge) = permitted.charge.take() else { return self.send(permitted, admission).await };
        let refusal = match self.ports.budgets.take(&charge).await {
            Ok(()) => None,
            Err(BudgetError::UsedUp) => Some(Reason::new(ReasonCode::Budget, charge.budget.exhausted_message())),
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

    async fn send(&self, permitted: DeliveryPermit, admission: Option<&mut Box<dyn Admission>>) -> Attempted {
        let Self { ports, .. } = self;
        let route = route(&permitted);
        let screening = self.screening(&permitted);
        let mut delivery = match self.delivery(permitted, screening.destination.as_ref()) {
            Ok(delivery) => delivery,
            Err(ended) => return ended.into(),
        };
        if let Err(error) = self.attach_promptly(&mut delivery.message, delivery.category).await {
            return unprepared(error, &delivery.sensitive).into();
        }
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

    /// Reads the items of a message, which are stored so that each attempt shows the same. Its attachments go into the cache, so that no
    /// provider's slot waits for their download.
    async fn prepare(&self, mut permitted: DeliveryPermit) -> AttemptOutcome {
        let items = self.ports.items.of(permitted.version, &permitted.template, &permitted.vars).await;
        let items = match items {
            Ok(items) => items,
            Err(error) => return unprepared(error, &SensitiveValues::default()),
        };
        let has_files =
            |set: &Definitions| Some(!set.templates.get(&permitted.template)?.texts.email.attachments.is_empty());
        if self.kind == Some(ChannelKind::Email)
            && self.documents(&permitted).as_deref().and_then(has_files) == Some(true)
        {
            let sensitive = permitted.reveal();
            permitted.vars.extend(items.clone());
            // Permanent failures are left to the attempt, because the guard may yet decide against the message.
            if let Ok(mut delivery) = self.delivery(permitted, None)
                && let Err(error @ ItemsError::Unavailable(_)) =
                    self.ports.items.attach(&mut delivery.message, delivery.category).await
            {
                return unprepared(error, &sensitive);
            }
        }
        AttemptOutcome::Prepared(items.into())
    }

    /// If an attachment has left the cache, its download continues without the provider's slot, and the message comes back later.
    async fn attach_promptly(&self, message: &mut Rendered, category: Category) -> Result<(), ItemsError> {
        if matches!(message, Rendered::Email(email) if !email.extras.attachments.is_empty()) {
            let items = Arc::clone(&self.ports.items);
            let mut copy = message.clone();
            let download =
                self.ports.runtime.spawn(async move { items.attach(&mut copy, category).await.map(|()| copy) });
            let Ok(Ok(attached)) = timeout(PERMIT_AGE_MAX / 2, download).await else {
                return Err(ItemsError::Unavailable("its attachments are being downloaded".to_owned()));
            };
            *message = attached?;
        }
        Ok(())
    }

    fn documents(&self, permitted: &DeliveryPermit) -> Option<Arc<Definitions>> {
        let library = Arc::clone(&self.ports.library.read().unwrap_or_else(PoisonError::into_inner));
        library.load(permitted.version).ok()?.cloned()
    }

    fn screening(&self, permitted: &DeliveryPermit) -> Screening {
        let DeliveryPermit { journey, address, country_traits: traits, category, topic, profile, .. } = permitted;
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        let destination =
            self.kind.and_then(|kind| destination::of(kind, address, traits, settings.default_country.as_deref()));
        let mut contact = ContactIntent { category: *category, purpose: None, topic: topic.clone() };
        // For the customer such a message counts as transactional, but its recipient may have opted out of what the journey sends.
        if !permitted.is_to_customer()
            && let Some(journey) = self.documents(permitted).as_ref().and_then(|set| set.journeys.get(journey))
        {
            contact.category = journey.category;
            contact.topic.clone_from(&journey.topic);
        }
        Screening {
            journey: (!self.is_stepped).then(|| journey.clone()),
            destination,
            contact,
            profile: profile.clone(),
        }
    }

    /// Renders the message. The error is how the attempt ends without a provider.
    fn delivery(
        &self,
        mut permitted: DeliveryPermit,
        destination: Option<&DestinationAddress>,
    ) -> Result<Delivery, AttemptOutcome> {
        let Self { ports, epoch, customer, kind, .. } = self;
        let sensitive = permitted.reveal();
        let send_id = permitted.send;
        let attempt = permitted.attempt.number;
        let channel = permitted.channel.clone();
        let category = permitted.category;
        let device = permitted.device.take();
        let tracking = permitted.tracking.take();
        let rendered = if let Some(HttpCall { method, url, headers, body }) = permitted.call.take() {
            Ok(Rendered::Request(Request { method, url, headers, body }))
        } else {
            let address = destination.map(|destination| &destination.address);
            let unsubscribe =
                permitted.topic.as_ref().and_then(|topic| ports.links.link(customer, topic, send_id, address));
            permitted.address = destination.and_then(|known| known.corrected.clone()).unwrap_or(permitted.address);
            let library = Arc::clone(&ports.library.read().unwrap_or_else(PoisonError::into_inner));
            if let Some(name) = permitted
                .missing_sensitive_value(&library, || ports.renderer.reads(permitted.version, &permitted.template))
            {
                let detail =
                    format!("`{name}` is sensitive: only a live enrolment that its event has started can send it");
                return Err(AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, detail)));
            }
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
            Err(error) => {
                return Err(AttemptOutcome::RenderError(Reason::new(
                    ReasonCode::Render,
                    sensitive.redact(error.to_string()),
                )));
            }
        };
        let epoch = *epoch;
        let customer_id = customer.clone();
        let attempted_at = ports.clock.wall_now();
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
            sensitive,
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

fn route(permitted: &DeliveryPermit) -> DeliveryRoute {
    let DeliveryPermit { category, channel, providers, device, .. } = permitted;
    let platform = device.as_ref().map(|device| device.kind.clone());
    DeliveryRoute {
        category: *category,
        channel: channel.clone(),
        providers: providers.clone(),
        platform,
        was_turned_away: true,
    }
}

fn unprepared(error: ItemsError, sensitive: &SensitiveValues) -> AttemptOutcome {
    match error {
        ItemsError::Unfit(reason) => {
            AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, sensitive.redact(reason)))
        }
        ItemsError::Unavailable(reason) => AttemptOutcome::NotAsked(provider(sensitive.redact(reason))),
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
    let mut asked = Asked { provider: asked_provider, ..Asked::default() };
    let mut wait = None;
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

fn provider(reason: String) -> Reason {
    Reason::new(ReasonCode::Provider, reason)
}
