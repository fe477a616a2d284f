//! Sends the purchases through gRPC in batches, and advances customer time from one batch to the next.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::bail;
use baton_client::Answer;
use baton_wire::pb::v1 as pb;
use indicatif::{ProgressBar, ProgressStyle};
use jiff::{SignedDuration, Timestamp};
use tokio::time::Instant;

use super::cluster::DemoCluster;
use super::customers::Shoppers;
use super::events;
use super::orders::DemoOrder;
use super::print_progress;

/// The customer time between batches: short enough that morning and evening differ, and long enough that each step has
/// many events and timers.
const BATCH_INTERVAL: SignedDuration = SignedDuration::from_hours(6);

/// A visitor fills their cart this long before the batch with their first order.
const CART_BEFORE: SignedDuration = SignedDuration::from_hours(24);

/// They sign in this long after filling it, while `cart-recovery` is still waiting to remind them.
const SIGN_IN_AFTER: SignedDuration = SignedDuration::from_mins(30);

/// Customer time continues for this long after the last order.
const RUN_ON_TIME: SignedDuration = SignedDuration::from_hours(24);

/// The score of the examples is fitted this long after the first batch.
const LEARN_AFTER: SignedDuration = SignedDuration::from_hours(24 * 365);

/// A percentage from 0 to 100, written `50%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Percent(u8);

impl std::str::FromStr for Percent {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = text.strip_suffix('%').and_then(|number| number.parse().ok()).filter(|number| *number <= 100);
        number.map(Self).ok_or_else(|| "expected a percentage from 0% to 100%, such as `50%`".to_owned())
    }
}

impl Percent {
    /// Returns the index of the step at this percentage of the replay. 100 % is the last step, because nothing happens
    /// after it.
    fn step_of(self, steps: usize) -> usize {
        (steps * usize::from(self.0) / 100).min(steps.saturating_sub(1))
    }
}

/// The size and duration of the replay.
#[derive(Debug, Clone, Copy)]
pub(super) struct ReplayStats {
    /// Events that were sent.
    pub events: usize,
    /// The real time spent in ingest calls.
    pub ingest: Duration,
    /// The real time of the whole replay.
    pub elapsed: Duration,
}

/// Sends every purchase at its time, and each customer's profile before their first. Kills a node and splits the shards
/// if the options request it.
pub(super) async fn replay(
    cluster: &DemoCluster,
    orders: &[DemoOrder],
    shoppers: &Shoppers,
    options: &super::DemoOptions,
) -> anyhow::Result<ReplayStats> {
    let batches = batches(orders, shoppers);
    let steps = batches.len();
    let bar = bar(steps);
    let began = Instant::now();
    let mut replayed = ReplayStats { events: 0, ingest: Duration::ZERO, elapsed: Duration::ZERO };
    let mut last = None;
    let mut learn_at = batches.keys().next().map(|first| *first + LEARN_AFTER);
    let kill_at = options.kill_leader_at.map(|percent| percent.step_of(steps));
    for (number, (at, events)) in batches.into_iter().enumerate() {
        if options.split_at.is_some_and(|percent| percent.step_of(steps) == number) {
            let count = cluster.split_shards().await?;
            bar.suspend(|| print_progress(&format!("Split the cluster into {count} shards")));
        }
        if kill_at == Some(number) {
            let (advanced, killed) = tokio::join!(cluster.advance(at), cluster.kill_leader());
            advanced?;
            let node = killed?;
            bar.suspend(|| print_progress(&format!("Killed and restarted node {node}")));
        } else {
            cluster.advance(at).await?;
        }
        if learn_at.take_if(|due| *due <= at).is_some() {
            cluster.fit_model("lapsing").await?;
        }
        bar.set_message(at.strftime("%F").to_string());
        let sent = Instant::now();
        replayed.events += events.len();
        let sign_ins = events.iter().filter(|event| !event.anonymous_id.is_empty());
        let signing_in: Vec<String> = sign_ins.map(|event| event.customer_id.clone()).collect();
        for outcome in cluster.connection.client().ingest(events).await {
            // The client repeats a call whose response is late.
            if !matches!(outcome, Answer::Accepted(_) | Answer::Duplicate) {
                bail!("an event was not accepted: {outcome:?}");
            }
        }
        replayed.ingest += sent.elapsed();
        // Otherwise a killed node could delay a merge until customer time has moved on, and change the decisions.
        for customer in signing_in {
            cluster.wait_for_merge(customer).await?;
        }
        last = Some(at);
        bar.inc(1);
        // The bar is drawn only on a terminal. A log gets one line for each tenth instead.
        let tenths = (number + 1) * 10 / steps;
        if bar.is_hidden() && tenths > number * 10 / steps {
            print_progress(&format!("Replayed {} %, up to {}", tenths * 10, bar.message()));
        }
    }
    if let Some(last) = last {
        cluster.advance(last + RUN_ON_TIME).await?;
    }
    bar.finish_and_clear();
    Ok(ReplayStats { elapsed: began.elapsed(), ..replayed })
}

