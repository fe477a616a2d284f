//! What is odd about an event that is taken all the same: it looks like one that Baton understands, and is none, or it names what is not
//! published.

use std::borrow::Cow;
use std::fmt::Display;

use baton_journey::journey::JOURNEY_STARTED;
use baton_journey::nearest::{edits, nearest};
use baton_model::event::{Event, EventKind, EventWarning};
use baton_model::taxonomy::Taxonomy;
use baton_model::value::{EncodedFields, Value};

use crate::profile::{consent, device, subscription, ticket};

/// The names that Baton understands, in small letters without spaces.
const SPECIAL: [(&str, &str); 8] = [
    ("consentchanged", consent::CHANGED),
    ("subscriptionchanged", subscription::CHANGED),
    ("ticketopened", ticket::OPENED),
    ("ticketreopened", ticket::REOPENED),
    ("ticketresolved", ticket::RESOLVED),
    ("deviceremoved", device::REMOVED),
    ("devicedeleted", device::DELETED),
    ("journeystarted", JOURNEY_STARTED),
];

/// The longest name that is compared: no special one is nearly so long.
const NAME_BYTES_MAX: usize = 40;

/// What its sender should look at, if anything.
pub fn warnings(event: &Event, taxonomy: &Taxonomy) -> Vec<EventWarning> {
    let mut warnings = Vec::new();
    if event.kind == EventKind::Track {
        warnings.extend(name(event.name.as_str()));
        match event.name.as_str() {
            consent::CHANGED => warnings.extend(unpublished(&event.properties, "purpose", taxonomy.purposes.keys())),
            subscription::CHANGED
                if event
                    .properties
                    .text("topic")
                    .is_some_and(|id| id == baton_model::profile::ALL_TOPICS || taxonomy.is_topic_on_channel(id)) => {}
            subscription::CHANGED => warnings.extend(unpublished(&event.properties, "topic", taxonomy.topics.keys())),
            device::REMOVED | device::DELETED => warnings.extend(no_token(event)),
            _ => {}
        }
    }
    let zones = [("traits", event.traits.get("timezone").cloned()), ("context", event.context.get("timezone"))];
    warnings.extend(zones.into_iter().filter_map(|(object, zone)| unknown_zone(object, &zone?)));
    warnings
}

/// A removal that names no token. It is accepted, because a sender may use the name for devices of another kind.
fn no_token(event: &Event) -> Option<EventWarning> {
    device::removed_token(event).is_none().then(|| {
        let message =
            format!("`{}` did not remove a device: set `properties.token` or `context.device.token`", event.name);
        EventWarning::new("near_special_event", "properties.token", message)
    })
}

/// A name that is almost one that Baton understands.
fn name(name: &str) -> Option<EventWarning> {
    if name.len() > NAME_BYTES_MAX || SPECIAL.iter().any(|(_, special)| *special == name) {
        return None;
    }
    let mut folded = name.to_ascii_lowercase();
    folded.retain(|c| c.is_ascii_alphanumeric());
    let meant = other_name(&folded).or_else(|| misspelt(&folded))?;
    let message = format!("`{name}` is treated as a custom event with no built-in effect: did you mean `{meant}`?");
    Some(EventWarning::new("near_special_event", "name", message))
}

/// What others call the same thing.
fn other_name(folded: &str) -> Option<&'static str> {
    match folded {
        "consentgiven" | "consentgranted" | "consentdenied" | "consentrevoked" | "consentwithdrawn"
        | "consentupdated" => Some(consent::CHANGED),
        "unsubscribed" | "emailunsubscribed" | "newsletterunsubscribed" => Some(subscription::CHANGED),
        "ticketcreated" => Some(ticket::OPENED),
        "ticketclosed" | "ticketsolved" => Some(ticket::RESOLVED),
        _ => None,
    }
}

/// The special name that differs by case, signs, its ending or one letter.
fn misspelt(folded: &str) -> Option<&'static str> {
    // A payment.
    const NOT_MEANT: &str = "subscriptioncharged";
    let is_near = |special: &str| {
        // Few names begin so, and only those are compared letter by letter.
        let begins_so = folded.get(..3) == special.get(..3);
        begins_so
            && (special.strip_suffix("ed") == Some(folded)
                || special.strip_suffix('d') == Some(folded)
                || edits(folded, special) <= 1)
    };
    let near = SPECIAL.into_iter().find(|(special, _)| folded != NOT_MEANT && is_near(special));
    near.map(|(_, name)| name)
}

/// An id that no published document has. The statement is kept, and counts once there is one.
fn unpublished<'a, Id: Display + 'a>(
    properties: &EncodedFields,
    what: &str,
    known: impl Iterator<Item = &'a Id>,
) -> Option<EventWarning> {
    let id = match properties.get(what)? {
        Value::Int(number) => number.to_string(),
        value => value.as_str()?.trim().to_owned(),
    };
    let known: Vec<String> = known.map(ToString::to_string).collect();
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    if known.contains(&id.as_str()) {
        return None;
    }
    let advice = match nearest(&id, &known) {
        Some(meant) => format!("did you mean `{meant}`?"),
        None if known.is_empty() => format!("no {what}s are published"),
        None => format!("expected one of {}", known.join(", ")),
    };
    let message = format!("unknown {what} `{id}`: {advice}");
    Some(EventWarning::new("not_published", &format!("properties.{what}"), message))
}

fn unknown_zone(object: &str, zone: &Value) -> Option<EventWarning> {
    let name = zone.as_str().map_or_else(|| Cow::Owned(zone.to_string()), Cow::Borrowed);
    if *zone == Value::Null || name.trim().is_empty() || baton_model::time::zone(&name).is_some() {
        return None;
    }
    let message = format!("unknown time zone `{name}`: expected an IANA name such as `Europe/Berlin`");
    Some(EventWarning::new("unknown_time_zone", &format!("{object}.timezone"), message))
}

#[cfg(test)]
mod tests;
