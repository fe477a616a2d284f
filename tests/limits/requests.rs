//! Requests as gRPC, as JSON and to the Segment API, from their bytes to valid events.

use baton_testkit::seeded::SimRng;
use baton_wire::event::{CustomerEvent, EventError};
use baton_wire::json::{JsonMethod, to_struct};
use baton_wire::pb::google::{Kind, ListValue, Struct, Value};
use baton_wire::pb::{FILE_DESCRIPTOR_SET, v1 as pb};
use baton_wire::request::decode;
use baton_wire::segment::{Endpoint, Request};
use bytes::Bytes;
use prost::{Message, Name};
use prost_reflect::DescriptorPool;

use crate::{AllocationLimit, MIB, for_seeds, json, pick};

type Events = Vec<Result<CustomerEvent, EventError>>;

fn parse(request: pb::IngestRequest) -> Events {
    request.events.into_iter().map(CustomerEvent::try_from).collect()
}

fn event(field: &str, object: &Struct) -> pb::Event {
    let object = |name| (name == field).then(|| object.clone());
    pb::Event {
        customer_id: "ada".to_owned(),
        message_id: "m".to_owned(),
        r#type: pb::EventType::Page.into(),
        properties: object("properties"),
        traits: object("traits"),
        ..pb::Event::default()
    }
}

fn batch(events: Vec<pb::Event>) -> Vec<u8> {
    pb::IngestRequest { events, ..pb::IngestRequest::default() }.encode_to_vec()
}

fn as_struct(json: &str) -> Struct {
    to_struct(&serde_json::from_str(json).expect("it is an object"))
}

/// The descriptors are loaded once in a process, not for each request.
fn ingest_method() -> JsonMethod {
    JsonMethod::at("/baton.v1.EventService/Ingest").expect("it is a method")
}

/// The field and the object of an event, which may be too large.
fn field_and_object(rng: &mut SimRng) -> (&'static str, String) {
    let bytes = pick(rng, &[100, 1_000, 4_200, 20_000, 300_000]);
    (pick(rng, &["properties", "traits"]), json::object(rng, bytes))
}

