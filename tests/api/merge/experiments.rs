//! A person who has entered a journey under two ids stays in its experiments under both, and is credited once.

use baton_model::bucket::HashVersion::V2;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use super::{aliases, sign_in};
use crate::erasure::{CustomerFixture, MONDAY};
use crate::harness::{apply, eventually, track};

const PEOPLE: usize = 16;

const DOCUMENTS: &str = "
{kind: Channel, id: feed, type: inbox}
---
{kind: Template, id: note, text: A note}
---
kind: Journey
id: cart
category: service
entry: {event: Added}
holdout: {share: 0.5}
goal: {event: Ordered, within: 7d, value: '100'}
steps: [{id: wait, delay: {for: 1h}}, {id: remind, message: {channel: feed, template: note}}]
---
kind: Journey
id: tips
category: service
entry: {event: Asked}
goal: {event: Booked, within: 7d, value: '100'}
steps:
  - {id: which, split: {experiment: tips, variants: [{id: a, weight: 0.5, then: tell}, {id: b, weight: 0.5, then: tell}]}}
  - {id: tell, message: {channel: feed, template: note}}
  - {id: rest, delay: {for: 30d}}
";

fn all(prefix: &str, name: &str) -> Vec<pb::Event> {
    (0..PEOPLE)
        .map(|number| track(&format!("{prefix}{number}"), &format!("{prefix} {name}"), name, &json!({})))
        .collect()
}

async fn start_twice(event: &str) -> CustomerFixture {
    let fixture = CustomerFixture::configured(2, MONDAY, "").await;
    apply(&fixture.node, DOCUMENTS).await;
    fixture.ingest([all("c", event), all("anonymous:v", event)].concat()).await;
    fixture
        .advance(&(MONDAY.parse::<jiff::Timestamp>().unwrap() + jiff::SignedDuration::from_mins(1)).to_string())
        .await;
    fixture
}

async fn merge(fixture: &CustomerFixture) {
    fixture.ingest((0..PEOPLE).map(|number| sign_in(&format!("c{number}"), &format!("v{number}")))).await;
    for id in (0..PEOPLE).map(|number| format!("c{number}")) {
        eventually("the visitor is merged", async || aliases(fixture, &id).await.pop()).await;
    }
}

/// A field of each arm.
async fn arms(fixture: &CustomerFixture, journey: &str, field: &str) -> Vec<u64> {
    let stats = fixture.json(&format!("journey stats {journey}")).await;
    stats["experiments"][0]["arms"].as_array().unwrap().iter().map(|arm| arm[field].as_u64().unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_out_customer_gets_nothing_through_a_visitors_enrolment() {
    let fixture = start_twice("Added").await;
    let units = arms(&fixture, "cart", "units").await;
    merge(&fixture).await;
    fixture
        .advance(&(MONDAY.parse::<jiff::Timestamp>().unwrap() + jiff::SignedDuration::from_hours(2)).to_string())
        .await;
    fixture.ingest(all("c", "Ordered")).await;
    assert_eq!((units.iter().sum::<u64>(), &arms(&fixture, "cart", "goals").await), (2 * PEOPLE as u64, &units));
    let messages = fixture.json("message list --journey cart --limit 0").await;
    let entered = (0..PEOPLE).filter(|number| V2.bucket("holdout cart", &format!("c{number}")) >= 0.5);
    assert_eq!(messages["messages"].as_array().unwrap().len(), entered.count());
    fixture
        .advance(&(MONDAY.parse::<jiff::Timestamp>().unwrap() + jiff::SignedDuration::from_hours(240)).to_string())
        .await;
    assert_eq!(fixture.json("journey stats cart").await["experiments"][0]["basis"]["conversions"], 2 * PEOPLE);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_order_before_the_merge_is_credited_once_and_converts_both_ids() {
    let fixture = start_twice("Asked").await;
    fixture.ingest(all("c", "Booked")).await;
    let credited = async || -> Value { fixture.json("insights").await["journeys"][0]["credited"].take() };
    let before = credited().await;
    assert_eq!(before["value"].as_f64(), Some(1600.0), "{before}");
    merge(&fixture).await;
    assert_eq!(credited().await, before);
    for field in ["units", "goals"] {
        assert_eq!(arms(&fixture, "tips", field).await.iter().sum::<u64>(), 2 * PEOPLE as u64, "{field}");
    }
}
