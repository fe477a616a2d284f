//! Simulates delivery for one page of an audience: reads catalog items, renders messages, and checks the suppression
//! list.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_api::page_budget;
use baton_control::definitions::template_source;
use baton_customer::{AttemptOutcome, CustomerForecast, DeliveryPermit, PredictedOutcome};
use baton_delivery::links::MessageLinks;
use baton_governance::destination;
use baton_jobs::blocking;
use baton_journey::journey::Journey;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::StepKind;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_model::permission::{ContactTarget, CustomerRecipient, RecipientSuppressions, may_contact};
use baton_model::reason::{Reason, ReasonCode};
use baton_model::taxonomy::{Channel, ChannelKind};
use baton_model::text_id::{CustomerId, StepId, TemplateId};
use baton_ports::channel::{RenderRequest, RenderedMessage};
use baton_ports::errors::QueryError;
use baton_ports::items::ItemsError;
use baton_ports::record_store::Records;
use baton_rpc::status::RpcError;
use baton_storage::records::{CustomerScan, ScanDetail, load_customer};
use baton_templates::TemplateSet;
use baton_wire::pb::v1 as pb;
use baton_worker::customers::EnvironmentSnapshot;
use futures::future::{BoxFuture, join_all};

use super::budget::BudgetDemand;
use super::{AudiencePage, CHARGES, HELD, KEPT_OUT, MISSING, NOT_SENT, SENT, ZONES};
use crate::journeys::JourneyService;

/// The most messages that a page renders, so that a large design does not delay the response.
const MESSAGES_MAX: usize = 128;

/// The same for messages with items, which may each be a request to a service.
const LOOKUPS_MAX: usize = 16;

/// The customers of a shard for whom delivery is simulated.
pub(super) enum ForecastScope {
    /// As many as fit into a page of this request, after this one.
    After(Option<CustomerId>, Box<pb::GetAudienceRequest>),
    /// These, regardless of who else has their addresses.
    Only(Vec<CustomerId>),
}

/// A customer whose message has reached an attempt.
struct PendingAttempt {
    forecast: CustomerForecast,
    attempt: DeliveryPermit,
    demand: Option<BudgetDemand>,
    missing: BTreeSet<String>,
    /// Whether the broadcast reaches the address through another customer, if that has been checked.
    is_further_copy: Option<bool>,
}

struct SimulatedSender {
    snapshot: EnvironmentSnapshot,
    journey: Arc<Journey>,
    links: MessageLinks,
    is_paused: bool,
    templates: BTreeMap<(DefinitionsVersion, TemplateId), TemplateSet>,
    page: AudiencePage,
}

