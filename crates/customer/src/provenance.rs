//! Computes the [`Provenance`] of events and enrolments: their addresses, how far they are trusted, and when the
//! recipient acted.
//!
//! A *visitor* is an anonymous browser id. A *guest* is another person in a browser that was merged into the customer.
//! An *unsigned* value came from a browser event that anyone could have sent.

use baton_governance::{EventTrust, Provenance, destination};
use baton_model::event::{Event, EventKind, MESSAGE_RECEIVED};
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::identity::{is_from_visitor, merged_from};
use baton_model::ids::EnrolmentId;
use baton_model::profile::{Guest, Profile};
use baton_model::taxonomy::{Channel, text_or_number};
use baton_model::text_id::CustomerId;
use baton_model::time::saturating_add;
use baton_model::value::{EncodedFields, Fields, Value, weight};
use jiff::{SignedDuration, Timestamp};

use crate::merge::claim;
use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;
use crate::unsigned::is_unsigned;
use crate::{Enrolment, HistoryInput, profile};

/// Each enrolment of a guest has a copy of their traits. Above this many bytes, it has only their addresses.
const GUEST_TRAITS_WEIGHT_MAX: usize = 4 * 1024;

/// How long a browser's events are attributed to a guest after the guest has given an address. A checkout takes less.
const GUEST_SESSION: SignedDuration = SignedDuration::from_hours(24);

/// Returns the provenance of a client's event. Call it before the event changes the profile.
pub(crate) fn for_incoming_event(turn: &Turn<'_>, event: &Event) -> Provenance {
    let mut provenance = Provenance::default();
    let is_no_reply = event.name.as_str() == MESSAGE_RECEIVED && !is_own_reply(&event.properties);
    if is_no_reply || profile::is_undated_import(event, turn.at) {
        provenance.acted_at = Some(Provenance::NEVER);
    }
    if !event.traits.is_empty() && event.kind != EventKind::Group && !is_unsigned(event) {
        provenance.traits = addresses(turn, &event.traits);
    }
    if turn.state.identity.aliases.is_empty() || !is_from_visitor(&event.context) {
        return provenance;
    }
    let Some(visitor) = merged_from(&event.context).and_then(|id| id.parse().ok()) else { return provenance };
    let customer = &turn.state.profile;
    let stated = Profile { traits: std::mem::take(&mut provenance.traits), ..Profile::default() };
    if stated.traits.is_empty() {
        if let Some(guest) = customer.guest.as_ref().filter(|guest| guest.visitor == visitor && turn.at < guest.until) {
            return for_guest(turn, visitor, &guest.traits);
        }
    } else if is_same_person(turn, &stated) {
        // An address that the customer lacks is not proven to be theirs.
        provenance.traits = stated.traits.into_iter().filter(|(name, _)| customer.traits.contains_key(name)).collect();
    } else {
        return for_guest(turn, visitor, &event.traits);
    }
    Provenance { trust: EventTrust::Browser, ..provenance }
}

/// Remembers a guest for the events that follow their `identify`, until the customer is back in that browser.
pub(crate) fn track_guest(turn: &mut Turn<'_>, event: &Event, provenance: &Provenance) {
    let has_left = |guest: &Guest| {
        let is_back = merged_from(&event.context) == Some(guest.visitor.as_str())
            || claim::visitor_in(event).as_ref() == Some(&guest.visitor);
        is_back || guest.until <= turn.at
    };
    let guest = match &provenance.trust {
        EventTrust::Guest(_) if event.kind != EventKind::Identify || is_unsigned(event) => return,
        EventTrust::Guest(visitor) => Some(Box::new(Guest {
            visitor: visitor.clone(),
            traits: provenance.traits.clone(),
            until: saturating_add(turn.at, GUEST_SESSION),
        })),
        _ if turn.state.profile.guest.as_deref().is_some_and(has_left) => None,
        _ => return,
    };
    profile::replace(turn, Profile { guest, ..Profile::clone(&turn.state.profile) });
}

/// Whether a profile shares an address with the customer's, and contradicts none.
pub(crate) fn is_same_person(turn: &Turn<'_>, other: &Profile) -> bool {
    let customer = &turn.state.profile;
    let channels = turn.current.taxonomy.address_channels();
    let mut shared =
        channels.filter(|channel| channel.address(customer).is_some() && channel.address(other).is_some()).peekable();
    shared.peek().is_some() && shared.all(|channel| is_same_address(turn, channel, customer, other))
}

/// Returns the provenance of a guest with the traits `all`.
pub(crate) fn for_guest(turn: &Turn<'_>, visitor: CustomerId, all: &Fields) -> Provenance {
    let traits = if weight(all) <= GUEST_TRAITS_WEIGHT_MAX { all.clone() } else { addresses(turn, all) };
    Provenance { traits, trust: EventTrust::Guest(visitor), ..Provenance::default() }
}

/// Whether a received message can reverse an opt-out, because a person has written it and it is not an opt-out itself.
pub(crate) fn is_own_reply(properties: &EncodedFields) -> bool {
    !properties.contains("automatic") && !matches!(properties.text("keyword"), Some("stop" | "stop_marketing"))
}

