//! Tracks the latest `context.timezone` and `context.locale` of a customer's events.
//!
//! Nearly every event repeats the known values, so no timestamp is stored with them. When a value differs, the event
//! log shows whether a later event has set it.

use baton_model::history::StoredEvent;
use baton_model::profile::Profile;
use baton_model::value::EncodedFields;
use jiff::Timestamp;
use smol_str::SmolStr;

use crate::event_log::EventLog;

const TIMEZONE: &str = "timezone";
const LOCALE: &str = "locale";

/// Whether `context` has a time zone or locale that differs from the profile's.
pub(super) fn differs(profile: &Profile, context: &EncodedFields) -> bool {
    let known = [(TIMEZONE, &profile.last_seen.timezone), (LOCALE, &profile.last_seen.locale)];
    known.into_iter().any(|(name, known)| {
        let value = context.text(name);
        value.is_some() && value != known.as_deref()
    })
}

/// Applies the context of an event that occurred at `at`. An invalid time zone is kept for display, as long as no valid
/// one is known.
pub(super) fn update(profile: &mut Profile, context: &EncodedFields, at: Timestamp, log: &EventLog) {
    let is_zone = |name: &str| baton_model::time::zone(name).is_some();
    update_field(&mut profile.last_seen.timezone, ContextField { name: TIMEZONE, is_valid: is_zone, context, at }, log);
    update_field(&mut profile.last_seen.locale, ContextField { name: LOCALE, is_valid: |_| true, context, at }, log);
}

/// One field of the context of an event that occurred at `at`.
#[derive(Clone, Copy)]
struct ContextField<'c> {
    name: &'static str,
    is_valid: fn(&str) -> bool,
    context: &'c EncodedFields,
    at: Timestamp,
}

/// Updates `known`, unless a later event has set the field, or an invalid value would replace a valid one.
fn update_field(known: &mut Option<SmolStr>, field: ContextField<'_>, log: &EventLog) {
    let ContextField { name, is_valid, context, at } = field;
    let is_new = |value: &&str| known.as_deref() != Some(*value) && !value.trim().is_empty();
    let Some(value) = context.text(name).filter(is_new) else {
        return;
    };
    let valid = is_valid(value);
    if !valid && known.as_deref().is_some_and(is_valid) {
        return;
    }
    let has_value = |event: &StoredEvent| event.context.text(name).is_some_and(|field| !valid || is_valid(field));
    if known.is_none() || !log.any_later(at, has_value) {
        *known = Some(value.into());
    }
}
