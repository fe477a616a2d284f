//! Applies the choices that customers make through unsubscribe links and the preference page. A *statement* is an
//! explicit choice about one topic.
//!
//! A change is written to the suppression list for the address that received the link, which does not need the
//! customer's shard. It also becomes ordinary events of the customer, which apply on all their channels.

mod app;

mod choices;
mod opt_in;
mod sign_up;
mod suppression;
mod view;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_api::internal_client::{CustomerContactState, InternalClient};
use baton_api::messages::reports::OutcomeReport;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::{BY_LINK, BY_PAGE, SuppressionList};
use baton_delivery::links::{MessageLinks, UnsubscribeTarget};
use baton_journey::definitions::Definitions;
use baton_model::brand::Brand;
use baton_model::confirmation::Confirmation;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::language::TranslatedText;
use baton_model::profile::{ALL_TOPICS, StatedFact, Subscription};
use baton_model::reason::ReasonCode;
use baton_model::send::MessageStatus;
use baton_model::suppression::BY_CHANNEL_CHOICE;
use baton_model::text_id::TopicId;
use baton_model::tracking::StoredChoice;
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::clock::Clock;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_ports::inbox::InboxError;
use baton_ports::preferences::{AppChange, AppPreferences};
use baton_ports::preferences::{
    PendingOptIn, PreferenceChange, PreferenceService, PreferencesError, SignUpSubmission, TopicChoice,
    TopicPreferences,
};
use baton_ports::surveys::SubmissionOutcome;
use baton_storage::records::images;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout_at};

use self::choices::{choices, default_of, is_subscribed, recipient};
use crate::retries::{RETRY_WAIT, retry_until};

pub use self::sign_up::SignUpRate;

/// The timeout of a customer's request. It outlasts an election, and email providers wait this long.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);

/// The timeout of one call to the shard's leader.
const CALL_TIMEOUT: Duration = Duration::from_secs(3);

/// How long an opt-out waits to learn whether its customer was erased, so that the address must not be stored.
const ERASURE_CHECK_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a customer or their email provider is asked to wait before retrying.
const CLIENT_RETRY_AFTER: Duration = Duration::from_secs(10);

/// How often statements that seem to have had no effect are repeated. More would only fill the customer's history.
const ROUNDS_MAX: u32 = 3;

/// Implements the preference, double opt-in and sign-up pages.
pub struct CustomerPreferences {
    /// Signs and reads the links in messages.
    pub links: MessageLinks,
    /// The suppression list.
    pub list: Arc<SuppressionList>,
    /// The published documents.
    pub definitions: Arc<DefinitionStore>,
    /// Calls the API, which routes to the leader.
    pub calls: InternalClient,
    /// The node's clock.
    pub clock: Arc<dyn Clock>,
    /// The recent sign-ups on this node.
    pub sign_ups: SignUpRate,
}

/// The customer's explicit subscription choices, by topic.
type TopicStatements = BTreeMap<TopicId, StatedFact<Subscription>>;

impl PreferenceService for CustomerPreferences {
    fn read(&self, link: String) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>> {
        let read = async move {
            let target = self.open_link(&link)?;
            let known = self.customer(&target, Instant::now() + REQUEST_TIMEOUT).await?;
            let in_effect = self.effective_statements(&target, &known, None).await?;
            let choices = self.page_choices(&target, &known, &in_effect).await;
            Ok(TopicPreferences { why: self.send_explanation(&target).await, ..choices })
        };
        read.boxed()
    }

    fn change(
        &self,
        link: String,
        change: PreferenceChange,
    ) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>> {
        let change = async move {
            let target = self.open_link(&link)?;
            // A call to another node may hang for longer than the customer waits.
            let end = Instant::now() + REQUEST_TIMEOUT;
            let done = timeout_at(end, self.apply_change(&target, &change, end)).await;
            done.unwrap_or_else(|_| Err(unavailable("the leader of the customer's shard did not respond")))
        };
        change.boxed()
    }

