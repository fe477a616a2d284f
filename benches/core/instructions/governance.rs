//! Instruction counts for checking a message against all example policies, with a case for each verdict.

use baton_model::event::EventKind;
use benches_core::shop::{ExampleShop, event};
use jiff::SignedDuration;
use serde_json::json;

pub fn count() {
    let shop = ExampleShop::open();
    let asks = |id: &str| event(id, EventKind::Track, "Receipt Asked", &json!({"order": id}));
    let known = shop.known_customer(10);
    let mut reached = known.clone();
    reached.apply(asks("first"), &shop.environment(ExampleShop::morning()));
    let cases = [
        ("governance/released", &known, ExampleShop::morning()),
        ("governance/held_by_quiet_hours", &known, ExampleShop::morning() + SignedDuration::from_hours(12)),
        ("governance/held_by_gap_and_cap", &reached, ExampleShop::morning() + SignedDuration::from_mins(10)),
    ];
    for (name, customer, at) in cases {
        crate::case(
            name,
            || (customer.clone(), asks("second")),
            |(mut customer, command)| {
                let decision = customer.apply(command, &shop.environment(at));
                (customer, decision)
            },
        );
    }
}