impl JourneyService {
    /// The future is boxed, because the forecast of a page needs those of the customers who share its addresses.
    pub(super) fn forecast(
        &self,
        shard: ShardId,
        scope: ForecastScope,
        snapshot: EnvironmentSnapshot,
        journey: Arc<Journey>,
        step: Option<StepId>,
    ) -> BoxFuture<'_, Result<AudiencePage, RpcError>> {
        Box::pin(self.simulate_delivery(shard, scope, snapshot, journey, step))
    }

    async fn simulate_delivery(
        &self,
        shard: ShardId,
        scope: ForecastScope,
        mut snapshot: EnvironmentSnapshot,
        journey: Arc<Journey>,
        step: Option<StepId>,
    ) -> Result<AudiencePage, RpcError> {
        let request = match &scope {
            ForecastScope::After(_, request) if self.list.sends_one_copy() => Some(request.clone()),
            _ => None,
        };
        // The author of a correction wants to know what resuming would send.
        let hold = journey.entry.broadcast().and_then(|_| snapshot.settings.journey_pauses.remove(&journey.id));
        let is_paused = hold.is_some_and(|hold| hold.until.is_none_or(|until| snapshot.at < until));
        let mut sender = SimulatedSender {
            snapshot,
            journey,
            links: self.links.clone(),
            is_paused,
            templates: BTreeMap::new(),
            page: AudiencePage::default(),
        };
        let clock = Arc::clone(&self.clock);
        let scan_shard = move |records: &dyn Records| {
            let is_late = page_budget(clock);
            let is_full = Cell::new(false);
            let mut pending = Vec::new();
            let mut begin = |customer| {
                let forecast =
                    CustomerForecast::new(customer, &sender.journey, step.as_ref(), &sender.snapshot.environment());
                if let Some(next) = sender.advance(forecast, None, BTreeSet::new()) {
                    is_full.set(pending.len() + 1 >= if next.attempt.lacks_items { LOOKUPS_MAX } else { MESSAGES_MAX });
                    pending.push(next);
                }
            };
            match scope {
                ForecastScope::After(after, _) => {
                    let mut scan = CustomerScan::new(records, after.as_ref(), ScanDetail::History)
                        .with_budget(|| is_full.get() || is_late());
                    for customer in &mut scan {
                        begin(customer?);
                    }
                    sender.page.after = scan.into_cursor();
                }
                ForecastScope::Only(ids) => {
                    for id in ids {
                        load_customer(records, &id)?.into_iter().for_each(&mut begin);
                    }
                }
            }
            Ok((sender, pending))
        };
        let (mut sender, mut pending) = self.customers.served(shard)?.scan(scan_shard).await?;
        while !pending.is_empty() {
            if let Some(request) = &request {
                self.mark_further_copies(&sender, &mut pending, request).await?;
            }
            let library = &sender.snapshot.library;
            let addresses = pending
                .iter()
                .map(|it| {
                    let customer = it.forecast.customer();
                    let person = CustomerRecipient { id: customer.id(), profile: customer.sections().profile };
                    self.list.addresses_of(&sender.channel(&it.attempt), person)
                })
                .collect();
            let listed = self.list.listed(addresses).await.map_err(|error| QueryError::unavailable(shard, error))?;
            let lookups: Vec<_> = pending.iter().map(|it| self.prepare(library, &it.attempt)).collect();
            let prepared = join_all(lookups).await;
            let round = move || {
                let attempts = pending.into_iter().zip(prepared).zip(listed);
                let rest = attempts
                    .filter_map(|((pending, prepared), listed)| sender.attempt(pending, prepared, &listed))
                    .collect();
                (sender, rest)
            };
            (sender, pending) = blocking(round).await?;
        }
        Ok(sender.page)
    }

    async fn mark_further_copies(
        &self,
        sender: &SimulatedSender,
        pending: &mut [PendingAttempt],
        request: &pb::GetAudienceRequest,
    ) -> Result<(), RpcError> {
        let (attempts, copies): (Vec<_>, Vec<_>) = pending
            .iter_mut()
            .filter(|it| !it.attempt.lacks_items)
            .filter_map(|it| {
                let kind = sender.channel(&it.attempt).kind;
                let copy = baton_actors::broadcast_copy(it.forecast.customer().id(), kind, &it.attempt)?;
                let destination = self.list.destination(kind, &it.attempt.address, &it.attempt.country_traits)?;
                Some((it, (copy, destination.address)))
            })
            .unzip();
        for (attempt, is_further) in attempts.into_iter().zip(self.further_copies(copies, request).await?) {
            attempt.is_further_copy = Some(is_further);
        }
        Ok(())
    }

    /// The outcome of an attempt that only reads items. Attachments are not downloaded.
    async fn prepare(&self, library: &DefinitionsLibrary, attempt: &DeliveryPermit) -> Option<AttemptOutcome> {
        let documents = library.version(attempt.version).filter(|_| attempt.lacks_items)?;
        Some(match self.items.read(documents, &attempt.template, &attempt.vars).await {
            Ok(items) => AttemptOutcome::ItemsFetched(items.into()),
            Err(ItemsError::Permanent(detail)) => AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, detail)),
            Err(ItemsError::Unavailable(detail)) => AttemptOutcome::Refused(Reason::new(ReasonCode::Provider, detail)),
        })
    }
}

impl SimulatedSender {
    /// Runs a forecast up to its next attempt, or else counts its result.
    fn advance(
        &mut self,
        mut forecast: CustomerForecast,
        demand: Option<BudgetDemand>,
        missing: BTreeSet<String>,
    ) -> Option<PendingAttempt> {
        if let Some(attempt) = forecast.next_attempt(&self.snapshot.environment()) {
            return Some(PendingAttempt { forecast, attempt, demand, missing, is_further_copy: None });
        }
        let (field, reason) = match forecast.result() {
            PredictedOutcome::Sent if self.is_paused => (HELD, ReasonCode::Paused.as_str().to_owned()),
            PredictedOutcome::Sent => (SENT, String::new()),
            PredictedOutcome::Deferred(reason) => (HELD, reason),
            PredictedOutcome::NotSent(reason) => (NOT_SENT, reason),
            PredictedOutcome::NotEntered(reason) => (KEPT_OUT, reason),
        };
        let earlier = forecast.other_charges().iter().map(|(at, charge)| {
            let mut demand = BudgetDemand::new(charge.budget, *at..*at, &self.snapshot.settings.fallback_zone);
            demand.cost = charge.cost;
            demand.name(None)
        });
        for name in earlier.chain(demand.map(|demand| demand.name(Some(&reason)))) {
            self.page.counts[CHARGES].entry(name).or_default().add(1, 0.0, []);
        }
        for name in missing {
            self.page.add(MISSING, name, forecast.customer().id());
        }
        if [SENT, HELD].contains(&field) {
            let zone = forecast.customer().own_zone().map_or_default(baton_model::time::zone_name);
            self.page.counts[ZONES].entry(zone.into_owned()).or_default().add(1, 0.0, []);
        }
        self.page.add(field, reason, forecast.customer().id());
        None
    }

    fn attempt(
        &mut self,
        mut pending: PendingAttempt,
        prepared: Option<AttemptOutcome>,
        listed: &RecipientSuppressions,
    ) -> Option<PendingAttempt> {
        let outcome = prepared.unwrap_or_else(|| self.deliver(&mut pending, listed));
        let PendingAttempt { mut forecast, attempt, demand, missing, .. } = pending;
        forecast.settle(&attempt, outcome, &self.snapshot.environment());
        self.advance(forecast, demand, missing)
    }

