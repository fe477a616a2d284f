//! Determines the recipient of a message, and protects the addresses that documents compute: a step's `to`, and the
//! copies (`cc`, `bcc`) and attachments of an email.
//!
//! An *unsigned* value came from a browser event that anyone could have sent. A *guest* is another person who uses a
//! browser whose anonymous id was merged into the customer.

use std::borrow::Cow;
use std::sync::Arc;

use baton_governance::{EnrolmentData, EventTrust, Provenance, destination};
use baton_journey::binding::ValueBinding;
use baton_journey::step::message::MessageStep;
use baton_journey::template::Template;
use baton_model::history::StoredEvent;
use baton_model::identity::{is_from_visitor, merged_from};
use baton_model::profile::Profile;
use baton_model::send::{Category, OutboundMessage};
use baton_model::taxonomy::{Channel, text_or_number};
use baton_model::value::{EncodedFields, Fields, Value};

use crate::turn::Turn;
use crate::turn::evaluate::EvaluationView;

/// The address in a step's `to`, which is empty if it has no value. `None` if the message goes to the customer.
pub(crate) fn other_recipient(turn: &mut Turn<'_>, message: &MessageStep, view: EvaluationView<'_>) -> Option<String> {
    let value = turn.binding_value(message.to.as_ref()?, view);
    let address = value.as_ref().and_then(text_or_number).unwrap_or_default().trim().to_owned();
    let profile = &turn.state.profile;
    let country = turn.environment.settings.default_country.as_deref();
    let is_own = |channel: &Channel| {
        let canonical = |text: &str| {
            Some(destination::from_address(channel.kind, text, &profile.country_traits(), country)?.address)
        };
        channel.address(profile).is_some_and(|own| canonical(&own) == canonical(&address))
    };
    // Otherwise `to` would be a way around the customer's own opt-outs.
    let is_bypass = message.channels.first().and_then(|id| turn.current.taxonomy.channels.get(id)).is_some_and(is_own)
        && view.journey.is_some_and(|journey| journey.category != Category::Transactional);
    Some(if is_bypass { String::new() } else { address })
}

/// Returns the addresses and trust that a message inherits from its event. If an event under a visitor's alias chooses
/// its `to`, the recipient may be anyone, so they count as a guest.
pub(super) fn provenance(
    turn: &Turn<'_>,
    send: &OutboundMessage,
    enrolment_data: Option<&EnrolmentData>,
) -> Provenance {
    let provenance = enrolment_data.map_or_default(|data| Provenance::from_event(&data.event));
    let is_chosen = || {
        let message = turn.environment.library.message_step(send.kind.version, &send.kind.journey, &send.kind.step);
        message.and_then(|message| message.to.as_ref()?.reads()).is_some_and(|reads| reads.context)
    };
    if provenance.trust == EventTrust::Browser
        && is_chosen()
        && let Some(guest) = enrolment_data.and_then(|data| merged_from(&data.event.context)?.parse().ok())
    {
        return Provenance { trust: EventTrust::Guest(guest), ..provenance };
    }
    provenance
}

/// Returns the profile to render with: the customer's with the message's own addresses, or for a guest only the guest's
/// traits.
pub(super) fn recipient(customer: &Profile, Provenance { mut traits, trust, .. }: Provenance) -> Cow<'_, Profile> {
    if let EventTrust::Guest(id) = trust {
        traits.insert("id".to_owned(), Value::from(id.as_str()));
        return Cow::Owned(Profile { traits, ..Profile::default() });
    }
    let mut recipient = Cow::Borrowed(customer);
    for (name, value) in traits.into_iter().filter(|(name, value)| customer.trusted_trait(name) != Some(value)) {
        recipient.to_mut().unsigned.traits.remove(&name);
        recipient.to_mut().traits.insert(name, value);
    }
    recipient
}

/// Runs `work` without the unsigned traits and context fields that an address of the message mentions, directly or
/// through a variable. Anyone can set those.
pub(super) fn with_trusted_addresses<'t, T>(
    turn: &mut Turn<'t>,
    step: Option<(&MessageStep, &Template)>,
    enrolment_data: Option<&EnrolmentData>,
    work: impl FnOnce(&mut Turn<'t>, Option<&EnrolmentData>) -> T,
) -> T {
    let Some((message, template)) = step else { return work(turn, enrolment_data) };
    let email = &template.content.email;
    let addresses = sources(email.addresses(), message, message.to.as_ref());
    if addresses.is_empty() {
        return work(turn, enrolment_data);
    }
    let copies = sources(email.cc.iter().chain(&email.bcc).map(String::as_str), message, None);
    let without = |fields: Fields, is_hidden: &dyn Fn(&String) -> bool| -> Fields {
        // A missing value would fail the whole email, whereas an empty `cc` or `bcc` address is left out.
        let shown = |(name, value)| {
            if is_hidden(&name) {
                mentions(&copies, &name).then(|| {
                    (name, if matches!(value, Value::Map(_)) { without_addresses(value) } else { Value::from("") })
                })
            } else {
                Some((name, value))
            }
        };
        fields.into_iter().filter_map(shown).collect()
    };
    let enrolment_data = enrolment_data.map(|EnrolmentData { event, context }| {
        let Provenance { trust, unsigned, .. } = Provenance::from_event(event);
        let is_hidden = |name: &String| {
            (unsigned.contains(name) && mentions(&addresses, name))
                || (trust == EventTrust::Browser && is_from_visitor(&event.context) && mentions(&copies, name))
        };
        let trusted = |fields: &EncodedFields| without(fields.to_fields(), &is_hidden).into();
        EnrolmentData {
            event: Arc::new(StoredEvent { properties: trusted(&event.properties), ..StoredEvent::clone(event) }),
            context: context.as_ref().map(trusted),
        }
    });
    let mut trusted = Profile::clone(&turn.state.profile);
    trusted.traits =
        without(trusted.traits, &|name| trusted.unsigned.traits.contains(name) && mentions(&addresses, name));
    let full_profile = std::mem::replace(&mut turn.state.profile, Arc::new(trusted));
    let result = work(turn, enrolment_data.as_ref());
    turn.state.profile = full_profile;
    result
}

/// The value with an empty string for each email address in it. The body may need its other fields.
fn without_addresses(value: Value) -> Value {
    match value {
        Value::String(text) if text.contains('@') => Value::from(""),
        Value::List(items) => Value::List(items.into_iter().map(without_addresses).collect()),
        Value::Map(fields) => {
            Value::Map(fields.into_iter().map(|(name, field)| (name, without_addresses(field))).collect())
        }
        other => other,
    }
}

/// Returns the source texts that determine addresses: `parts` of a template, the expressions of the variables that they
/// mention, and that of `to`.
fn sources<'s>(
    parts: impl Iterator<Item = &'s str>,
    message: &'s MessageStep,
    to: Option<&'s ValueBinding>,
) -> Vec<&'s str> {
    let mut sources: Vec<&str> = parts.collect();
    let used = message.vars.iter().filter(|(name, _)| mentions(&sources, name)).map(|(_, binding)| binding);
    for binding in used.chain(to).collect::<Vec<_>>() {
        if let ValueBinding::Expression(expression) = binding {
            sources.push(expression.source());
        }
    }
    sources
}

/// Whether any source text has `name` as a whole word after a dot or a quote, as a field access does.
fn mentions(sources: &[&str], name: &str) -> bool {
    let is_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    sources.iter().any(|source| {
        let mut occurrences = source.match_indices(name);
        occurrences
            .any(|(at, _)| source[..at].ends_with(['.', '"', '\'']) && !source[at + name.len()..].starts_with(is_word))
    })
}
