//! Generates rules, which together read every kind of customer data.

use crate::seeded::SimRng;

/// Conditions on a customer. `%` is replaced by an event name.
const CONDITIONS: [&str; 18] = [
    "{did: {event: %, within: 1d}}",
    "{did: {event: %, times: {exactly: 2}, within: 5h}}",
    "{did: {event: %, times: {at_least: 3}}}",
    "{aggregate: {event: %, property: n, fn: sum, is: {gt: 9}, within: PT36H}}",
    "{sequence: {steps: [{event: %}, {event: Beta}], within: 2d}}",
    "{did: {event: Told}}",
    "{consent: marketing}",
    "{subscribed: news}",
    "{reachable: email}",
    "{ticket: {open: true}}",
    "{message: {channel: email, status: accepted, within: 1d}}",
    "{message: {channel: sms, status: [opened, bounced]}}",
    "{in_journey: side}",
    "{in_journey: journey-0}",
    "customer.traits.count > 1",
    "customer.timezone == 'Asia/Tokyo'",
    "{segment: active}",
    "{segment: gone}",
];

/// Conditions on the segments that are built from other segments.
const SEGMENT_CONDITIONS: [&str; 2] = ["{segment: mixed}", "{segment: nested}"];

/// A rule that a segment may have.
pub(super) fn for_segment(rng: &mut SimRng, events: &[&str]) -> String {
    rule(rng, events, &CONDITIONS)
}

/// A rule that a journey may wait for.
pub(super) fn for_journey(rng: &mut SimRng, events: &[&str]) -> String {
    let known = [&CONDITIONS[..], &SEGMENT_CONDITIONS, &["context.n > 3", "'mixed' in customer.segments"]].concat();
    rule(rng, events, &known)
}

fn rule(rng: &mut SimRng, events: &[&str], known: &[&str]) -> String {
    let mut fact = || {
        let event = rng.choose(events);
        let fact = rng.choose(known).replace('%', event);
        let fact = if fact.starts_with('{') { fact } else { format!("{{expr: \"{fact}\"}}") };
        if rng.once_in(2) { format!("{{not: {fact}}}") } else { fact }
    };
    let facts = [fact(), fact()];
    match rng.below(4) {
        0 => format!("{{all: [{}]}}", facts.join(", ")),
        1 => format!("{{any: [{}]}}", facts.join(", ")),
        _ => facts[0].clone(),
    }
}
