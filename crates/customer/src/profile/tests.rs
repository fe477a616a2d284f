//! Tests how events update a customer's profile: traits, consents, subscriptions, tickets, time zone and devices. The
//! helpers take the parts of an event as JSON.

use baton_model::event::{Event, EventKind, EventOrigin};
use baton_model::profile::{Consent, Profile, Subscription};
use baton_model::text_id::{EventName, MessageId, PurposeId, TopicId};
use baton_model::value::Fields;
use jiff::Timestamp;

use super::{EventTimes, after_event};
use crate::EventRejection;
use crate::event_log::EventLog;

fn fields(json: &str) -> Fields {
    serde_json::from_str(json).unwrap()
}

fn event(kind: EventKind, name: &str, properties: &str, context: &str, traits: &str) -> Event {
    Event {
        message_id: MessageId::new("m").unwrap(),
        former_message_id: None,
        origin: None,
        kind,
        name: EventName::new(name).unwrap(),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: fields(properties).into(),
        context: fields(context).into(),
        traits: fields(traits),
    }
}

/// Returns the fixed time at which the test events occur and are received.
fn event_times() -> EventTimes {
    let at: Timestamp = "2024-06-15T12:00:00Z".parse().unwrap();
    EventTimes { received_at: at, occurred_at: at }
}

fn track(profile: &mut Profile, name: &str, properties: &str) -> Result<(), EventRejection> {
    let event = event(EventKind::Track, name, properties, "{}", "{}");
    after_event(profile, &event, event_times(), &EventLog::default())
        .map(|changed| *profile = changed.unwrap_or_else(|| profile.clone()))
}

fn identify(profile: &mut Profile, traits: &str) {
    let event = event(EventKind::Identify, "identify", "{}", "{}", traits);
    *profile =
        after_event(profile, &event, event_times(), &EventLog::default()).unwrap().unwrap_or_else(|| profile.clone());
}

fn track_with_context(profile: &mut Profile, context: &str) {
    let event = event(EventKind::Track, "Seen", "{}", context, "{}");
    *profile =
        after_event(profile, &event, event_times(), &EventLog::default()).unwrap().unwrap_or_else(|| profile.clone());
}