#[test]
fn a_batch_is_parsed_within_the_limit_and_its_events_are_what_plain_decoding_gives() {
    let method = ingest_method();
    for_seeds(8, |rng| {
        let (field, object) = field_and_object(rng);
        let one = batch(vec![event(field, &as_struct(&object))]);
        let expected = parse(pb::IngestRequest::decode(&one[..]).unwrap()).remove(0).map_err(|error| error.field);
        let is_expected = |events: Events| {
            let is_same = events.into_iter().all(|event| event.map_err(|error| error.field) == expected);
            is_same.then_some(()).ok_or_else(|| format!("an event differs: {object:.600}"))
        };
        let encoded = Bytes::from(one.repeat((MIB / one.len()).clamp(1, 1_000)));
        is_expected(
            AllocationLimit::for_input(encoded.len()).check(&object, || parse(decode(encoded.clone()).unwrap()))?,
        )?;

        let event = format!(r#"{{"customerId":"ada","message_id":"m","type":3,"{field}":{object}}}"#);
        let body = format!(r#"{{"events":{}}}"#, json::list(&event, MIB.min(999 * event.len())));
        let from_json = || parse(decode(method.request(body.as_bytes()).unwrap().into()).unwrap());
        is_expected(AllocationLimit::for_input(body.len()).check(&body, from_json)?)
    });
}

#[test]
fn a_bad_event_among_rewritten_ones_has_the_same_error() {
    let value = |kind| Value { kind };
    let list = |values| value(Some(Kind::ListValue(ListValue { values })));
    let nested = |depth| (0..depth).fold(value(Some(Kind::BoolValue(true))), |inner, _| list(vec![inner]));
    let number = |number| value(Some(Kind::NumberValue(number)));
    let of = |bad| event("properties", &Struct { fields: [("cart".to_owned(), list(vec![number(8.0), bad]))].into() });
    let mut events: Vec<_> = [value(None), number(f64::NAN), number(1e17), nested(31), nested(32)].map(of).into();
    events.push(pb::Event { properties_json: r#"{"exact":1}"#.to_owned(), ..of(number(f64::NAN)) });
    let expected = parse(pb::IngestRequest { events: events.clone(), ..pb::IngestRequest::default() });
    // Plain decoding refuses the whole request for this one.
    events.push(of(nested(60)));
    let request: pb::IngestRequest = decode(batch(events).into()).unwrap();
    assert_eq!(request.events[3].properties, None, "it was rewritten");
    let mut parsed = parse(request);
    assert_eq!(parsed.pop().as_ref(), Some(&expected[4]));
    assert_eq!(parsed, expected);
}

/// The error of a request that repeats these bytes.
fn flooded<Q: Message + Name + Default>(part: &[u8]) -> String {
    let encoded = Bytes::from(part.repeat(MIB / part.len() + 1));
    let decoded = AllocationLimit::for_input(encoded.len())
        .check(Q::NAME, || decode::<Q>(encoded.clone()))
        .expect("it is bounded");
    decoded.err().map_or_default(|status| status.message().to_owned())
}

#[test]
fn lists_are_counted_before_they_are_decoded() {
    ingest_method();
    let events = vec![pb::Event::default()];
    let stream = pb::IngestStreamRequest { events: events.clone(), ..Default::default() };
    let files = pb::PreviewTemplateRequest { files: vec![pb::DocumentFile::default(); 100], ..Default::default() };
    let merged = pb::SendTestRequest { template: Some(files), ..Default::default() };
    let objects = as_struct(&format!(r#"{{"a":{}}}"#, json::list(r#"{"":null}"#, MIB)));
    let vars = pb::PreviewTemplateRequest { vars: Some(objects.clone()), ..Default::default() };
    let items = vec![pb::Item { fields: Some(objects), ..Default::default() }];
    let upload = pb::UploadItemsRequest { items, ..Default::default() };
    let packed = pb::StatsRequest { by: vec![1; 20_000], ..Default::default() };
    for (error, expected) in [
        (flooded::<pb::IngestRequest>(&batch(events)), "events: too many events (524289): send at most 1000"),
        (flooded::<pb::IngestStreamRequest>(&stream.encode_to_vec()), "events: too many events (524289)"),
        (flooded::<pb::SendTestRequest>(&merged.encode_to_vec()), "files: too many entries ("),
        (flooded::<pb::StatsRequest>(&packed.encode_to_vec()), "by: too many entries (1060000): send at most 10000"),
        (flooded::<pb::PreviewTemplateRequest>(&vars.encode_to_vec()), "vars: too many values to fit"),
        // The properties claim more bytes than their event has.
        (flooded::<pb::IngestRequest>(&[0x12, 4, 0x3a, 0xff, 0xff, 0x0f]), "failed to decode"),
    ] {
        assert!(error.starts_with(expected), "{error}");
    }
    assert_eq!(flooded::<pb::UploadItemsRequest>(&upload.encode_to_vec()), "", "an item is rejected alone");
}

#[test]
fn any_json_in_any_list_or_message_of_any_method_is_parsed_within_the_limit() {
    let pool = DescriptorPool::decode(FILE_DESCRIPTOR_SET).unwrap();
    let mut places = Vec::new();
    for method in pool.services().flat_map(|service| service.methods().collect::<Vec<_>>()) {
        let Some(served) = JsonMethod::at(&format!("/{}/{}", method.parent_service().full_name(), method.name()))
        else {
            continue;
        };
        let fields: Vec<_> = method.input().fields().collect();
        let fields = fields.into_iter().filter(|field| field.is_list() || field.kind().as_message().is_some());
        places.extend(fields.map(|field| (served.clone(), field)));
    }
    for_seeds(2, |rng| {
        places.iter().try_for_each(|(method, field)| {
            let bytes = pick(rng, &[20_000, 50_000, 300_000]);
            let value = if field.is_list() { json::list(&json::value(rng), bytes) } else { json::object(rng, bytes) };
            let body = format!(r#"{{"{}":{value}}}"#, field.name());
            AllocationLimit::for_input(body.len()).check(&body, || drop(method.request(body.as_bytes())))
        })
    });
}

#[test]
fn a_batch_of_the_segment_api_is_parsed_within_the_limit() {
    for_seeds(24, |rng| {
        let own = pick(rng, &[10, 4_000, 32_000]);
        let shared = pick(rng, &[10, 10, 50_000, 400_000]);
        let call = format!(r#"{{"type":"page","userId":"ada","properties":{}}}"#, json::object(rng, own));
        let calls = if rng.once_in(10) { json::list("0", 90_000) } else { json::list(&call, 3 * own) };
        let body = format!(r#"{{"batch":{calls},"context":{}}}"#, json::object(rng, shared));
        let limit = AllocationLimit { allocations: 4_000_000, ..AllocationLimit::for_input(body.len()) };
        limit.check(&body, || {
            let Ok(request) = Request::read(&body, Endpoint::Batch) else { return };
            drop(request.calls([0; 16]).flatten().map(|call| CustomerEvent::try_from(call.event)).collect::<Events>());
        })
    });
}
