//! Tests that valid events round-trip, and that the errors for invalid ones name the field and suggest a fix.

mod direct;
mod round_trip;

use baton_model::value::{Fields, Value};

use super::*;

/// The payloads of the Segment specification; see `data/README.md`.
const PAYLOADS: &str = include_str!("../../data/segment-payloads.jsonl");

fn valid_event() -> pb::Event {
    pb::Event {
        customer_id: "ada".to_owned(),
        message_id: "m1".to_owned(),
        r#type: pb::EventType::Track.into(),
        name: "Order Completed".to_owned(),
        timestamp: "2026-05-01T09:00:00.1239Z".to_owned(),
        sent_at: "2026-05-01T11:00:01+02:00".to_owned(),
        properties: Some(fields::to_pb(&Fields::from_iter([("total".to_owned(), Value::Double(9.5))]))),
        ..pb::Event::default()
    }
}

#[test]
fn a_good_event_keeps_what_the_client_wrote() {
    let CustomerEvent { customer, event } = valid_event().try_into().unwrap();
    assert_eq!(customer.as_str(), "ada");
    assert_eq!(event.client_timestamp.as_deref(), Some("2026-05-01T09:00:00.1239Z"));
    assert_eq!(event.timestamp, Some("2026-05-01T09:00:00.123Z".parse().unwrap()), "cut to whole milliseconds");
    assert_eq!(event.sent_at, Some("2026-05-01T09:00:01Z".parse().unwrap()));
}

#[test]
fn ids_and_names_lose_the_spaces_around_them() {
    let spaced = |text: &str| format!("\u{feff} {text}\u{a0}\r\n");
    let message = pb::Event {
        customer_id: spaced("ada l"),
        message_id: spaced("m1"),
        name: spaced("Order Completed"),
        ..valid_event()
    };
    let CustomerEvent { customer, event } = message.try_into().unwrap();
    assert_eq!((customer.as_str(), event.message_id.as_str()), ("ada l", "m1"));
    assert_eq!(event.name.as_str(), "Order Completed");
}