    fn for_app(
        &self,
        inbox_key: String,
        change: Option<AppChange>,
    ) -> BoxFuture<'_, Result<AppPreferences, InboxError>> {
        async move { self.serve_app(&inbox_key, change).await }.boxed()
    }

    fn opt_in(&self, link: String) -> BoxFuture<'_, Result<Option<PendingOptIn>, PreferencesError>> {
        self.opt_in_page(link).boxed()
    }

    fn confirm(&self, link: String, statement: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>> {
        self.record_consent(link, statement).boxed()
    }

    fn sign_up_form(&self, topic: &str) -> Option<(TopicChoice, Confirmation)> {
        let topic = topic.parse().ok()?;
        let (_, form) = self.form_of(&topic)?;
        Some((choices::choice(&topic, &TopicStatements::new(), self.definitions.newest().current()), form))
    }

    fn sign_up(&self, submission: SignUpSubmission) -> BoxFuture<'_, Result<(), PreferencesError>> {
        self.request_confirmation(submission).boxed()
    }

    fn view(&self, link: String) -> BoxFuture<'_, Result<Option<String>, PreferencesError>> {
        self.browser_view(link).boxed()
    }

    fn image(&self, id: String) -> BoxFuture<'_, Result<Option<Vec<u8>>, PreferencesError>> {
        async move { self.links.system.read(move |records| images::content(records, &id)).await.map_err(unavailable) }
            .boxed()
    }

    fn brand(&self) -> Arc<Brand> {
        Arc::clone(&self.definitions.newest().current().brand)
    }
}

impl CustomerPreferences {
    fn open_link(&self, link: &str) -> Result<UnsubscribeTarget, PreferencesError> {
        self.links.open_unsubscribe_link(link).ok_or(PreferencesError::InvalidLink)
    }

    async fn page_choices(
        &self,
        target: &UnsubscribeTarget,
        known: &CustomerContactState,
        in_effect: &TopicStatements,
    ) -> TopicPreferences {
        let shown = choices(&target.topic, in_effect, self.definitions.newest().current());
        // After an erasure, nobody is left to send to, unless the person has signed up again.
        let is_erased =
            target.send.is_some() && known.traits.is_empty() && known.devices.is_empty() && target.address.is_some();
        let mut is_blocked = known.has_withdrawn_consent;
        if is_erased {
            let of_other_id = self.subscriptions_of_other_id(target.address.as_ref(), known).await;
            is_blocked |= of_other_id.unwrap_or_default().is_empty();
        }
        if let Some(address) = self.address(target, known) {
            is_blocked |= self.is_blocked(address).await;
        }
        TopicPreferences { recipient: recipient(target.address.as_ref(), &known.traits, is_blocked), ..shown }
    }

    /// Returns the journey's current explanation of why the link's message was sent, or `None` if the message cannot be
    /// found.
    async fn send_explanation(&self, target: &UnsubscribeTarget) -> Option<TranslatedText> {
        let library = self.definitions.newest();
        let journeys = &library.current().journeys;
        let send = target.send.filter(|_| journeys.values().any(|journey| journey.why.is_some()))?;
        let message = self.calls.sent_message(&target.customer, send).await.ok()??;
        journeys.get(&message.journey)?.why.clone()
    }

    /// Reads the customer, retrying until `end`.
    async fn customer(
        &self,
        target: &UnsubscribeTarget,
        end: Instant,
    ) -> Result<CustomerContactState, PreferencesError> {
        let read = retry_until(end - RETRY_WAIT, || self.calls.customer(&target.customer, CALL_TIMEOUT));
        read.await.map_err(|error| unavailable(error.reason))
    }

