//! What customers say who follow a link. It goes to the suppression list for the address that had the link, which needs no decision, and
//! becomes events of the customer, as if a service had sent them, which apply on all their channels.

mod choices;
mod list;
mod opt_in;
mod sign_up;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_api::internal_client::{CustomerContactState, InternalClient};
use baton_api::messages::reports::OutcomeReport;
use baton_control::definitions::DefinitionStore;
use baton_control::suppression::{BY_LINK, BY_PAGE, SuppressionList};
use baton_delivery::links::{Links, Named};
use baton_journey::definitions::Definitions;
use baton_model::brand::Brand;
use baton_model::event::{Event, EventKind};
use baton_model::profile::{ALL_TOPICS, StatedFact, Subscription};
use baton_model::reason::ReasonCode;
use baton_model::send::MessageStatus;
use baton_model::text_id::TopicId;
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::clock::Clock;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy};
use baton_ports::preferences::{
    PendingOptIn, PreferenceChange, PreferenceService, PreferencesError, TopicChoice, TopicPreferences,
};
use baton_ports::surveys::SubmissionOutcome;
use baton_storage::records::images;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout_at};

use self::choices::{choices, default_of, gets, recipient};

pub use self::sign_up::SignUpRate;

/// How long a customer waits at most. It outlives an election, and mail providers wait for so long.
const ANSWER_MAX: Duration = Duration::from_secs(8);

/// How long one call to the node that leads may take.
const CALL_MAX: Duration = Duration::from_secs(3);

/// How long an opt-out waits to learn whether its customer was erased, so that the address must not be stored.
const FIRST_LOOK_MAX: Duration = Duration::from_secs(1);

/// The wait before it is asked again.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// When a customer, or their mail provider, may come back.
const COME_BACK_AFTER: Duration = Duration::from_secs(10);

/// How often statements are made again that seem to have changed nothing. More would only fill the customer's history.
const ROUNDS_MAX: u32 = 3;

/// The pages of a node.
pub struct CustomerPreferences {
    /// Signs and reads the links in messages.
    pub links: Links,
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

/// What the customer has stated about topics.
type Statements = BTreeMap<TopicId, StatedFact<Subscription>>;

impl PreferenceService for CustomerPreferences {
    fn read(&self, link: String) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>> {
        let read = async move {
            let named = self.named(&link)?;
            let known = self.customer(&named, Instant::now() + ANSWER_MAX).await?;
            let choices = self.shown(&named, &known, &self.in_effect(&named, &known).await?);
            Ok(TopicPreferences { why: self.why(&named).await, ..choices })
        };
        read.boxed()
    }

    fn change(
        &self,
        link: String,
        wish: PreferenceChange,
    ) -> BoxFuture<'_, Result<TopicPreferences, PreferencesError>> {
        let change = async move {
            let named = self.named(&link)?;
            // A call to another node may hang for longer than the customer does.
            let end = Instant::now() + ANSWER_MAX;
            let done = timeout_at(end, self.carry_out(&named, &wish, end)).await;
            done.unwrap_or_else(|_| Err(unavailable("the leader of the customer's shard did not respond")))
        };
        change.boxed()
    }

