//! Tests that the same dated events give the same figures in any order, with repeats, and with a merge at any point.

use std::collections::BTreeMap;

use baton_stats::{CounterKey, StatsScope, StatsSubject};
use proptest::collection::vec;
use proptest::prelude::{ProptestConfig, Strategy, any, prop_assert, prop_assert_eq, proptest};
use proptest::sample::select;
use proptest::test_runner::RngSeed;

use super::revenue::Buyer;
use super::*;

/// Both ids enter every journey. The goals differ in whether they have a value, and whether refunds change it.
const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hi}
---
{kind: Revenue, id: default, event: Bought, value: event.properties.total, key: event.properties.order, currency: EUR,
 refund: {event: Refunded, value: event.properties.total}}
---
{kind: Journey, id: revenue, category: service, entry: {event: Looked}, goal: {revenue: true, within: 7d},
 holdout: {share: 0.001}, steps: [{id: tell, message: {channel: app, template: note}}]}
---
{kind: Journey, id: plain, category: service, entry: {event: Looked}, goal: {event: Bought, within: 5d},
 holdout: {share: 0.001}, steps: [{id: tell, message: {channel: app, template: note}}]}
---
{kind: Journey, id: valued, category: service, entry: {event: Looked}, holdout: {share: 0.001},
 goal: {event: Rated, value: event.properties.total, within: 9d},
 steps: [{id: tell, message: {channel: app, template: note}}]}
---
{kind: Journey, id: live, category: service, entry: {event: Looked}, goal: {event: Rated},
 steps: [{id: wait, delay: {for: 4d}}]}
---
{kind: Measure, id: to-first, event: Bought, since: Rated, first: true, at_least: 1d, within: 6d}
---
{kind: Measure, id: between, event: Rated, since: Rated, by: event.properties.order}
---
{kind: Measure, id: to-refund, event: Refunded, since: Bought, key: event.properties.order}
---
{kind: Measure, id: first-rating, event: Rated, value: event.properties.total, first: true}
";

/// One delivery of an event.
#[derive(Debug, Clone)]
struct Delivery {
    event: Event,
    is_for_primary: bool,
    /// Where it comes among the deliveries.
    rank: u8,
}

/// The sums that are not zero, as counts and thousandths.
type Figures = BTreeMap<(StatsSubject, Option<Timestamp>, CounterKey), (i64, i64)>;

/// Events at distinct times in the order of those times. Each is delivered up to three times, under either id.
fn deliveries() -> impl Strategy<Value = Vec<Delivery>> {
    let names = select(vec!["Bought", "Bought", "Refunded", "Rated"]);
    let one = (names, 1..40_i64, 1..200_i64, 0..8_usize, vec((any::<bool>(), any::<u8>(), any::<bool>()), 1..4));
    vec(one, 1..14).prop_map(|events| {
        let mut at = Fixture::new().now;
        let mut all = Vec::new();
        for (number, (name, hours, total, refunded, copies)) in events.into_iter().enumerate() {
            at += SignedDuration::from_hours(hours);
            let order = if name == "Bought" { number } else { refunded };
            for (copy, (is_for_primary, rank, has_own_id)) in copies.into_iter().enumerate() {
                // An order can also be repeated under another message id, as by an import.
                let copy = if has_own_id && name == "Bought" { copy } else { 0 };
                let mut event = event(&format!("e{number}-{copy}"), EventKind::Track, name);
                let properties = [("order", Value::from(order.to_string().as_str())), ("total", Value::Int(total))];
                event.properties = properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
                (event.timestamp, event.client_timestamp) = (Some(at), Some(at.to_string()));
                all.push(Delivery { event, is_for_primary, rank });
            }
        }
        all
    })
}

/// Delivers the events long after all windows have ended, and merges the ids before the delivery `merge`.
fn figures(deliveries: &[Delivery], merge: usize) -> Figures {
    let [mut primary, mut secondary] = [("ana", 0), ("ana-at-work", 48)].map(|(id, hours)| {
        let mut buyer = Buyer::new(id, DOCUMENTS);
        buyer.fixture.now += SignedDuration::from_hours(hours);
        buyer.track("Looked");
        buyer.fixture.now += SignedDuration::from_hours(4 * 24);
        buyer.track("Seen");
        buyer.fixture.now = Fixture::new().now + SignedDuration::from_hours(90 * 24);
        buyer
    });
    let (before, after) = deliveries.split_at(merge.min(deliveries.len()));
    for Delivery { event, is_for_primary, .. } in before {
        let buyer = if *is_for_primary { &mut primary } else { &mut secondary };
        buyer.apply(CustomerCommand::Ingest(Box::new(event.clone())));
    }
    primary.absorb(secondary);
    for Delivery { event, .. } in after {
        primary.apply(CustomerCommand::Ingest(Box::new(event.clone())));
    }
    let mut sums = BTreeMap::<_, (i64, f64)>::new();
    for delta in primary.counted {
        let sum = sums.entry((delta.subject, delta.at, delta.key)).or_default();
        *sum = (sum.0 + delta.amount.count, sum.1 + delta.amount.value);
    }
    #[expect(clippy::cast_possible_truncation, reason = "the amounts are small")]
    let rounded = sums.into_iter().map(|(key, (count, value))| (key, (count, (value * 1e3 + 0.123).round() as i64)));
    rounded.filter(|(_, sum)| *sum != (0, 0)).collect()
}

proptest! {
    // `PROPTEST_CASES` and `PROPTEST_RNG_SEED` give a longer run with other cases.
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(96) })]

    #[test]
    fn any_order_gives_the_figures_of_the_order_of_time(in_order in deliveries(), merge in 0..30_usize) {
        let expected = figures(&in_order, 0);
        let mut shuffled = in_order.clone();
        shuffled.sort_by_key(|delivery| delivery.rank);
        let found = figures(&shuffled, merge);
        let keys = expected.keys().chain(found.keys());
        let differs = |key: &&_| expected.get(*key) != found.get(*key);
        let differences: Vec<_> = keys.filter(differs).map(|key| (key, expected.get(key), found.get(key))).collect();
        prop_assert_eq!(differences, []);
        let has_rating = in_order.iter().any(|delivery| delivery.event.name.as_str() == "Rated");
        prop_assert!(!has_rating || found.keys().any(|(subject, ..)| matches!(subject.scope, StatsScope::Measure(_))));
    }
}
