//! Generates valid documents: journeys with every step type, in which every step is reachable and every loop ends.

use std::fmt::Write;

use super::{CAP_HOURS, CAP_LIMIT, rules};
use crate::seeded::SimRng;

/// The event names that generated documents use.
pub(super) const EVENTS: [&str; 4] = ["Alpha", "Beta", "Gamma", "Delta"];

/// A date that comes every year.
const YEARLY: &str = "at: customer.traits.due, every: year, local_time: \"09:00\"";

/// Values for a customer's date trait: dates within the weeks of a scenario, and two values that are not dates.
pub(super) const DATES: [&str; 6] = ["2024-03-28", "2024-04-01T12:00:00Z", "04-02", "2024-04-06", "null", "soon"];

/// The documents that every generated scenario refers to.
const BASE_DOCUMENTS: &str = r"kind: Channel
id: email
type: email
providers: [relay]
---
kind: Channel
id: sms
type: sms
providers: [operator]
---
kind: Channel
id: push
type: push
providers: [apns]
at_most_once: true
---
kind: Topic
id: news
default: subscribed
---
kind: Purpose
id: marketing
legal_basis: consent
---
kind: Template
id: note
subject: A note
text: A note
---
kind: Segment
id: active
rule: {did: {event: Alpha, times: {at_least: 2}, within: 2d}}
---
kind: Segment
id: gone
rule: {all: [{did: {event: Alpha}}, {not: {segment: active}}]}
---
kind: Journey
id: side
category: marketing
topic: news
purpose: marketing
entry: {api: true}
steps:
  - {id: rest, delay: {for: 5h}}
  - {id: aside, message: {channel: email, template: note}}
";

/// Returns the base documents, followed by randomly generated segments.
pub(super) fn base_documents(rng: &mut SimRng) -> String {
    let mut text = BASE_DOCUMENTS.to_owned();
    let mixed = rules::for_segment(rng, &EVENTS);
    let nested = rules::for_segment(rng, &EVENTS);
    let _ = write!(
        text,
        "---\nkind: Segment\nid: mixed\nrule: {mixed}\n\
         ---\nkind: Segment\nid: nested\nrule: {{any: [{{not: {{segment: mixed}}}}, {nested}]}}\n"
    );
    text
}

/// The documents of one scenario.
pub(super) fn generate(rng: &mut SimRng) -> String {
    let mut text = base_documents(rng);
    let _ = write!(
        text,
        "---\nkind: Policy\nid: caps\napplies_to: all\nchecks:\n  \
         - frequency_cap: {{scope: channel, limit: {CAP_LIMIT}, window: rolling {CAP_HOURS}h}}\n"
    );
    if rng.once_in(2) {
        text.push_str("  - quiet_hours: {from: \"21:00\", to: \"08:00\"}\n");
    }
    if rng.once_in(2) {
        text.push_str("  - suppress_while: {when: {ticket: {open: true}}}\n");
    }
    if rng.once_in(3) {
        text.push_str("  - min_gap: {gap: 2h}\n");
    }
    for number in 0..=rng.below(4) {
        journey(rng, number, &mut text);
    }
    text
}

fn journey(rng: &mut SimRng, number: usize, text: &mut String) {
    let event = rng.choose(&EVENTS);
    let (entry, keyed) = match rng.below(12) {
        0 => ("segment: {enters: active}, existing: enter".to_owned(), false),
        1 => (format!("segment: {{exits: {}}}", rng.choose(&["active", "mixed"])), false),
        2 => ("schedule: {cron: \"0 9 * * mon\", audience: {not: {segment: gone}}}".to_owned(), false),
        3 => {
            let schedules = ["cron: \"30 2 * * sun\"", "at: customer.traits.due, offset: -1d", YEARLY];
            (format!("schedule: {{{}}}", rng.choose(&schedules)), false)
        }
        4..8 => (format!("event: {event}, key: event.properties.key"), true),
        _ => (format!("event: {event}"), false),
    };
    let matching = if keyed { ", match: key" } else { "" };
    let _ = writeln!(
        text,
        "---\nkind: Journey\nid: journey-{number}\ncategory: marketing\ntopic: news\npurpose: marketing"
    );
    let _ = writeln!(text, "priority: {}", rng.below(100));
    let _ = writeln!(text, "entry: {{{entry}}}");
    let duplicate = rng.choose(&["ignore", "restart", "update"]);
    let _ = writeln!(text, "reentry: {{on_duplicate_key: {duplicate}, max_concurrent: 3}}");
    if rng.once_in(2) {
        let exit = rng.choose(&EVENTS);
        let _ = writeln!(text, "exit:\n  - {{event: {exit}{matching}, reason: left}}");
        if rng.once_in(2) {
            let _ = writeln!(text, "  - {{when: {}, reason: gone}}", rules::for_journey(rng, &EVENTS));
        }
    }
    if rng.once_in(2) {
        let _ = writeln!(text, "goal: {{event: Delta{matching}, within: 3d}}");
    }
    let _ = writeln!(text, "limits: {{max_visits: {}, max_age: {}d}}", 1 + rng.below(4), 1 + rng.below(20));
    let _ = writeln!(text, "max_defer: {}h\nsteps:", 1 + rng.below(60));
    let steps = 1 + rng.below(8);
    for index in 0..steps {
        step(rng, index, matching, text);
    }
    let _ = writeln!(text, "  - {{id: s{steps}, exit: finished}}");
}