    fn opt_in(&self, link: String) -> BoxFuture<'_, Result<Option<PendingOptIn>, PreferencesError>> {
        async move { Ok(self.pending(&link).await?.map(|pending| pending.shown(self.definitions.newest().current()))) }
            .boxed()
    }

    fn confirm(&self, link: String, statement: String) -> BoxFuture<'_, Result<SubmissionOutcome, PreferencesError>> {
        self.record_consent(link, statement).boxed()
    }

    fn sign_up_form(&self, topic: &str) -> Option<TopicChoice> {
        let topic = topic.parse().ok()?;
        self.journey_of_form(&topic)?;
        Some(choices::choice(&topic, &Statements::new(), self.definitions.newest().current()))
    }

    fn sign_up(&self, topic: TopicId, email: String) -> BoxFuture<'_, Result<(), PreferencesError>> {
        async move { self.request_confirmation(&topic, &email).await }.boxed()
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
    fn named(&self, link: &str) -> Result<Named, PreferencesError> {
        self.links.named(link).ok_or(PreferencesError::InvalidLink)
    }

    fn shown(&self, named: &Named, known: &CustomerContactState, in_effect: &Statements) -> TopicPreferences {
        let mut shown = choices(&named.topic, in_effect, self.definitions.newest().current());
        // Nodes from before the suppression list would ignore a choice of channels.
        for topic in shown.topics.iter_mut().filter(|_| !self.list.exists()) {
            topic.channels.clear();
        }
        TopicPreferences { recipient: recipient(named.address.as_ref(), &known.traits), ..shown }
    }

    /// Why the link's message was sent, as its journey says now. The page does without it if the message cannot be found.
    async fn why(&self, named: &Named) -> Option<String> {
        let library = self.definitions.newest();
        let journeys = &library.current().journeys;
        let send = named.send.filter(|_| journeys.values().any(|journey| journey.why.is_some()))?;
        let message = self.calls.sent_message(&named.customer, send).await.ok()??;
        journeys.get(&message.journey)?.why.clone()
    }

    /// What is known of the customer, as soon as a node can say so.
    async fn customer(&self, named: &Named, end: Instant) -> Result<CustomerContactState, PreferencesError> {
        loop {
            match self.calls.customer(&named.customer, CALL_MAX).await {
                Ok(known) => return Ok(known),
                Err(error) if Instant::now() + ASK_AGAIN_AFTER >= end => return Err(unavailable(error.reason)),
                Err(_) => sleep(ASK_AGAIN_AFTER).await,
            }
        }
    }

    /// States what is missing until nothing is.
    async fn carry_out(
        &self,
        named: &Named,
        wish: &PreferenceChange,
        end: Instant,
    ) -> Result<TopicPreferences, PreferencesError> {
        let is_gone = self.calls.customer(&named.customer, FIRST_LOOK_MAX).await.is_ok_and(|known| known.id.is_none());
        // First, so that it holds even if the customer's shard does not answer.
        self.tell_list(named.address.clone(), named, wish, &[], is_gone).await?;
        let mut rounds = 0;
        let mut salt = String::new();
        loop {
            let known = self.customer(named, end).await?;
            let mut in_effect = self.in_effect(named, &known).await?;
            let missing = self.missing(named, wish, &known, &in_effect);
            if named.address.is_none() || matches!(wish, PreferenceChange::Choose(_)) {
                self.tell_list(self.address(named, &known), named, wish, &missing, known.id.is_none()).await?;
                self.tell_list_of_channels(named, &known, &missing).await?;
            }
            if known.is_parked {
                salt = self.salt();
            }
            let event = |(topic, value): &(TopicId, Subscription)| {
                let event = statement(topic, *value, known.subscriptions.get(topic), wish, &salt);
                IngestEvent { customer: named.customer.clone(), event }
            };
            let answers =
                self.calls.ingest(missing.iter().map(event).collect(), ParkedEventPolicy::Store, CALL_MAX).await;
            let rejection = answers.iter().find_map(|answer| match answer {
                EventOutcome::Rejected { reason, .. } => Some(reason),
                _ => None,
            });
            // After an erasure the list has the wish, and applies it if the address is ever used again.
            if let Some(reason) = rejection.filter(|reason| reason.code != ReasonCode::Erased) {
                return Err(unavailable(format!("the customer's preference change was rejected: {reason}")));
            }
            if rejection.is_some() || answers.iter().all(|answer| matches!(answer, EventOutcome::Accepted(_))) {
                self.count(named, wish).await;
                let at = self.clock.now();
                let source = source(wish);
                in_effect.extend(missing.into_iter().map(|(topic, value)| (topic, StatedFact::new(value, at, source))));
                return Ok(self.shown(named, &known, &in_effect));
            }
            if !answers.contains(&EventOutcome::Duplicate) {
                sleep(ASK_AGAIN_AFTER).await;
            } else if rounds == ROUNDS_MAX {
                return Err(unavailable("the customer's preference changes did not take effect"));
            } else {
                // It was made before, and taken back within the same instant, as may be while customer time stands still.
                rounds = rounds + 1;
                salt = self.salt();
            }
        }
    }

    fn salt(&self) -> String {
        format!(" {}", self.clock.wall_now().as_nanosecond())
    }

    /// What the customer has still to state. Events may be stored for a parked customer, who therefore states everything.
    fn missing(
        &self,
        named: &Named,
        wish: &PreferenceChange,
        known: &CustomerContactState,
        in_effect: &Statements,
    ) -> Vec<(TopicId, Subscription)> {
        let library = self.definitions.newest();
        let nothing = Statements::new();
        let stated = match wish {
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
        let mut of_profile = missing(&named.topic, wish, &known.subscriptions, library.current());
        let mut missing = missing(&named.topic, wish, stated, library.current());
        of_profile.retain(|one| one.1 == Subscription::Unsubscribed && !missing.contains(one));
        missing.extend(of_profile);
        if *wish == PreferenceChange::UnsubscribeFromAll
            && self.list.exists()
            && (!missing.is_empty() || stated.get(ALL_TOPICS).is_none_or(|all| all.value == Subscription::Subscribed))
        {
            missing.push((ALL_TOPICS.parse().expect("it is an id"), Subscription::Unsubscribed));
        }
        missing
    }

    /// Counts the unsubscribe for the message that had the link. The customer is unsubscribed whether or not that succeeds.
    async fn count(&self, named: &Named, wish: &PreferenceChange) {
        let leaves =
            if let PreferenceChange::Choose(chosen) = wish { chosen.get(&named.topic) == Some(&false) } else { true };
        let Some(send) = named.send.filter(|_| leaves) else { return };
        let customer = named.customer.clone();
        let detail = source(wish).to_owned();
        let report = OutcomeReport { detail, ..OutcomeReport::new(customer, send, MessageStatus::Unsubscribed) };
        if let Err(error) = self.calls.report(report).await {
            tracing::warn!(%error, "cannot attribute an unsubscribe to its message");
        }
    }
}

