//! Tests of how a recipe's `replies` section reads a webhook.

use serde_json::json;

use super::webhooks::parse_webhook;
use crate::email_headers::is_automatic;
use crate::{ReplyKeyword, WebhookReport};

fn read(outcomes: &str, body: &serde_json::Value) -> WebhookReport {
    let outcomes = format!("{{verify: password, {outcomes}}}");
    parse_webhook(&outcomes, &[("webhook_password", "open")], &[], &body.to_string(), None).unwrap()
}

#[test]
fn replies_inherit_each_unless_the_body_is_a_reply() {
    let outcomes = "each: body.data, id: item.id, events: [{when: has(item.status), is: delivered}], replies: \
        {from: item.from, text: item.text}";
    let texts = |body| {
        let parsed = read(outcomes, &body);
        (parsed.replies.iter().map(|reply| reply.text.as_str()).collect::<Vec<_>>().join(" "), parsed.ignored())
    };
    let report = json!({"id": 1, "status": "ok", "from": "+1999"});
    let reply = json!({"from": "+1555", "text": "inner"});
    assert_eq!(texts(json!({"data": [report, reply]})), ("inner".to_owned(), 0));
    assert_eq!(texts(json!({"from": "+1555", "text": "outer"})), ("outer".to_owned(), 0));
    assert_eq!(texts(json!({"from": "+1555", "text": "outer", "data": reply})), ("outer".to_owned(), 1));
}

#[test]
fn replies_without_an_id_differ_by_all_that_is_known_of_them() {
    let id = |from: &str, at: i64, number: i64| {
        let body = json!({"from": from, "at": at, "all": [{"id": "", "text": "stop", "number": number}]});
        read("replies: {each: body.all, id: item.id, from: body.from, at: body.at, text: item.text}", &body)
            .replies
            .remove(0)
            .id
    };
    let first = id("+1555", 1_700_000_000, 1);
    assert_eq!(first, id("+1555", 1_700_000_000, 1));
    for other in [id("+1556", 1_700_000_000, 1), id("+1555", 1_700_000_001, 1), id("+1555", 1_700_000_000, 2)] {
        assert_ne!(first, other);
    }
}

#[test]
fn provider_keyword_overrides_the_text() {
    for (text, verdict, expected) in [
        ("leave me alone", Some("STOP"), Some(ReplyKeyword::Stop)),
        ("cancel", Some("HELP"), Some(ReplyKeyword::Help)),
        ("stop", Some("other"), Some(ReplyKeyword::Stop)),
        ("start", None, Some(ReplyKeyword::Start)),
        ("yes", None, None),
    ] {
        let body = json!({"from": "+1555", "text": text, "type": verdict});
        let parsed = read("replies: {from: item.from, text: item.text, keyword: item.type}", &body);
        assert_eq!(parsed.replies[0].keyword, expected, "{text}");
    }
}

#[test]
fn time_may_be_an_email_date() {
    for at in ["Tue, 14 Nov 2023 23:13:20 +0100", "14 Nov 2023 22:13:20 GMT", "Tue, 14 Nov 2023 22:13:20 +0000 (UTC)"] {
        let parsed = read("replies: {from: item.from, at: item.at}", &json!({"from": "+1555", "at": at}));
        assert_eq!(parsed.replies[0].at.map(jiff::Timestamp::as_second), Some(1_700_000_000), "{at}");
    }
}

#[test]
fn automatic_emails_are_detected_from_headers_in_any_form() {
    for (name, value, expected) in [
        ("Auto-Submitted", "auto-replied", true),
        ("auto-submitted", "Auto-Generated; by=tickets", true),
        ("Auto-Submitted", "No (a person)", false),
        ("Precedence", "bulk", true),
        ("Precedence", "list", false),
        ("X-Autoreply", "yes", true),
        ("Return-Path", "<>", true),
        ("Subject", "Auto-Submitted: auto-replied", false),
    ] {
        for headers in [
            json!(format!("To: a@shop.example\r\n{name}: {value}\r\nX-Folded: a\r\n Precedence: bulk\r\n")),
            json!([{"Name": name, "Value": value}]),
            json!(json!([["To", "a@shop.example"], [name, value]]).to_string()),
            json!({name: value}),
        ] {
            assert_eq!(is_automatic(&serde_json::from_value(headers.clone()).unwrap()), expected, "{headers}");
        }
    }
}
