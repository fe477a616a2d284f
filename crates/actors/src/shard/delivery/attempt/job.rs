//! The part of a delivery attempt that runs on the delivery threads: reading catalog items, rendering, and calling a
//! provider.
//!
//! Its inputs are a *permit*, the customer's committed decision to allow the attempt, and usually an *admission*, a
//! reserved slot at a provider.

mod codes;
mod one_copy;

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_customer::{DeliveryPermit, HttpCall, ProviderReply};
use baton_governance::{AttemptOutcome, destination};
use baton_journey::definitions::Definitions;
use baton_journey::opt_out::OptOutObstacle;
use baton_model::ids::{DefinitionsVersion, Epoch};
use baton_model::inbox::InboxMessage;
use baton_model::money::Money;

use baton_model::queue::DeliveryRoute;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::sensitive::SensitiveValues;
use baton_model::suppression::DestinationAddress;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::CustomerId;
use baton_model::value::Value;
use baton_ports::budgets::BudgetError;
use baton_ports::channel::{
    DeliveryAttempt, ProviderOutcome, RenderError, RenderRequest, RenderedMessage, ServiceRequest, ShortMessage,
};
use baton_ports::clock::MachineTime;
use baton_ports::courier::{self, AdmissionBlocker, ProviderAdmission, SHORT_ADMISSION_WAIT, ScreeningInput};
use baton_ports::items::ItemsError;
use tokio::time::timeout;

use super::AttemptResult;
use crate::ports::ShardPorts;
use crate::shard::delivery::rendering::render_request;

/// The maximum age of a permit when the provider request begins. An opt-out or journey exit that the permit missed was
/// acknowledged after the permit was decided, so this limit ensures that no request begins more than a second after
/// that acknowledgement.
const PERMIT_AGE_MAX: Duration = Duration::from_millis(750);

/// The inputs of an attempt, apart from its permit and admission.
pub(super) struct AttemptJob {
    pub(super) ports: ShardPorts,
    pub(super) epoch: Epoch,
    pub(super) customer: CustomerId,
    pub(super) kind: Option<ChannelKind>,
    /// When the permit was decided, and when it was applied.
    pub(super) permit_times: Option<(MachineTime, MachineTime)>,
    /// Whether the test clock is being stepped. The shard is then ahead of the node's clock, so kill switches (an
    /// operator's pauses on sending) are checked only by the permit.
    pub(super) is_clock_stepped: bool,
}

impl AttemptJob {
    pub(super) async fn run(
        self,
        mut permit: DeliveryPermit,
        admission: Option<&mut Box<dyn ProviderAdmission>>,
    ) -> AttemptResult {
        if let Some(obstacle) = self.opt_out_obstacle(&permit) {
            return AttemptOutcome::NotAttempted(provider_reason(obstacle.to_string())).into();
        }
        if permit.lacks_items {
            return Box::pin(self.prepare(permit)).await.into();
        }
        let (extra_parts, price) = self.extra_parts(&permit).unwrap_or_default();
        if let Some(charge) = &mut permit.charge {
            charge.cost = charge.cost.plus(price.times(extra_parts));
        }
        let mut result = self.send_within_budget(permit, admission).await;
        result.provider_reply.extra_parts = extra_parts;
        result
    }

    /// Returns why the message must wait until its documents or the node's configuration have been corrected.
    fn opt_out_obstacle(&self, permit: &DeliveryPermit) -> Option<OptOutObstacle> {
        if permit.topic.is_none() && permit.is_to_customer() {
            return None;
        }
        let obstacle_in = |definitions: &Definitions| {
            let journey = definitions.journeys.get(&permit.journey)?;
            let (_, message) = journey.messages().find(|(step, _)| **step == permit.step)?;
            definitions.opt_out_obstacle(journey, message, &permit.channel, self.ports.links.is_configured())
        };
        match obstacle_in(self.definitions(permit.version)?.as_ref())? {
            // The enrolment keeps its version. Once the newest one is corrected, the email goes out without its copies.
            OptOutObstacle::Copies => {
                let library = Arc::clone(&self.ports.library.read().unwrap_or_else(PoisonError::into_inner));
                obstacle_in(library.current())
            }
            obstacle => Some(obstacle),
        }
    }

    /// Returns the number of SMS parts after the first, and the price of each, if the channel charges per part.
    fn extra_parts(&self, permit: &DeliveryPermit) -> Option<(u32, Money)> {
        if self.kind != Some(ChannelKind::Sms) {
            return None;
        }
        let library = Arc::clone(&self.ports.library.read().unwrap_or_else(PoisonError::into_inner));
        let channel = library.current().taxonomy.channels.get(&permit.channel).filter(|it| it.charges_for_parts())?;
        let delivery = self.render(permit.clone(), self.screening(permit).destination.as_ref()).ok()?;
        let RenderedMessage::Note(note) = delivery.message else { return None };
        Some((baton_model::sms::parts(&note.body).saturating_sub(1), channel.cost))
    }

