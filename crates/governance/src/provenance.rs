//! What an enrolment (one customer's run through a journey) inherits from the event that started it: addresses, how far
//! the event is trusted, and when the recipient acted.
//!
//! This is stored in one context field of the enrolment's own copy of the event, so it survives merges of customers and
//! retries. Every journey entry overwrites the field, so the event's sender cannot forge it.

use std::borrow::Cow;
use std::sync::Arc;

use baton_model::history::StoredEvent;
use baton_model::identity::is_from_visitor;
use baton_model::profile::Profile;
use baton_model::sensitive::SensitiveValues;
use baton_model::taxonomy::{Channel, ChannelKind, text_or_number};
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use baton_model::value::{Fields, Value};
use jiff::Timestamp;

/// The origin of an enrolment, which determines where its messages may go.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Provenance {
    /// The address traits for the enrolment's messages, with the country of a national phone number. For a
    /// [guest](EventTrust::Guest), all their traits.
    pub traits: Fields,
    /// Who may have caused the event.
    pub trust: EventTrust,
    /// The fields of the enrolment's context that were computed from unsigned (unauthenticated) events.
    pub unsigned: Vec<String>,
    /// When the recipient last acted, if that differs from the event's time. [`Self::NEVER`] if a schedule started the
    /// enrolment.
    pub acted_at: Option<Timestamp>,
    /// The sensitive values that were removed from the event.
    pub sensitive: SensitiveValues,
}

/// Who may have caused an event.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum EventTrust {
    /// The customer, or a service that names them.
    #[default]
    Customer,
    /// Any user of a browser in which the customer has signed in.
    Browser,
    /// A user of such a browser who gave a different address from the customer's, with their visitor id.
    Guest(CustomerId),
}

impl Provenance {
    /// The field of the event's context that stores the provenance.
    pub const FIELD: &str = "$provenance";

    /// The value of [`Self::acted_at`] if no action of the recipient started the enrolment.
    pub const NEVER: Timestamp = Timestamp::UNIX_EPOCH;

    /// Reads the provenance from an enrolment's copy of its event.
    pub fn from_event(event: &StoredEvent) -> Self {
        let mut provenance = Self::default();
        if is_from_visitor(&event.context) {
            provenance.trust = EventTrust::Browser;
        }
        let Some(Value::Map(fields)) = event.context.get(Self::FIELD) else { return provenance };
        for (name, value) in fields {
            match (name.as_str(), value) {
                ("sensitive", Value::Map(values)) => provenance.sensitive = SensitiveValues(values),
                ("traits", Value::Map(traits)) => provenance.traits = traits,
                ("visitor", Value::String(id)) => {
                    // `Browser` is stored as an empty string, which is not a valid id.
                    provenance.trust = id.parse().map_or(EventTrust::Browser, EventTrust::Guest);
                }
                ("unsigned", Value::List(names)) => {
                    provenance.unsigned = names.iter().filter_map(Value::as_str).map(str::to_owned).collect();
                }
                ("acted_at", Value::Int(millis)) => provenance.acted_at = Some(from_millis(millis)),
                _ => {}
            }
        }
        provenance
    }

    /// Returns the event with this provenance stored in its context.
    pub fn attach(self, event: &Arc<StoredEvent>) -> Arc<StoredEvent> {
        if self == Self::default() && !event.context.contains(Self::FIELD) {
            return Arc::clone(event);
        }
        let Self { traits, trust, unsigned, acted_at, sensitive } = self;
        let visitor = match trust {
            EventTrust::Customer => None,
            EventTrust::Browser => Some(Value::from("")),
            EventTrust::Guest(id) => Some(Value::from(id.as_str())),
        };
        let fields = [
            ("acted_at", acted_at.map(|at| Value::Int(at.as_millisecond()))),
            ("sensitive", (!sensitive.0.is_empty()).then_some(Value::Map(sensitive.0))),
            ("traits", (!traits.is_empty()).then_some(Value::Map(traits))),
            (
                "unsigned",
                (!unsigned.is_empty()).then(|| Value::List(unsigned.into_iter().map(Value::String).collect())),
            ),
            ("visitor", visitor),
        ];
        let fields = fields.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
        Arc::new(StoredEvent {
            context: event.context.with(Self::FIELD, Value::Map(fields)),
            ..StoredEvent::clone(event)
        })
    }

    /// Removes the sensitive values, for a copy that outlives the enrolment.
    #[must_use]
    pub fn without_sensitive(self) -> Self {
        Self { sensitive: SensitiveValues::default(), ..self }
    }

    /// Returns whether the enrolment's messages are for a person other than the customer.
    pub fn is_guest(&self) -> bool {
        matches!(self.trust, EventTrust::Guest(_))
    }

    /// Returns the address for `channel` that came with the event, if any.
    pub fn event_address(&self, channel: &Channel) -> Option<Cow<'_, str>> {
        text_or_number(self.traits.get(channel.address_trait()?)?)
    }

    /// Returns the address for the enrolment's messages: the event's, or else the profile's. A guest's messages never
    /// fall back to the profile, except on a webhook channel.
    pub fn address<'a>(&'a self, channel: &Channel, profile: &'a Profile) -> Option<Cow<'a, str>> {
        let may_use_profile = !self.is_guest() || channel.kind == ChannelKind::Webhook;
        self.event_address(channel).or_else(|| channel.address(profile).filter(|_| may_use_profile))
    }

    /// Returns whether the event's address for `channel` differs from the profile's.
    pub fn overrides_address(&self, channel: &Channel, profile: &Profile) -> bool {
        self.event_address(channel).is_some_and(|own| Some(own) != channel.address(profile))
    }
}
