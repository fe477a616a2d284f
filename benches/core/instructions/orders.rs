//! Instruction counts for an order that reaches a goal, by the length of the customer's history. Each includes the rows
//! and the statistics of the decision.

use baton_customer::{Customer, CustomerCommand};
use baton_model::event::EventKind;
use baton_model::text_id::CustomerId;
use baton_storage::records::{decision_writes, load_customer_lazily};
use benches_core::memory::InMemoryRows;
use benches_core::shop::{ExampleShop, event};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

const DOCUMENTS: &str = "
{kind: Revenue, id: default, event: Bought, value: event.properties.total, key: event.properties.order, currency: EUR,
 refund: {event: Refunded, value: event.properties.total}}
---
{kind: Journey, id: bench_offer, owner: shop-team, category: service, entry: {event: Offered},
 goal: {revenue: true, within: 7d}, holdout: {share: 0.001}, steps: [{id: done, exit: done}]}
";

/// The number of events in each history, and how many of them are orders. The event before an order enters the journey.
const HISTORIES: [(&str, i64, i64); 3] =
    [("20_events", 20, 1), ("2000_events_1_order", 2_000, 1), ("2000_events_100_orders", 2_000, 100)];

pub fn count() {
    let shop = ExampleShop::open_with(DOCUMENTS);
    let decide = |customer: &mut Customer, command, at| {
        let environment = shop.environment(at);
        let before = customer.stats_baseline();
        let decision = customer.apply(command, &environment);
        assert!(!decision.history.is_empty(), "{:?}", decision.response);
        (customer.facts(&before, &decision, environment.library), decision_writes(customer, &decision))
    };
    for (name, events, orders) in HISTORIES {
        let nth_event = |number| nth_event(number, events / orders);
        let id = CustomerId::new("ana").expect("it is short");
        let mut customer = Customer::new(id.clone());
        let mut rows = InMemoryRows::default();
        for number in 0..events {
            rows.write(decide(&mut customer, nth_event(number), time_of(number)).1);
            customer.evict_older_events();
        }
        let order = |mut customer: Customer| (decide(&mut customer, nth_event(events), time_of(events)), customer);
        crate::case(&format!("order/after_{name}"), || customer.clone(), order);
        let load = || load_customer_lazily(&rows, &id).ok().flatten().expect("the customer is stored");
        crate::case(&format!("order/after_{name}_loaded"), || (), |()| order(load()));
    }
}

fn nth_event(number: i64, events_per_order: i64) -> CustomerCommand {
    let name = match number % events_per_order {
        0 => "Bought",
        rest if rest == events_per_order - 1 => "Offered",
        _ => "Browsed",
    };
    event(&format!("e{number}"), EventKind::Track, name, &json!({"order": number, "total": 19.9}))
}

fn time_of(number: i64) -> Timestamp {
    ExampleShop::morning() + SignedDuration::from_hours(4 * number)
}
