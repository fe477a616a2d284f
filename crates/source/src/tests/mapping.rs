//! Tests of how a source's event mappings turn payload bodies into events.

use baton_model::event::EventKind;
use baton_model::source::{SkippedItemKind, SourcePayload};
use serde_json::{Value, json};

use super::{compile, map_with, message_ids, payload, properties, reasons};
use crate::CustomerLookup;

fn mapping_with(more: &Value) -> Value {
    let mut line = json!({"customer": "item.user", "event": "Seen"});
    line.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    line
}

#[test]
fn each_matching_mapping_produces_an_event_with_a_distinct_id() {
    let lines =
        [mapping_with(&json!({"when": "item.n > 1", "id": "item.n"})), mapping_with(&json!({"when": "item.n > 2"}))];
    let source = compile(json!({"each": "body.events", "events": lines})).unwrap();
    let body = json!({"events": [{"user": "a", "n": 1}, {"user": "a", "n": 2}, {"user": "a", "n": 3}, {"n": 2}, {}]});
    let mapped = source.map(&payload(body.to_string(), &[])).unwrap();
    assert_eq!(message_ids(&mapped), ["shop/0//2", "shop/0//3", "shop/1/2/p"]);
    assert_eq!(
        reasons(&mapped),
        [
            "item 0: no entry in `events` matches",
            "item 3: events[0].customer: item.user is missing",
            "item 4: no entry in `events` matches (events[0].when: item.n is missing)"
        ]
    );
    let kinds: Vec<_> = mapped.unmapped.iter().map(|left| left.kind).collect();
    assert_eq!(kinds, [SkippedItemKind::Unmatched, SkippedItemKind::SetAside, SkippedItemKind::Unmatched]);
}

#[test]
fn only_an_item_id_replaces_the_position() {
    let body = payload(json!({"id": "b", "items": [{"user": "a", "id": "i"}]}).to_string(), &[]);
    for (id, expected) in [
        ("item.id", ("shop/0//i", Some("shop/0/0/i"))),
        ("'item-' + body.id", ("shop/0/0/item-b", None)),
        ("item.missing", ("shop/0/0/p", None)),
    ] {
        let source = compile(json!({"each": "body.items", "events": [mapping_with(&json!({"id": id}))]})).unwrap();
        let event = source.map(&body).unwrap().drafts.remove(0).event;
        let former = event.former_message_id.map(|id| id.to_string());
        assert_eq!((event.message_id.as_str(), former.as_deref()), expected, "{id}");
    }
}

#[test]
fn bytes_that_are_not_utf8_make_no_id() {
    let lookups = json!(["item.user", {"trait": "email", "is": "item.email"}, "'anybody'"]);
    let source = compile(json!({"events": [mapping_with(&json!({"customer": lookups, "id": "item.id"}))]})).unwrap();
    let form = [("content-type", "application/x-www-form-urlencoded")];
    let map = |body: &str| source.map(&payload(body, &form)).unwrap();
    for body in ["user=Zo%EB", "email=zo%EB@example.org"] {
        assert!(reasons(&map(body))[0].ends_with("send it in UTF-8"), "{body}");
    }
    let mapped = map("user=a&id=%EB&note=%EB");
    assert_eq!(message_ids(&mapped), ["shop/0//p"]);
    assert!(mapped.drafts[0].omitted_fields[0].is_invalid);
}

