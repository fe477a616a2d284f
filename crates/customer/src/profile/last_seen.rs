//! `context.timezone` and `context.locale`: where the customer was seen last.
//!
//! Nearly every event has them and says what is known, so no instant is kept: the events say whether there was a later one.

use baton_model::history::StoredEvent;
use baton_model::profile::Profile;
use baton_model::value::EncodedFields;
use jiff::Timestamp;
use smol_str::SmolStr;

use crate::event_log::EventLog;

const TIMEZONE: &str = "timezone";
const LOCALE: &str = "locale";

/// Whether `context` says something else than is known.
pub(super) fn is_news(profile: &Profile, context: &EncodedFields) -> bool {
    let known = [(TIMEZONE, &profile.last_seen.timezone), (LOCALE, &profile.last_seen.locale)];
    known.into_iter().any(|(name, known)| {
        let said = context.text(name);
        said.is_some() && said != known.as_deref()
    })
}

/// Takes over what `context` said at that instant. A zone that nobody can read is kept, for people to see, as long as none is known.
pub(super) fn see(profile: &mut Profile, context: &EncodedFields, at: Timestamp, log: &EventLog) {
    let is_zone = |name: &str| baton_model::time::zone(name).is_some();
    take(&mut profile.last_seen.timezone, Said { name: TIMEZONE, is_valid: is_zone, context, at }, log);
    take(&mut profile.last_seen.locale, Said { name: LOCALE, is_valid: |_| true, context, at }, log);
}

/// One of the facts of a context.
#[derive(Clone, Copy)]
struct Said<'c> {
    name: &'static str,
    is_valid: fn(&str) -> bool,
    context: &'c EncodedFields,
    at: Timestamp,
}

/// Takes over what was said, unless a later event has said something as well, or something valid is known and this is not.
fn take(known: &mut Option<SmolStr>, said: Said<'_>, log: &EventLog) {
    let Said { name, is_valid, context, at } = said;
    let is_new = |value: &&str| known.as_deref() != Some(*value) && !value.trim().is_empty();
    let Some(value) = context.text(name).filter(is_new) else {
        return;
    };
    let valid = is_valid(value);
    if !valid && known.as_deref().is_some_and(is_valid) {
        return;
    }
    let says = |event: &StoredEvent| event.context.text(name).is_some_and(|said| !valid || is_valid(said));
    if known.is_none() || !log.any_later(at, says) {
        *known = Some(value.into());
    }
}
