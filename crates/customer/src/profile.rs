//! Applies events to a customer's profile: traits, consents, subscriptions, tickets, devices and time zone. The value
//! with the latest event time wins, whatever the order of arrival. A *statement* is a dated change of a consent or
//! subscription.
//!
//! Changes are made on a copy, which is kept only if it differs. Most events have no profile data, and cause no copy.

pub(crate) mod addresses;
pub(crate) mod consent;
pub(crate) mod device;
mod group;
pub(crate) mod imported;
mod last_seen;
pub(crate) mod lists;
pub(crate) mod opt_out_event;
pub(crate) mod parts;
pub(crate) mod spelling;
pub(crate) mod stated;
pub(crate) mod subscription;
pub(crate) mod ticket;

use self::imported::ImportedConsent;
use baton_model::customer_set::{GROUP_TRAIT, LISTS_TRAIT};
use baton_model::event::{Event, EventKind, EventOrigin, IMPORTED};
use baton_model::format::DataFormat;
use baton_model::identity::is_from_visitor;
use baton_model::permission::{Preference, PreferenceStatement, StatementBasis};
use baton_model::profile::{ALL_TOPICS, Consent, Profile, StatedFact};
use baton_model::reason::ReasonCode;
use baton_model::small_map::SmallMap;
use baton_model::tags::TagChanges;
use baton_model::value::{EncodedFields, Value};
use jiff::{SignedDuration, Timestamp};

use crate::EventRejection;
use crate::event_log::EventLog;
use crate::state::time_zone::CustomerTimeZone;
use crate::turn::Turn;
use crate::unsigned::is_unsigned;

/// The two times of an event.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EventTimes {
    /// When the event is ingested.
    pub received_at: Timestamp,
    /// When the event occurred. Its values are dated with this time.
    pub occurred_at: Timestamp,
}

/// Returns the profile after `event`, or `None` if it is unchanged. `log` has the earlier events.
pub(crate) fn after_event(
    profile: &Profile,
    event: &Event,
    times: EventTimes,
    log: &EventLog,
) -> Result<Option<Profile>, EventRejection> {
    let statement = statement_of(event, times.occurred_at)?;
    let change = reserved_handler(event).filter(|_| !is_unsigned(event));
    let is_group_event = event.kind == EventKind::Group;
    let stated_at = times.occurred_at;
    let trusted_locale =
        (profile.unsigned.locale && !is_unsigned(event)).then(|| event.context.text("locale")).flatten();
    let has_context_data = event.context.contains(device::FIELD) || last_seen::differs(profile, &event.context);
    let imported = ImportedConsent::from_event(event);
    let undone_import = imported::undone_by(event);
    let has_profile_data = imported.is_some()
        || undone_import.is_some()
        || statement.is_some()
        || change.is_some()
        || device::is_removal(event)
        || trusted_locale.is_some();
    if !has_profile_data && event.traits.is_empty() && !has_context_data && !is_group_event {
        return Ok(None);
    }
    let mut next = profile.clone();
    let keeps_group = group::is_protected(profile, event);
    if !is_group_event {
        next.update_traits(event.traits.iter().filter(|(name, _)| !keeps_group || *name != GROUP_TRAIT), stated_at);
        if let Some(changes) = TagChanges::from_context(&event.context).filter(|it| !it.remove.is_empty()) {
            parts::note_removed_tags(&mut next, &changes, stated_at);
        }
        // Without a timestamp, an event keeps its place in the order of arrival.
        if event.client_timestamp.is_some() && !group::is_untrusted(event) {
            for name in [GROUP_TRAIT, LISTS_TRAIT].into_iter().filter(|name| event.traits.contains_key(*name)) {
                parts::touch(&mut next, name, [parts::WHOLE], stated_at);
            }
            group::keep_later_traits(profile, &mut next, event, stated_at);
        }
    } else if !keeps_group {
        group::join(&mut next, event, stated_at);
    }
    if let Some(mut statement) = statement {
        if !is_backfill(event) {
            keep_order_of_arrival(profile, &mut statement);
        }
        // Baton's own event repeats a withdrawal, whose consent a restore may have lost.
        if matches!(&statement.value, Preference::Consent(id, Consent::Denied) if !profile.may_have_consented(id))
            && event.origin() != EventOrigin::Baton
        {
            statement.authority = StatementBasis::Unticked;
        }
        if let Some(consent) = consent::confirmed_with(&statement, &event.properties) {
            next.record(consent);
        }
        next.record(statement);
    }
    for statement in imported.iter().flat_map(|imported| imported.statements(times.received_at)) {
        next.record(statement);
    }
    if let Some(name) = undone_import {
        next.consents.retain(|_, stated| !stated.is_from_import(name));
        next.subscriptions.retain(|_, stated| !stated.is_from_import(name));
    }
    if let Some(change) = change {
        change(&mut next, &event.properties, stated_at)?;
    }
    device::apply(&mut next, event, stated_at);
    last_seen::update(&mut next, &event.context, stated_at, log);
    if trusted_locale == next.last_seen.locale.as_deref() {
        next.unsigned.locale = false;
    }
    note_zone_change(profile, &mut next, times.received_at);
    Ok((next != *profile).then_some(next))
}