/// Sends every purchase again. Returns how many were recognised as duplicates.
pub(super) async fn repeat(cluster: &DemoCluster, orders: &[DemoOrder], shoppers: &Shoppers) -> anyhow::Result<usize> {
    let events = orders.iter().map(|order| events::order(order, &shoppers[&order.customer])).collect();
    let outcomes = cluster.connection.client().ingest(events).await;
    Ok(outcomes.iter().filter(|outcome| matches!(outcome, Answer::Duplicate)).count())
}

/// Groups the events by the time of their batch.
fn batches(orders: &[DemoOrder], shoppers: &Shoppers) -> BTreeMap<Timestamp, Vec<pb::Event>> {
    let mut timed: Vec<(Timestamp, &DemoOrder)> =
        orders.iter().map(|order| (events::instant(order, &shoppers[&order.customer]), order)).collect();
    timed.sort_by(|(a_at, a), (b_at, b)| (a_at, &a.customer, a.number).cmp(&(b_at, &b.customer, b.number)));
    let mut batches: BTreeMap<Timestamp, Vec<pb::Event>> = BTreeMap::new();
    for (at, order) in timed {
        let shopper = &shoppers[&order.customer];
        let delivery = next_batch_time(at);
        let mut deliver = |when, events: Vec<pb::Event>| batches.entry(when).or_default().extend(events);
        match (order.number, &shopper.visitor) {
            (1, None) => deliver(delivery, events::profile_events(shopper, at)),
            (1, Some(visitor)) => {
                let filled = delivery - CART_BEFORE;
                deliver(filled, vec![events::cart(order, visitor, filled)]);
                deliver(filled + SIGN_IN_AFTER, events::sign_in(shopper, visitor, filled + SIGN_IN_AFTER));
            }
            _ => {}
        }
        deliver(delivery, vec![events::order(order, shopper)]);
    }
    batches
}

/// Returns the first batch time at or after `at`.
fn next_batch_time(at: Timestamp) -> Timestamp {
    let each = BATCH_INTERVAL.as_secs();
    let seconds = at.as_second().div_euclid(each) * each;
    let last = Timestamp::from_second(seconds).expect("a time within a day of a purchase is in range");
    if last == at { last } else { last + BATCH_INTERVAL }
}

fn bar(steps: usize) -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:40} {msg}  {elapsed} of about {duration}");
    let bar = ProgressBar::new(u64::try_from(steps).unwrap_or(u64::MAX));
    bar.with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::demo::customers::shoppers;
    use crate::demo::orders::parse;

    #[test]
    fn every_percentage_maps_to_a_valid_step() {
        for (percent, steps, step) in [("0%", 8, 0), ("50%", 8, 4), ("99%", 8, 7), ("100%", 8, 7), ("100%", 1, 0)] {
            assert_eq!(percent.parse::<Percent>().unwrap().step_of(steps), step, "{percent} of {steps}");
        }
    }

    #[test]
    fn a_customer_is_introduced_once_before_the_first_order() {
        let orders = parse("7 19970105 1 1.5\n7 19970105 2 3\n7 19970301 2 3\n").unwrap();
        let batches = batches(&orders, &shoppers(&orders, 9));
        let sent: Vec<_> = batches.values().flatten().map(|event| event.message_id.as_str()).collect();
        assert_eq!(sent, ["identify-cdnow-7", "consent-cdnow-7", "order-7-1", "order-7-2", "order-7-3"]);
        for (at, events) in &batches {
            assert_eq!(at.as_second() % BATCH_INTERVAL.as_secs(), 0);
            for event in events {
                let happened: Timestamp = event.timestamp.parse().unwrap();
                assert!(happened <= *at && at.duration_since(happened) < BATCH_INTERVAL, "{happened} at {at}");
            }
        }
    }
}
