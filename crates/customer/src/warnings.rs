//! Warnings about accepted events that are probably mistakes, such as a misspelt special event or an unpublished topic.

use std::borrow::Cow;
use std::fmt::Display;

use baton_journey::journey::JOURNEY_STARTED;
use baton_journey::suggestions::{closest_name, edit_distance};
use baton_model::event::{Event, EventKind, EventWarning};
use baton_model::taxonomy::Taxonomy;
use baton_model::value::{EncodedFields, Value};

use crate::profile::{consent, device, subscription, ticket};

/// The special events, as (lower case without spaces, exact name).
const SPECIAL: [(&str, &str); 8] = [
    ("consentchanged", consent::CHANGED),
    ("subscriptionchanged", subscription::CHANGED),
    ("ticketopened", ticket::OPENED),
    ("ticketreopened", ticket::REOPENED),
    ("ticketresolved", ticket::RESOLVED),
    ("deviceremoved", device::DEVICE_REMOVED),
    ("devicedeleted", device::DEVICE_DELETED),
    ("journeystarted", JOURNEY_STARTED),
];

/// The longest name that is compared. Special names are much shorter.
const NAME_BYTES_MAX: usize = 40;

/// Returns the warnings for an event's sender.
pub fn warnings(event: &Event, taxonomy: &Taxonomy) -> Vec<EventWarning> {
    let mut warnings = Vec::new();
    if event.kind == EventKind::Track {
        warnings.extend(near_special_name(event.name.as_str()));
        match event.name.as_str() {
            consent::CHANGED => warnings.extend(unpublished(&event.properties, "purpose", taxonomy.purposes.keys())),
            subscription::CHANGED
                if event
                    .properties
                    .text("topic")
                    .is_some_and(|id| id == baton_model::profile::ALL_TOPICS || taxonomy.is_topic_on_channel(id)) => {}
            subscription::CHANGED => warnings.extend(unpublished(&event.properties, "topic", taxonomy.topics.keys())),
            device::DEVICE_REMOVED | device::DEVICE_DELETED => warnings.extend(no_token(event)),
            _ => {}
        }
    }
    if event.kind == EventKind::Group && !event.properties.contains("group_id") && !event.traits.contains_key("id") {
        let message = "is missing, so the customer belongs to no group that a fan-out can name".to_owned();
        warnings.push(EventWarning::new("near_special_event", "properties.group_id", message));
    }
    let zones = [("traits", event.traits.get("timezone").cloned()), ("context", event.context.get("timezone"))];
    warnings.extend(zones.into_iter().filter_map(|(object, zone)| unknown_zone(object, &zone?)));
    warnings
}

/// Warns about a device removal without a token. It is accepted, because a sender may use the name for devices of
/// another kind.
fn no_token(event: &Event) -> Option<EventWarning> {
    device::removed_token(event).is_none().then(|| {
        let message =
            format!("`{}` did not remove a device: set `properties.token` or `context.device.token`", event.name);
        EventWarning::new("near_special_event", "properties.token", message)
    })
}

/// Warns about a name that resembles a special event.
fn near_special_name(name: &str) -> Option<EventWarning> {
    if name.len() > NAME_BYTES_MAX || SPECIAL.iter().any(|(_, special)| *special == name) {
        return None;
    }
    let mut folded = name.to_ascii_lowercase();
    folded.retain(|c| c.is_ascii_alphanumeric());
    let suggestion = synonym(&folded).or_else(|| misspelt(&folded))?;
    let message =
        format!("`{name}` is treated as a custom event with no built-in effect: did you mean `{suggestion}`?");
    Some(EventWarning::new("near_special_event", "name", message))
}

/// Returns the special event for a name that other products commonly use.
fn synonym(folded: &str) -> Option<&'static str> {
    match folded {
        "consentgiven" | "consentgranted" | "consentdenied" | "consentrevoked" | "consentwithdrawn"
        | "consentupdated" => Some(consent::CHANGED),
        "unsubscribed" | "emailunsubscribed" | "newsletterunsubscribed" => Some(subscription::CHANGED),
        "ticketcreated" => Some(ticket::OPENED),
        "ticketclosed" | "ticketsolved" => Some(ticket::RESOLVED),
        _ => None,
    }
}

/// Returns the special name that differs only by case, punctuation, its ending or one letter.
fn misspelt(folded: &str) -> Option<&'static str> {
    // One letter away from `Subscription Changed`, but a payment event.
    const UNRELATED_NAME: &str = "subscriptioncharged";
    let is_near = |special: &str| {
        // Few names share the prefix, so the edit distance is rarely computed.
        let has_same_prefix = folded.get(..3) == special.get(..3);
        has_same_prefix
            && (special.strip_suffix("ed") == Some(folded)
                || special.strip_suffix('d') == Some(folded)
                || edit_distance(folded, special) <= 1)
    };
    let near = SPECIAL.into_iter().find(|(special, _)| folded != UNRELATED_NAME && is_near(special));
    near.map(|(_, name)| name)
}

/// Warns about a purpose or topic that is not published. The preference is still stored, and applies once it is.
fn unpublished<'a, Id: Display + 'a>(
    properties: &EncodedFields,
    property: &str,
    known: impl Iterator<Item = &'a Id>,
) -> Option<EventWarning> {
    let id = match properties.get(property)? {
        Value::Int(number) => number.to_string(),
        value => value.as_str()?.trim().to_owned(),
    };
    let known: Vec<String> = known.map(ToString::to_string).collect();
    let known: Vec<&str> = known.iter().map(String::as_str).collect();
    if known.contains(&id.as_str()) {
        return None;
    }
    let advice = match closest_name(&id, &known) {
        Some(suggestion) => format!("did you mean `{suggestion}`?"),
        None if known.is_empty() => format!("no {property}s are published"),
        None => format!("expected one of {}", known.join(", ")),
    };
    let message = format!("unknown {property} `{id}`: {advice}");
    Some(EventWarning::new("not_published", &format!("properties.{property}"), message))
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