    /// Applies a change by recording the missing statements until none remain.
    async fn apply_change(
        &self,
        target: &UnsubscribeTarget,
        change: &PreferenceChange,
        end: Instant,
    ) -> Result<TopicPreferences, PreferencesError> {
        let found = self.calls.customer(&target.customer, ERASURE_CHECK_TIMEOUT).await;
        let id = found.map_or_else(|_| Some(target.customer.clone()), |known| known.id);
        // Write to the list first, so that the change applies even if the customer's shard is unavailable.
        self.write_to_list(target.address.clone(), target, change, &[], id.as_ref()).await?;
        let mut rounds = 0;
        let mut salt = String::new();
        loop {
            let known = self.customer(target, end).await?;
            let mut in_effect = self.effective_statements(target, &known, Some(change)).await?;
            let mut missing = self.missing_statements(target, change, &known, &in_effect);
            if self.is_for_former_address(target, &known) {
                missing.retain(|(_, value)| *value == Subscription::Unsubscribed);
            }
            if target.address.is_none() || matches!(change, PreferenceChange::Choose(_)) {
                self.write_to_list(self.address(target, &known), target, change, &missing, known.id.as_ref()).await?;
                self.write_channel_choices(target, &known, &missing).await?;
            }
            if known.is_parked {
                salt = self.salt();
            }
            let event = |(topic, value): &(TopicId, Subscription)| {
                let event = subscription_event(topic, *value, known.subscriptions.get(topic), change, &salt);
                IngestEvent { customer: target.customer.clone(), event }
            };
            let outcomes =
                self.calls.ingest(missing.iter().map(event).collect(), ParkedEventPolicy::Store, CALL_TIMEOUT).await;
            let rejection = outcomes.iter().find_map(|outcome| match outcome {
                EventOutcome::Rejected { reason, .. } => Some(reason),
                _ => None,
            });
            // For an erased customer, the list has the change, and applies it if the address is ever used again.
            if let Some(reason) = rejection.filter(|reason| reason.code != ReasonCode::Erased) {
                return Err(unavailable(format!("the customer's preference change was rejected: {reason}")));
            }
            if rejection.is_some() || outcomes.iter().all(|outcome| matches!(outcome, EventOutcome::Accepted(_))) {
                self.count_unsubscribe(target, change).await;
                let at = self.clock.now();
                let source = source(change);
                in_effect.extend(missing.into_iter().map(|(topic, value)| (topic, StatedFact::new(value, at, source))));
                return Ok(self.page_choices(target, &known, &in_effect).await);
            }
            if !outcomes.iter().any(|outcome| matches!(outcome, EventOutcome::Duplicate(_))) {
                sleep(RETRY_WAIT).await;
            } else if rounds == ROUNDS_MAX {
                return Err(unavailable("the customer's preference changes did not take effect"));
            } else {
                // The same statement was made and reverted at the same instant, which can happen while customer time is
                // stopped.
                rounds += 1;
                salt = self.salt();
            }
        }
    }

    fn salt(&self) -> String {
        format!(" {}", self.clock.wall_now().as_nanosecond())
    }

    /// Returns the statements that the change still requires. A parked (suspended) customer may have unprocessed
    /// events, so all statements are made for them.
    fn missing_statements(
        &self,
        target: &UnsubscribeTarget,
        change: &PreferenceChange,
        known: &CustomerContactState,
        in_effect: &TopicStatements,
    ) -> Vec<(TopicId, Subscription)> {
        let library = self.definitions.newest();
        let nothing = TopicStatements::new();
        let stated = match change {
            PreferenceChange::Choose(chosen) if known.is_parked => {
                let published =
                    chosen.iter().filter(|(topic, wanted)| default_of(topic, **wanted, library.current()).is_some());
                return published.map(|(topic, wanted)| (topic.clone(), subscription(*wanted))).collect();
            }
            PreferenceChange::Choose(_) => in_effect,
            _ if known.is_parked => &nothing,
            _ => &known.subscriptions,
        };
        // An earlier try may have reached the list and not the profile.
        let mut missing_in_profile = missing_statements(&target.topic, change, &known.subscriptions, library.current());
        let mut missing = missing_statements(&target.topic, change, stated, library.current());
        missing_in_profile.retain(|one| one.1 == Subscription::Unsubscribed && !missing.contains(one));
        missing.extend(missing_in_profile);
        if *change == PreferenceChange::UnsubscribeFromAll
            && (!missing.is_empty() || stated.get(ALL_TOPICS).is_none_or(|all| all.value == Subscription::Subscribed))
        {
            missing.push((ALL_TOPICS.parse().expect("the id is valid"), Subscription::Unsubscribed));
        }
        missing
    }