    async fn send_within_budget(
        &self,
        mut permit: DeliveryPermit,
        admission: Option<&mut Box<dyn ProviderAdmission>>,
    ) -> AttemptResult {
        let Some(charge) = permit.charge.take() else { return self.send(permit, admission).await };
        let refusal = match self.ports.budgets.reserve(&charge).await {
            Ok(()) => None,
            Err(BudgetError::Exhausted) => Some(Reason::new(ReasonCode::Budget, charge.budget.exhausted_message())),
            Err(error) => Some(provider_reason(error.to_string())),
        };
        if let Some(reason) = refusal {
            return AttemptOutcome::NotAttempted(reason).into();
        }
        let result = Box::pin(self.send(permit, admission)).await;
        if !result.outcome.is_accepted() && !matches!(result.outcome, AttemptOutcome::Unknown(_)) {
            self.ports.budgets.refund(&charge).await;
        }
        result
    }

    async fn send(&self, permit: DeliveryPermit, admission: Option<&mut Box<dyn ProviderAdmission>>) -> AttemptResult {
        let Self { ports, .. } = self;
        let thread_wait = self.permit_times.map(|(_, applied_at)| ports.clock.machine_now().since(applied_at));
        let route = route(&permit);
        let screening = self.screening(&permit);
        let has_own_link = permit.topic.is_some() && permit.is_to_customer();
        let copy = self.broadcast_copy(&permit);
        let mut delivery = match self.render(permit, screening.destination.as_ref()) {
            Ok(delivery) => delivery,
            Err(ended) => return ended.into(),
        };
        if has_own_link && let RenderedMessage::Email(email) = &mut delivery.message {
            email.extras.cc.clear();
            email.extras.bcc.clear();
        }
        if let Err(error) = self.attach_promptly(&mut delivery.message, delivery.category).await {
            return items_error_outcome(error, &delivery.sensitive).into();
        }
        // Only a message that could be rendered takes the broadcast from the other customers with its address.
        if let Some(copy) = copy
            && let Err(outcome) = self.claim_address(copy, &screening).await
        {
            return outcome.into();
        }
        let began = ports.clock.machine_now();
        let mut late_admissions = if admission.is_none() {
            ports.courier.admit(route.clone(), 1, SHORT_ADMISSION_WAIT).await
        } else {
            Vec::new()
        };
        // The node's share of the provider's rate can fall to almost nothing after the admission, when the node hands
        // over a shard. The message then queues again, because its permit would expire before its turn.
        let result = if let Some(admission) = admission.or(late_admissions.first_mut())
            && timeout(PERMIT_AGE_MAX, admission.pace(thread_wait.unwrap_or_default())).await.is_ok()
        {
            self.request(admission.as_mut(), delivery, screening).await
        } else {
            Ok(ports.courier.blocker(&route).into())
        };
        let name = result.as_ref().map_or("failed", |result| result.outcome.name());
        ports.observer.attempted(&route.channel, name, ports.clock.machine_now().since(began));
        result.map_or_else(|suppressed| AttemptOutcome::Refused(suppressed).into(), attempt_result)
    }

    /// Reads the items of a message and takes its codes, which are stored so that each attempt shows the same. Its
    /// attachments go into the cache, so that no provider's slot waits for their download.
    async fn prepare(&self, mut permit: DeliveryPermit) -> AttemptOutcome {
        let items = self.ports.items.resolve(permit.template_version, &permit.template, &permit.vars).await;
        let mut items = match items {
            Ok(items) => items,
            Err(error) => return items_error_outcome(error, &SensitiveValues::default()),
        };
        if let Err(outcome) = self.replace_sample_codes(&permit, &mut items).await {
            return outcome;
        }
        let has_files = |definitions: &Definitions| {
            Some(!definitions.templates.get(&permit.template)?.content.email.attachments.is_empty())
        };
        if self.kind == Some(ChannelKind::Email)
            && self.definitions(permit.template_version).as_deref().and_then(has_files) == Some(true)
        {
            let sensitive = permit.reveal();
            permit.vars.extend(items.clone());
            // Permanent failures are left to the real attempt, because the checks of its permit may still drop the
            // message.
            if let Ok(mut delivery) = self.render(permit, None)
                && let Err(error @ ItemsError::Unavailable(_)) =
                    self.ports.items.attach(&mut delivery.message, delivery.category).await
            {
                return items_error_outcome(error, &sensitive);
            }
        }
        AttemptOutcome::ItemsFetched(items.into())
    }

