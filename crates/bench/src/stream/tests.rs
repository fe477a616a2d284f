//! Tests the benchmark's event streams, by decoding the requests that they build from templates.

use std::collections::BTreeMap;

use prost::Message;

use super::*;

fn events(stream: &LoadStream, positions: std::ops::Range<u64>) -> Vec<pb::Event> {
    let mut request = BytesMut::new();
    positions.for_each(|position| stream.write(position, &mut request));
    pb::IngestRequest::decode(request.freeze()).unwrap().events
}

fn property(event: &pb::Event, name: &str) -> String {
    let properties = event.properties.as_ref().unwrap();
    baton_wire::json::from_value(&properties.fields[name]).as_str().unwrap().to_owned()
}

fn began() -> Timestamp {
    "2026-12-17T05:00:00Z".parse().unwrap()
}

#[test]
fn events_differ_only_in_their_placeholders() {
    let stream = LoadStream::purchases(began(), 1_000, None);
    let event = &events(&stream, 12_340..12_341)[0];
    assert_eq!(event.customer_id, customer_name(stream.customer(12_340)));
    assert!(event.message_id.ends_with("-000000012340"), "{}", event.message_id);
    assert_eq!(event.timestamp, "2026-12-17T05:00:00.012340Z");
    assert_eq!(property(event, "order_id"), "o-000000012340");
}

#[test]
fn one_in_a_hundred_repeats_an_order_exactly() {
    let stream = LoadStream::purchases(began(), 1_000, None);
    let mut sent: BTreeMap<String, pb::Event> = BTreeMap::new();
    let mut repeats = 0;
    let mut orders = 0;
    for event in events(&stream, 0..20_000) {
        match sent.get(&event.message_id) {
            Some(first) => {
                assert_eq!((first, first.name.as_str()), (&event, "Bench Order Completed"));
                repeats += 1;
            }
            None => orders += u64::from(event.name == "Bench Order Completed"),
        }
        sent.insert(event.message_id.clone(), event);
    }
    stream.next.set(20_000);
    let expected = stream.expected();
    assert_eq!((expected.repeats, expected.messages, expected.customers), (repeats, orders, 1_000));
    assert_eq!((repeats, expected.distinct), (200, 19_800));
}

#[test]
fn customers_are_replaced_after_their_share_of_events() {
    let stream = LoadStream::purchases(began(), 1_000, Some(20));
    let mut events_of: BTreeMap<u64, u64> = BTreeMap::new();
    for position in 0..100_000 {
        let customer = stream.customer(position);
        let gone = position / 20;
        assert!((gone.saturating_sub(REPEAT_DISTANCE)..gone + 1_000).contains(&customer), "{customer} at {position}");
        *events_of.entry(customer).or_default() += 1;
    }
    stream.next.set(100_000);
    assert_eq!(stream.expected().customers, events_of.len() as u64);
    // The customers who both appeared and were replaced during the run.
    let whole: Vec<u64> = events_of.range(1_000..5_000).map(|(_, events)| *events).collect();
    assert_eq!(whole.len(), 4_000);
    assert!((19..=20).contains(&(whole.iter().sum::<u64>() / 4_000)), "{whole:?}");
}

#[test]
fn timers_are_due_one_after_the_other() {
    let stream = LoadStream::waits(began());
    assert_eq!(stream.next(), None);
    let due = began() + Duration::from_mins(1);
    stream.extend(10, TimerSchedule { from: 4, first: due, interval: Duration::from_millis(1) });
    let dues: Vec<String> = events(&stream, 3..6).iter().map(|event| property(event, "due")).collect();
    let expected = ["05:01:00.000000Z", "05:01:00.000000Z", "05:01:00.001000Z"];
    assert_eq!(dues, expected.map(|time| format!("2026-12-17T{time}")));
}
