//! What customers take in memory, and what Baton thinks they take: `actors.memory_mib` is kept by the second number.
//!
//! The same customer is made thousands of times, with more and more of a life, and the memory of the process is divided by
//! their number. Events are those of the example shop: three properties, no context.

use std::num::NonZeroU32;

use anyhow::{Context, Result};
use baton_customer::Customer;
use baton_model::event::EventKind;
use benches_core::shop::{Shop, event};
use clap::Parser;
use serde_json::json;

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Bytes of a customer in memory.
#[derive(Debug, Parser)]
struct Options {
    /// How many are made of each kind.
    #[arg(long, default_value = "5000")]
    customers: NonZeroU32,
    /// What cargo passes to every bench.
    #[arg(long, hide = true)]
    bench: bool,
}

/// A row of the table.
struct Kind {
    name: &'static str,
    events: usize,
    /// It ordered something, which three journeys follow up.
    ordered: bool,
}

const KINDS: [Kind; 4] = [
    Kind { name: "an address and a consent", events: 0, ordered: false },
    Kind { name: "and 10 events", events: 10, ordered: false },
    Kind { name: "and 100 events", events: 100, ordered: false },
    Kind { name: "10 events, 3 live enrolments with their timers", events: 10, ordered: true },
];

#[expect(clippy::print_stdout, reason = "a table for the reader")]
fn main() -> Result<()> {
    let options = Options::parse();
    let shop = Shop::open();
    println!("| a customer with | bytes | by Baton's own count |\n|---|---|---|");
    for kind in &KINDS {
        let before = resident_set()?;
        let customers: Vec<Customer> = (0..options.customers.get()).map(|_| live(&shop, kind)).collect();
        let bytes = resident_set()?.saturating_sub(before) / u64::from(options.customers.get());
        println!("| {} | {bytes} | {} |", kind.name, customers[0].memory());
        // The next kind must not find room that this one left.
        std::mem::forget(customers);
    }
    Ok(())
}

fn live(shop: &Shop, kind: &Kind) -> Customer {
    let mut customer = shop.known_customer(kind.events);
    if kind.ordered {
        let order = json!({"order_id": "o1", "quantity": 2, "total": 19.9});
        let order = event("order", EventKind::Track, "Order Completed", &order);
        customer.apply(order, &shop.environment(Shop::morning()));
        assert_eq!(customer.sections().enrolments.live.len(), 3);
    }
    customer
}

/// The resident set of this process, in bytes.
fn resident_set() -> Result<u64> {
    let status = std::fs::read_to_string("/proc/self/status").context("only Linux tells what a process takes")?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("the kernel names VmRSS")?;
    let kib: u64 = line.trim().trim_end_matches(" kB").parse().context("VmRSS is a number")?;
    Ok(kib * 1024)
}
