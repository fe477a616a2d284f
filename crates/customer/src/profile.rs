//! What an event says of its customer: traits, consents, subscriptions, tickets, devices, zone. What was stated later stays, in
//! whatever order events come.
//!
//! Each source changes a copy of the profile; the decision keeps the copy only if something differs. Most events say nothing
//! of their customer, and no copy is made for them.

pub(crate) mod addresses;
pub(crate) mod consent;
pub(crate) mod device;
mod group;
mod last_seen;
pub(crate) mod subscription;
pub(crate) mod ticket;

use baton_model::event::{Event, EventKind};
use baton_model::format::Format;
use baton_model::profile::{Profile, Stated};
use baton_model::reason::ReasonCode;
use baton_model::small_map::SmallMap;
use baton_model::value::{Packed, Value};
use jiff::Timestamp;

use crate::Rejection;
use crate::event_log::EventLog;
use crate::state::own_zone::OwnZone;
use crate::turn::Turn;
use crate::unsigned::is_unsigned;

/// The place of an event in time.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Moment {
    /// When it is taken.
    pub at: Timestamp,
    /// When it happened: what it says was stated then.
    pub occurred_at: Timestamp,
}

/// The profile after `event`; `None` if the event says nothing new. `log` has the events before it.
pub(crate) fn after(
    profile: &Profile,
    event: &Event,
    moment: Moment,
    log: &EventLog,
) -> Result<Option<Profile>, Rejection> {
    let statement = reserved(event).filter(|_| !is_unsigned(event));
    let (joins, stated_at) = (event.kind == EventKind::Group, moment.occurred_at);
    let trusted_locale =
        (profile.unsigned.locale && !is_unsigned(event)).then(|| event.context.text("locale")).flatten();
    let context = event.context.contains(device::FIELD) || last_seen::is_news(profile, &event.context);
    let states = statement.is_some() || device::is_removal(event) || trusted_locale.is_some();
    if !states && event.traits.is_empty() && !context && !joins {
        return Ok(None);
    }
    let mut next = profile.clone();
    if joins {
        group::join(&mut next, event, stated_at);
    } else {
        next.state_traits(&event.traits, stated_at);
    }
    if let Some(state) = statement {
        state(&mut next, &event.properties, stated_at)?;
    }
    device::apply(&mut next, event, stated_at);
    last_seen::see(&mut next, &event.context, stated_at, log);
    if trusted_locale == next.last_seen.locale.as_deref() {
        next.unsigned.locale = false;
    }
    note_zone_change(profile, &mut next, moment.at);
    Ok((next != *profile).then_some(next))
}

/// Takes over a changed profile, and what follows from it.
pub(crate) fn take(turn: &mut Turn<'_>, mut profile: Profile) {
    let before = &turn.state.profile;
    if turn.environment.settings.format >= Format::SUPPRESSION_LIST {
        profile.keep_address_times(before);
    }
    addresses::follow(before, &mut profile, &mut turn.state.ledger, &turn.current.taxonomy);
    turn.touched.note_profile(before, &profile);
    turn.state.set_profile(profile);
}

/// Takes over what the properties of an event state, and when it did.
type Statement = fn(&mut Profile, &Packed, Timestamp) -> Result<(), Rejection>;

/// What an event with a reserved name states; `None` for any other.
pub(crate) fn reserved(event: &Event) -> Option<Statement> {
    let statement: Statement = match event.name.as_str() {
        consent::CHANGED => consent::change,
        subscription::CHANGED => subscription::change,
        ticket::OPENED | ticket::REOPENED => ticket::open,
        ticket::RESOLVED => ticket::resolve,
        baton_model::suppression::LIFTED => addresses::lift,
        _ => return None,
    };
    (event.kind == EventKind::Track).then_some(statement)
}

/// Remembers when the customer's zone became another one.
pub(crate) fn note_zone_change(before: &Profile, after: &mut Profile, at: Timestamp) {
    if zone_differs(before, after) {
        after.zone_changed_at = Some(at);
    }
}

/// Whether two profiles put the customer into different zones; names that are in no database are none.
pub(crate) fn zone_differs(before: &Profile, after: &Profile) -> bool {
    let before_zone = OwnZone::of_names(before);
    let after_zone = OwnZone::of_names(after);
    before_zone != after_zone && OwnZone::of(before).get() != OwnZone::of(after).get()
}

/// A property that must be text.
fn text<'a>(properties: &'a Packed, name: &str, write: &str) -> Result<&'a str, Rejection> {
    let text = properties.text(name);
    text.ok_or_else(|| invalid(name, format!("missing or not a string: expected {write}")))
}

/// A property that must be an id, which may be written as a number, and lose the spaces around it.
fn id(properties: &Packed, name: &str, write: &str) -> Result<String, Rejection> {
    match properties.get(name) {
        Some(Value::Int(number)) => Ok(number.to_string()),
        _ => text(properties, name, write).map(|text| text.trim().to_owned()),
    }
}

/// Where a statement comes from; empty if the event does not say.
fn source(properties: &Packed) -> String {
    properties.text("source").unwrap_or("").to_owned()
}

/// Keeps what is stated, unless something else was stated later.
pub(crate) fn state<Id: Ord, T>(known: &mut SmallMap<Id, Stated<T>>, about: Id, stated: Stated<T>) {
    if known.get(&about).is_none_or(|known| known.at <= stated.at) {
        known.insert(about, stated);
    }
}

/// A property that has no such value.
fn invalid(name: &str, detail: impl Into<String>) -> Rejection {
    Rejection { reason: ReasonCode::InvalidEvent, field: format!("properties.{name}"), detail: detail.into() }
}

#[cfg(test)]
mod tests;
