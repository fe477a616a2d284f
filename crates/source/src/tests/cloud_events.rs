//! Tests of `CloudEvents` parsing, with the examples and protocol bindings of the specification.

use baton_model::source::SourcePayload;
use serde_json::json;

use super::{compile, message_ids, payload, properties, reasons};
use crate::{CustomerLookup, MappedPayload, PayloadError};

/// Loads an example request: either the JSON of an event, or headers, an empty line and the data.
macro_rules! example {
    ($name:literal) => {
        request(include_str!(concat!("../../data/cloudevents/", $name)))
    };
}

fn request(text: &str) -> SourcePayload {
    let Some((head, body)) = text.split_once("\n\n") else {
        return payload(text, &[("content-type", "application/cloudevents+json; charset=utf-8")]);
    };
    payload(body.trim_end(), &head.lines().filter_map(|line| line.split_once(": ")).collect::<Vec<_>>())
}

/// Maps a payload without relying on `subject`, which most examples lack.
fn map(payload: &SourcePayload) -> Result<MappedPayload, PayloadError> {
    let lines = json!([{"customer": ["body.subject", "body.source"]}]);
    compile(json!({"format": "cloudevents", "events": lines})).unwrap().map(payload)
}

#[test]
fn default_mapping_uses_subject_as_customer_and_source_and_id_as_message_id() {
    let source = compile(json!({"format": "cloudevents"})).unwrap();
    let mapped = source.map(&example!("spec-example.json")).unwrap();
    assert_eq!(message_ids(&mapped), ["shop/0//https://github.com/cloudevents/spec/pull A234-1234-1234"]);
    let draft = &mapped.drafts[0];
    assert_eq!(draft.lookups, [CustomerLookup::Id("123".parse().unwrap())]);
    assert_eq!(draft.event.name.as_str(), "com.github.pull_request.opened");
    assert_eq!(draft.event.timestamp, "2018-04-05T17:31:00Z".parse().ok());
    let without_subject = source.map(&example!("structured-object.json")).unwrap();
    assert_eq!(reasons(&without_subject), ["events[0].customer: body.subject is missing"]);
}

#[test]
fn an_event_is_the_same_in_both_modes() {
    let object = json!({"appinfoA": "abc", "appinfoB": 123, "appinfoC": true});
    for (structured, binary, data) in [
        (example!("structured-object.json"), example!("binary-object.http"), object),
        (example!("structured-string.json"), example!("binary-string.http"), json!({"data": "I'm just a string"})),
        (example!("structured-number.json"), example!("binary-number.http"), json!({"data": 1.5})),
        (example!("structured-xml.json"), example!("binary-xml.http"), json!({"data": "<much wow=\"xml\"/>"})),
        (
            example!("structured-base64-no-contenttype.json"),
            example!("binary-base64-no-contenttype.http"),
            json!({"xyz": 123}),
        ),
    ] {
        let drafts = map(&structured).unwrap().drafts;
        assert_eq!(properties(&drafts[0]), data);
        assert_eq!(drafts, map(&binary).unwrap().drafts);
    }
    let thrift = SourcePayload { body: vec![0xff, 0].into(), ..example!("binary-thrift.http") };
    let structured = map(&example!("structured-base64.json")).unwrap();
    let binary = map(&thrift).unwrap();
    assert_eq!(message_ids(&structured), message_ids(&binary));
    assert_eq!(properties(&binary.drafts[0]), json!({"data_base64": "/wA="}));
}

#[test]
fn events_of_a_batch_are_independent() {
    let ids = ["shop/0///mycontext/4 B234-1234-1234", "shop/0///mycontext/9 C234-1234-1234"];
    assert_eq!(message_ids(&map(&example!("batch.json")).unwrap()), ids);
    assert!(
        map(&example!("batch-empty.json")).is_ok_and(|mapped| mapped.drafts.is_empty() && mapped.unmapped.is_empty())
    );
    let event = json!({"specversion": "1.0", "id": "1", "source": "s", "type": "t"});
    let mapped = map(&request(&json!([{"specversion": "1.0"}, event]).to_string())).unwrap();
    assert_eq!(message_ids(&mapped), ["shop/0//s 1"]);
    assert!(reasons(&mapped)[0].starts_with("CloudEvent 0: invalid CloudEvent: `id` is missing"));
}

#[test]
fn headers_are_decoded_in_http_and_not_in_kafka() {
    let subject = |prefix: &str, written: &str| {
        let head = format!("?specversion: 1.0\n?id: 1\n?source: s\n?type: t\n?subject: {written}\n\n");
        map(&request(&head.replace('?', prefix))).map(|mut mapped| mapped.drafts.remove(0).lookups.remove(0))
    };
    let id = |text: &str| Ok(CustomerLookup::Id(text.parse().unwrap()));
    assert_eq!(subject("ce-", "Euro%20%E2%82%AC%20%F0%9F%98%80"), id("Euro € 😀"));
    assert_eq!(subject("ce-", r#""a \"b\"""#), id(r#"a "b""#));
    assert_eq!(subject("ce_", "100%25"), id("100%25"));
    assert_eq!(subject("ce-", "%C0%A0"), Err(PayloadError("the header `ce-subject` is not valid UTF-8".to_owned())));
}

#[test]
fn unsupported_versions_and_formats_have_helpful_errors() {
    let old = json!({"specversion": "0.3", "id": "1", "source": "s", "type": "t"});
    assert!(map(&request(&old.to_string())).unwrap_err().0.ends_with("send 1.0"));
    let avro = payload("", &[("content-type", "application/cloudevents+avro")]);
    assert!(map(&avro).unwrap_err().0.ends_with("send `application/cloudevents+json`"));
}

#[test]
fn a_kafka_header_that_was_not_utf8_makes_no_id() {
    let headers = [("ce_specversion", "1.0"), ("ce_type", "t"), ("ce_source", "/s"), ("ce_id", "n\u{fffd}")];
    assert!(map(&payload("{}", &headers)).unwrap_err().0.ends_with("send it in UTF-8"));
}
