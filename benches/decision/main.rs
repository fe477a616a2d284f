//! Measures the time of one customer's decisions. Every case uses the example documents in `journeys/`, with their
//! caps, quiet hours and segments, and one more journey that sends immediately.
//!
//! It also times encoding a decision as rows, loading a customer from rows, and encoding a customer for a leadership
//! transfer. Nothing touches a disk.

use std::hint::black_box;

use baton_customer::{Customer, CustomerCommand, Decision};
use baton_model::event::EventKind;
use baton_model::format::DataFormat;
use baton_storage::records::{CustomerRows, decision_writes, load_customer, load_customer_lazily};
use benches_core::memory::InMemoryRows;
use benches_core::shop::{self, ExampleShop, event};
use criterion::{BatchSize, BenchmarkId, Criterion, criterion_group, criterion_main};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

/// Events of a new customer, of a regular one, and of a busy one.
const HISTORY_LENGTHS: [usize; 3] = [10, 100, 1_000];

fn applies(criterion: &mut Criterion) {
    let shop = ExampleShop::open();
    let now = ExampleShop::morning();
    let known = shop.known_customer(10);
    let (ordered, ordering) = decided(&shop, order());
    let hello_due = shop::first_timer(&ordering, now + SignedDuration::from_hours(1));
    let cases: [(&str, &Customer, CustomerCommand, Timestamp); 5] = [
        ("updates_profile", &known, event("e", EventKind::Identify, "identify", &json!({"plan": "pro"})), now),
        ("triggers_nothing", &known, event("e", EventKind::Track, "Page Opened", &json!({"path": "/"})), now),
        ("enters_and_sends", &known, event("e", EventKind::Track, "Receipt Asked", &json!({"order": "o1"})), now),
        ("enters_three_journeys", &known, order(), now),
        ("wake_sends", &ordered, CustomerCommand::Wake, hello_due),
    ];
    let mut group = criterion.benchmark_group("decision");
    for (name, customer, command, at) in &cases {
        shop.assert_effect(name, customer, command, *at);
        group.bench_function(*name, |bench| {
            bench.iter_batched(
                || (Customer::clone(customer), command.clone()),
                |(mut customer, command)| {
                    let decision = customer.apply(black_box(command), &shop.environment(*at));
                    (customer, decision)
                },
                BatchSize::SmallInput,
            );
        });
    }
}

/// Times the same event for customers with increasingly long histories.
fn applies_by_history(criterion: &mut Criterion) {
    let shop = ExampleShop::open();
    let mut group = criterion.benchmark_group("decision/order_by_history");
    for length in HISTORY_LENGTHS {
        let customer = shop.known_customer(length);
        group.bench_function(BenchmarkId::from_parameter(length), |bench| {
            bench.iter_batched(
                || customer.clone(),
                |mut customer| {
                    let decision = customer.apply(order(), &shop.environment(ExampleShop::morning()));
                    (customer, decision)
                },
                BatchSize::SmallInput,
            );
        });
    }
}

fn storage(criterion: &mut Criterion) {
    let shop = ExampleShop::open();
    let mut group = criterion.benchmark_group("storage");
    let (mut customer, decision) = decided(&shop, order());
    group.bench_function("decision_writes/order", |bench| {
        bench.iter(|| decision_writes(black_box(&mut customer), black_box(&decision), DataFormat::NEWEST));
    });
    for length in HISTORY_LENGTHS {
        let (memory, id) = InMemoryRows::for_customer(&shop, length);
        group.bench_function(BenchmarkId::new("load_customer", length), |bench| {
            bench.iter(|| load_customer(&memory, black_box(&id)));
        });
        let customer = load_customer_lazily(&memory, &id).expect("the rows are whole").expect("there are rows");
        group.bench_function(BenchmarkId::new("customer_rows", length), |bench| {
            bench.iter(|| CustomerRows::from_customer(black_box(&customer)));
        });
    }
}

fn decided(shop: &ExampleShop, command: CustomerCommand) -> (Customer, Decision) {
    let mut customer = shop.known_customer(10);
    let decision = customer.apply(command, &shop.environment(ExampleShop::morning()));
    (customer, decision)
}

fn order() -> CustomerCommand {
    event("order", EventKind::Track, "Order Completed", &json!({"order_id": "o1", "quantity": 2, "total": 19.9}))
}

criterion_group!(benches, applies, applies_by_history, storage);
criterion_main!(benches);
