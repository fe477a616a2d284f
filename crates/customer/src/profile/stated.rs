//! Selects the traits of an event that change the profile, so that a stated value does not displace a known one by
//! accident. The history keeps all of them.

use std::borrow::Cow;

use baton_model::customer_set::{GROUP_TRAIT, LISTS_TRAIT};
use baton_model::event::{Event, EventKind, EventOrigin};
use baton_model::format::DataFormat;
use baton_model::profile::Profile;
use baton_model::taxonomy::text_or_number;
use baton_model::value::Value;

use crate::turn::Turn;
use crate::unsigned::{is_address, is_country};

/// Returns the event without the traits that must leave the profile as it is.
pub(crate) fn effective<'e>(turn: &Turn<'_>, event: &'e Event) -> Cow<'e, Event> {
    if event.traits.is_empty() || event.kind == EventKind::Group || !turn.supports(DataFormat::KEPT_ADDRESSES) {
        return Cow::Borrowed(event);
    }
    let is_send = event.origin() == EventOrigin::Send;
    // An agent has just checked the value, so it is true as of now.
    let is_undated = event.client_timestamp.is_none() && event.origin() != EventOrigin::Support;
    let is_ignored = |name: &str, value: &Value| {
        (is_undated && is_repeated(&turn.state.profile, name, value)) || (is_send && would_readdress(turn, name))
    };
    if !event.traits.iter().any(|(name, value)| is_ignored(name, value)) {
        return Cow::Borrowed(event);
    }
    let mut effective = event.clone();
    effective.traits.retain(|name, value| !is_ignored(name, value));
    Cow::Owned(effective)
}

/// Whether the profile has the value already. An undated event does not say since when that is true, so it must not
/// outdate a change that is still on its way.
fn is_repeated(profile: &Profile, name: &str, value: &Value) -> bool {
    // The parts of these traits have times of their own.
    let is_plain = ![GROUP_TRAIT, LISTS_TRAIT].contains(&name);
    is_plain && profile.traits.get(name) == Some(value) && !profile.unsigned.traits.contains(name)
}

/// Whether a new value of the trait could change an address that the customer has. The address of a `Send` belongs to
/// that message: it may be a typing error, which the message is about to reveal.
fn would_readdress(turn: &Turn<'_>, name: &str) -> bool {
    let profile = &turn.state.profile;
    let Some(known) = profile.traits.get(name) else { return false };
    (text_or_number(known).is_some() && is_address(name, &turn.current.taxonomy))
        || (is_country(name) && profile.has_national_phone())
}