/// A step that leads to the next one, and sometimes elsewhere.
fn step(rng: &mut SimRng, index: usize, matching: &str, text: &mut String) {
    let next = index + 1;
    let then = if index > 0 && rng.once_in(4) { rng.below(index) } else { next };
    let event = rng.choose(&EVENTS);
    let id = format!("  - {{id: s{index}, ");
    let _ = match rng.below(24) {
        0 => writeln!(
            text,
            "{id}delay: {{for: {}}}}}",
            rng.choose(&["PT0S", "-PT5M", "90m", "1d", "P1M", "2d, from: entry"])
        ),
        1 => {
            let dates = ["local_time: \"02:30\"", "at: customer.traits.due, offset: -1d", "at: context.due", YEARLY];
            writeln!(text, "{id}delay: {{until: {{{}}}}}, on_error: continue}}", rng.choose(&dates))
        }
        2 => writeln!(text, "{id}delay: {{random: {{min: 1h, max: 3h}}}}}}"),
        3 => writeln!(text, "{id}time_window: {{days: [mon..fri], from: \"22:00\", to: \"06:00\"}}}}"),
        4 => writeln!(
            text,
            "{id}wait_for: {{branches: [{{event: {event}{matching}, then: s{then}, capture: {{n: event.properties.n}}}}, \
             {{when: {{not: {{did: {{event: Beta, within: 1d}}}}}}, edge: new, then: s{next}}}, \
             {{segment: {{enters: active}}, then: s{next}}}], timeout: {}, on_timeout: s{next}}}}}",
            rng.choose(&["PT0S", "1h", "2d"])
        ),
        5 => writeln!(text, "{id}branch: {{cases: [{{when: context.n > 3, then: s{then}}}], else: s{next}}}}}"),
        6 => writeln!(
            text,
            "{id}update_profile: {{increment: {{count: 1}}, append: {{seen: context.n}}}}, on_error: continue}}"
        ),
        7 => writeln!(
            text,
            "{id}split: {{experiment: e{index}, variants: [{{id: a, weight: 0.5, then: s{then}}}, \
             {{id: b, weight: 0.5, then: s{next}}}]}}}}"
        ),
        // No journey is entered by this event. Cycles between journeys have their own scenarios.
        8 => writeln!(text, "{id}emit: {{event: Told, properties: {{n: context.n}}}}, on_error: continue}}"),
        9 => writeln!(text, "{id}subscription: {{{}: news}}}}", rng.choose(&["add", "remove"])),
        10 => writeln!(text, "{id}consent: {{{}: marketing}}}}", rng.choose(&["add", "add", "remove"])),
        11 => writeln!(text, "{id}list: {{{}: testers}}}}", rng.choose(&["add", "remove"])),
        12 => writeln!(text, "{id}start_journey: {{journey: side, wait: {}}}}}", rng.choose(&["none", "until_exit"])),
        13..17 => waiting_step(rng, &id, text),
        17 | 18 => {
            let edge = rng.choose(&["", ", edge: new"]);
            let first = rules::for_journey(rng, &EVENTS);
            let second = rules::for_journey(rng, &EVENTS);
            writeln!(
                text,
                "{id}wait_for: {{branches: [{{event: {event}{matching}, on_repeat: reset}}, {{when: {first}{edge}, then: s{then}}}, \
                 {{segment: {{exits: mixed}}, then: s{next}}}, {{when: {second}, then: s{next}}}], timeout: 3d, on_timeout: s{next}}}}}"
            )
        }
        _ => message(rng, &id, text),
    };
}

/// Writes a step that waits for another enrolment, a person, a model or a service.
fn waiting_step(rng: &mut SimRng, id: &str, text: &mut String) -> std::fmt::Result {
    let asks = rng.choose(&[
        "digest: {window: {fixed: 3h}, max_items: 2}",
        "digest: {window: {sliding: 2h, longest: 1d}, max_items: 9}",
        "throttle: {limit: 2, window: 7d, over: defer}",
        "throttle: {limit: 1, window: 1h, over: exit}",
        "approval: {who: shop, timeout: 1d}",
        "approval: {who: shop}",
        "escalate: {to: care, pause_customer: true, until: 1d}",
        "escalate: {to: care, pause_customer: true}",
        "recommend: {model: next, candidates: [tea, cake], output: offer, fallback: tea, confidence_min: 0.5, \
         timeout: 1d}",
        "recommend: {model: next, candidates: [tea, cake], output: offer, fallback: tea, requires_approval: shop, \
         timeout: 1d}",
        "call: {url: \"https://example.com/{id}\", params: {id: customer.id}, timeout: 2h, output: crm}",
    ]);
    writeln!(text, "{id}{asks}}}")
}

fn message(rng: &mut SimRng, id: &str, text: &mut String) -> std::fmt::Result {
    let channels = rng.choose(&[
        "channel: email",
        "channels: [push, sms, email], strategy: first_reachable",
        "channels: [email, sms], strategy: all",
    ]);
    let advance = rng.choose(&["on_decision", "on_accepted", "{on_delivered: {timeout: 3h}}"]);
    let capped = rng.choose(&["defer", "drop", "exit"]);
    writeln!(text, "{id}message: {{{channels}, template: note, advance: {advance}, on_capped: {capped}}}}}")
}
