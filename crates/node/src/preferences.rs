//! What customers say who follow a link: the statements become events, as if a service had sent them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_journey::definitions::Definitions;
use baton_model::event::{Event, EventKind};
use baton_model::profile::{Stated, Subscription};
use baton_model::text_id::TopicId;
use baton_model::value::{Fields, Packed, Value};
use baton_ports::clock::Clock;
use baton_ports::gateway::{EventAnswer, IngestEvent, WhenParked};
use baton_ports::preferences::{Choices, Preferences, PreferencesError, TopicChoice, Wish};
use baton_rpc::OwnCalls;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout_at};

use crate::definitions::DefinitionStore;
use crate::links::{Named, Signer};
use crate::system::SystemGroup;

/// How long a customer waits at most. It outlives an election, and mail providers wait for so long.
const ANSWER_MAX: Duration = Duration::from_secs(8);

/// How long one call to the node that leads may take.
const CALL_MAX: Duration = Duration::from_secs(3);

/// The wait before it is asked again.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(100);

/// When a customer, or their mail provider, may come back.
const COME_BACK_AFTER: Duration = Duration::from_secs(10);

/// How often statements are made again that seem to have changed nothing. More would only fill the customer's history.
const ROUNDS_MAX: u32 = 3;

/// The pages of a node.
pub(crate) struct CustomerPreferences {
    pub(crate) system: Arc<SystemGroup>,
    pub(crate) definitions: Arc<DefinitionStore>,
    pub(crate) calls: OwnCalls,
    pub(crate) clock: Arc<dyn Clock>,
}

/// What the customer has stated about topics.
type Statements = BTreeMap<TopicId, Stated<Subscription>>;

impl Preferences for CustomerPreferences {
    fn read(&self, link: String) -> BoxFuture<'_, Result<Choices, PreferencesError>> {
        let read = async move {
            let named = self.named(&link)?;
            let stated = self.stated(&named, Instant::now() + ANSWER_MAX).await?;
            Ok(choices(&named.topic, &stated, self.definitions.newest().current()))
        };
        read.boxed()
    }

    fn change(&self, link: String, wish: Wish) -> BoxFuture<'_, Result<Choices, PreferencesError>> {
        let change = async move {
            let named = self.named(&link)?;
            // A call to another node may hang for longer than the customer does.
            let end = Instant::now() + ANSWER_MAX;
            let done = timeout_at(end, self.carry_out(&named, &wish, end)).await;
            done.unwrap_or_else(|_| Err(unavailable("the node that leads the customer's shard did not answer")))
        };
        change.boxed()
    }
}

impl CustomerPreferences {
    fn named(&self, link: &str) -> Result<Named, PreferencesError> {
        let topology = self.system.topology();
        let signer = topology.link_key.as_ref().map(Signer::new);
        signer.and_then(|signer| signer.read(link)).ok_or(PreferencesError::Link)
    }

    /// What the customer has stated, as soon as a node can say so.
    async fn stated(&self, named: &Named, end: Instant) -> Result<Statements, PreferencesError> {
        loop {
            match self.calls.subscriptions(&named.customer, CALL_MAX).await {
                Ok(stated) => return Ok(stated),
                Err(error) if Instant::now() + ASK_AGAIN_AFTER >= end => return Err(unavailable(error.reason)),
                Err(_) => sleep(ASK_AGAIN_AFTER).await,
            }
        }
    }

    /// States what is missing until nothing is.
    async fn carry_out(&self, named: &Named, wish: &Wish, end: Instant) -> Result<Choices, PreferencesError> {
        let (mut rounds, mut salt) = (0, String::new());
        loop {
            let stated = self.stated(named, end).await?;
            let library = self.definitions.newest();
            let missing = missing(&named.topic, wish, &stated, library.current());
            if missing.is_empty() {
                return Ok(choices(&named.topic, &stated, library.current()));
            }
            if rounds == ROUNDS_MAX {
                return Err(unavailable("the customer's statements do not stay"));
            }
            let event = |(topic, value)| {
                let event = statement(&topic, value, stated.get(&topic), wish, &salt);
                IngestEvent { customer: named.customer.clone(), event }
            };
            let answers =
                self.calls.ingest(missing.into_iter().map(event).collect(), WhenParked::Retry, CALL_MAX).await;
            if let Some(EventAnswer::Rejected { reason, .. }) =
                answers.iter().find(|answer| matches!(answer, EventAnswer::Rejected { .. }))
            {
                return Err(unavailable(format!("the customer's statement is rejected: {reason}")));
            }
            if answers.contains(&EventAnswer::Duplicate) {
                // It was made before, and taken back within the same instant, as may be while customer time stands still.
                salt = format!(" {}", self.clock.wall_now().as_nanosecond());
            }
            if answers.iter().all(|answer| matches!(answer, EventAnswer::Accepted(_) | EventAnswer::Duplicate)) {
                rounds += 1;
            } else {
                sleep(ASK_AGAIN_AFTER).await;
            }
        }
    }
}

