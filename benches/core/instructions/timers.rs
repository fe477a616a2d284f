//! The timer index: what it costs to find the timers that are due, and to read them from their rows.

use baton_customer::Customer;
use baton_model::event::EventKind;
use baton_model::text_id::CustomerId;
use baton_storage::records::{decision_writes, timers_between};
use benches_core::memory::InMemoryRows;
use benches_core::shop::{ExampleShop, event};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

/// Customers with a timer each: as many as fall due in one turn of a busy shard.
const CUSTOMERS: usize = 200;

/// Waits for an hour.
const WAIT: &str = "
kind: Journey
id: bench_wait
owner: shop-team
category: transactional
priority: 50
entry: {event: Wait Begun}
steps:
  - {id: wait, delay: {for: 1h}}
  - {id: done, exit: done}
";

pub fn count() {
    let shop = ExampleShop::open_with(WAIT);
    let mut memory = InMemoryRows::default();
    let now = ExampleShop::morning();
    for number in 0..CUSTOMERS {
        let mut customer = Customer::new(CustomerId::new(&format!("customer-{number}")).expect("it is short"));
        let begins = event("begin", EventKind::Track, "Wait Begun", &json!({}));
        let decision = customer.apply(begins, &shop.environment(now));
        memory.write(decision_writes(&mut customer, &decision));
    }
    let until = now + SignedDuration::from_hours(2);
    let due = || timers_between(&memory, Timestamp::MIN, until, CUSTOMERS);
    let found = due().expect("rows in memory can be read");
    assert_eq!(found.len(), CUSTOMERS, "each customer waits once: {:?}", found.first());
    crate::case("timers/200_due", || (), |()| due());
}
