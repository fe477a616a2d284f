//! Differential fuzzing: whenever the direct decoder has a result, the general one has the same. `PROPTEST_CASES`
//! lengthens it.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use prost::Message;

use super::round_trip::message;
use super::*;

/// Returns whether the direct decoder had a result.
#[track_caller]
fn compare(encoded: &[u8], has_visitors: bool) -> bool {
    let Some(direct) = DirectRequest::decode(encoded, has_visitors) else { return false };
    let pb::IngestRequest { workspace, events, store_if_parked } =
        crate::request::decode(encoded.to_vec().into()).unwrap();
    let events = events.into_iter().map(|event| CustomerEvent::parse(event, has_visitors)).collect();
    assert_eq!(direct, DirectRequest { workspace, events, store_if_parked });
    true
}

fn encode(events: Vec<pb::Event>) -> Vec<u8> {
    pb::IngestRequest { workspace: 1, events, store_if_parked: true }.encode_to_vec()
}

#[test]
fn a_usual_request_is_decoded_directly_and_no_changed_byte_makes_the_decoders_differ() {
    let traits = fields::pack_json(r#"{"a": [1, null, {"c": true, "d": "x"}], "b": {}}"#).unwrap().to_fields();
    let event = pb::Event {
        traits: Some(fields::to_pb(&traits)),
        context_json: r#"{"a":1}"#.to_owned(),
        anonymous_id: "visitor".to_owned(),
        former_message_id: "m0".to_owned(),
        historical: true,
        ..valid_event()
    };
    let encoded = encode(vec![event]);
    assert!(compare(&encoded, true));
    for index in 0..encoded.len() {
        let mut changed = encoded.clone();
        for byte in 0..=u8::MAX {
            changed[index] = byte;
            compare(&changed, true);
        }
    }
}

#[test]
fn too_many_events_and_too_deep_objects_are_left_to_the_general_decoder() {
    assert!(!compare(&encode(vec![valid_event(); crate::limits::BATCH_EVENTS_MAX + 1]), false));
    let mut object = Fields::new();
    for depth in 1..=crate::limits::FIELDS_DEPTH_MAX + 1 {
        object = Fields::from_iter([("a".to_owned(), Value::Map(object))]);
        let event = pb::Event { properties: Some(fields::to_pb(&object)), ..valid_event() };
        assert_eq!(compare(&encode(vec![event]), false), depth <= crate::limits::FIELDS_DEPTH_MAX);
    }
}

proptest! {
    #[test]
    fn the_decoders_agree(events in vec(message(), 1..3), changes in vec(any::<(Index, u8)>(), 8), has_visitors: bool) {
        let mut encoded = encode(events);
        compare(&encoded, has_visitors);
        for (index, byte) in changes {
            *index.get_mut(&mut encoded) = byte;
            compare(&encoded, has_visitors);
        }
    }
}
