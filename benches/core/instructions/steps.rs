//! Instruction counts for an event that starts a one-step journey of each step type, and for an event that no journey
//! waits for.

use baton_customer::{Customer, CustomerCommand};
use baton_model::event::EventKind;
use benches_core::shop::{ExampleShop, event, first_timer};
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

/// The name of a step type, and a step of it.
const STEPS: [(&str, &str); 8] = [
    ("branch", "branch: {cases: [{when: context.total > 50, then: done}], else: done}"),
    ("delay", "delay: {for: 1d}"),
    ("exit", "exit: early"),
    ("message", "message: {channel: email, template: receipt, vars: {order: context.order}}"),
    (
        "split",
        "split: {experiment: tone, variants: [{id: a, weight: 0.5, then: done}, {id: b, weight: 0.5, then: done}]}",
    ),
    ("time_window", "time_window: {days: [mon..fri], from: \"12:00\", to: \"18:00\"}"),
    ("update_profile", "update_profile: {set: {size: context.total}, increment: {visits: 1}}"),
    ("wait_for", "wait_for: {event: Order Completed, then: done}, timeout: 5d"),
];

pub fn count() {
    let shop = ExampleShop::open_with(&journeys());
    let known = shop.known_customer(10);
    let decide = |name: &str, customer: &Customer, command: CustomerCommand, at: Timestamp| {
        let set_up = || (customer.clone(), command.clone());
        crate::case(name, set_up, |(mut customer, command)| {
            let decision = customer.apply(command, &shop.environment(at));
            (customer, decision)
        });
    };
    let now = ExampleShop::morning();
    let happens = |name: &str| event("e", EventKind::Track, name, &json!({"order": "o1", "total": 60}));
    decide("decision/nobody_waits", &known, happens("Page Opened"), now);
    for (name, _) in STEPS {
        decide(&format!("decision/{name}"), &known, happens(name), now);
    }
    let mut waiting = known.clone();
    let decision = waiting.apply(happens("delay"), &shop.environment(now));
    let due = first_timer(&decision, now + SignedDuration::from_hours(24));
    decide("decision/delay_is_over", &waiting, CustomerCommand::Wake, due);
}

/// Returns one journey document per step type.
pub fn journeys() -> String {
    STEPS.map(|(name, step)| journey(name, step)).join("---")
}

/// Returns a journey that starts on an event named after the step type, runs the step and exits.
fn journey(name: &str, step: &str) -> String {
    let end = if name == "exit" { "" } else { "  - {id: done, exit: done}\n" };
    format!(
        "
kind: Journey
id: bench_{name}
owner: shop-team
category: marketing
topic: order_follow_up
purpose: personalised_marketing
priority: 50
entry: {{event: {name}}}
steps:
  - {{id: it, {step}}}
{end}"
    )
}