    /// Adds an email's attachments, waiting only briefly. If one has left the cache, its download continues without the
    /// provider's slot, and the message is retried later.
    async fn attach_promptly(&self, message: &mut RenderedMessage, category: Category) -> Result<(), ItemsError> {
        if matches!(message, RenderedMessage::Email(email) if !email.extras.attachments.is_empty()) {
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

    fn definitions(&self, version: DefinitionsVersion) -> Option<Arc<Definitions>> {
        let library = Arc::clone(&self.ports.library.read().unwrap_or_else(PoisonError::into_inner));
        library.load(version).ok()?.cloned()
    }

    /// Returns the inputs of the last checks before the provider is called, such as the suppression list.
    fn screening(&self, permit: &DeliveryPermit) -> ScreeningInput {
        let DeliveryPermit { journey, address, country_traits: traits, profile, .. } = permit;
        let settings = Arc::clone(&self.ports.settings.read().unwrap_or_else(PoisonError::into_inner));
        let destination = self
            .kind
            .and_then(|kind| destination::from_address(kind, address, traits, settings.default_country.as_deref()));
        let mut contact = permit.contact();
        // A message to a third party counts as transactional for the customer, but its recipient may have opted out of
        // the journey's category, topic or purpose.
        if !permit.is_to_customer()
            && let Some(journey) =
                self.definitions(permit.version).as_ref().and_then(|definitions| definitions.journeys.get(journey))
        {
            contact.category = journey.category;
            contact.topic.clone_from(&journey.topic);
            contact.purpose.clone_from(&journey.purpose);
        }
        ScreeningInput {
            journey: (!self.is_clock_stepped).then(|| journey.clone()),
            destination,
            contact,
            profile: profile.clone(),
        }
    }

    /// Renders the message. `Err` is the outcome of an attempt that ends without a provider: rendering failed, or the
    /// message is for the in-app inbox.
    fn render(
        &self,
        mut permit: DeliveryPermit,
        destination: Option<&DestinationAddress>,
    ) -> Result<DeliveryAttempt, AttemptOutcome> {
        let Self { ports, epoch, customer, kind, .. } = self;
        let sensitive = permit.reveal();
        let send_id = permit.send;
        let attempt = permit.attempt.number;
        let channel = permit.channel.clone();
        let category = permit.category;
        let journey = Some(permit.journey.clone());
        let device = permit.device.take();
        let tracking = permit.tracking.take();
        // The permit's times are those of the test clock, if there is one.
        let lifetime = permit.deadline.map(|deadline| deadline.duration_since(permit.at));
        let rendered = if let Some(HttpCall { method, url, headers, body }) = permit.call.take() {
            Ok(RenderedMessage::Request(ServiceRequest { method, url, headers, body }))
        } else {
            let address = destination.map(|destination| &destination.address);
            let unsubscribe =
                permit.topic.as_ref().and_then(|topic| ports.links.link(customer, topic, send_id, address));
            permit.address = destination.and_then(|known| known.corrected.clone()).unwrap_or(permit.address);
            let library = Arc::clone(&ports.library.read().unwrap_or_else(PoisonError::into_inner));
            if let Some(name) = permit.missing_sensitive_value(&library, || {
                ports.renderer.variables_used(permit.template_version, &permit.template)
            }) {
                let detail =
                    format!("`{name}` is sensitive: only a live enrolment that its event has started can send it");
                return Err(AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, detail)));
            }
            let form_link = |form| ports.links.form_link(customer, send_id, form, address);
            permit.render(&library, |permit| {
                let unsubscribe = unsubscribe.clone();
                ports.renderer.render(&RenderRequest {
                    unsubscribe,
                    ..render_request(customer, *kind, permit, &library, form_link)
                })
            })
        };
        let message = match rendered {
            Ok(RenderedMessage::Note(note)) if *kind == Some(ChannelKind::Inbox) => {
                let outcome = inbox_outcome(note);
                ports.observer.attempted(
                    &channel,
                    if outcome.is_accepted() { "accepted" } else { "failed" },
                    Duration::ZERO,
                );
                return Err(outcome);
            }
            Ok(message) => message,
            // This is a fault of the node, not of the message, so the message waits.
            Err(error @ RenderError::UnknownVersion { .. }) => {
                return Err(AttemptOutcome::NotAttempted(provider_reason(error.to_string())));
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
        Ok(DeliveryAttempt {
            send_id,
            epoch,
            attempt,
            customer_id,
            journey,
            channel,
            category,
            device,
            tracking,
            attempted_at,
            deadline: lifetime.and_then(|lifetime| attempted_at.checked_add(lifetime).ok()),
            message,
            sensitive,
        })
    }

    async fn request(
        &self,
        admission: &mut dyn ProviderAdmission,
        delivery: DeliveryAttempt,
        screening: ScreeningInput,
    ) -> Result<courier::AttemptReport, Reason> {
        if !self.is_permit_current().await {
            let reason = "the node was delayed after the permit, so it checks the message again".to_owned();
            return Ok(AdmissionBlocker { provider: None, reason }.into());
        }
        admission.attempt(DeliveryAttempt { attempted_at: self.ports.clock.wall_now(), ..delivery }, screening).await
    }

    /// Returns whether the permit is recent enough to act on. After a slow commit, that also requires this node to
    /// still lead: the process may have been paused while another leader acknowledged an opt-out.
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

fn route(permit: &DeliveryPermit) -> DeliveryRoute {
    let DeliveryPermit { category, channel, journey, providers, device, .. } = permit;
    let platform = device.as_ref().map(|device| device.kind.clone());
    DeliveryRoute {
        category: *category,
        channel: channel.clone(),
        journey: Some(journey.clone()),
        providers: providers.clone(),
        platform,
        was_rejected_temporarily: true,
        avoided: None,
    }
}

fn items_error_outcome(error: ItemsError, sensitive: &SensitiveValues) -> AttemptOutcome {
    match error {
        ItemsError::Permanent(reason) => {
            AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, sensitive.redact(reason)))
        }
        ItemsError::Unavailable(reason) => AttemptOutcome::NotAttempted(provider_reason(sensitive.redact(reason))),
    }
}

/// Returns the outcome of an in-app inbox message, which is stored with the customer and needs no provider.
fn inbox_outcome(ShortMessage { title, body, data, .. }: ShortMessage) -> AttemptOutcome {
    let message = InboxMessage { title: title.unwrap_or_default(), text: body, data: data.into() };
    if message.weight() <= InboxMessage::WEIGHT_MAX {
        return AttemptOutcome::StoredInInbox(message);
    }
    let reason = format!("the message and its `vars` exceed the inbox limit of {} bytes", InboxMessage::WEIGHT_MAX);
    AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, reason))
}