#[test]
fn traits_replace_each_other_and_null_removes() {
    let mut profile = Profile::default();
    identify(&mut profile, r#"{"plan": "free", "email": "a@example.org"}"#);
    identify(&mut profile, r#"{"plan": "pro", "email": null}"#);
    assert_eq!(profile.traits, fields(r#"{"plan": "pro"}"#));
}

#[test]
fn group_traits_are_nested_under_the_group_trait() {
    let mut profile = Profile::default();
    identify(&mut profile, r#"{"plan": "free"}"#);
    let event = event(EventKind::Group, "group", r#"{"group_id": "g1"}"#, "{}", r#"{"plan": "pro"}"#);
    let profile = after_event(&profile, &event, event_times(), &EventLog::default()).unwrap().unwrap();
    assert_eq!(profile.traits, fields(r#"{"plan": "free", "group": {"id": "g1", "plan": "pro"}}"#));
    assert_eq!(after_event(&profile, &event, event_times(), &EventLog::default()), Ok(None), "a repeat is a no-op");
}

#[test]
fn repeating_a_trait_changes_nothing() {
    let mut profile = Profile::default();
    identify(&mut profile, r#"{"plan": "free"}"#);
    let repeated = event(EventKind::Identify, "identify", "{}", "{}", r#"{"plan": "free"}"#);
    assert_eq!(after_event(&profile, &repeated, event_times(), &EventLog::default()), Ok(None));
}

#[test]
fn consents_and_subscriptions_are_recorded() {
    let mut profile = Profile::default();
    track(&mut profile, "Consent Changed", r#"{"purpose": "ads", "status": "granted", "source": "form"}"#).unwrap();
    track(&mut profile, "Subscription Changed", r#"{"topic": "news", "status": "unsubscribed"}"#).unwrap();
    let consent = &profile.consents[&PurposeId::new("ads").unwrap()];
    assert_eq!((consent.value, consent.source.as_str()), (Consent::Granted, "form"));
    assert_eq!(profile.subscriptions[&TopicId::new("news").unwrap()].value, Subscription::Unsubscribed);
}

#[test]
fn a_refusal_without_a_consent_is_a_withdrawal_only_if_baton_repeats_it() {
    let purpose = PurposeId::new("ads").unwrap();
    for (origin, is_withdrawal) in [(None, false), (Some(EventOrigin::Baton), true)] {
        let refusal =
            event(EventKind::Track, "Consent Changed", r#"{"purpose": "ads", "status": "denied"}"#, "{}", "{}");
        let after = after_event(&Profile::default(), &Event { origin, ..refusal }, event_times(), &EventLog::default());
        assert_eq!(after.unwrap().unwrap().may_have_consented(&purpose), is_withdrawal);
    }
}

#[test]
fn tickets_open_and_close() {
    let mut profile = Profile::default();
    track(&mut profile, "Ticket Opened", r#"{"ticket_id": "t1", "severity": "high"}"#).unwrap();
    assert_eq!(profile.tickets.len(), 1);
    track(&mut profile, "Ticket Resolved", r#"{"ticket_id": "t1"}"#).unwrap();
    assert!(profile.tickets.is_empty());
    track(&mut profile, "Ticket Reopened", r#"{"ticket_id": "t1"}"#).unwrap();
    assert_eq!(profile.tickets.values().next().unwrap().severity, "");
}

#[test]
fn ids_may_be_numbers_and_have_spaces_around_them() {
    let mut profile = Profile::default();
    track(&mut profile, "Ticket Opened", r#"{"ticket_id": 820982911946154508}"#).unwrap();
    assert_eq!(profile.tickets.keys().next().unwrap().as_str(), "820982911946154508");
    track(&mut profile, "Ticket Resolved", r#"{"ticket_id": " 820982911946154508 "}"#).unwrap();
    assert!(profile.tickets.is_empty());
    track(&mut profile, "Consent Changed", r#"{"purpose": " ads", "status": "Granted "}"#).unwrap();
    assert_eq!(profile.consents[&PurposeId::new("ads").unwrap()].value, Consent::Granted);
}

#[test]
fn a_rejection_names_the_invalid_property() {
    for (name, properties, field) in [
        ("Consent Changed", r#"{"status": "granted"}"#, "properties.purpose"),
        ("Consent Changed", r#"{"purpose": "ads", "status": "yes"}"#, "properties.status"),
        ("Subscription Changed", r#"{"topic": "", "status": "subscribed"}"#, "properties.topic"),
        ("Ticket Opened", r#"{"ticket_id": true}"#, "properties.ticket_id"),
    ] {
        let mut profile = Profile::default();
        let rejection = track(&mut profile, name, properties).unwrap_err();
        assert_eq!(rejection.field, field);
        assert_eq!(profile, Profile::default());
    }
}

#[test]
fn the_time_zone_trait_overrides_the_last_seen_time_zone() {
    let mut profile = Profile::default();
    track_with_context(&mut profile, r#"{"timezone": "Europe/Prague"}"#);
    assert_eq!(profile.zone_name(), Some("Europe/Prague"));
    track_with_context(&mut profile, r#"{"timezone": "Mars/Olympus"}"#);
    assert_eq!(profile.zone_name(), Some("Europe/Prague"));
    profile.zone_changed_at = None;
    identify(&mut profile, r#"{"timezone": "Asia/Tokyo"}"#);
    assert_eq!((profile.zone_name(), profile.zone_changed_at), (Some("Asia/Tokyo"), Some(event_times().received_at)));
}

#[test]
fn devices_are_kept_by_token_and_bounded() {
    let mut profile = Profile::default();
    for number in 0..30 {
        let at = event_times().received_at + jiff::SignedDuration::from_secs(number);
        let context = format!(r#"{{"device": {{"token": "t{number}", "type": "ios"}}}}"#);
        let event = event(EventKind::Track, "Seen", "{}", &context, "{}");
        profile = after_event(&profile, &event, EventTimes { received_at: at, occurred_at: at }, &EventLog::default())
            .unwrap()
            .unwrap();
    }
    assert_eq!(profile.devices.len(), 20);
    assert!(profile.devices.contains_key("t29") && !profile.devices.contains_key("t9"));
}

#[test]
fn a_removed_device_stays_removed_until_it_is_registered_again() {
    const PHONE: &str = r#"{"device": {"token": "phone"}}"#;
    const BROWSER: &str = r#"{"device": {"endpoint": "https://push.example/1", "keys": {"auth": "a", "p256dh": "b"}}}"#;
    const STRINGIFIED: &str = r#"{"device": {"token": "{\"keys\": {\"p256dh\": \"b\", \"auth\": \"a\"}, \"endpoint\": \"https://push.example/1\"}"}}"#;
    let mut profile = Profile::default();
    for (second, name, properties, context, devices) in [
        (10, "Seen", "{}", PHONE, 1),
        (9, "Device Removed", "{}", PHONE, 1),
        (20, "Device Removed", "{}", PHONE, 0),
        (15, "Device Removed", "{}", PHONE, 0),
        (19, "Seen", "{}", PHONE, 0),
        (20, "Seen", "{}", PHONE, 1),
        (30, "Device Deleted", r#"{"token": "tablet"}"#, PHONE, 1),
        (29, "Seen", "{}", r#"{"device": {"token": "tablet"}}"#, 1),
        (31, "Device Deleted", r#"{"token": "phone"}"#, BROWSER, 0),
        (40, "Seen", "{}", BROWSER, 1),
        (40, "Seen", "{}", STRINGIFIED, 1),
        (41, "Device Removed", "{}", "{}", 1),
        (42, "Device Deleted", BROWSER, "{}", 0),
    ] {
        let at = event_times().received_at + jiff::SignedDuration::from_secs(second);
        let event = event(EventKind::Track, name, properties, context, "{}");
        let changed =
            after_event(&profile, &event, EventTimes { received_at: at, occurred_at: at }, &EventLog::default())
                .unwrap();
        profile = changed.unwrap_or(profile);
        assert_eq!(profile.devices.len(), devices, "{name} at second {second}");
        assert_eq!(crate::registered_device(&event).is_some(), name == "Seen");
    }
}