#[test]
fn an_event_is_named_by_its_client_or_by_its_kind() {
    let cases = [
        (pb::EventType::Track, "Signed Up", "Signed Up"),
        (pb::EventType::Page, "Home", "Home"),
        (pb::EventType::Page, "", "page"),
        (pb::EventType::Screen, "", "screen"),
        (pb::EventType::Identify, "", "identify"),
        (pb::EventType::Group, "", "group"),
        (pb::EventType::Alias, "", "alias"),
    ];
    for (kind, name, expected) in cases {
        let message = pb::Event { r#type: kind.into(), name: name.to_owned(), ..valid_event() };
        let parsed = CustomerEvent::try_from(message).unwrap();
        assert_eq!(parsed.event.name.as_str(), expected, "{kind:?} {name}");
    }
}

/// A change that makes an event invalid, and the expected field and error message.
type InvalidCase = (fn(&mut pb::Event), &'static str, &'static str);

const INVALID_CASES: [InvalidCase; 22] = [
    (|e| e.customer_id.clear(), "customer_id", "customer_id is empty: expected 1 to 256 bytes of UTF-8"),
    (|e| e.customer_id = "x".repeat(257), "customer_id", "customer_id is 257 bytes long, but the limit is 256"),
    (
        |e| e.customer_id = "a\nb".to_owned(),
        "customer_id",
        "customer_id contains a control character at byte 1: remove it",
    ),
    (
        |e| e.customer_id = " \u{a0} ".to_owned(),
        "customer_id",
        "customer_id is empty: expected 1 to 256 bytes of UTF-8",
    ),
    (|e| e.message_id.clear(), "message_id", "message_id is empty: expected 1 to 256 bytes of UTF-8"),
    (|e| e.r#type = 0, "type", "missing value: expected an event type such as EVENT_TYPE_TRACK"),
    (|e| e.r#type = 99, "type", "unknown event type 99: expected 1 (TRACK) to 6 (ALIAS)"),
    (|e| e.name.clear(), "name", "a track event needs a name, such as `Order Completed`"),
    (|e| e.name = "\t\u{a0}".to_owned(), "name", "a track event needs a name, such as `Order Completed`"),
    (|e| e.name = "a\tb".to_owned(), "name", "event name contains a control character at byte 1: remove it"),
    (
        |e| e.r#type = pb::EventType::Identify.into(),
        "name",
        "`Order Completed` has no effect on this event type: omit the name, or use EVENT_TYPE_TRACK",
    ),
    (
        |e| e.timestamp = "yesterday".to_owned(),
        "timestamp",
        "invalid timestamp `yesterday`: expected an RFC 3339 date, time and offset, such as `2026-05-01T09:00:00Z`",
    ),
    (
        |e| e.timestamp = "2026-05-01T09:00:00".to_owned(),
        "timestamp",
        "invalid timestamp `2026-05-01T09:00:00`: expected an RFC 3339 date, time and offset, such as \
         `2026-05-01T09:00:00Z`",
    ),
    (
        |e| e.timestamp = "2026-02-30T09:00:00Z".to_owned(),
        "timestamp",
        "invalid timestamp `2026-02-30T09:00:00Z`: expected an RFC 3339 date, time and offset, such as \
         `2026-05-01T09:00:00Z`",
    ),
    (
        |e| e.timestamp = "-000001-01-01T00:00:00Z".to_owned(),
        "timestamp",
        "`-000001-01-01T00:00:00Z` is before the year 1: omit the field",
    ),
    (
        |e| e.timestamp = "9".repeat(65),
        "timestamp",
        "too long (65 bytes): expected a timestamp of at most 64 bytes, such as `2026-05-01T09:00:00Z`",
    ),
    (
        |e| e.sent_at = "1714554000".to_owned(),
        "sent_at",
        "invalid timestamp `1714554000`: expected an RFC 3339 date, time and offset, such as `2026-05-01T09:00:00Z`",
    ),
    (
        |e| set(&mut e.properties, "total", None),
        "properties.total",
        "the value has no kind: set `null_value` for null, or omit the field",
    ),
    (
        |e| set(&mut e.context, "n", Some(prost_types::value::Kind::NumberValue(f64::NAN))),
        "context.n",
        "JSON cannot represent NaN or infinity: omit the field",
    ),
    (|e| e.properties_json = "[1]".to_owned(), "properties_json", "invalid JSON object: expected `{` at the start"),
    (
        |e| set(&mut e.traits, "bio", Some(prost_types::value::Kind::StringValue("x".repeat(40_000)))),
        "traits",
        "the event is too large (40040 bytes; the limit is 32768): omit fields that no rule uses",
    ),
    (
        |e| set(&mut e.context, "blob", Some(prost_types::value::Kind::StringValue("x".repeat(40_000)))),
        "context",
        "the event is too large (40043 bytes; the limit is 32768): omit fields that no rule uses",
    ),
];

#[test]
fn errors_name_the_field_and_suggest_a_fix() {
    for (spoil, field, message) in INVALID_CASES {
        let mut event = valid_event();
        spoil(&mut event);
        let expected = EventError::new(field, message);
        assert_eq!(CustomerEvent::try_from(event), Err(expected));
    }
}

fn set(object: &mut Option<prost_types::Struct>, name: &str, kind: Option<prost_types::value::Kind>) {
    object.get_or_insert_default().fields.insert(name.to_owned(), prost_types::Value { kind });
}

#[test]
fn segment_specification_payloads_round_trip() {
    let mut kinds = std::collections::BTreeSet::new();
    for (at, line) in PAYLOADS.lines().enumerate() {
        let line: Value = serde_json::from_str(line).unwrap();
        let payload = line.at(["payload"]).unwrap();
        let event =
            CustomerEvent::try_from(from_payload(at, payload)).unwrap_or_else(|error| panic!("{payload}: {error}"));

        kinds.insert(event.event.kind);
        assert_eq!(event.event.properties.to_fields(), fields_of(payload, "properties"), "{payload}");
        assert_eq!(event.event.context.to_fields(), fields_of(payload, "context"), "{payload}");
        assert_eq!(event.event.traits, fields_of(payload, "traits"), "{payload}");
        assert_eq!(CustomerEvent::try_from(pb::Event::from(event.clone())), Ok(event));
    }
    assert_eq!(kinds.into_iter().collect::<Vec<_>>(), EventKind::ALL, "every kind of call is among them");
}

/// Converts a Segment payload to a Baton event, inventing the fields that it lacks.
fn from_payload(at: usize, payload: &Value) -> pb::Event {
    let text = |names: &[&str]| {
        let found = names.iter().find_map(|name| payload.at([*name]).and_then(Value::as_str));
        found.unwrap_or_default().to_owned()
    };
    let kind = text(&["type", "action"]);
    let kind = EventKind::ALL.into_iter().find(|known| known.name() == kind).unwrap();
    let or = |text: String, other: String| if text.is_empty() { other } else { text };
    pb::Event {
        customer_id: or(text(&["userId", "user_id", "anonymousId"]), "nobody".to_owned()),
        message_id: or(text(&["messageId"]), format!("line {at}")),
        r#type: kind_to_pb(kind).into(),
        name: text(&["event", "name"]),
        timestamp: text(&["timestamp"]),
        sent_at: text(&["sentAt"]),
        former_message_id: String::new(),
        anonymous_id: String::new(),
        properties: Some(fields::to_pb(&fields_of(payload, "properties"))),
        context: Some(fields::to_pb(&fields_of(payload, "context"))),
        traits: Some(fields::to_pb(&fields_of(payload, "traits"))),
        ..pb::Event::default()
    }
}

fn fields_of(payload: &Value, name: &str) -> Fields {
    match payload.at([name]) {
        Some(Value::Map(fields)) => fields.clone(),
        _ => Fields::new(),
    }
}
