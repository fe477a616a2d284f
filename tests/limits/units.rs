//! The rows, bytes and allocations of each unit of work, from its command to its rows. Lower a limit when you lower a
//! cost.

use baton_customer::{Customer, CustomerCommand, ProviderReply};
use baton_governance::AttemptOutcome;
use baton_model::event::EventKind;
use baton_storage::records::{decision_writes, load_customer_lazily};
use benches_core::memory::InMemoryRows;
use benches_core::shop::{ExampleShop, event};
use serde_json::json;

use crate::{AllocationLimit, MIB};

/// Enough to include checkpoints, index pages and new bases.
const UNITS: usize = 64;

const ORDER: &str = "{kind: Journey, id: paid, category: transactional, entry: {event: Paid, key: event.properties.n}, \
    reentry: {max_concurrent: 100}, steps: [{id: send, message: {channel: email, template: receipt, vars: {order: context.n}}}]}";

#[test]
fn decisions_stay_within_their_costs() {
    let shop = ExampleShop::open_with(ORDER);
    let mut failures = Vec::new();
    // Rows and bytes are totals; allocations are per unit.
    for (kind, name, rows_max, bytes_max, allocations) in [
        (EventKind::Page, "Home", 75, 7_800, 11),
        (EventKind::Identify, "identify", 140, 26_500, 39),
        (EventKind::Track, "Paid", 750, 157_000, 220),
    ] {
        let mut customer = shop.build_history(20, |customer, decision| drop(decision_writes(customer, decision))).0;
        let commands: Vec<_> =
            (0..UNITS).map(|number| event(&number.to_string(), kind, name, &json!({"n": number}))).collect();
        let mut sizes = Vec::with_capacity(64 * UNITS);
        let work = || {
            for command in commands {
                decide(&shop, &mut customer, command, &mut sizes);
            }
        };
        failures.extend(AllocationLimit { peak_bytes: MIB, allocations: allocations * UNITS }.check(name, work).err());
        let bytes: usize = sizes.iter().sum();
        if sizes.len() > rows_max || bytes > bytes_max {
            failures.push(format!("{name}: {} rows and {bytes} bytes", sizes.len()));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn loading_a_customer_allocates_little_whatever_their_history() {
    let shop = ExampleShop::open();
    for events in [1_004, 20] {
        let (rows, id) = InMemoryRows::for_customer(&shop, events);
        let loaded = AllocationLimit { peak_bytes: MIB / 16, allocations: 160 }
            .check("a load", || load_customer_lazily(&rows, &id));
        assert!(loaded.unwrap().unwrap().is_some());
    }
}

/// Decides a command, delivers its messages, and adds the size of each row.
fn decide(shop: &ExampleShop, customer: &mut Customer, command: CustomerCommand, sizes: &mut Vec<usize>) {
    let environment = shop.environment(ExampleShop::morning());
    let decision = customer.apply(command, &environment);
    let rows = decision_writes(customer, &decision);
    sizes.extend(rows.iter().map(|row| row.key.len() + row.value.as_deref().map_or(0, <[u8]>::len)));
    for change in decision.outbox {
        if let baton_customer::OutboxChange::Release(send) = change {
            decide(shop, customer, CustomerCommand::Permit { send, epoch: environment.epoch }, sizes);
            let outcome = AttemptOutcome::Accepted;
            decide(
                shop,
                customer,
                CustomerCommand::Settle { send, attempt: None, outcome, provider_reply: ProviderReply::default() },
                sizes,
            );
        }
    }
}