    /// Counts the unsubscribe for the message that had the link. The customer is unsubscribed whether or not that
    /// succeeds.
    async fn count_unsubscribe(&self, target: &UnsubscribeTarget, change: &PreferenceChange) {
        let choice = match change {
            PreferenceChange::Choose(chosen) if chosen.get(&target.topic) != Some(&false) => {
                let is_left = self.topic_on_channel(target).is_some_and(|id| chosen.get(&id) == Some(&false));
                is_left.then_some((StoredChoice::Channel, BY_CHANNEL_CHOICE))
            }
            _ => Some((StoredChoice::Topic, source(change))),
        };
        let Some((send, (choice, detail))) = target.send.zip(choice) else { return };
        let mut report = OutcomeReport::new(target.customer.clone(), send, MessageStatus::Unsubscribed);
        report.detail = detail.to_owned();
        report.origin.stored_choice = Some(choice);
        if let Err(error) = self.calls.report(report).await {
            tracing::warn!(%error, "cannot attribute an unsubscribe to its message");
        }
    }

    /// The id of the link's topic on the type of channel that carried the link.
    fn topic_on_channel(&self, target: &UnsubscribeTarget) -> Option<TopicId> {
        self.definitions.newest().current().taxonomy.topic_on(&target.topic, target.address.as_ref()?.kind)
    }
}

fn source(change: &PreferenceChange) -> &'static str {
    if *change == PreferenceChange::OneClick { BY_LINK } else { BY_PAGE }
}

fn subscription(is_wanted: bool) -> Subscription {
    if is_wanted { Subscription::Subscribed } else { Subscription::Unsubscribed }
}

fn unavailable(reason: impl std::fmt::Display) -> PreferencesError {
    PreferencesError::Unavailable { reason: format!("{reason}"), after: CLIENT_RETRY_AFTER }
}

/// Returns the statements that `change` requires in addition to `stated`. An unsubscribe is recorded even if the
/// topic's current default has the same effect.
fn missing_statements(
    link_topic: &TopicId,
    change: &PreferenceChange,
    stated: &TopicStatements,
    definitions: &Definitions,
) -> Vec<(TopicId, Subscription)> {
    let topics = &definitions.taxonomy.topics;
    let refused = |topic: &&TopicId| stated.get(*topic).is_none_or(|known| known.value != Subscription::Unsubscribed);
    let refuse = |topic: &TopicId| (topic.clone(), Subscription::Unsubscribed);
    match change {
        PreferenceChange::OneClick | PreferenceChange::Unsubscribe => {
            Some(link_topic).filter(refused).map(refuse).into_iter().collect()
        }
        PreferenceChange::UnsubscribeFromAll => {
            let unpublished =
                Some(link_topic).filter(|topic| !topics.contains_key(*topic) && topic.as_str() != ALL_TOPICS);
            topics.keys().chain(unpublished).filter(refused).map(refuse).collect()
        }
        PreferenceChange::Choose(chosen) => {
            let differs = |(topic, wanted): (&TopicId, &bool)| {
                let gets = is_subscribed(topic, stated, Some(default_of(topic, *wanted, definitions)?));
                (gets != *wanted).then(|| (topic.clone(), subscription(*wanted)))
            };
            chosen.iter().filter_map(differs).collect()
        }
    }
}

/// Builds the event for one statement. Its id is derived from the previous statement, so a repeated request is a
/// duplicate unless another statement came in between.
fn subscription_event(
    topic: &TopicId,
    value: Subscription,
    before: Option<&StatedFact<Subscription>>,
    change: &PreferenceChange,
    salt: &str,
) -> Event {
    let status = if value == Subscription::Subscribed { "subscribed" } else { "unsubscribed" };

    let before = before.map_or_else(|| "first".to_owned(), |before| before.at.as_millisecond().to_string());
    let id = format!("{status} {topic} {before}{salt}");
    let properties = [("topic", topic.as_str()), ("status", status), ("source", source(change))];
    event(&id, "Subscription Changed", &properties)
}

fn event(id: &str, name: &str, properties: &[(&str, &str)]) -> Event {
    Event {
        message_id: id.parse().expect("the id is short enough and has only valid characters"),
        former_message_id: None,
        origin: Some(EventOrigin::Recipient),
        kind: EventKind::Track,
        name: name.parse().expect("the event name is a valid constant"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: properties.iter().map(|&(name, text)| (name.to_owned(), Value::from(text))).collect(),
        context: EncodedFields::default(),
        traits: Fields::new(),
    }
}

#[cfg(test)]
mod tests;
