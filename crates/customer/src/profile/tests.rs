//! What events say of their customers.

use baton_model::event::{Event, EventKind};
use baton_model::profile::{Consent, Profile, Subscription};
use baton_model::text_id::{EventName, MessageId, PurposeId, TopicId};
use baton_model::value::Fields;
use jiff::Timestamp;

use super::{Moment, after};
use crate::Rejection;
use crate::event_log::EventLog;

fn fields(json: &str) -> Fields {
    serde_json::from_str(json).unwrap()
}

fn event(kind: EventKind, name: &str, properties: &str, context: &str, traits: &str) -> Event {
    Event {
        message_id: MessageId::new("m").unwrap(),
        former_message_id: None,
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

fn moment() -> Moment {
    let at: Timestamp = "2024-06-15T12:00:00Z".parse().unwrap();
    Moment { at, occurred_at: at }
}

fn track(profile: &mut Profile, name: &str, properties: &str) -> Result<(), Rejection> {
    let event = event(EventKind::Track, name, properties, "{}", "{}");
    after(profile, &event, moment(), &EventLog::default())
        .map(|changed| *profile = changed.unwrap_or_else(|| profile.clone()))
}

fn identify(profile: &mut Profile, traits: &str) {
    let event = event(EventKind::Identify, "identify", "{}", "{}", traits);
    *profile = after(profile, &event, moment(), &EventLog::default()).unwrap().unwrap_or_else(|| profile.clone());
}

fn see(profile: &mut Profile, context: &str) {
    let event = event(EventKind::Track, "Seen", "{}", context, "{}");
    *profile = after(profile, &event, moment(), &EventLog::default()).unwrap().unwrap_or_else(|| profile.clone());
}

#[test]
fn traits_replace_each_other_and_null_removes() {
    let mut profile = Profile::default();
    identify(&mut profile, r#"{"plan": "free", "email": "a@example.org"}"#);
    identify(&mut profile, r#"{"plan": "pro", "email": null}"#);
    assert_eq!(profile.traits, fields(r#"{"plan": "pro"}"#));
}

#[test]
fn a_group_is_a_trait_of_its_own() {
    let mut profile = Profile::default();
    identify(&mut profile, r#"{"plan": "free"}"#);
    let event = event(EventKind::Group, "group", r#"{"group_id": "g1"}"#, "{}", r#"{"plan": "pro"}"#);
    let profile = after(&profile, &event, moment(), &EventLog::default()).unwrap().unwrap();
    assert_eq!(profile.traits, fields(r#"{"plan": "free", "group": {"id": "g1", "plan": "pro"}}"#));
    assert_eq!(after(&profile, &event, moment(), &EventLog::default()), Ok(None), "it says nothing new");
}

#[test]
fn an_event_that_says_nothing_new_changes_nothing() {
    let mut profile = Profile::default();
    identify(&mut profile, r#"{"plan": "free"}"#);
    let again = event(EventKind::Identify, "identify", "{}", "{}", r#"{"plan": "free"}"#);
    assert_eq!(after(&profile, &again, moment(), &EventLog::default()), Ok(None));
}

#[test]
fn consents_and_subscriptions_are_stated() {
    let mut profile = Profile::default();
    track(&mut profile, "Consent Changed", r#"{"purpose": "ads", "status": "granted", "source": "form"}"#).unwrap();
    track(&mut profile, "Subscription Changed", r#"{"topic": "news", "status": "unsubscribed"}"#).unwrap();
    let consent = &profile.consents[&PurposeId::new("ads").unwrap()];
    assert_eq!((consent.value, consent.source.as_str()), (Consent::Granted, "form"));
    assert_eq!(profile.subscriptions[&TopicId::new("news").unwrap()].value, Subscription::Unsubscribed);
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
fn a_bad_property_is_named() {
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
fn the_zone_is_that_of_the_trait_then_of_the_last_device() {
    let mut profile = Profile::default();
    see(&mut profile, r#"{"timezone": "Europe/Prague"}"#);
    assert_eq!(profile.zone_name(), Some("Europe/Prague"));
    see(&mut profile, r#"{"timezone": "Mars/Olympus"}"#);
    assert_eq!(profile.zone_name(), Some("Europe/Prague"));
    profile.zone_changed_at = None;
    identify(&mut profile, r#"{"timezone": "Asia/Tokyo"}"#);
    assert_eq!((profile.zone_name(), profile.zone_changed_at), (Some("Asia/Tokyo"), Some(moment().at)));
}

#[test]
fn devices_are_kept_by_token_and_bounded() {
    let mut profile = Profile::default();
    for number in 0..30 {
        let at = moment().at + jiff::SignedDuration::from_secs(number);
        let context = format!(r#"{{"device": {{"token": "t{number}", "type": "ios"}}}}"#);
        let event = event(EventKind::Track, "Seen", "{}", &context, "{}");
        profile = after(&profile, &event, Moment { at, occurred_at: at }, &EventLog::default()).unwrap().unwrap();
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
        let at = moment().at + jiff::SignedDuration::from_secs(second);
        let event = event(EventKind::Track, name, properties, context, "{}");
        let changed = after(&profile, &event, Moment { at, occurred_at: at }, &EventLog::default()).unwrap();
        profile = changed.unwrap_or(profile);
        assert_eq!(profile.devices.len(), devices, "{name} at second {second}");
        assert_eq!(crate::registered_device(&event).is_some(), name == "Seen");
    }
}
