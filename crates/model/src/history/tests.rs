//! Compares the time-window queries of `EventHistory` with a reference model: a sorted list of
//! `(second, input number)`.

use super::*;

/// Creates the customer's input number `number`: an event that happened `second` seconds after the Unix epoch.
fn event(number: u64, name: &str, second: i64) -> Arc<StoredEvent> {
    let at = Timestamp::from_second(second).unwrap();
    Arc::new(StoredEvent {
        number: InputNumber(number),
        message_id: MessageId::new("m").unwrap(),
        client_timestamp: None,
        kind: EventKind::Track,
        name: EventName::new(name).unwrap(),
        occurred_at: at,
        received_at: at,
        historical: false,
        origin: None,
        properties: EncodedFields::default(),
        context: EncodedFields::default(),
    })
}

#[test]
fn window_queries_are_independent_of_insertion_order() {
    // Event times in order of arrival. Some events are late, and two have the same time.
    let seconds = [50, 10, 30, 30, 70, 20, 60, 40];
    let mut history = EventHistory::default();
    let mut list = Vec::new();
    for (number, second) in (1..).zip(seconds) {
        for name in ["a", "b"] {
            history.insert(event(number, name, second));
        }
        list.push((second, number));
    }
    // Insertion is idempotent.
    history.insert(event(1, "a", 50));
    assert_eq!(history.len(), 2 * seconds.len());
    let name = EventName::new("a").unwrap();
    let check = |history: &EventHistory, list: &[(i64, u64)]| {
        let mut list = list.to_vec();
        list.sort_unstable();
        for after in [None, Some(-5), Some(10), Some(30), Some(35), Some(70)] {
            for until in [0, 10, 30, 45, 70, 99] {
                let inside = |(second, _): &&(i64, u64)| after.is_none_or(|after| *second > after) && *second <= until;
                let expected: Vec<u64> = list.iter().filter(inside).map(|(_, number)| *number).collect();
                let after = after.map(|after| Timestamp::from_second(after).unwrap());
                let found = history.named_within(&name, after, Timestamp::from_second(until).unwrap());
                assert_eq!(found.map(|event| event.number.0).collect::<Vec<_>>(), expected, "{after:?} {until}");
            }
        }
    };
    check(&history, &list);
    // Remove an event in the middle, the same event again, the oldest and the newest.
    for (number, second) in [(3, 30), (3, 30), (2, 10), (5, 70)] {
        history.remove(&event(number, "a", second));
        list.retain(|known| *known != (second, number));
        check(&history, &list);
    }
    assert_eq!(history.len(), list.len() + seconds.len());
    assert_eq!(history.all().count(), history.len());
}
