//! Sign-up forms. Anyone can submit any address, so a submission reads and changes no customer. It starts the form's
//! journey for a *pending sign-up*, whose id is a keyed hash of the topic, the day and the mailbox. Only the
//! confirmation finds the customer.

use std::sync::{Mutex, PoisonError};

use baton_api::customers::addresses::AddressHolders;
use baton_api::internal_client::InternalCallError;
use baton_journey::journey::{JOURNEY_PROPERTY, JOURNEY_STARTED};
use baton_journey::step::StepKind;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::confirmation::SIGN_UP_PREFIX;
use baton_model::event::{Event, EventKind};
use baton_model::ids::SendId;
use baton_model::profile::Subscription;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{CustomerId, JourneyId, TopicId};
use baton_model::value::{Fields, Value};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::preferences::PreferencesError;

use super::{CALL_TIMEOUT, CustomerPreferences, event, unavailable};
use crate::retries::{ingest_with_retries, retry};

/// Bounds the emails and the storage that a stranger can cause on one node. Further visitors are asked to come back.
const PER_MINUTE_MAX: u32 = 60;

/// The current minute, and the number of its sign-ups.
#[derive(Debug, Default)]
pub struct SignUpRate(Mutex<(i64, u32)>);

impl SignUpRate {
    fn try_acquire(&self, minute: i64) -> bool {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let count = if state.0 == minute { state.1 } else { 0 };
        *state = (minute, PER_MINUTE_MAX.min(count + 1));
        count < PER_MINUTE_MAX
    }

    fn release(&self) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.1 = state.1.saturating_sub(1);
    }
}

impl CustomerPreferences {
    pub(super) fn journey_of_form(&self, topic: &TopicId) -> Option<JourneyId> {
        let has_form = |kind: &StepKind| {
            let StepKind::Message(message) = kind else { return false };
            message.confirm.as_ref().is_some_and(|confirm| confirm.form && confirm.topic.as_ref() == Some(topic))
        };
        let library = self.definitions.newest();
        library
            .current()
            .journeys
            .values()
            .find(|journey| journey.steps.iter().any(|step| has_form(&step.kind)))
            .map(|journey| journey.id.clone())
    }

    pub(super) async fn request_confirmation(&self, topic: &TopicId, email: &str) -> Result<(), PreferencesError> {
        let journey = self.journey_of_form(topic).ok_or(PreferencesError::InvalidLink)?;
        let address = self
            .list
            .destination(ChannelKind::Email, email, &Fields::new())
            .ok_or(PreferencesError::InvalidLink)?
            .address;
        let now = self.clock.now();
        // Further submissions of the same day are duplicates, on every node.
        let id = format!("{topic} {}", now.strftime("%F"));
        let hash = self
            .list
            .hasher()
            .map_err(unavailable)?
            .address(ChannelKind::Email, &format!("{id} {}", normalise_mailbox(&address.text)));
        let customer = format!("{SIGN_UP_PREFIX}{:032x}", hash.0).parse().map_err(unavailable)?;

        if !self.sign_ups.try_acquire(now.as_second() / 60) {
            return Err(unavailable(format!("more than {PER_MINUTE_MAX} sign-ups in a minute")));
        }

        let event = event(&id, JOURNEY_STARTED, &[(JOURNEY_PROPERTY, journey.as_str()), ("email", &address.text)]);
        match ingest_with_retries(&self.calls, &[&IngestEvent { customer, event }]).await.pop() {
            Some(EventOutcome::Accepted(_)) => Ok(()),
            Some(EventOutcome::Duplicate) => {
                self.sign_ups.release();
                Ok(())
            }
            _ => Err(unavailable("a sign-up has not been accepted")),
        }
    }

    /// The customer who has a confirmed address. A new one gets the address as their id, like an imported contact,
    /// unless that id is taken or erased.
    pub(super) async fn subscriber(&self, email: &str, message: SendId) -> Result<CustomerId, PreferencesError> {
        let address = Vec::from_iter(LookupAddress::new(AddressKind::Email, email));
        let holders =
            retry(async || self.calls.find(address.clone()).await.map_err(|reason| InternalCallError { reason }))
                .await
                .map_err(unavailable)?;
        // Of several, one who has subscriptions is preferred, so that the address does not get each message twice.
        let mut ranked = Vec::new();
        for holder in holders.iter().flat_map(AddressHolders::identified) {
            let known = retry(|| self.calls.customer(holder, CALL_TIMEOUT)).await.map_err(unavailable)?;
            ranked.push((known.subscriptions.values().all(|stated| stated.value != Subscription::Subscribed), holder));
        }
        if let Some((_, holder)) = ranked.into_iter().min() {
            return Ok(holder.clone());
        }
        for customer in
            [email.to_owned(), format!("subscriber-{message}")].iter().filter_map(|id| CustomerId::new(id).ok())
        {
            if retry(|| self.calls.customer(&customer, CALL_TIMEOUT))
                .await
                .map_err(unavailable)?
                .traits
                .contains_key("email")
            {
                continue;
            }
            if self.set_trait(customer.clone(), &format!("sign-up {message}"), "email", email.into()).await? {
                return Ok(customer);
            }
        }
        Err(unavailable("a new subscriber has not been accepted"))
    }

    /// Returns `false` if the event is rejected, as it is for an erased id.
    pub(super) async fn set_trait(
        &self,
        customer: CustomerId,
        event_id: &str,
        name: &str,
        value: Value,
    ) -> Result<bool, PreferencesError> {
        let traits = [(name.to_owned(), value)].into_iter().collect();
        let event = Event { kind: EventKind::Identify, traits, ..event(event_id, "identify", &[]) };
        match ingest_with_retries(&self.calls, &[&IngestEvent { customer, event }]).await.pop() {
            Some(EventOutcome::Accepted(_) | EventOutcome::Duplicate) => Ok(true),
            Some(EventOutcome::Rejected { .. }) => Ok(false),
            _ => Err(unavailable("a confirmation has not been accepted yet")),
        }
    }
}

/// Normalises the spellings that usually reach one inbox: `ada+news@` becomes `ada@`. Gmail also ignores dots.
fn normalise_mailbox(email: &str) -> String {
    let (local, domain) = email.rsplit_once('@').unwrap_or((email, ""));
    let local = local.split('+').next().unwrap_or_default();
    if matches!(domain, "gmail.com" | "googlemail.com") {
        format!("{}@gmail.com", local.replace('.', ""))
    } else {
        format!("{local}@{domain}")
    }
}