    fn deliver(
        &mut self,
        PendingAttempt { forecast, attempt, demand, missing, is_further_copy }: &mut PendingAttempt,
        listed: &RecipientSuppressions,
    ) -> AttemptOutcome {
        let customer = forecast.customer();
        let channel = self.channel(attempt);
        let library = Arc::clone(&self.snapshot.library);
        let render = |attempt| self.render_template(customer.id(), attempt, channel.kind);
        let rendered = match attempt.clone().render(&library, render) {
            Ok(rendered) => rendered,
            Err(names) => {
                if !forecast.is_at_other_message() {
                    missing.extend(names);
                }
                return AttemptOutcome::RenderError(Reason::new(ReasonCode::Render, ""));
            }
        };
        let contact = attempt.contact();
        let person = Some(CustomerRecipient { id: customer.id(), profile: customer.sections().profile });
        let taxonomy = &self.snapshot.library.current().taxonomy;
        if attempt.is_to_customer()
            && let Err(reason) = may_contact(
                &contact,
                ContactTarget { channel: &channel, person, suppressions: listed },
                taxonomy,
                &mut Vec::new(),
            )
        {
            return AttemptOutcome::Refused(reason);
        }
        if *is_further_copy == Some(true) {
            return AttemptOutcome::Refused(Reason::shared_address());
        }
        if let Some(charge) = attempt.charge.as_ref().filter(|_| !forecast.is_at_other_message()) {
            let extra_parts = match rendered {
                Some(RenderedMessage::Note(note)) if channel.charges_for_parts() => {
                    let country = self.snapshot.settings.default_country.as_deref();
                    let to = destination::from_address(channel.kind, &note.to, &attempt.country_traits, country);
                    let address = to.as_ref().map(|to| &to.address);
                    let text = self.links.with_real_lengths(&note.body, customer.id(), attempt.topic.as_ref(), address);
                    baton_model::sms::parts(&text).saturating_sub(1)
                }
                _ => 0,
            };
            let zone = &self.snapshot.settings.fallback_zone;
            let since = customer.sections().ledger.get(attempt.send).map_or(attempt.at, |send| send.defer_base);
            let demand = demand.get_or_insert_with(|| {
                BudgetDemand::new(charge.budget, attempt.at..self.journey.max_defer.after(since, zone), zone)
            });
            demand.cost = demand.cost.plus(charge.cost).plus(channel.cost.times(extra_parts));
        }
        if attempt.is_to_customer() && !forecast.is_at_other_message() && is_further_copy.is_none() {
            let kind = AddressKind::of_channel(channel.kind);
            let address = kind.and_then(|kind| LookupAddress::from_traits(kind, &customer.sections().profile.traits));
            self.page.recipients.extend(address.map(|address| (customer.id().clone(), address)));
        }
        AttemptOutcome::Accepted
    }

    /// The message, or the values and parts that fail. `None` if it lacks only what an event would provide.
    fn render_template(
        &mut self,
        customer: &CustomerId,
        attempt: DeliveryPermit,
        kind: ChannelKind,
    ) -> Result<Option<RenderedMessage>, Vec<String>> {
        let library = &self.snapshot.library;
        let templates =
            self.templates.entry((attempt.template_version, attempt.template.clone())).or_insert_with(|| {
                TemplateSet::for_template(&attempt.template, &|id| {
                    template_source(library.version(attempt.template_version)?, id)
                })
            });
        let request = RenderRequest {
            unsubscribe: attempt.topic.as_ref().and_then(|_| self.links.test_link()),
            ..baton_actors::render_request(customer, Some(kind), attempt, library, |form| {
                self.links.test_form_link(form)
            })
        };
        if let Ok(rendered) = templates.render(&request) {
            return Ok(Some(rendered));
        }
        let has_event = CustomerForecast::is_simulated(&self.journey);
        let holes = templates.preview(&request).unwrap_or_default().problems.into_iter();
        let certain = holes.filter(|hole| has_event || is_known_before_entry(&self.journey, &hole.variable));
        let names: Vec<_> =
            certain.map(|hole| if hole.variable.is_empty() { hole.part } else { hole.variable }).collect();
        if has_event || !names.is_empty() { Err(names) } else { Ok(None) }
    }

    fn channel(&self, attempt: &DeliveryPermit) -> Channel {
        self.snapshot
            .library
            .channel(&attempt.channel, attempt.version)
            .cloned()
            .unwrap_or_else(|| Channel::placeholder(ChannelKind::Webhook))
    }
}

/// Whether a value depends neither on the entry event nor on the journey's own steps.
fn is_known_before_entry(journey: &Journey, variable: &str) -> bool {
    let Some(path) = variable.strip_prefix("customer.") else {
        return variable == "unsubscribe_url" || variable.starts_with("customer[");
    };
    let name = path.trim_start_matches("traits.").split('.').next().unwrap_or_default();
    journey.steps.iter().all(|step| match &step.kind {
        StepKind::UpdateProfile(update) => {
            update.set.keys().chain(update.increment.keys()).chain(update.append.keys()).all(|set| set != name)
        }
        _ => true,
    })
}
