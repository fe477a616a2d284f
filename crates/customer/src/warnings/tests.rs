//! Tests the warnings for events that are accepted but probably wrong, such as a misspelling of a special event (one
//! that Baton interprets, like `Consent Changed`).

use baton_model::profile::Subscription;
use baton_model::taxonomy::{Purpose, Topic};
use baton_model::text_id::{EventName, MessageId, PurposeId, TopicId};
use baton_model::value::{Fields, FieldsEncoder};

use super::*;

fn taxonomy() -> Taxonomy {
    let topic = TopicId::new("offers").unwrap();
    let purpose = PurposeId::new("marketing").unwrap();
    Taxonomy {
        topics: [(topic.clone(), Topic { id: topic, default: Subscription::Subscribed, channels: Vec::new() })].into(),
        purposes: [(purpose.clone(), Purpose { id: purpose, legal_basis: "consent".to_owned() })].into(),
        ..Taxonomy::default()
    }
}

fn event(name: &str, properties: &str, traits: &str) -> Event {
    let properties: Fields = serde_json::from_str(properties).unwrap();
    let mut encoder = FieldsEncoder::new(properties.len());
    for (name, value) in &properties {
        encoder.name(name);
        encoder.value(value);
    }
    Event {
        message_id: MessageId::new("m").unwrap(),
        former_message_id: None,
        origin: None,
        kind: EventKind::Track,
        name: EventName::new(name).unwrap(),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: false,
        properties: encoder.finish(),
        context: EncodedFields::default(),
        traits: serde_json::from_str(traits).unwrap(),
    }
}

#[test]
fn a_misspelled_special_event_gets_a_suggestion() {
    for (name, suggestion) in [
        ("Ticket Closed", "Ticket Resolved"),
        ("consent changed", "Consent Changed"),
        ("ticket_opened", "Ticket Opened"),
        ("Ticket Open", "Ticket Opened"),
        ("SubscriptionChange", "Subscription Changed"),
        ("Subscription Chagned", "Subscription Changed"),
        ("Unsubscribed", "Subscription Changed"),
        ("journey-started", "Journey Started"),
    ] {
        let warnings = warnings(&event(name, "{}", "{}"), &taxonomy());
        assert_eq!(warnings.len(), 1, "{name}");
        assert!(warnings[0].message.ends_with(&format!("did you mean `{suggestion}`?")), "{}", warnings[0].message);
    }
    for valid_name in [
        "Order Completed",
        "Subscription Charged",
        "Subscription Started",
        "Ticket Bought",
        "Ticket Resolved",
        "Consult Changed",
        "Über",
    ] {
        assert_eq!(warnings(&event(valid_name, "{}", "{}"), &taxonomy()), [], "{valid_name}");
    }
}

#[test]
fn unknown_purposes_topics_and_time_zones_cause_warnings() {
    let check = |event: Event, expected: &[&str]| {
        let warnings = warnings(&event, &taxonomy());
        let actual: Vec<_> = warnings.iter().map(|warning| format!("{}: {}", warning.field, warning.message)).collect();
        assert_eq!(actual, expected);
    };
    check(event("Consent Changed", r#"{"purpose": "marketing"}"#, "{}"), &[]);
    check(
        event("Consent Changed", r#"{"purpose": "marketng"}"#, "{}"),
        &["properties.purpose: unknown purpose `marketng`: did you mean `marketing`?"],
    );
    check(
        event("Subscription Changed", r#"{"topic": 7}"#, "{}"),
        &["properties.topic: unknown topic `7`: expected one of offers"],
    );
    check(event("Seen", "{}", r#"{"timezone": "Europe/Berlin"}"#), &[]);
    check(event("Seen", "{}", r#"{"timezone": null}"#), &[]);
    check(
        event("Seen", "{}", r#"{"timezone": 2}"#),
        &["traits.timezone: unknown time zone `2`: expected an IANA name such as `Europe/Berlin`"],
    );
    check(
        event("Seen", "{}", r#"{"timezone": "Mars/Olympus"}"#),
        &["traits.timezone: unknown time zone `Mars/Olympus`: expected an IANA name such as `Europe/Berlin`"],
    );
}

#[test]
fn a_device_removal_without_a_token_is_reported() {
    for (name, properties, fields) in [
        ("Device Removed", r#"{"token": "t"}"#, &[][..]),
        // Customer.io's name for `Device Removed`, which is also accepted.
        ("Device Deleted", r#"{"serial": 7}"#, &["properties.token"]),
        ("device_removed", r#"{"token": "t"}"#, &["name"]),
    ] {
        let warnings = warnings(&event(name, properties, "{}"), &taxonomy());
        assert_eq!(warnings.iter().map(|warning| &warning.field).collect::<Vec<_>>(), fields, "{name}");
    }
}
