//! Instruction counts for statistics: the facts of one decision, and the row for a batch of 64 decisions.

use baton_model::event::EventKind;
use baton_stats::StatsJournalEntry;
use baton_storage::records::journal_write;
use benches_core::shop::{ExampleShop, event};
use serde_json::json;

const BATCH: usize = 64;

pub fn count() {
    let shop = ExampleShop::open_with(&crate::steps::journeys());
    let environment = shop.environment(ExampleShop::morning());
    for (name, happens) in [("nobody_waits", "Page Opened"), ("message", "message")] {
        let mut customer = shop.known_customer(10);
        let before = customer.stats_baseline();
        let decision = customer.apply(event("e", EventKind::Track, happens, &json!({"order": "o1"})), &environment);
        let facts = || customer.facts(&before, &decision, environment.library);
        crate::case(&format!("figures/{name}"), || (), |()| (customer.stats_baseline(), facts()));
        if happens == "message" {
            crate::case(
                "figures/batch_of_64_written",
                || vec![facts(); BATCH],
                |batch| {
                    let mut entry = StatsJournalEntry::default();
                    entry.extend(batch.into_iter().flatten());
                    entry.without_zeros().map(|entry| journal_write(1, &entry))
                },
            );
        }
    }
}
