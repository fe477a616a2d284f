//! Memory and work stay within their limits for generated requests, payloads, documents, templates and rules.
//!
//! A counting allocator measures the calling thread, so the results do not depend on the machine or its load. The
//! number of allocations stands for the work that was done.

mod documents;
mod json;
mod newsletters;
mod payloads;
mod requests;
mod rules;
mod templates;
mod units;

use std::alloc::System;

use alloc_tracker::{Allocator, Session};
use baton_testkit::seeded::SimRng;

#[global_allocator]
static ALLOCATOR: Allocator<System> = Allocator::system();

const MIB: usize = 1 << 20;

/// Runs a property for the seeds `0..count`, or for those of `BATON_SEEDS`, as `from..to`.
fn for_seeds(count: u64, property: impl Fn(&mut SimRng) -> Result<(), String>) {
    let chosen = std::env::var("BATON_SEEDS").ok();
    let chosen = chosen.as_deref().and_then(|seeds| seeds.split_once(".."));
    let seeds = chosen.map_or(0..count, |(from, to)| from.parse().expect("a seed")..to.parse().expect("a seed"));
    for seed in seeds {
        if let Err(failure) = property(&mut SimRng::new(seed)) {
            let next = seed + 1;
            let test = std::thread::current().name().unwrap_or_default().to_owned();
            panic!("{failure}\nreplay it: BATON_SEEDS={seed}..{next} cargo test -p tests --test limits {test}");
        }
    }
}

fn pick<T: Copy>(rng: &mut SimRng, choices: &[T]) -> T {
    choices[rng.below(choices.len())]
}

/// The memory and the number of allocations that an operation may use.
#[derive(Debug, Clone, Copy)]
struct AllocationLimit {
    peak_bytes: usize,
    allocations: usize,
}

impl AllocationLimit {
    /// For parsing an input of that size.
    fn for_input(bytes: usize) -> Self {
        Self { peak_bytes: 16 * bytes + 8 * MIB, allocations: 4 * bytes + 500_000 }
    }

    /// The result of the work, if it stays within the limit.
    #[expect(clippy::cast_precision_loss, reason = "limits are far below 2^53")]
    fn check<T>(self, input: &str, work: impl FnOnce() -> T) -> Result<T, String> {
        let session = Session::new().no_stdout().no_file();
        let operation = session.operation("work");
        let span = operation.measure_thread().iterations(1);
        let result = work();
        drop(span);
        let report = session.to_report();
        let (_, measured) = report.operations().next().expect("one operation was measured");
        let peak = measured.peak_outstanding_bytes().expect("a thread has a peak");
        let allocations = measured.total_allocations_count();
        if peak > self.peak_bytes as f64 || allocations > self.allocations as u64 {
            return Err(format!("{peak} bytes and {allocations} allocations exceed {self:?}: {input:.600}"));
        }
        Ok(result)
    }
}
