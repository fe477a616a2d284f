//! Unsigned events: those with a browser key and without the site's signature, which anyone may have sent.
//!
//! Such an event belongs to its anonymous visitor, and reaches a known customer only through a merge. It is treated as
//! historical, so it triggers nothing. Its traits only fill gaps, and never change an address. The receiving node marks
//! it and removes the obvious addresses, so that it can warn the site. The customer's decision enforces the rule, by
//! comparing the addresses before and after the event.

use std::sync::LazyLock;

use baton_governance::country_of;
use baton_journey::journey::JOURNEY_STARTED;
use baton_model::customer_set::LISTS_TRAIT;
use baton_model::event::EventOrigin;
use baton_model::event::UNSIGNED_ID_PREFIX;
use baton_model::event::{Event, EventKind, MESSAGE_RECEIVED, UNVERIFIED_MESSAGE_RECEIVED};
use baton_model::inbox;
use baton_model::profile::Profile;
use baton_model::reason::ReasonCode;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::{ChannelId, MessageId};
use baton_model::value::{Fields, Value};

use crate::EventRejection;
use crate::profile::{self, EventTimes, consent, device, subscription, ticket};
use crate::steps::emit::{JOURNEY_SCHEDULED, SEGMENT_ENTERED, SEGMENT_LEFT};
use crate::turn::Turn;

/// The events that have a built-in effect, or that Baton generates. They are rejected if unsigned.
const RESERVED: [&str; 16] = [
    baton_model::survey::SURVEY_ANSWERED,
    baton_model::identity::CUSTOMER_MERGED,
    consent::CHANGED,
    subscription::CHANGED,
    ticket::OPENED,
    ticket::REOPENED,
    ticket::RESOLVED,
    device::DEVICE_REMOVED,
    device::DEVICE_DELETED,
    inbox::DISMISSED,
    MESSAGE_RECEIVED,
    UNVERIFIED_MESSAGE_RECEIVED,
    JOURNEY_STARTED,
    JOURNEY_SCHEDULED,
    SEGMENT_ENTERED,
    SEGMENT_LEFT,
];

/// Traits that are not addresses, but decide which channel is used and who gets a message.
const GUARDED_TRAITS: [&str; 2] = ["preferred_channel", LISTS_TRAIT];

/// The traits that can complete a national phone number, each with the path to the country within it.
const COUNTRY_TRAITS: [(&str, &[&str]); 3] = [("address", &["country"]), ("country", &[]), ("locale", &[])];

/// One channel of each type whose address is known without a document. These addresses are protected before a channel
/// is published.
static BUILT_IN: LazyLock<[Channel; 3]> = LazyLock::new(|| {
    [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Push]
        .map(|kind| Channel::new(ChannelId::new(kind.name()).expect("the name of a type is a valid id"), kind))
});

/// Marks the event as unsigned and removes what a stranger may not set. Returns the removed fields.
pub fn restrict_unsigned(event: &mut Event, taxonomy: &Taxonomy) -> Result<Vec<String>, EventRejection> {
    let refuse =
        |field: &str, detail| EventRejection { reason: ReasonCode::InvalidEvent, field: field.to_owned(), detail };
    profile::spelling::correct_spelling(event, taxonomy);
    if event.kind == EventKind::Alias
        || RESERVED.contains(&event.name.as_str())
        || profile::reserved_handler(event).is_some()
    {
        let advice = "set `context.userHash` to the signature of the user id, or send the event from a server";
        return Err(refuse("name", format!("`{}` is not accepted unsigned from a browser: {advice}", event.name)));
    }
    event.message_id = MessageId::new(&format!("{UNSIGNED_ID_PREFIX}{}", event.message_id.as_str()))
        .map_err(|error| refuse("message_id", error.to_string()))?;
    event.historical = true;
    event.origin = Some(EventOrigin::UnsignedBrowser);
    let mut removed = remove_guarded_traits(event, taxonomy);
    removed.extend(device::remove_token(&mut event.context));
    Ok(removed)
}