fn unavailable(reason: impl Into<String>) -> PreferencesError {
    PreferencesError::Unavailable { reason: reason.into(), after: COME_BACK_AFTER }
}

/// What has still to be stated. Who wants no more of something says so, also where silence means the same today.
fn missing(
    of_link: &TopicId,
    wish: &Wish,
    stated: &Statements,
    definitions: &Definitions,
) -> Vec<(TopicId, Subscription)> {
    let topics = &definitions.catalogue.topics;
    let refused = |topic: &&TopicId| stated.get(*topic).is_none_or(|known| known.value != Subscription::Unsubscribed);
    let refuse = |topic: &TopicId| (topic.clone(), Subscription::Unsubscribed);
    match wish {
        Wish::OneClick | Wish::Unsubscribe => Some(of_link).filter(refused).map(refuse).into_iter().collect(),
        Wish::UnsubscribeFromAll => {
            let unpublished = Some(of_link).filter(|topic| !topics.contains_key(*topic));
            topics.keys().chain(unpublished).filter(refused).map(refuse).collect()
        }
        Wish::Choose(chosen) => {
            let differs = |(topic, wanted): (&TopicId, &bool)| {
                let gets = topics.get(topic).map(|known| gets(topic, stated, Some(known.default)))?;
                let value = if *wanted { Subscription::Subscribed } else { Subscription::Unsubscribed };
                (gets != *wanted).then(|| (topic.clone(), value))
            };
            chosen.iter().filter_map(differs).collect()
        }
    }
}

/// Whether the customer gets a topic: as stated, or by its default. One that is no longer published has none.
fn gets(topic: &TopicId, stated: &Statements, default: Option<Subscription>) -> bool {
    stated.get(topic).map(|known| known.value).or(default) == Some(Subscription::Subscribed)
}

fn choices(of_link: &TopicId, stated: &Statements, definitions: &Definitions) -> Choices {
    let choice = |topic: &TopicId| {
        let (texts, known) = (definitions.topic_texts.get(topic), definitions.catalogue.topics.get(topic));
        TopicChoice {
            id: topic.clone(),
            name: texts.and_then(|texts| texts.name.clone()).unwrap_or_else(|| readable(topic)),
            description: texts.and_then(|texts| texts.description.clone()).unwrap_or_default(),
            subscribed: gets(topic, stated, known.map(|known| known.default)),
        }
    };
    let mut topics: Vec<TopicChoice> = definitions.catalogue.topics.keys().map(choice).collect();
    topics.sort_by_cached_key(|topic| topic.name.to_lowercase());
    Choices { topic: choice(of_link), topics }
}

/// The name of a topic for which nobody wrote one: `cart_reminders` is `Cart reminders`.
fn readable(topic: &TopicId) -> String {
    let words = topic.as_str().replace(['_', '-'], " ");
    let mut letters = words.trim().chars();
    letters.next().map_or(words.clone(), |first| first.to_uppercase().chain(letters).collect())
}

/// The event that states it. Its id follows from what was stated before: the same wish that comes again meanwhile is a duplicate, and one
/// after another statement is not.
fn statement(
    topic: &TopicId,
    value: Subscription,
    before: Option<&Stated<Subscription>>,
    wish: &Wish,
    salt: &str,
) -> Event {
    let status = if value == Subscription::Subscribed { "subscribed" } else { "unsubscribed" };
    let source = if *wish == Wish::OneClick { "unsubscribe link" } else { "preference page" };
    let before = before.map_or_else(|| "first".to_owned(), |before| before.at.as_millisecond().to_string());
    let id = format!("{status} {topic} {before}{salt}");
    let properties = [("topic", topic.as_str()), ("status", status), ("source", source)];
    Event {
        message_id: id.parse().expect("it is shorter than ids may be, and made of such"),
        former_message_id: None,
        kind: EventKind::Track,
        name: "Subscription Changed".parse().expect("it is a name"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: properties.into_iter().map(|(name, text)| (name.to_owned(), Value::from(text))).collect(),
        context: Packed::default(),
        traits: Fields::new(),
    }
}

#[cfg(test)]
mod tests;
