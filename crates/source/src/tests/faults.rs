//! A document with a fault says where it is, and what to write.

use serde_json::{Value, json};

use super::compile;

#[track_caller]
fn assert_told(fields: Value, path: &str, words: &str) {
    let faults = compile(fields).unwrap_err();
    assert!(faults.starts_with(&format!("{path}: ")) && faults.contains(words) && !faults.contains('\n'), "{faults}");
}

#[test]
fn of_where_payloads_come_from() {
    let custom = |more: Value| {
        let mut verify = json!({"hmac": "sha256", "header": "x-signature"});
        verify.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        json!({"webhook": {"verify": verify, "secret": "s"}})
    };
    for (mut fields, path, words) in [
        (json!({"id": "a.b"}), "id", "stands in a URL"),
        (json!({"webhook": null}), "", "write one of"),
        (json!({"nats": {"connection": "c", "stream": "s"}}), "", "one place"),
        (json!({"webhook": null, "kafka": {"connection": "host:9092", "topic": "t"}}), "kafka.connection", "no name"),
        (json!({"webhook": null, "nats": {"connection": "c", "stream": "a.b"}}), "nats.stream", "no name"),
        (json!({"webhook": {"verify": "stripe"}}), "webhook.secret", "is missing"),
        (json!({"webhook": {"secret": "s"}}), "webhook.verify", "is missing"),
        (json!({"webhook": {"verify": "stripe", "secret": "whsec_YQ"}}), "webhook.secret", "the secret itself"),
        (json!({"webhook": {"verify": "paypal", "secret": "s"}}), "webhook.verify", "`stripe`, `shopify`"),
        (custom(json!({"over": "{timestamp}"})), "webhook.verify.over", "has no `{body}`"),
        (custom(json!({"over": "{method}{body}"})), "webhook.verify.over", "no part of a request"),
        (custom(json!({"tolerance": "5m"})), "webhook.verify.over", "has no `{timestamp}`"),
        (custom(json!({"header": "X Signature"})), "webhook.verify.header", "no name of a header"),
        (json!({"each": ["body.a", "item.b", "item.c", "item.d"]}), "each", "at most 3"),
    ] {
        fields["events"] = json!([{"customer": "item.user", "event": "Seen"}]);
        assert_told(fields, path, words);
    }
}

#[test]
fn of_lines() {
    assert_told(json!({}), "events", "has 0 lines");
    for (field, written, path, words) in [
        ("customer", Value::Null, "customer", "write whose event it is"),
        ("customer", json!("user"), "customer[0]", "item"),
        ("event", Value::Null, "event", "write what happened"),
        ("event", json!("item.type"), "event", r#"write `{expr: "item.type"}`"#),
        ("when", json!("item.a + 1 > 2 ? 'a' : 'b'"), "when", "write what gives"),
        ("when", json!("headers['X-Topic'] == 'a'"), "when", "write `x-topic`"),
        ("when", json!("parent.a == 1"), "when", "parent"),
        ("timestamp", json!("now"), "timestamp", "now"),
        ("properties", json!({"channel": "web"}), "properties.channel", r#"write `{value: "web"}`"#),
        ("traits", json!([1]), "traits", "is no object"),
    ] {
        let mut line = json!({"customer": "item.user", "event": "Seen"});
        line[field] = written;
        assert_told(json!({"events": [line]}), &format!("events[0].{path}"), words);
    }
}
