//! Tests that each error in a source document has a path and suggests a fix.

use serde_json::{Value, json};

use super::compile;

#[track_caller]
fn assert_error(fields: Value, path: &str, words: &str) {
    let faults = compile(fields).unwrap_err();
    assert!(faults.starts_with(&format!("{path}: ")) && faults.contains(words) && !faults.contains('\n'), "{faults}");
}

#[test]
fn invalid_origins_are_reported() {
    let custom = |more: Value| {
        let mut verify = json!({"hmac": "sha256", "header": "x-signature"});
        verify.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        json!({"webhook": {"verify": verify, "secret": "s"}})
    };
    for (mut fields, path, words) in [
        (json!({"id": "a.b"}), "id", "is used in a URL"),
        (json!({"webhook": null}), "", "exactly one of `webhook: {}`"),
        (json!({"nats": {"connection": "c", "stream": "s"}}), "", "needs exactly one of"),
        (
            json!({"webhook": null, "kafka": {"connection": "host:9092", "topic": "t"}}),
            "kafka.connection",
            "invalid name",
        ),
        (json!({"webhook": null, "nats": {"connection": "c", "stream": "a.b"}}), "nats.stream", "invalid name"),
        (json!({"webhook": {"verify": "stripe"}}), "webhook.secret", "needs `secret`"),
        (json!({"webhook": {"secret": "s"}}), "webhook.verify", "needs `verify`"),
        (json!({"webhook": {"verify": "stripe", "secret": "whsec_YQ"}}), "webhook.secret", "the secret itself"),
        (json!({"webhook": {"verify": "paypal", "secret": "s"}}), "webhook.verify", "`stripe`, `shopify`"),
        (custom(json!({"over": "{timestamp}"})), "webhook.verify.over", "must contain `{body}`"),
        (custom(json!({"over": "{method}{body}"})), "webhook.verify.over", "unknown placeholder"),
        (custom(json!({"tolerance": "5m"})), "webhook.verify.over", "must contain `{timestamp}`"),
        (custom(json!({"header": "X Signature"})), "webhook.verify.header", "invalid header name"),
        (json!({"each": ["body.a", "item.b", "item.c", "item.d"]}), "each", "the limit is 3"),
    ] {
        fields["events"] = json!([{"customer": "item.user", "event": "Seen"}]);
        assert_error(fields, path, words);
    }
}

#[test]
fn invalid_event_mappings_are_reported() {
    assert_error(json!({}), "events", "found 0 entries");
    for (field, written, path, words) in [
        ("customer", Value::Null, "customer", "how to identify the customer"),
        ("customer", json!("user"), "customer[0]", "item"),
        ("event", Value::Null, "event", "add an event name"),
        ("event", json!("item.type"), "event", r#"write `{expr: "item.type"}`"#),
        ("when", json!("item.a + 1 > 2 ? 'a' : 'b'"), "when", "expected an expression that returns"),
        ("when", json!("headers['X-Topic'] == 'a'"), "when", "write `x-topic`"),
        ("when", json!("parent.a == 1"), "when", "parent"),
        ("timestamp", json!("now"), "timestamp", "now"),
        ("properties", json!({"channel": "web"}), "properties.channel", r#"write `{value: "web"}`"#),
        ("traits", json!([1]), "traits", "expected an object"),
    ] {
        let mut line = json!({"customer": "item.user", "event": "Seen"});
        line[field] = written;
        assert_error(json!({"events": [line]}), &format!("events[0].{path}"), words);
    }
}
