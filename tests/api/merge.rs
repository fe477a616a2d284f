//! Merging customers. `anonymous:v7` is a visitor, and most tests merge it into Ada.

mod experiments;
mod export;
mod in_progress;
mod known_customers;
mod restores;
mod retention;
mod visitors;

use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};

use crate::erasure::{CustomerFixture, DOCUMENTS, MONDAY, text};
use crate::harness::{apply, identify};

const VISITOR: &str = "anonymous:v7";

/// In addition to the documents of the tests of erasure.
const MORE_DOCUMENTS: &str = "
---
{kind: Channel, id: feed, type: inbox}
---
{kind: Policy, id: sparingly, checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 7d}}]}
---
kind: Journey
id: basket
category: transactional
entry: {event: Added}
exit: [{event: Ordered, as: goal}]
steps: [{id: wait, delay: {for: 1h}}, {id: remind, message: {channel: app, template: reminder}}]
---
kind: Journey
id: upgrade
category: transactional
entry: {event: Compared}
steps:
- {id: wait, wait_for: {when: customer.traits.plan == 'pro'}}
- {id: thank, message: {channel: app, template: hello}}
---
kind: Journey
id: campaign
category: marketing
topic: news
purpose: ads
policies: [sparingly]
entry: {event: Targeted}
steps: [{id: tell, message: {channel: app, template: news}}]
---
kind: Journey
id: trial
category: transactional
entry: {event: Tried}
goal: {event: Ordered, within: 7d}
steps:
- id: which
  split:
    experiment: price
    variants: [{id: a, weight: 0.5, then: a}, {id: b, weight: 0.5, then: b}]
- {id: a, delay: {for: 1h}, next: done}
- {id: b, delay: {for: 1h}}
- {id: done, exit: tried}
---
kind: Journey
id: united
category: transactional
entry: {event: Customer Merged, where: {did: {event: Wished}}}
steps: [{id: tell, message: {channel: app, template: news}}]
";

/// A cluster of four shards on Monday that merges visitors.
async fn start() -> CustomerFixture {
    let fixture = CustomerFixture::configured(4, MONDAY, "").await;
    apply(&fixture.node, &format!("{DOCUMENTS}{MORE_DOCUMENTS}")).await;
    fixture
}

/// The `identify` that a page sends when the customer signs in on that browser.
fn sign_in(customer: &str, anonymous_id: &str) -> pb::Event {
    let traits = json!({"email": format!("{customer}@example.org")});
    pb::Event {
        anonymous_id: anonymous_id.to_owned(),
        ..identify(customer, &format!("sign-in {anonymous_id}"), &traits)
    }
}

async fn get(fixture: &CustomerFixture, id: &str) -> Value {
    fixture.json(&format!("customer get {id}")).await
}

/// One field of each element of a list.
fn each<'v>(list: &'v Value, field: &str) -> Vec<&'v str> {
    list.as_array().into_iter().flatten().map(|element| text(&element[field])).collect()
}

async fn aliases(fixture: &CustomerFixture, id: &str) -> Vec<String> {
    each(&get(fixture, id).await["aliases"], "customer_id").into_iter().map(str::to_owned).collect()
}

/// Checks the timers, the outbox and the statistics, and returns the number of customers that the check has seen.
async fn check(fixture: &CustomerFixture) -> Value {
    fixture.json("cluster check").await["customers"].clone()
}