/// Lets an opt-out with a timestamp override an opt-in without one that arrived before it. Such an opt-in has the time
/// of its arrival, although it may have waited in the same queue as the opt-out.
fn keep_order_of_arrival(profile: &Profile, statement: &mut PreferenceStatement) {
    /// A longer wait is unlikely, so the opt-in is then taken to be the newer act.
    const QUEUE_DELAY_MAX: SignedDuration = SignedDuration::from_hours(24);
    if statement.value.is_opt_out()
        && let Some(arrived_at) = profile.live_opt_in_against(&statement.value)
        && arrived_at.duration_since(statement.at) <= QUEUE_DELAY_MAX
    {
        statement.at = statement.at.max(arrived_at);
    }
}

/// Whether an event is imported or marked as historical.
pub(crate) fn is_backfill(event: &Event) -> bool {
    event.historical || event.context.contains(IMPORTED)
}

/// Replaces the customer's profile, updates the records of changed addresses, and notes which facts have changed.
pub(crate) fn replace(turn: &mut Turn<'_>, mut profile: Profile) {
    if !turn.supports(DataFormat::ORIGINS) {
        profile.reduce_to_format_10();
    }
    crate::merge::subscribers::observe_profile(turn, &mut profile);
    let format = turn.environment.settings.format;
    let before = &turn.state.profile;
    profile.keep_address_times(before);
    addresses::apply_changes(before, &mut profile, &mut turn.state.ledger, &turn.current.taxonomy, format);
    addresses::remember_former(before, &mut profile, &turn.current.taxonomy, turn.at);
    // The suppression list may have lifted a bounce or a complaint before the profile got its note.
    let has_new_note = profile.suppressed.keys().any(|channel| !before.suppressed.contains_key(channel));
    turn.output.links_subscribers |= has_new_note && turn.supports(DataFormat::LISTED_OPT_OUTS);
    turn.changed_facts.note_profile(before, &profile);
    turn.state.set_profile(profile);
}

/// Whether an event states a consent or a subscription.
pub fn is_statement(event: &Event) -> bool {
    event.kind == EventKind::Track && [consent::CHANGED, subscription::CHANGED].contains(&event.name.as_str())
}

/// The consent or subscription of an event that happened at that time.
///
/// # Errors
///
/// If the event has the name of a statement, but not its properties.
pub fn statement_of(event: &Event, at: Timestamp) -> Result<Option<PreferenceStatement>, EventRejection> {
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
    let value = parse(&event.properties)?;
    let confirmed_on = event.origin().confirmed_on();
    Ok(Some(PreferenceStatement { value, at, source: source(&event.properties), authority, confirmed_on }))
}