/// Returns the provenance of a segment change. It counts as an act of the recipient only if their event caused it.
pub(crate) fn for_segment_change(turn: &Turn<'_>) -> Provenance {
    let is_trusted = turn.provenances.iter().all(|(_, provenance)| provenance.trust == EventTrust::Customer);
    let cause = turn.output.rows.iter().rev().find_map(|row| match &row.input {
        HistoryInput::Event { event, .. } if !event.historical => {
            turn.provenance_of(event).acted_at.or(Some(event.occurred_at))
        }
        _ => None,
    });
    Provenance {
        trust: if is_trusted { EventTrust::Customer } else { EventTrust::Browser },
        acted_at: Some(cause.unwrap_or(Provenance::NEVER)).filter(|at| *at < turn.due),
        ..Provenance::default()
    }
}

/// Whether a channel reaches both profiles at one address, however it is written.
pub(crate) fn is_same_address(turn: &Turn<'_>, channel: &Channel, one: &Profile, other: &Profile) -> bool {
    let country = turn.environment.settings.default_country.as_deref();
    let both = destination::from_profile(channel, one, country).zip(destination::from_profile(channel, other, country));
    both.is_some_and(|(one, other)| destination::is_same(&one.address, &other.address))
}

/// The addresses among traits. A national phone number comes with its country, which may be in the profile.
pub(crate) fn addresses(turn: &Turn<'_>, traits: &Fields) -> Fields {
    let names = turn.current.taxonomy.address_channels().filter_map(Channel::address_trait);
    let address =
        |name: &str| Some((name.to_owned(), traits.get(name).filter(|it| text_or_number(it).is_some())?.clone()));
    let mut stated = Profile { traits: names.filter_map(address).collect(), ..Profile::default() };
    if stated.has_national_phone() {
        for name in ["address", "country"] {
            let value = traits.get(name).or_else(|| turn.state.profile.trusted_trait(name));
            stated.traits.extend(value.map(|value| (name.to_owned(), value.clone())));
        }
    }
    stated.traits
}

impl Enrolment {
    pub(crate) fn provenance(&self) -> Provenance {
        Provenance::from_event(&self.event)
    }

    /// When the recipient last acted, as far as this enrolment knows.
    pub(crate) fn acted_at(&self) -> Timestamp {
        let is_scheduled = self.event.name.as_str() == crate::steps::emit::JOURNEY_SCHEDULED;
        self.provenance().acted_at.unwrap_or(if is_scheduled { Provenance::NEVER } else { self.event.occurred_at })
    }
}

impl Turn<'_> {
    /// Sets the provenance of the next input.
    pub fn note_provenance(&mut self, provenance: Provenance) {
        if provenance != Provenance::default() {
            self.provenances.push((self.state.head.next_input, provenance));
        }
    }

    /// Returns an event's provenance. For an event from an earlier decision, only its trust is known.
    pub fn provenance_of(&self, event: &StoredEvent) -> Provenance {
        match self.provenances.iter().find(|(number, _)| *number == event.number) {
            Some((_, provenance)) => provenance.clone(),
            None if is_from_visitor(&event.context) => {
                Provenance { trust: EventTrust::Browser, ..Provenance::default() }
            }
            None => Provenance::default(),
        }
    }

    /// Returns the provenance of a live enrolment.
    pub fn provenance(&self, id: EnrolmentId) -> Provenance {
        self.enrolment(id).map_or_default(Enrolment::provenance)
    }

    /// Whether an event is a guest's, and the enrolment the customer's.
    pub fn is_from_other_person(&self, event: &StoredEvent, id: EnrolmentId) -> bool {
        let is_guests =
            |(number, provenance): &(InputNumber, Provenance)| *number == event.number && provenance.is_guest();
        self.provenances.iter().any(is_guests) && !self.provenance(id).is_guest()
    }

    /// Changes the provenance of a live enrolment.
    pub fn amend_provenance(&mut self, id: EnrolmentId, amend: impl FnOnce(&mut Provenance)) {
        let before = self.provenance(id);
        let mut after = before.clone();
        amend(&mut after);
        if after != before
            && let Some(enrolment) = self.enrolment_mut(id)
        {
            enrolment.event = after.attach(&enrolment.event);
        }
    }

    /// Whether a value would be different without the traits and the context that a stranger may have set.
    pub fn is_unsigned(
        &mut self,
        view: EvaluationView<'_>,
        value: impl Fn(&mut Self, EvaluationView<'_>) -> Option<Value>,
    ) -> bool {
        let Some(enrolment) = view.enrolment.and_then(|id| self.enrolment(id)) else { return false };
        let Provenance { trust, unsigned, .. } = enrolment.provenance();
        if trust == EventTrust::Customer && unsigned.is_empty() && self.state.profile.unsigned.is_empty() {
            return false;
        }
        let mut context = enrolment.context().to_fields();
        context.retain(|name, _| trust == EventTrust::Customer && !unsigned.contains(name));
        let context = EncodedFields::from(context);
        let profile = self.state.profile.trusted();
        value(self, view)
            != value(self, EvaluationView { enrolment: None, context: Some(&context), profile: Some(&profile), ..view })
    }
}
