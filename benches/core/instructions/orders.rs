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

/// One event in so many is an order, and the one before it enters the journey.
const EVENTS_PER_ORDER: i64 = 20;

pub fn count() {
    let shop = ExampleShop::open_with(DOCUMENTS);
    let decide = |customer: &mut Customer, command, at| {
        let environment = shop.environment(at);
        let before = customer.stats_baseline();
        let decision = customer.apply(command, &environment);
        assert!(!decision.history.is_empty(), "{:?}", decision.response);
        (customer.facts(&before, &decision, environment.library), decision_writes(customer, &decision))
    };
    for events in [20, 2_000] {
        let id = CustomerId::new("ana").expect("it is short");
        let mut customer = Customer::new(id.clone());
        let mut rows = InMemoryRows::default();
        for number in 0..events {
            rows.write(decide(&mut customer, nth_event(number), time_of(number)).1);
            customer.evict_older_events();
        }
        let order = |mut customer: Customer| (decide(&mut customer, nth_event(events), time_of(events)), customer);
        crate::case(&format!("order/after_{events}_events"), || customer.clone(), order);
        let load = || load_customer_lazily(&rows, &id).ok().flatten().expect("the customer is stored");
        crate::case(&format!("order/after_{events}_events_loaded"), || (), |()| order(load()));
    }
}

fn nth_event(number: i64) -> CustomerCommand {
    let name = match number % EVENTS_PER_ORDER {
        0 => "Bought",
        rest if rest == EVENTS_PER_ORDER - 1 => "Offered",
        _ => "Browsed",
    };
    event(&format!("e{number}"), EventKind::Track, name, &json!({"order": number, "total": 19.9}))
}

fn time_of(number: i64) -> Timestamp {
    ExampleShop::morning() + SignedDuration::from_hours(4 * number)
}