/// Whether an imported event has no timestamp, or one in the future.
pub(crate) fn is_undated_import(event: &Event, at: Timestamp) -> bool {
    const CLOCK_SKEW_MAX: SignedDuration = SignedDuration::from_mins(1);
    let is_ahead =
        |written: &str| written.parse().is_ok_and(|stated: Timestamp| stated.duration_since(at) > CLOCK_SKEW_MAX);
    is_backfill(event) && event.client_timestamp.as_deref().is_none_or(is_ahead)
}

/// Whether a changed profile is within its limit. An opt-out may have taken it beyond that, which must not block other
/// changes.
pub(crate) fn fits(before: &Profile, after: &Profile) -> bool {
    after.weight() <= Profile::WEIGHT_MAX || after.weight() <= before.weight()
}

/// Records a statement, and returns whether it fitted into the profile. An opt-out from a published purpose or topic
/// always fits.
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
    // Senders can invent unpublished ids, so opt-outs from those are limited to twice the usual size.
    let has_room = fits(&turn.state.profile, &profile)
        || (is_opt_out && (is_published || profile.weight() <= 2 * Profile::WEIGHT_MAX));
    if has_room && profile != *turn.state.profile {
        replace(turn, profile);
    }
    has_room
}

/// Applies the properties of an event that happened at that time.
type ReservedEventHandler = fn(&mut Profile, &EncodedFields, Timestamp) -> Result<(), EventRejection>;

/// Returns the handler for a ticket event or `Suppression Lifted`.
fn reserved_handler(event: &Event) -> Option<ReservedEventHandler> {
    let change: ReservedEventHandler = match event.name.as_str() {
        ticket::OPENED | ticket::REOPENED => ticket::open,
        ticket::RESOLVED => ticket::resolve,
        baton_model::suppression::LIFTED => addresses::lift,
        _ => return None,
    };
    (event.kind == EventKind::Track).then_some(change)
}

/// Records the time of a change of time zone.
pub(crate) fn note_zone_change(before: &Profile, after: &mut Profile, at: Timestamp) {
    if zone_differs(before, after) {
        after.zone_changed_at = Some(at);
    }
}

/// Whether two profiles resolve to different time zones. Unknown zone names are ignored.
pub(crate) fn zone_differs(before: &Profile, after: &Profile) -> bool {
    let before_zone = CustomerTimeZone::names_in(before);
    let after_zone = CustomerTimeZone::names_in(after);
    before_zone != after_zone
        && CustomerTimeZone::from_profile(before).get() != CustomerTimeZone::from_profile(after).get()
}

/// Reads a required string property. `expected` describes it in the error.
fn string_property<'a>(properties: &'a EncodedFields, name: &str, expected: &str) -> Result<&'a str, EventRejection> {
    let text = properties.text(name);
    text.ok_or_else(|| invalid_property(name, format!("missing or not a string: expected {expected}")))
}

/// Reads a required id property, which may be a number. Surrounding whitespace is removed.
fn id(properties: &EncodedFields, name: &str, expected: &str) -> Result<String, EventRejection> {
    match properties.get(name) {
        Some(Value::Int(number)) => Ok(number.to_string()),
        _ => string_property(properties, name, expected).map(|text| text.trim().to_owned()),
    }
}

/// Where a statement comes from; empty if the event does not say.
fn source(properties: &EncodedFields) -> String {
    properties.text("source").unwrap_or("").to_owned()
}

/// Inserts a dated value, unless the existing one is newer.
pub(crate) fn insert_if_newer<Id: Ord, T>(known: &mut SmallMap<Id, StatedFact<T>>, key: Id, stated: StatedFact<T>) {
    if known.get(&key).is_none_or(|known| known.at <= stated.at) {
        known.insert(key, stated);
    }
}

fn invalid_property(name: &str, detail: impl Into<String>) -> EventRejection {
    EventRejection { reason: ReasonCode::InvalidEvent, field: format!("properties.{name}"), detail: detail.into() }
}

#[cfg(test)]
mod tests;