/// Whether [`restrict_unsigned`] has marked the event.
pub(crate) fn is_unsigned(event: &Event) -> bool {
    event.historical && event.origin() == EventOrigin::UnsignedBrowser
}

/// The profile after an unsigned event; `None` if it stays the same. Whatever would change an address is removed from
/// the event, so that the history records only what was applied.
pub(crate) fn profile_after(
    turn: &Turn<'_>,
    event: &mut Event,
    times: EventTimes,
) -> Result<Option<Profile>, EventRejection> {
    event.traits.retain(|name, value| *value != Value::Null && turn.state.profile.is_gap(name));
    restricted_profile_after(turn, event, times, |before, after| mark_and_compare(turn, before, after))
}

/// Returns the profile after an event, removing more and more of its fields until `is_allowed` accepts the change.
/// Returns `None` if nothing changes.
pub(crate) fn restricted_profile_after(
    turn: &Turn<'_>,
    event: &mut Event,
    times: EventTimes,
    is_allowed: impl Fn(&Profile, &mut Profile) -> bool,
) -> Result<Option<Profile>, EventRejection> {
    let before = &*turn.state.profile;
    let removals: [fn(&mut Event, &Taxonomy); 3] = [
        |event, taxonomy| drop(remove_guarded_traits(event, taxonomy)),
        |event, _| remove_country(event),
        |event, _| event.traits.clear(),
    ];
    for remove in removals {
        remove(event, &turn.current.taxonomy);
        let Some(mut after) = profile::after_event(before, event, times, turn.log)? else {
            break;
        };
        if is_allowed(before, &mut after) {
            return Ok((after != *before).then_some(after));
        }
    }
    Ok(None)
}

/// Marks the values that differ from `before` as unsigned. Returns whether every address is still the same.
pub(crate) fn mark_and_compare(turn: &Turn<'_>, before: &Profile, after: &mut Profile) -> bool {
    after.mark_unsigned_since(before);
    same_addresses(before, after, &turn.current.taxonomy)
}

/// Whether every channel reaches both profiles at the same address.
pub(crate) fn same_addresses(before: &Profile, after: &Profile, taxonomy: &Taxonomy) -> bool {
    let mut channels = taxonomy.channels.values().chain(&*BUILT_IN);
    channels.all(|channel| channel.address(before) == channel.address(after))
        && (!after.has_national_phone() || same_country(before, after))
        && keeps_stated_country(before, after)
}

/// Whether a country from a trusted sender is unchanged. It completes a national phone number that may arrive later.
fn keeps_stated_country(before: &Profile, after: &Profile) -> bool {
    COUNTRY_TRAITS.iter().filter(|(name, _)| *name != "locale").all(|(name, path)| {
        let [old, new] = [before, after].map(|profile| profile.trusted_trait(name)?.at(path.iter().copied()));
        old.is_none() || old == new
    })
}

/// Whether a national phone number is the same number in both profiles.
pub(crate) fn same_country(before: &Profile, after: &Profile) -> bool {
    let is_same = |(name, path): &(&str, &[&str])| {
        let [old, new] = [before, after].map(|profile| profile.traits.get(*name)?.at(path.iter().copied()));
        old == new
    };
    COUNTRY_TRAITS.iter().all(is_same) && country_of(before) == country_of(after)
}

/// Removes the traits from which a channel reads its address, whatever their values are: even repeating the current
/// address would make it the newest statement, and a trusted change that arrives late would be ignored.
fn remove_guarded_traits(event: &mut Event, taxonomy: &Taxonomy) -> Vec<String> {
    // The traits of a group call describe the group.
    if event.kind == EventKind::Group {
        return Vec::new();
    }
    let guarded: Vec<String> = event.traits.keys().filter(|name| is_guarded(name, taxonomy)).cloned().collect();
    event.traits.retain(|name, _| !guarded.contains(name));
    guarded.iter().map(|name| format!("traits.{name}")).collect()
}

