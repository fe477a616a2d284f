//! Tests of converting the JSON of Segment-compatible libraries and servers to events.

use baton_model::value::Value as ModelValue;
use serde_json::json;

use super::*;
use crate::event::CustomerEvent;
use crate::json;

fn read(object: Value) -> Result<Event, String> {
    match object {
        Value::Object(fields) => event(fields).map_err(|error| error.to_string()),
        other => panic!("{other}"),
    }
}

#[track_caller]
fn check(object: &Value, expected: &Value) {
    let event = read(object.clone()).unwrap_or_else(|error| panic!("{object}: {error}"));
    assert_eq!(json::as_set(&event), *expected, "{object}");
}

#[test]
fn recorded_library_payloads_are_parsed() {
    let recorded = include_str!("../../data/client-libraries.jsonl");
    let mut kinds = std::collections::BTreeMap::<String, Vec<String>>::new();
    for line in recorded.lines() {
        let mut line: Value = serde_json::from_str(line).unwrap();
        let library = line["library"].as_str().unwrap().to_owned();
        for call in calls(line["posted"].take()).unwrap() {
            let event = event(call).unwrap_or_else(|error| panic!("{library}: {error}"));
            let shown = json::from_pb(&event);
            let CustomerEvent { event: valid, .. } =
                event.try_into().unwrap_or_else(|error| panic!("{library}: {error}"));
            kinds.entry(library.clone()).or_default().push(valid.kind.name().to_owned());
            match valid.kind.name() {
                "identify" => assert_eq!(shown["traits"]["email"], "ada@example.com", "{library}"),
                "track" => assert_eq!(shown["properties"], json!({"order_id": "o-1", "total": 42.5}), "{library}"),
                "page" => assert_eq!(shown["properties"]["path"], "/docs", "{library}"),
                "group" => assert_eq!(
                    (&shown["properties"]["group_id"], &shown["traits"]["plan"]),
                    (&json!("g-1"), &json!("pro"))
                ),
                "alias" => assert_eq!(shown["properties"]["previous_id"], "a-1", "{library}"),
                _ => {}
            }
            let known = ["device", "library", "traits", "page", "clientIds", "campaign"];
            let context = shown["context"].as_object().unwrap();
            assert!(context.keys().all(|name| known.contains(&name.as_str())), "{library} leaves {context:?}");
        }
    }
    assert_eq!(kinds.len(), 5);
    assert!(kinds.values().all(|kinds| kinds.contains(&"identify".to_owned()) && kinds.contains(&"track".to_owned())));
}

#[test]
fn fields_match_in_any_spelling_and_null_means_absent() {
    let expected = json!({"customer_id": "ada", "message_id": "7", "type": "EVENT_TYPE_TRACK", "name": "Seen"});
    check(&json!({"customer_id": "ada", "message_id": "7", "type": "EVENT_TYPE_TRACK", "name": "Seen"}), &expected);
    check(&json!({"userId": "ada", "messageId": 7, "type": "Track", "event": "Seen"}), &expected);
    let with_anonymous_id = |id: &str| {
        let mut event = expected.clone();
        event["anonymous_id"] = id.into();
        event
    };
    check(
        &json!({"UserID": "ada", "anonymousId": "x", "message-id": "7", "event": "Seen", "properties": null}),
        &with_anonymous_id("x"),
    );
    check(
        &json!({"userId": null, "anonymousId": "ada", "messageId": "7", "event": "Seen", "name": ""}),
        &with_anonymous_id("anonymous:ada"),
    );
    check(
        &json!({"userId": 70001, "traits": {}}),
        &json!({"customer_id": "70001", "type": "EVENT_TYPE_IDENTIFY", "traits": {}}),
    );
    check(
        &json!({"userId": "ada", "type": "identify", "event": "identify"}),
        &json!({"customer_id": "ada", "type": "EVENT_TYPE_IDENTIFY"}),
    );
}

#[test]
fn unknown_fields_move_to_the_context_and_server_fields_are_dropped() {
    check(
        &json!({
            "userId": "ada",
            "event": "Seen",
            "rudderId": "r",
            "context": {"ip": "::1"},
            "writeKey": "k",
            "_metadata": {"bundled": []},
            "integrations": {"All": true},
            "version": 2,
            "projectId": "p",
        }),
        &json!({
            "customer_id": "ada",
            "type": "EVENT_TYPE_TRACK",
            "name": "Seen",
            "context": {"ip": "::1", "rudderId": "r"},
        }),
    );
}

