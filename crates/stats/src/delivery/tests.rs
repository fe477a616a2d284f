//! Tests of the judgements about recent outcomes. A row is `(seconds ago, sent, undelivered)`.

use super::*;
use crate::counter::{CounterKey, CounterValue};

/// A multiple of every bucket's length.
const NOW: Timestamp = Timestamp::constant(1_800_000_000, 0);

fn ago(seconds: i64) -> Timestamp {
    NOW - SignedDuration::from_secs(seconds)
}

/// Each failure was reported `delay` seconds after its message was sent.
fn history(rows: &[(i64, i64, i64)], delay: i64) -> DeliveryHistory {
    let mut history = DeliveryHistory::default();
    for &(seconds, sent, undelivered) in rows {
        let counts =
            DeliveryCounts { sent, undelivered, report_delays: as_float(undelivered * delay), ..Default::default() };
        history.add(ago(seconds), &counts, NOW);
    }
    history
}

#[test]
fn a_provider_fails_if_most_messages_since_some_instant_are_undelivered() {
    for (rows, expected) in [
        (&[(0, 30, 30)][..], true),
        (&[(0, 19, 19)], false),
        (&[(0, 40, 20)], false),
        (&[(0, 25, 25), (600, 100_000, 0)], true),
        // The newest messages have no reports yet.
        (&[(0, 20, 0), (10, 30, 30)], true),
        (&[(0, 100, 0), (10, 30, 30)], false),
        (&[(3_600, 10, 10), (50_000, 10, 10)], true),
        (&[(3_600, 10, 10), (90_000, 10, 10)], false),
    ] {
        assert_eq!(history(rows, 1).is_failing(Timestamp::MIN, 50.0), expected, "{rows:?}");
    }
    let failing = history(&[(60, 30, 30)], 1);
    assert!(!failing.is_failing(ago(50), 50.0), "messages from before the last stop do not count");
    assert!(!failing.is_failing(Timestamp::MIN, 100.0));
}

#[test]
fn a_probe_has_arrived_when_its_failure_would_have_been_reported() {
    let failed = (110, 30, 30);
    for (rows, delay, expected) in [
        (&[failed][..], 1, false),
        (&[failed, (40, 1, 0)], 1, true),
        (&[failed, (30, 1, 0)], 1, false),
        (&[failed, (40, 1, 0)], 10, false),
        (&[failed, (50, 1, 0)], 10, true),
        (&[failed, (50, 1, 0), (10, 1, 1)], 1, false),
        // That message was sent before the stop.
        (&[failed, (100, 1, 0)], 1, false),
        (&[(90_000, 30, 30)], 1, true),
        // The provider has refused the messages, instead of reporting them later.
        (&[failed, (0, 1, 0)], 0, true),
        // That message went to a customer who had failed before.
        (&[failed, (40, 0, 0)], 1, false),
    ] {
        assert_eq!(history(rows, delay).has_recovered(ago(90), NOW), expected, "{rows:?} {delay}");
    }
    let mut reported = history(&[failed], 600);
    reported.add(NOW, &DeliveryCounts { sent: 1, delivered: 1, ..Default::default() }, NOW);
    assert!(reported.has_recovered(ago(90), NOW));
}

#[test]
fn a_page_keeps_the_sum_of_a_day_in_a_few_buckets() {
    let mut page = CounterMap::new();
    for seconds in (0..2 * 86_400).rev().step_by(10) {
        let now = ago(seconds);
        let start = bucket_start(now, now).unwrap();
        let key =
            CounterKey::new(CounterKind::Delivery { provider: String::new(), start, outcome: DeliveryOutcome::Sent });
        page.entry(key).or_default().add(&CounterValue::from_count(1));
        compact(&mut page, now);
        assert!(page.len() <= 40, "{}", page.len());
    }
    let sum: i64 = page.values().map(|amount| amount.count).sum();
    assert!((22 * 360..=24 * 360).contains(&sum), "{sum}");
}
