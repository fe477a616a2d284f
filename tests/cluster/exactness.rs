//! Tests that a frequency cap of three messages in seven days is exact while the busiest leader is killed. Fifty
//! journeys compete for each of a thousand customers.

use std::collections::BTreeSet;
use std::ops::Range;

use baton_client::{Answer, Client};
use baton_testkit::seeded::SimRng;
use baton_wire::instant;
use baton_wire::pb::v1 as pb;
use futures::StreamExt;
use futures::stream::iter;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;
use tests::events::track;
use tests::timeline::FullTimeline;
use tests::waiting::eventually;

use crate::checker::read_timeline;
use crate::fixture::{ClusterFixture, READY_MAX, SERVING_MAX, add_channel, is_full_run, sink};

/// Journeys; the number of each is its priority.
const JOURNEYS: u32 = 50;

/// The most messages in any seven days.
const CAP: usize = 3;
const WINDOW: SignedDuration = SignedDuration::from_hours(7 * 24);

/// The numbers of customers who enter all journeys at once, and who enter them one by one.
const AT_ONCE: usize = 1_000;
const IN_TURN: usize = 60;

/// A run that is not full divides those numbers by this.
const SAMPLED: usize = 4;

/// Calls in flight at once.
const CALLS: usize = 8;

const CHANNEL: &str = "offers";

const CAPPED: &str = "
kind: Channel
id: offers
type: webhook
---
kind: Topic
id: offers
default: subscribed
---
kind: Purpose
id: offers
legal_basis: consent
---
kind: Policy
id: three-a-week
applies_to: all
checks:
  - frequency_cap: {scope: global, limit: 3, window: rolling 7d}
";

