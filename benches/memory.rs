//! Compares the real memory usage of customers with Baton's estimate, by which it enforces `actors.memory_mib`.
//!
//! Each kind of customer is built thousands of times, and the memory used is divided by their number. Events have three
//! properties and no context.

use std::num::NonZeroU32;

use anyhow::{Context, Result};
use baton_customer::Customer;
use baton_model::event::EventKind;
use benches_core::shop::{ExampleShop, event};
use clap::Parser;
use serde_json::json;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Bytes of a customer in memory.
#[derive(Debug, Parser)]
struct Options {
    /// Number of customers of each kind
    #[arg(long, default_value = "5000")]
    customers: NonZeroU32,
    /// Passed by `cargo bench`, and ignored
    #[arg(long, hide = true)]
    bench: bool,
}

/// A row of the table.
struct CustomerKind {
    name: &'static str,
    events: usize,
    /// Whether the customer has placed an order, which starts three journeys.
    ordered: bool,
}

const KINDS: [CustomerKind; 4] = [
    CustomerKind { name: "an address and a consent", events: 0, ordered: false },
    CustomerKind { name: "and 10 events", events: 10, ordered: false },
    CustomerKind { name: "and 100 events", events: 100, ordered: false },
    CustomerKind { name: "10 events, 3 live enrolments with their timers", events: 10, ordered: true },
];

#[expect(clippy::print_stdout, reason = "a table for the reader")]
fn main() -> Result<()> {
    let options = Options::parse();
    let shop = ExampleShop::open();
    println!("| a customer with | bytes | by Baton's own count |\n|---|---|---|");
    for kind in &KINDS {
        let before = resident_set()?;
        let customers: Vec<Customer> = (0..options.customers.get()).map(|_| build_customer(&shop, kind)).collect();
        let bytes = resident_set()?.saturating_sub(before) / u64::from(options.customers.get());
        println!("| {} | {bytes} | {} |", kind.name, customers[0].memory());
        // Leaked so that the next kind cannot reuse the freed memory.
        std::mem::forget(customers);
    }
    Ok(())
}

fn build_customer(shop: &ExampleShop, kind: &CustomerKind) -> Customer {
    let mut customer = shop.known_customer(kind.events);
    if kind.ordered {
        let order = json!({"order_id": "o1", "quantity": 2, "total": 19.9});
        let order = event("order", EventKind::Track, "Order Completed", &order);
        customer.apply(order, &shop.environment(ExampleShop::morning()));
        assert_eq!(customer.sections().enrolments.live.len(), 3);
    }
    customer
}

/// The resident set of this process, in bytes.
fn resident_set() -> Result<u64> {
    let status = std::fs::read_to_string("/proc/self/status").context("process statistics need Linux")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("the kernel names VmRSS")?;
    let kib: u64 = line.trim().trim_end_matches(" kB").parse().context("VmRSS is a number")?;
    Ok(kib * 1024)
}
