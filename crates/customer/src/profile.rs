//! What an event says of its customer: traits, consents, subscriptions, tickets, devices, zone. What was stated later stays, in
//! whatever order events come.
//!
//! Each source changes a copy of the profile; the decision keeps the copy only if something differs. Most events say nothing
//! of their customer, and no copy is made for them.

pub(crate) mod addresses;
pub(crate) mod consent;
pub(crate) mod device;
mod group;
pub(crate) mod imported;
mod last_seen;
mod older_formats;
pub(crate) mod subscription;
pub(crate) mod ticket;

use self::imported::ImportedConsent;
use baton_model::event::{Event, EventKind, IMPORTED};
use baton_model::format::DataFormat;
use baton_model::identity::is_from_visitor;
use baton_model::permission::{Preference, PreferenceStatement, StatementBasis};
use baton_model::profile::{ALL_TOPICS, Profile, StatedFact};
use baton_model::reason::ReasonCode;
use baton_model::small_map::SmallMap;
use baton_model::value::{EncodedFields, Value};
use jiff::{SignedDuration, Timestamp};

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
    let statement = statement(event, moment.occurred_at)?;
    let change = reserved(event).filter(|_| !is_unsigned(event));
    let joins = event.kind == EventKind::Group;
    let stated_at = moment.occurred_at;
    let trusted_locale =
        (profile.unsigned.locale && !is_unsigned(event)).then(|| event.context.text("locale")).flatten();
    let context = event.context.contains(device::FIELD) || last_seen::is_news(profile, &event.context);
    let imported = ImportedConsent::of(event);
    let states = imported.is_some()
        || statement.is_some()
        || change.is_some()
        || device::is_removal(event)
        || trusted_locale.is_some();
    if !states && event.traits.is_empty() && !context && !joins {
        return Ok(None);
    }
    let mut next = profile.clone();
    if joins {
        group::join(&mut next, event, stated_at);
    } else {
        next.update_traits(&event.traits, stated_at);
    }
    if let Some(statement) = statement {
        if let Some(consent) = consent::confirmed_with(&statement, &event.properties) {
            next.record(consent);
        }
        next.record(statement);
    }
    for statement in imported.iter().flat_map(|imported| imported.statements(moment.at)) {
        next.record(statement);
    }
    if let Some(change) = change {
        change(&mut next, &event.properties, stated_at)?;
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
    if turn.environment.settings.format >= DataFormat::SUPPRESSION_LIST {
        profile.keep_address_times(before);
    }
    addresses::follow(before, &mut profile, &mut turn.state.ledger, &turn.current.taxonomy);
    addresses::remember_former(before, &mut profile, &turn.current.taxonomy, turn.at);
    if turn.environment.settings.format < DataFormat::PERSONAL_OPT_OUTS {
        older_formats::reduce(&mut profile);
    }
    turn.touched.note_profile(before, &profile);
    turn.state.set_profile(profile);
}

/// Whether an event states a consent or a subscription.
pub(crate) fn is_statement(event: &Event) -> bool {
    event.kind == EventKind::Track && [consent::CHANGED, subscription::CHANGED].contains(&event.name.as_str())
}

/// The consent or subscription of an event that happened at that time.
///
/// # Errors
///
/// If the event has the name of a statement, but not its properties.
pub fn statement(event: &Event, at: Timestamp) -> Result<Option<PreferenceStatement>, Rejection> {
    if !is_statement(event) || is_unsigned(event) {
        return Ok(None);
    }
    let parse = if event.name.as_str() == consent::CHANGED { consent::parse } else { subscription::parse };
    let authority = if is_from_visitor(&event.context) {
        StatementBasis::Visitor
    } else if is_undated_import(event, at) {
        StatementBasis::Undated
    } else if event.client_timestamp.is_some() {
        StatementBasis::Dated
    } else {
        StatementBasis::Live
    };
    Ok(Some(PreferenceStatement { value: parse(&event.properties)?, at, source: source(&event.properties), authority }))
}

/// Whether an imported event does not say when it happened. A date in the future says nothing either.
pub(crate) fn is_undated_import(event: &Event, at: Timestamp) -> bool {
    const CLOCK_SKEW_MAX: SignedDuration = SignedDuration::from_mins(1);
    let is_ahead =
        |written: &str| written.parse().is_ok_and(|stated: Timestamp| stated.duration_since(at) > CLOCK_SKEW_MAX);
    (event.historical || event.context.contains(IMPORTED)) && event.client_timestamp.as_deref().is_none_or(is_ahead)
}

/// Whether a changed profile is within its limit. An opt-out may have taken it beyond that, which must not block other changes.
pub(crate) fn fits(before: &Profile, after: &Profile) -> bool {
    after.weight() <= Profile::WEIGHT_MAX || after.weight() <= before.weight()
}

/// Records a statement, and returns whether there was room. There always is for an opt-out from something published.
pub(crate) fn record(turn: &mut Turn<'_>, statement: PreferenceStatement) -> bool {
    let taxonomy = &turn.current.taxonomy;
    let is_published = match &statement.value {
        Preference::Consent(id, _) => taxonomy.purposes.contains_key(id),
        Preference::Subscription(id, _) => {
            id.as_str() == ALL_TOPICS || taxonomy.topics.contains_key(id) || taxonomy.is_topic_on_channel(id.as_str())
        }
    };
    let is_opt_out = statement.value.is_opt_out();
    let mut profile = Profile::clone(&turn.state.profile);
    profile.record(statement);
    let has_room = fits(&turn.state.profile, &profile)
        || (is_opt_out && (is_published || profile.weight() <= 2 * Profile::WEIGHT_MAX));
    if has_room && profile != *turn.state.profile {
        take(turn, profile);
    }
    has_room
}

/// Applies the properties of an event that happened at that time.
type Change = fn(&mut Profile, &EncodedFields, Timestamp) -> Result<(), Rejection>;

/// What an event with another reserved name changes.
pub(crate) fn reserved(event: &Event) -> Option<Change> {
    let change: Change = match event.name.as_str() {
        ticket::OPENED | ticket::REOPENED => ticket::open,
        ticket::RESOLVED => ticket::resolve,
        baton_model::suppression::LIFTED => addresses::lift,
        _ => return None,
    };
    (event.kind == EventKind::Track).then_some(change)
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
fn text<'a>(properties: &'a EncodedFields, name: &str, write: &str) -> Result<&'a str, Rejection> {
    let text = properties.text(name);
    text.ok_or_else(|| invalid(name, format!("missing or not a string: expected {write}")))
}

/// A property that must be an id, which may be written as a number, and lose the spaces around it.
fn id(properties: &EncodedFields, name: &str, write: &str) -> Result<String, Rejection> {
    match properties.get(name) {
        Some(Value::Int(number)) => Ok(number.to_string()),
        _ => text(properties, name, write).map(|text| text.trim().to_owned()),
    }
}

/// Where a statement comes from; empty if the event does not say.
fn source(properties: &EncodedFields) -> String {
    properties.text("source").unwrap_or("").to_owned()
}

/// Keeps what is stated, unless something else was stated later.
pub(crate) fn state<Id: Ord, T>(known: &mut SmallMap<Id, StatedFact<T>>, about: Id, stated: StatedFact<T>) {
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