/// A pair of journeys: one starts on an event that all pairs share, and the other on its own event.
const JOURNEY: &str = "
---
kind: Journey
id: at-once-NUMBER
category: marketing
topic: offers
purpose: offers
priority: NUMBER
entry: {event: Everything Reduced}
steps:
  - {id: tell, message: {channel: offers, template: note, vars: {note: \"'NUMBER'\"}}}
---
kind: Journey
id: in-turn-NUMBER
category: marketing
topic: offers
purpose: offers
priority: NUMBER
entry: {event: Reduced NUMBER}
steps:
  - {id: tell, message: {channel: offers, template: note, vars: {note: \"'NUMBER'\"}}}
";

#[tokio::test(flavor = "multi_thread")]
async fn a_cap_is_exact_while_a_leader_dies_under_load() {
    let heard = sink().await;
    let mut fixture = ClusterFixture::start_with(|config| add_channel(config, CHANNEL, &heard)).await;
    let journeys = (1..=JOURNEYS).map(|number| JOURNEY.replace("NUMBER", &number.to_string()));
    let documents = std::iter::once(CAPPED.to_owned()).chain(journeys).collect::<String>();
    fixture.publish("capped.yaml", documents).await;

    let [at_once_count, in_turn_count] = [AT_ONCE, IN_TURN].map(|all| if is_full_run() { all } else { all / SAMPLED });
    let events = (0..at_once_count).map(|number| vec![event(&at_once(number), "Everything Reduced")]).collect();
    send_while_a_leader_dies(&mut fixture, events).await;
    let mut sends = map_concurrently(0..at_once_count, async |number| {
        let timeline = wait_until_capped(&fixture.client, &at_once(number)).await;
        let winners: BTreeSet<&str> =
            timeline.send_outcomes("accepted").iter().map(|record| record.journey.as_str()).collect();
        assert_eq!(winners, BTreeSet::from(["at-once-50", "at-once-49", "at-once-48"]), "{}", at_once(number));
        check_cap(&timeline)
    })
    .await;

    let mut chance = SimRng::new(7);
    let events = (0..in_turn_count).map(|number| {
        let mut left: Vec<u32> = (1..=JOURNEYS).collect();
        let mut draw = || left.swap_remove(chance.below(left.len()));
        (0..JOURNEYS).map(|_| event(&in_turn(number), &format!("Reduced {}", draw()))).collect()
    });
    send_while_a_leader_dies(&mut fixture, events.collect()).await;
    sends.extend(
        map_concurrently(0..in_turn_count, async |number| {
            check_cap(&wait_until_capped(&fixture.client, &in_turn(number)).await)
        })
        .await,
    );
    let sends: BTreeSet<String> = sends.into_iter().flatten().collect();
    assert_eq!(heard.receipts().send_ids().iter().map(ToString::to_string).collect::<BTreeSet<_>>(), sends);
    fixture.finish().await;
}

fn at_once(number: usize) -> String {
    format!("at-once-{number}")
}

fn in_turn(number: usize) -> String {
    format!("in-turn-{number}")
}

fn event(customer: &str, name: &str) -> pb::Event {
    track(customer, &format!("{customer} {name}"), name, &json!({}))
}

/// Sends what happens to each customer, in order. Half-way the node that leads most is killed; it comes back at the
/// end.
async fn send_while_a_leader_dies(fixture: &mut ClusterFixture, customers: Vec<Vec<pb::Event>>) {
    let consents = customers.iter().map(|events| {
        let customer = &events[0].customer_id;
        let consent = json!({"purpose": "offers", "status": "granted", "source": "a form"});
        track(customer, &format!("{customer} agrees"), "Consent Changed", &consent)
    });
    accepted(&fixture.client, consents.collect()).await;
    let (leader, _) = fixture.wait_for_agreed_leaders().await.busiest();
    let (first, second) = customers.split_at(customers.len() / 2);
    let send_all = async |client: &Client, customers: &[Vec<pb::Event>]| {
        map_concurrently(0..customers.len(), async |number| accepted(client, customers[number].clone()).await).await;
    };
    let client = fixture.client.clone();
    send_all(&client, first).await;
    let (killed, ()) = tokio::join!(fixture.cluster.node_mut(leader).kill(), send_all(&client, second));
    killed.unwrap();
    fixture.cluster.node_mut(leader).restart().await.unwrap();
    fixture.assert_all_shards_writable(SERVING_MAX).await;
    fixture.cluster.wait_until_ready(READY_MAX).await.unwrap();
}

async fn accepted(client: &Client, events: Vec<pb::Event>) {
    for (answer, event) in client.ingest(events.clone()).await.iter().zip(&events) {
        // An event that the killed node had accepted may be retried.
        assert!(matches!(answer, Answer::Accepted(_) | Answer::Duplicate), "{}: {answer:?}", event.message_id);
    }
}

/// Does something for each number, some at once.
async fn map_concurrently<T>(numbers: Range<usize>, act: impl AsyncFn(usize) -> T) -> Vec<T> {
    iter(numbers).map(|number| act(number)).buffer_unordered(CALLS).collect().await
}

/// Waits until the customer has received as many messages as the cap allows, and returns their timeline.
async fn wait_until_capped(client: &Client, customer: &str) -> FullTimeline {
    eventually(&format!("{customer} hears {CAP} times"), async || {
        let timeline = read_timeline(client, customer).await;
        (timeline.send_outcomes("accepted").len() >= CAP).then_some(timeline)
    })
    .await
}

/// Asserts that every journey was entered, no window exceeds the cap, and each deferral names what blocked it. Returns
/// the accepted sends.
fn check_cap(timeline: &FullTimeline) -> BTreeSet<String> {
    assert_eq!(timeline.verdicts("entered").len(), JOURNEYS as usize);
    let accepted = timeline.send_outcomes("accepted");
    let times: Vec<Timestamp> = accepted.iter().map(|record| instant::from_pb(record.at.unwrap()).unwrap()).collect();
    let crowded = times.windows(CAP + 1).find(|few| few[CAP].duration_since(few[0]) < WINDOW);
    assert_eq!(crowded, None, "more than {CAP} messages in a week");
    let sent: BTreeSet<&str> = accepted.iter().map(|record| record.send.as_str()).collect();
    let losers = timeline.records().filter(|record| !record.send.is_empty() && !sent.contains(record.send.as_str()));
    let mut waiting = BTreeSet::new();
    for record in losers.filter(|record| ["frequency_cap", "outranked"].contains(&record.reason.as_str())) {
        let cap = record.checks.iter().find(|check| check.name == "frequency_cap three-a-week").unwrap();
        let holders = cap.detail.split_once(": ").unwrap().1;
        assert_eq!(holders.split(", ").filter(|holder| holder.ends_with("/tell")).count(), CAP, "{}", cap.detail);
        waiting.insert(record.send.as_str());
    }
    assert_eq!(waiting.len(), JOURNEYS as usize - CAP, "each of the others waits for a place");
    sent.into_iter().map(str::to_owned).collect()
}
