//! Sign-up forms. Anyone can submit any address, so a submission reads and changes no customer. It starts the form's
//! journey for a *pending sign-up*, whose id is a keyed hash of the topic, the day and the mailbox. Only the
//! confirmation finds the customer.

use std::net::IpAddr;
use std::sync::{Mutex, PoisonError};

use baton_journey::journey::{JOURNEY_PROPERTY, JOURNEY_STARTED};
use baton_journey::step::StepKind;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::confirmation::{Confirmation, SIGN_UP_ID_PREFIX, SIGN_UP_PREFIX, normalise_mailbox};
use baton_model::customer_set::LISTS_TRAIT;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::identity::SUBSCRIBER_PREFIX;
use baton_model::ids::SendId;
use baton_model::printable::one_line;
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{CustomerId, JourneyId, TopicId};
use baton_model::value::{Fields, Value};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::preferences::{PreferencesError, SignUpSubmission};

use super::{CALL_TIMEOUT, CustomerPreferences, event, unavailable};
use crate::retries::{ingest_with_retries, retry};

/// These bound the emails and the storage that strangers can cause on one node. Further visitors are asked to come
/// back.
const PER_MINUTE_MAX: usize = 1_200;
const PER_VISITOR_AND_MINUTE_MAX: usize = 60;

const NAME_CHARS_MAX: usize = 100;

/// The trait of a pending sign-up that has the entered name. It is not `first_name`, so that a stranger's text does not
/// appear in the confirmation email.
pub(super) const ENTERED_NAME: &str = "sign_up_name";

/// The trait of a pending sign-up that lists the messages whose links have been used. `true` stands for all of them.
pub(super) const CONFIRMED: &str = "sign_up_confirmed";

/// The current minute, and the visitor of each of its sign-ups.
#[derive(Debug, Default)]
pub struct SignUpRate(Mutex<(i64, Vec<Option<IpAddr>>)>);

impl SignUpRate {
    fn try_acquire(&self, minute: i64, visitor: Option<IpAddr>) -> Result<(), String> {
        let (current, visitors) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(current, minute) != minute {
            visitors.clear();
        }
        if visitors.len() >= PER_MINUTE_MAX {
            return Err(format!("more than {PER_MINUTE_MAX} sign-ups in a minute"));
        }
        if visitors.iter().filter(|known| **known == visitor).count() >= PER_VISITOR_AND_MINUTE_MAX {
            return Err(format!(
                "more than {PER_VISITOR_AND_MINUTE_MAX} sign-ups in a minute from one IP address: check that your proxy \
                 sets X-Forwarded-For"
            ));
        }
        visitors.push(visitor);
        Ok(())
    }

    fn release(&self, visitor: Option<IpAddr>) {
        let (_, visitors) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(index) = visitors.iter().position(|known| *known == visitor) {
            visitors.swap_remove(index);
        }
    }
}

impl CustomerPreferences {
    /// The journey and the settings of a topic's form.
    pub(super) fn form_of(&self, topic: &TopicId) -> Option<(JourneyId, Confirmation)> {
        let form = |kind: &StepKind| {
            let StepKind::Message(message) = kind else { return None };
            message.confirm.clone().filter(|confirm| confirm.form && confirm.topic.as_ref() == Some(topic))
        };
        let library = self.definitions.newest();
        let mut journeys = library.current().journeys.values();
        journeys.find_map(|journey| Some((journey.id.clone(), journey.steps.iter().find_map(|step| form(&step.kind))?)))
    }

    pub(super) async fn request_confirmation(&self, submission: SignUpSubmission) -> Result<(), PreferencesError> {
        let SignUpSubmission { topic, email, first_name, visitor } = submission;
        let (journey, form) = self.form_of(&topic).ok_or(PreferencesError::InvalidLink)?;
        let destination = self.list.destination(ChannelKind::Email, &email, &Fields::new());
        let email = destination.ok_or(PreferencesError::InvalidLink)?.address.text;
        let now = self.clock.now();
        let hasher = self.list.hasher().map_err(unavailable)?;
        let mut id = format!("{topic} {}", now.strftime("%F"));
        let hash = hasher.address(ChannelKind::Email, &format!("{id} {}", normalise_mailbox(&email)));
        let customer = format!("{SIGN_UP_PREFIX}{:032x}", hash.0).parse().map_err(unavailable)?;
        self.sign_ups.try_acquire(now.as_second() / 60, visitor).map_err(unavailable)?;

        // Further submissions of the same day are duplicates on every node, until the recipient has confirmed.
        let pending = retry(|| self.calls.customer(&customer, CALL_TIMEOUT)).await.map_err(unavailable)?;
        if let Some(Value::List(used)) = pending.traits.get(CONFIRMED) {
            id = format!("{id} {}", used.len());
        }
        let mut event = event(&id, JOURNEY_STARTED, &[(JOURNEY_PROPERTY, journey.as_str()), ("email", &email)]);
        event.traits.insert(LISTS_TRAIT.to_owned(), Value::List(vec![Value::String(hasher.sign_up_list(&email))]));
        if form.ask_name && !first_name.is_empty() {
            event.traits.insert(ENTERED_NAME.to_owned(), Value::String(one_line(&first_name, NAME_CHARS_MAX)));
        }
        match ingest_with_retries(&self.calls, &[&IngestEvent { customer, event }]).await.pop() {
            Some(EventOutcome::Accepted(_)) => Ok(()),
            Some(EventOutcome::Duplicate(_)) => {
                self.sign_ups.release(visitor);
                Ok(())
            }
            _ => Err(unavailable("a sign-up has not been accepted")),
        }
    }

    /// The customer who has a confirmed address. A new one gets the address as their id, like an imported contact,
    /// unless that id is taken or erased.
    pub(super) async fn subscriber(&self, email: &str, message: SendId) -> Result<CustomerId, PreferencesError> {
        let address = LookupAddress::new(AddressKind::Email, email).ok_or(PreferencesError::InvalidLink)?;
        if let Some(owner) = retry(|| self.calls.owner(&address)).await.map_err(unavailable)? {
            return Ok(owner.id);
        }
        for customer in
            [email.to_owned(), format!("{SUBSCRIBER_PREFIX}{message}")].iter().filter_map(|id| CustomerId::new(id).ok())
        {
            let known = retry(|| self.calls.customer(&customer, CALL_TIMEOUT)).await.map_err(unavailable)?;
            let is_theirs = match LookupAddress::from_traits(AddressKind::Email, &known.traits) {
                // Another press of the button may have created the customer just now.
                Some(known) => known == address,
                None => {
                    self.set_trait(customer.clone(), &format!("{SIGN_UP_ID_PREFIX}{message}"), "email", email.into())
                        .await?
                }
            };
            if is_theirs {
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
        let origin = Some(if customer.is_sign_up() { EventOrigin::Baton } else { EventOrigin::SignUpForm });
        let event = Event { kind: EventKind::Identify, origin, traits, ..event(event_id, "identify", &[]) };
        match ingest_with_retries(&self.calls, &[&IngestEvent { customer, event }]).await.pop() {
            Some(EventOutcome::Accepted(_) | EventOutcome::Duplicate(_)) => Ok(true),
            Some(EventOutcome::Rejected { .. }) => Ok(false),
            _ => Err(unavailable("a confirmation has not been accepted yet")),
        }
    }
}