/// Converts the result of a provider call into the result that the customer records.
fn attempt_result(result: courier::AttemptReport) -> AttemptResult {
    let was_called = !matches!(result.outcome, ProviderOutcome::NotAttempted { .. });
    let called_provider = result.provider.clone().filter(|_| was_called).unwrap_or_default();
    let mut provider_reply = ProviderReply { provider: called_provider, ..ProviderReply::default() };
    let mut retry_after = None;
    let is_timeout = matches!(result.outcome, ProviderOutcome::TimedOut { .. });
    let outcome = match result.outcome {
        ProviderOutcome::Accepted { provider_message_id } => {
            provider_reply.response = provider_message_id.unwrap_or_default();
            AttemptOutcome::Accepted
        }
        ProviderOutcome::Responded { status, body } => {
            let status = Value::from(i64::from(status));
            let body = body.map(|body| ("body".to_owned(), body));
            AttemptOutcome::Responded([("status".to_owned(), status)].into_iter().chain(body).collect())
        }
        ProviderOutcome::FailedPermanently { reason } => AttemptOutcome::Refused(provider_reason(reason)),
        ProviderOutcome::InvalidAddress { reason } => {
            AttemptOutcome::Refused(Reason::new(ReasonCode::Unreachable, reason))
        }
        ProviderOutcome::OptedOut { reason } => AttemptOutcome::Refused(Reason::new(ReasonCode::Unsubscribed, reason)),
        ProviderOutcome::Postponed { reason } => AttemptOutcome::Failed(provider_reason(reason)),
        ProviderOutcome::Unknown { reason } | ProviderOutcome::TimedOut { reason } => {
            AttemptOutcome::Unknown(provider_reason(reason))
        }
        ProviderOutcome::RetryLater { reason, after } => {
            retry_after = after;
            AttemptOutcome::Failed(provider_reason(reason))
        }
        ProviderOutcome::NotAttempted { reason, after } => {
            retry_after = after;
            AttemptOutcome::NotAttempted(provider_reason(reason))
        }
        ProviderOutcome::Throttled { reason, after } => {
            retry_after = Some(after);
            AttemptOutcome::NotAttempted(provider_reason(reason))
        }
        ProviderOutcome::AccountProblem { reason } => AttemptOutcome::NotAttempted(provider_reason(reason)),
    };
    AttemptResult { outcome, provider_reply, provider: result.provider, retry_after, is_timeout }
}

fn provider_reason(reason: String) -> Reason {
    Reason::new(ReasonCode::Provider, reason)
}