/// Whether the trait decides where messages go.
pub(crate) fn is_guarded(name: &str, taxonomy: &Taxonomy) -> bool {
    GUARDED_TRAITS.contains(&name) || is_address(name, taxonomy)
}

/// Whether a channel reads its address from the trait.
pub(crate) fn is_address(name: &str, taxonomy: &Taxonomy) -> bool {
    let probe = Profile { traits: Fields::from_iter([(name.to_owned(), Value::from("probe"))]), ..Profile::default() };
    !same_addresses(&Profile::default(), &probe, taxonomy)
}

/// Whether the trait can complete a national phone number.
pub(crate) fn is_country(name: &str) -> bool {
    COUNTRY_TRAITS.iter().any(|(known, _)| *known == name)
}

/// Removes the fields that a country is read from, so that the event's other traits can still be applied.
fn remove_country(event: &mut Event) {
    if event.kind != EventKind::Group {
        event.traits.retain(|name, _| !is_country(name));
    }
    event.context = event.context.to_fields().into_iter().filter(|(name, _)| name != "locale").collect();
}

#[cfg(test)]
mod tests {
    use baton_model::text_id::EventName;

    use super::*;

    const DEVICE: [&str; 2] = ["context.device.token", "context.device.endpoint"];

    fn fields(json: &str) -> Fields {
        serde_json::from_str(json).unwrap()
    }

    fn event(kind: EventKind, name: &str) -> Event {
        Event {
            message_id: MessageId::new("order-1").unwrap(),
            former_message_id: None,
            origin: None,
            kind,
            name: EventName::new(name).unwrap(),
            client_timestamp: None,
            timestamp: None,
            sent_at: None,
            historical: false,
            properties: fields("{}").into(),
            context: fields(r#"{"locale": "de", "device": {"token": "t", "endpoint": "e", "type": "ios"}}"#).into(),
            traits: fields(r#"{"plan": "pro", "email": "x@example.org", "phone": null, "lists": ["vip"]}"#),
        }
    }

    #[test]
    fn addresses_are_removed_from_unsigned_events() {
        for kind in [EventKind::Identify, EventKind::Track, EventKind::Page, EventKind::Screen] {
            let mut event = event(kind, "Seen");
            let removed = restrict_unsigned(&mut event, &Taxonomy::default()).unwrap();
            assert_eq!(removed[..3], ["traits.email", "traits.lists", "traits.phone"]);
            assert_eq!(removed[3..], DEVICE);
            assert_eq!(event.traits, fields(r#"{"plan": "pro"}"#));
            assert_eq!(event.context.to_fields(), fields(r#"{"locale": "de", "device": {"type": "ios"}}"#));
            assert_eq!((event.historical, event.message_id.as_str()), (true, "unsigned:order-1"));
        }
        assert_eq!(restrict_unsigned(&mut event(EventKind::Group, "group"), &Taxonomy::default()).unwrap(), DEVICE);
    }

    #[test]
    fn unsigned_special_events_are_rejected() {
        for (kind, name) in [
            (EventKind::Alias, "alias"),
            (EventKind::Track, "Consent Changed"),
            (EventKind::Track, "Subscription Changed"),
            (EventKind::Track, "Ticket Resolved"),
            (EventKind::Track, "Segment Entered"),
            (EventKind::Track, "Device Removed"),
            (EventKind::Track, "Device Deleted"),
            (EventKind::Track, "Message Dismissed"),
            (EventKind::Track, "Message Received"),
            (EventKind::Track, "Survey Answered"),
            (EventKind::Page, "Journey Started"),
        ] {
            let rejection = restrict_unsigned(&mut event(kind, name), &Taxonomy::default()).unwrap_err();
            assert!(rejection.detail.contains(name), "{name}");
        }
    }
}