fn source(wish: &PreferenceChange) -> &'static str {
    if *wish == PreferenceChange::OneClick { BY_LINK } else { BY_PAGE }
}

fn subscription(is_wanted: bool) -> Subscription {
    if is_wanted { Subscription::Subscribed } else { Subscription::Unsubscribed }
}

fn unavailable(reason: impl std::fmt::Display) -> PreferencesError {
    PreferencesError::Unavailable { reason: format!("{reason}"), after: COME_BACK_AFTER }
}

/// What has still to be stated. Who wants no more of something says so, also where silence means the same today.
fn missing(
    of_link: &TopicId,
    wish: &PreferenceChange,
    stated: &Statements,
    definitions: &Definitions,
) -> Vec<(TopicId, Subscription)> {
    let topics = &definitions.taxonomy.topics;
    let refused = |topic: &&TopicId| stated.get(*topic).is_none_or(|known| known.value != Subscription::Unsubscribed);
    let refuse = |topic: &TopicId| (topic.clone(), Subscription::Unsubscribed);
    match wish {
        PreferenceChange::OneClick | PreferenceChange::Unsubscribe => {
            Some(of_link).filter(refused).map(refuse).into_iter().collect()
        }
        PreferenceChange::UnsubscribeFromAll => {
            let unpublished = Some(of_link).filter(|topic| !topics.contains_key(*topic));
            topics.keys().chain(unpublished).filter(refused).map(refuse).collect()
        }
        PreferenceChange::Choose(chosen) => {
            let differs = |(topic, wanted): (&TopicId, &bool)| {
                let gets = gets(topic, stated, Some(default_of(topic, *wanted, definitions)?));
                (gets != *wanted).then(|| (topic.clone(), subscription(*wanted)))
            };
            chosen.iter().filter_map(differs).collect()
        }
    }
}

/// The event that states it. Its id follows from what was stated before: the same wish that comes again meanwhile is a duplicate, and one
/// after another statement is not.
fn statement(
    topic: &TopicId,
    value: Subscription,
    before: Option<&StatedFact<Subscription>>,
    wish: &PreferenceChange,
    salt: &str,
) -> Event {
    let status = if value == Subscription::Subscribed { "subscribed" } else { "unsubscribed" };

    let before = before.map_or_else(|| "first".to_owned(), |before| before.at.as_millisecond().to_string());
    let id = format!("{status} {topic} {before}{salt}");
    let properties = [("topic", topic.as_str()), ("status", status), ("source", source(wish))];
    event(&id, "Subscription Changed", &properties)
}

fn event(id: &str, name: &str, properties: &[(&str, &str)]) -> Event {
    Event {
        message_id: id.parse().expect("it is shorter than ids may be, and made of such"),
        former_message_id: None,
        kind: EventKind::Track,
        name: name.parse().expect("it is a name"),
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