#[test]
fn clock_skew_is_corrected_exactly_once() {
    const FIRST: &str = "2025-05-01T08:00:00Z";
    const SENT: &str = "2025-05-01T08:00:05Z";
    const RECEIVED: &str = "2025-05-01T09:00:05Z";
    const TRUE: &str = "2025-05-01T09:00:00Z";
    let check = |times: Value, expected: (&str, &str)| {
        let mut call = json!({"userId": "ada", "event": "Seen"});
        call.as_object_mut().unwrap().extend(times.as_object().unwrap().clone());
        let event = read(call).unwrap();
        assert_eq!((event.timestamp.as_str(), event.sent_at.as_str()), expected, "{times}");
    };
    check(json!({}), ("", ""));
    check(json!({"timestamp": FIRST}), (FIRST, ""));
    // From a library: its clock is still to be corrected.
    check(json!({"timestamp": FIRST, "sentAt": SENT}), (FIRST, SENT));
    check(json!({"originalTimestamp": FIRST, "sentAt": SENT}), (FIRST, SENT));
    // From a server, which has already corrected the time.
    check(json!({"timestamp": TRUE, "sentAt": SENT, "receivedAt": RECEIVED}), (TRUE, ""));
    check(json!({"timestamp": TRUE, "sentAt": SENT, "originalTimestamp": FIRST}), (TRUE, ""));
    check(json!({"originalTimestamp": FIRST, "sentAt": SENT, "receivedAt": RECEIVED}), (TRUE, ""));
    check(json!({"originalTimestamp": FIRST}), (FIRST, ""));
    check(json!({"receivedAt": RECEIVED}), (RECEIVED, ""));
    // As numbers.
    for number in [
        json!(1_746_090_000),
        json!(1_746_090_000_000_i64),
        json!(1_746_090_000.0),
        json!(1_746_090_000_000_000_000_i64),
    ] {
        check(json!({"timestamp": number}), (TRUE, ""));
    }
}

#[test]
fn whole_numbers_keep_their_digits() {
    for digits in [
        "9007199254740991",
        "9007199254740992",
        "9007199254740993",
        "820982911946154508",
        "9223372036854775807",
        "-9223372036854775808",
    ] {
        let text = format!(
            r#"{{"userId":{digits},"event":"Seen","messageId":"m","properties":{{"id":{digits},"in":[{{"id":{digits}}}]}}}}"#
        );
        let event = read(serde_json::from_str(&text).unwrap()).unwrap();
        let CustomerEvent { customer, event } = event.try_into().unwrap();
        assert_eq!(customer.as_str(), digits);
        assert_eq!(event.properties.get("id"), Some(ModelValue::Int(digits.parse().unwrap())));
        assert_eq!(event.properties.to_fields().get("in").unwrap().to_string(), format!(r#"[{{"id":{digits}}}]"#));
        let shown = json::from_pb(&Event::from(CustomerEvent { customer, event }));
        assert_eq!(shown["properties"]["id"].to_string(), digits);
    }
}

#[test]
fn a_number_with_more_digits_than_are_exact_is_refused() {
    for digits in ["9223372036854775808", "18446744073709551615", "12345678901234567890123"] {
        let text =
            format!(r#"{{"userId":"ada","event":"Seen","messageId":"m","properties":{{"cart":{{"id":{digits}}}}}}}"#);
        let event = read(serde_json::from_str(&text).unwrap()).unwrap();
        let error = CustomerEvent::try_from(event).unwrap_err();
        assert_eq!(error.field, "properties.cart.id");
        assert!(error.message.contains("in quotes"), "{error}");
    }
    let error =
        read(serde_json::from_str(r#"{"userId":12345678901234567890123,"event":"Seen"}"#).unwrap()).unwrap_err();
    assert!(error.starts_with("`userId` is the number"), "{error}");
}

#[test]
fn errors_for_invalid_events_suggest_a_fix() {
    let check = |object: Value, expected: &str| {
        let error = read(object).unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    };
    check(json!({"event": "Seen"}), "the event has no customer id: set `customer_id` or `userId`");
    check(json!({"userId": " ", "event": "Seen"}), "the event has no customer id");
    check(json!({"userId": ["ada"], "event": "Seen"}), "`userId` is [\"ada\"]: expected a string");
    check(json!({"userId": "ada", "type": "sell"}), "unknown event type `sell`: expected track,");
    check(json!({"userId": "ada", "properties": "total=8"}), "`properties` is \"total=8\": expected an object");
    check(json!({"userId": "ada", "timestamp": 20_260_501}), "`timestamp` is 20260501, which is not a valid Unix time");
    check(json!({"userId": "ada", "timestamp": true}), "`timestamp` is true: expected a timestamp");
    assert!(calls(json!("ada")).unwrap_err().to_string().starts_with("`\"ada\"` is not an event"));
}

#[test]
fn calls_inherit_missing_fields_from_the_envelope() {
    let posted = json!({
        "batch": [{"userId": "a"}, {"userId": "b", "context": {"ip": "::1"}}],
        "context": {"ip": "::2", "app": "shop"},
        "timestamp": "2026-05-01T09:00:00Z",
        "sentAt": "2026-05-01T09:00:01Z",
        "writeKey": "k",
    });
    let calls = calls(json!([posted, {"userId": "c"}])).unwrap();
    assert_eq!(
        Value::from_iter(calls),
        json!([
            {"userId": "a", "context": {"ip": "::2", "app": "shop"}, "sentAt": "2026-05-01T09:00:01Z"},
            {"userId": "b", "context": {"ip": "::1", "app": "shop"}, "sentAt": "2026-05-01T09:00:01Z"},
            {"userId": "c"},
        ])
    );
}
