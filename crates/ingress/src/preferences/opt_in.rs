//! Double opt-in. A confirmation becomes a `Consent Changed` event whose properties are the proof, and whose id names
//! the message.

use baton_api::internal_client::{CustomerContactState, SentMessage};
use baton_model::confirmation::{CONFIRMATION_ID_PREFIX, Confirmation, SIGN_UP_ID_PREFIX, proven_trait};
use baton_model::event::Event;
use baton_model::event::EventOrigin;
use baton_model::suppression::CanonicalAddress;
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::preferences::{PendingOptIn, PreferencesError};
use baton_ports::surveys::SubmissionOutcome;
use jiff::SignedDuration;

use super::choices::{choice, recipient};
use super::sign_up::{CONFIRMED, ENTERED_NAME};
use super::{CALL_TIMEOUT, CustomerPreferences, TopicStatements, event, unavailable};
use crate::retries::{ingest_with_retries, retry};

/// How long a link works after its message was sent.
const LIFETIME: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The customer, message and requested consent behind a valid confirmation link.
struct PendingConfirmation {
    customer: CustomerId,
    traits: Fields,
    subscriptions: TopicStatements,
    address: CanonicalAddress,
    message: SentMessage,
    confirmation: Confirmation,
}

impl CustomerPreferences {
    pub(super) async fn opt_in_page(&self, link: String) -> Result<Option<PendingOptIn>, PreferencesError> {
        let Some(pending) = self.pending(&link).await? else { return Ok(None) };
        let PendingConfirmation { traits, subscriptions, address, confirmation, .. } = pending;
        let is_blocked = self.is_blocked(address.clone()).await;
        let topic = confirmation.topic.map(|topic| choice(&topic, &subscriptions, self.definitions.newest().current()));
        Ok(Some(PendingOptIn { recipient: recipient(Some(&address), &traits, is_blocked), topic }))
    }

    /// Resolves a confirmation link. Returns `None` if the message is too old, or the customer no longer has its
    /// address: the link proves nothing about another address.
    async fn pending(&self, link: &str) -> Result<Option<PendingConfirmation>, PreferencesError> {
        let (customer, send, address) = self.links.open_confirmation_link(link).ok_or(PreferencesError::InvalidLink)?;
        let known = retry(|| self.calls.customer(&customer, CALL_TIMEOUT)).await.map_err(unavailable)?;
        if known.is_parked {
            return Err(unavailable("the customer is parked, so their address may be out of date"));
        }
        // An event under a visitor's id could not undo an earlier opt-out.
        let CustomerContactState { id: Some(customer), traits, subscriptions, .. } = known else { return Ok(None) };
        let current = proven_trait(address.kind).and_then(|name| traits.get(name)).and_then(|value| {
            let written = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
            Some(self.list.destination(address.kind, &written, &traits)?.address)
        });
        let message = retry(|| self.calls.sent_message(&customer, send)).await.map_err(unavailable)?;
        let message = message.filter(|message| self.clock.now().duration_since(message.at) <= LIFETIME);
        let Some(message) = message.filter(|_| customer.is_sign_up() || current.as_ref() == Some(&address)) else {
            return Ok(None);
        };
        let SentMessage { version, journey, step, .. } = message.clone();
        let confirmation = self.definitions.run_blocking(move |library, _| {
            Ok(library.message_step(version, &journey, &step).and_then(|step| step.confirm.clone()))
        });
        Ok(confirmation.await.map_err(unavailable)?.map(|confirmation| PendingConfirmation {
            customer,
            traits,
            subscriptions,
            address,
            message,
            confirmation,
        }))
    }

    pub(super) async fn record_consent(
        &self,
        link: String,
        statement: String,
    ) -> Result<SubmissionOutcome, PreferencesError> {
        let Some(pending) = self.pending(&link).await? else { return Ok(SubmissionOutcome::TooLate) };
        if !pending.customer.is_sign_up() {
            let origin = EventOrigin::Confirmation(pending.address.kind);
            return self.grant(pending, origin, statement).await;
        }
        // The address may belong to another customer by the next click, so the sign-up itself remembers its use.
        let message = pending.message.id;
        let link = Value::String(message.to_string());
        let mut used = match pending.traits.get(CONFIRMED) {
            None => Vec::new(),
            Some(Value::List(used)) if !used.contains(&link) => used.clone(),
            Some(_) => return Ok(SubmissionOutcome::AlreadyRecorded),
        };
        let sign_up = pending.customer.clone();
        let customer = self.subscriber(&pending.address.text, message).await?;
        let CustomerContactState { subscriptions, traits, .. } =
            retry(|| self.calls.customer(&customer, CALL_TIMEOUT)).await.map_err(unavailable)?;
        if let Some(name) = pending.traits.get(ENTERED_NAME).filter(|_| !traits.contains_key("first_name")) {
            self.set_trait(customer.clone(), &format!("{SIGN_UP_ID_PREFIX}{message} name"), "first_name", name.clone())
                .await?;
        }
        let pending = PendingConfirmation { customer, subscriptions, ..pending };
        let outcome = self.grant(pending, EventOrigin::SignUpConfirmation, statement).await?;
        used.push(link);
        self.set_trait(sign_up, &format!("{CONFIRMED} {message}"), CONFIRMED, Value::List(used)).await?;
        Ok(outcome)
    }

    async fn grant(
        &self,
        pending: PendingConfirmation,
        origin: EventOrigin,
        statement: String,
    ) -> Result<SubmissionOutcome, PreferencesError> {
        let PendingConfirmation { customer, subscriptions, address, message, confirmation, .. } = pending;
        let id = message.id.to_string();
        let sent_at = message.at.to_string();
        // The profile keeps the source after the event has expired.
        let source = format!("double opt-in by {}, message {id} sent {sent_at}", address.kind.name());
        let on_channel = confirmation
            .topic
            .as_ref()
            .and_then(|topic| self.definitions.newest().current().taxonomy.topic_on(topic, address.kind));
        let on_channel =
            on_channel.filter(|subject| subscriptions.get(subject).is_some_and(|stated| stated.at < message.at));
        let subscription = confirmation.topic.iter().chain(&on_channel).map(|topic| {
            let properties = [
                ("topic", topic.as_str()),
                ("status", "subscribed"),
                ("source", &source),
                ("consent", confirmation.purpose.as_str()),
            ];
            event(&format!("{CONFIRMATION_ID_PREFIX}{id} {topic}"), "Subscription Changed", &properties)
        });
        let proof = [
            ("purpose", confirmation.purpose.as_str()),
            ("status", "granted"),
            ("source", &source),
            ("address", &address.text),
            ("message_id", &id),
            ("statement", &statement),
        ];
        // The consent comes last, so that a journey which it starts finds the subscription.
        let events = subscription.chain([event(&format!("{CONFIRMATION_ID_PREFIX}{id}"), "Consent Changed", &proof)]);
        let events = events.map(|event| Event { origin: Some(origin), ..event });
        let events: Vec<_> = events.map(|event| IngestEvent { customer: customer.clone(), event }).collect();
        match ingest_with_retries(&self.calls, &events.iter().collect::<Vec<_>>()).await.pop() {
            Some(EventOutcome::Accepted(_)) => Ok(SubmissionOutcome::Recorded),
            Some(EventOutcome::Duplicate(_)) => Ok(SubmissionOutcome::AlreadyRecorded),
            Some(EventOutcome::Rejected { .. }) => Ok(SubmissionOutcome::TooLate),
            _ => Err(unavailable("a confirmation has not been accepted yet")),
        }
    }
}