#[test]
fn nested_items_can_read_their_parents_and_the_record() {
    let seen = json!({"n": "item.n", "change": "parent.id", "entry": "grandparent.id", "key": "key", "h": "headers.h"});
    let each = ["body.entries", "item.changes", "item.messages"];
    let source = compile(json!({"each": each, "events": [mapping_with(&json!({"properties": seen}))]})).unwrap();
    let changes = json!([{"id": "c0", "messages": []}, {"id": "c1", "messages": {"user": "a", "n": 7}}]);
    let body = json!({"entries": [{"id": "e0", "changes": changes}]}).to_string();
    let record = SourcePayload { key: Some("k".to_owned()), ..payload(body, &[("h", "x")]) };
    let mapped = source.map(&record).unwrap();
    assert_eq!(source.later_item_json(&record, &mapped.drafts[0].position).unwrap(), r#"{"n":7,"user":"a"}"#);
    assert_eq!(message_ids(&mapped), ["shop/0/0.1.0/p"]);
    assert_eq!(properties(&mapped.drafts[0]), json!({"n": 7, "change": "c1", "entry": "e0", "key": "k", "h": "x"}));
}

#[test]
fn a_field_without_a_value_is_left_out_and_its_event_stays() {
    let fields = json!({
        "gone": "item.gone", "null": "item.none", "unfit": "double(item.text)", "inner": {"gone": "item.gone"},
        "id": "item.id", "text": {"value": "item.text"}, "zip": "01234", "flag": true,
    });
    let body = json!({"user": "a", "none": null, "text": "n/a", "id": 820_982_911_946_154_508_i64});
    let draft = map_with(&mapping_with(&json!({"properties": fields})), &body).drafts.remove(0);
    assert_eq!(properties(&draft), json!({"id": body["id"], "text": "item.text", "zip": "01234", "flag": true}));
    let gaps: Vec<_> = draft.omitted_fields.iter().map(|gap| (gap.field.as_str(), gap.is_invalid)).collect();
    let missing = ["properties.gone", "properties.inner.gone", "properties.null"].map(|field| (field, false));
    assert_eq!(gaps, [&missing[..], &[("properties.unfit", true)]].concat());
}

#[test]
fn mapping_with_only_traits_is_an_identify() {
    let line = json!({"customer": "item.user", "traits": {"plan": "item.plan"}});
    let event = map_with(&line, &json!({"user": "a", "plan": "pro"})).drafts.remove(0).event;
    assert_eq!((event.kind, event.traits.get("plan")), (EventKind::Identify, Some(&"pro".into())));
}

#[test]
fn an_id_is_the_same_however_it_is_written() {
    for user in [json!(70_001), json!(70_001.0), json!("70001"), json!(" 70001\u{200b}")] {
        let mapped = map_with(&mapping_with(&json!({"id": "item.user"})), &json!({"user": user}));
        assert_eq!(mapped.drafts[0].lookups, [CustomerLookup::Id("70001".parse().unwrap())], "{user}");
        assert_eq!(message_ids(&mapped), ["shop/0//70001"], "{user}");
    }
    let long =
        |last| map_with(&mapping_with(&json!({"id": "item.id"})), &json!({"user": "a", "id": "x".repeat(900) + last}));
    assert_ne!(message_ids(&long("a")), message_ids(&long("b")));
}

#[test]
fn times_are_read_as_senders_write_them() {
    let source = compile(json!({"events": [mapping_with(&json!({"timestamp": "item.at"}))]})).unwrap();
    let stated_time = "2024-01-08T09:00:00Z";
    let of_record = "2025-01-01T00:00:00Z";
    for (at, meant) in [
        (json!("2024-01-08T10:00:00+01:00"), stated_time),
        (json!("2024-01-08T09:00:00.000000123Z"), stated_time),
        (json!("2024-01-08 09:00:00"), stated_time),
        (json!(1_704_704_400), stated_time),
        (json!("1704704400"), stated_time),
        (json!(1_704_704_400_000_i64), stated_time),
        (json!(1_704_704_400_000_000_i64), stated_time),
        (json!(0), of_record),
        (json!("0001-01-01T00:00:00Z"), of_record),
        (json!("yesterday"), of_record),
        (Value::Null, of_record),
    ] {
        let body = json!({"user": "a", "at": at}).to_string();
        let mapped = source.map(&SourcePayload { at: of_record.parse().ok(), ..payload(body, &[]) }).unwrap();
        assert_eq!(mapped.drafts[0].event.timestamp, meant.parse().ok(), "{at}");
    }
}

#[test]
fn bodies_are_read_as_senders_write_them() {
    let source = compile(json!({"each": "body", "events": [mapping_with(&json!({}))]})).unwrap();
    let form = [("content-type", "Application/x-www-form-urlencoded; charset=utf-8")];
    for (body, headers, events) in [
        ("\u{feff}{\"user\": \"zoë b\"}\r\n", &[][..], 1),
        ("{\"user\": \"zoë b\"}\n{\"user\": \"zoë b\"}\n", &[], 2),
        ("\0\0\0\0\x07{\"user\": \"zoë b\"}", &[], 1),
        ("user=zo%C3%AB+b", &form, 1),
        ("{\"user\": \"zoë b\"}", &form, 1),
    ] {
        let drafts = source.map(&payload(body, headers)).unwrap().drafts;
        let lookups: Vec<_> = drafts.into_iter().flat_map(|draft| draft.lookups).collect();
        assert_eq!(lookups, vec![CustomerLookup::Id("zoë b".parse().unwrap()); events], "{body}");
    }
    assert_eq!(source.map(&payload("", &[])).unwrap().unmapped[0].kind, SkippedItemKind::Unmatched, "a tombstone");
    for body in ["<xml/>".to_owned(), "{\"user\": ".to_owned(), "[".repeat(100_000)] {
        assert!(source.map(&payload(body, &[])).unwrap_err().0.starts_with("the body is not valid"));
    }
}

#[test]
fn memory_and_work_per_payload_are_bounded() {
    let map = |properties: Value, items: usize| {
        let source = compile(json!({"each": "body.all", "events": [mapping_with(&json!({"properties": properties}))]}));
        let body = json!({"all": vec![json!({"user": "a"}); items], "text": "x".repeat(20_000)});
        source.unwrap().map(&payload(body.to_string(), &[])).map(|mapped| mapped.drafts.len()).map_err(|error| error.0)
    };
    assert_eq!(map(json!({}), 10_000), Ok(10_000));
    assert!(map(json!({}), 10_001).unwrap_err().contains("more than 10000 items"));
    assert!(map(json!({"copy": "body.text"}), 500).unwrap_err().contains("more than 8 MiB"));
    let squared = json!({"n": "body.all.all(a, body.all.all(b, a == b))"});
    assert!(map(squared, 2_000).unwrap_err().contains("steps"));
}

#[test]
fn an_event_that_is_too_large_is_set_aside_alone() {
    let source = compile(json!({"each": "body", "events": [mapping_with(&json!({"properties": "item"}))]})).unwrap();
    let body = json!([{"user": "a", "text": "x".repeat(40_000)}, {"user": "b"}]);
    let mapped = source.map(&payload(body.to_string(), &[])).unwrap();
    assert_eq!(message_ids(&mapped), ["shop/0/1/p"]);
    assert!(reasons(&mapped)[0].starts_with("item 0: events[0].properties: the event is larger"));
}
