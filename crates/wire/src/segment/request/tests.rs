//! Tests of parsing request bodies of the Segment HTTP API into calls (events).

use serde_json::json;

use super::*;
use crate::json::as_set;

fn calls(endpoint: &str, body: &str, nonce: u8) -> Result<Vec<Result<Call, String>>, String> {
    let body = as_json(body);
    let request = Request::read(&body, Endpoint::named(endpoint).unwrap()).map_err(|error| error.to_string())?;
    Ok(request.calls([nonce; 16]).map(|call| call.map_err(|error| error.to_string())).collect())
}

fn ids(body: &Value, nonce: u8) -> Vec<String> {
    calls("batch", &body.to_string(), nonce).unwrap().into_iter().map(|call| call.unwrap().event.message_id).collect()
}

#[test]
fn invalid_call_does_not_affect_the_others() {
    let good = r#"{"userId": "ada", "event": "NaN \" Infinity \\", "messageId": "m"}"#;
    let deep =
        format!(r#"{{"userId": "ada", "event": "E", "properties": {{"a": {}{}}}}}"#, "[".repeat(200), "]".repeat(200));
    let large = json!({"userId": "ada", "event": "E", "properties": {"a": "x".repeat(CALL_BYTES_MAX)}}).to_string();
    for (bad, expected) in [
        (r#"{"userId": "ada", "event": "E", "properties": {"total": NaN}}"#, "such as NaN"),
        (r#"{"userId": "ada", "event": "E", "properties": {"total": -Infinity}}"#, "such as NaN"),
        (r#"{"userId": "ada", "event": "E", "properties": {"name": "cut \ud83d"}}"#, "a truncated emoji"),
        (r#"{"event": "E"}"#, "set `customer_id` or `userId`"),
        ("null", "not a JSON object"),
        (&deep, "recursion limit"),
        (&large, "larger than 32768 bytes"),
    ] {
        let read = calls("batch", &format!("\u{feff}{{\"batch\": [{good}, {bad}, {good}]}}"), 0).unwrap();
        let [Ok(before), Err(error), Ok(after)] = &read[..] else { panic!("{bad}: {read:?}") };
        assert!(error.contains(expected), "{error}");
        assert_eq!([&*before.event.name, &*after.event.name], ["NaN \" Infinity \\"; 2]);
    }
}

#[test]
fn error_for_an_invalid_body_suggests_a_fix() {
    let many = json!({"batch": vec![json!({}); BATCH_CALLS_MAX + 1]}).to_string();
    let multiplied = json!({"batch": vec![json!({}); 200], "context": {"a": "x".repeat(30_000)}}).to_string();
    for (endpoint, body, expected) in [
        ("track", "", "not valid JSON"),
        ("track", "userId=ada", "not valid JSON"),
        ("track", "[]", "expected a single call"),
        ("batch", r#"{"userId": "ada"}"#, "no list of calls"),
        ("batch", r#"{"batch": {}}"#, "no list of calls"),
        ("batch", &many, "send at most 2500"),
        ("batch", &multiplied, "with its `context` copied into each call"),
    ] {
        let error = calls(endpoint, body, 0).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn path_sets_the_type_and_credentials_are_removed() {
    let body = json!({
        "type": "track", "userId": "ada", "anonymousId": "a-1", "messageId": "m", "name": "Cart", "writeKey": "baton_k",
        "context": {"userHash": "ab12", "locale": "de"}, "user_hash": "cd34",
    });
    let body = body.to_string();
    assert_eq!(Request::read(&body, Endpoint::named("s").unwrap()).unwrap().write_key(), Some("baton_k"));
    let call = calls("s", &body, 0).unwrap().remove(0).unwrap();
    assert_eq!((call.signature.as_deref(), call.is_anonymous), (Some("ab12"), false));
    let expected = json!({
        "customer_id": "ada",
        "message_id": "m",
        "type": "EVENT_TYPE_SCREEN",
        "name": "Cart",
        "context": {"locale": "de"},
        "anonymous_id": "a-1",
    });
    assert_eq!(as_set(&call.event), expected);
    assert!(calls("p", r#"{"userId": null, "anonymousId": "a-1"}"#, 0).unwrap().remove(0).unwrap().is_anonymous);
}

#[test]
fn call_with_a_time_but_no_id_gets_a_stable_id() {
    let timed = json!({"userId": "ada", "event": "Clicked", "timestamp": "2026-05-01T09:00:00Z"});
    let timeless = json!({"userId": "ada", "event": "Clicked"});
    let batch = |sent_at: &str| json!({"batch": [timed, timed, timeless, timeless], "sentAt": sent_at});
    let first = ids(&batch("2026-05-01T09:00:01Z"), 1);
    let repeated = ids(&batch("2026-05-01T09:00:09Z"), 2);
    assert_eq!(first[..2], repeated[..2]);
    let distinct: std::collections::BTreeSet<_> = first.iter().chain(&repeated).collect();
    assert_eq!(distinct.len(), 6, "{distinct:?}");
}
