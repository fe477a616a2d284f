//! Documents that validate: journeys of every step type, chained so that every step can be reached and every circle ends.

use std::fmt::Write;

use super::{CAP_HOURS, CAP_LIMIT, rules};
use crate::seeded::Seeded;

/// Events of the made-up world.
pub(super) const EVENTS: [&str; 4] = ["Alpha", "Beta", "Gamma", "Delta"];

/// A date that comes every year.
const YEARLY: &str = "at: customer.traits.due, every: year, local_time: \"09:00\"";

/// Dates that customers state and change in the weeks of a scenario, and what is none.
pub(super) const DATES: [&str; 6] = ["2024-03-28", "2024-04-01T12:00:00Z", "04-02", "2024-04-06", "null", "soon"];

/// What every made-up scenario names.
const WORLD: &str = r"kind: Channel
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

/// What every scenario names, and the segments of one.
pub(super) fn world(seeded: &mut Seeded) -> String {
    let mut text = WORLD.to_owned();
    let mixed = rules::of_facts(seeded, &EVENTS);
    let nested = rules::of_facts(seeded, &EVENTS);
    let _ = write!(
        text,
        "---\nkind: Segment\nid: mixed\nrule: {mixed}\n\
         ---\nkind: Segment\nid: nested\nrule: {{any: [{{not: {{segment: mixed}}}}, {nested}]}}\n"
    );
    text
}

/// The documents of one scenario.
pub(super) fn write(seeded: &mut Seeded) -> String {
    let mut text = world(seeded);
    let _ = write!(
        text,
        "---\nkind: Policy\nid: caps\napplies_to: all\nchecks:\n  \
         - frequency_cap: {{scope: channel, limit: {CAP_LIMIT}, window: rolling {CAP_HOURS}h}}\n"
    );
    if seeded.once_in(2) {
        text.push_str("  - quiet_hours: {from: \"21:00\", to: \"08:00\"}\n");
    }
    if seeded.once_in(2) {
        text.push_str("  - suppress_while: {when: {ticket: {open: true}}}\n");
    }
    if seeded.once_in(3) {
        text.push_str("  - min_gap: {gap: 2h}\n");
    }
    for number in 0..=seeded.below(4) {
        journey(seeded, number, &mut text);
    }
    text
}

fn journey(seeded: &mut Seeded, number: usize, text: &mut String) {
    let event = seeded.one(&EVENTS);
    let (entry, keyed) = match seeded.below(12) {
        0 => ("segment: {enters: active}, existing: enter".to_owned(), false),
        1 => (format!("segment: {{exits: {}}}", seeded.one(&["active", "mixed"])), false),
        2 => ("schedule: {cron: \"0 9 * * mon\", audience: {not: {segment: gone}}}".to_owned(), false),
        3 => {
            let schedules = ["cron: \"30 2 * * sun\"", "at: customer.traits.due, offset: -1d", YEARLY];
            (format!("schedule: {{{}}}", seeded.one(&schedules)), false)
        }
        4..8 => (format!("event: {event}, key: event.properties.key"), true),
        _ => (format!("event: {event}"), false),
    };
    let matching = if keyed { ", match: key" } else { "" };
    let _ = writeln!(
        text,
        "---\nkind: Journey\nid: journey-{number}\ncategory: marketing\ntopic: news\npurpose: marketing"
    );
    let _ = writeln!(text, "priority: {}", seeded.below(100));
    let _ = writeln!(text, "entry: {{{entry}}}");
    let duplicate = seeded.one(&["ignore", "restart", "update"]);
    let _ = writeln!(text, "reentry: {{on_duplicate_key: {duplicate}, max_concurrent: 3}}");
    if seeded.once_in(2) {
        let exit = seeded.one(&EVENTS);
        let _ = writeln!(text, "exit:\n  - {{event: {exit}{matching}, reason: left}}");
        if seeded.once_in(2) {
            let _ = writeln!(text, "  - {{when: {}, reason: gone}}", rules::of_journeys(seeded, &EVENTS));
        }
    }
    if seeded.once_in(2) {
        let _ = writeln!(text, "goal: {{event: Delta{matching}, within: 3d}}");
    }
    let _ = writeln!(text, "limits: {{max_visits: {}, max_age: {}d}}", 1 + seeded.below(4), 1 + seeded.below(20));
    let _ = writeln!(text, "max_defer: {}h\nsteps:", 1 + seeded.below(60));
    let steps = 1 + seeded.below(8);
    for place in 0..steps {
        step(seeded, place, matching, text);
    }
    let _ = writeln!(text, "  - {{id: s{steps}, exit: finished}}");
}

/// A step that leads to the next one, and sometimes elsewhere.
fn step(seeded: &mut Seeded, place: usize, matching: &str, text: &mut String) {
    let next = place + 1;
    let then = if place > 0 && seeded.once_in(4) { seeded.below(place) } else { next };
    let event = seeded.one(&EVENTS);
    let id = format!("  - {{id: s{place}, ");
    let _ = match seeded.below(24) {
        0 => writeln!(
            text,
            "{id}delay: {{for: {}}}}}",
            seeded.one(&["PT0S", "-PT5M", "90m", "1d", "P1M", "2d, from: entry"])
        ),
        1 => {
            let dates = ["local_time: \"02:30\"", "at: customer.traits.due, offset: -1d", "at: context.due", YEARLY];
            writeln!(text, "{id}delay: {{until: {{{}}}}}, on_error: continue}}", seeded.one(&dates))
        }
        2 => writeln!(text, "{id}delay: {{random: {{min: 1h, max: 3h}}}}}}"),
        3 => writeln!(text, "{id}time_window: {{days: [mon..fri], from: \"22:00\", to: \"06:00\"}}}}"),
        4 => writeln!(
            text,
            "{id}wait_for: {{branches: [{{event: {event}{matching}, then: s{then}, capture: {{n: event.properties.n}}}}, \
             {{when: {{not: {{did: {{event: Beta, within: 1d}}}}}}, edge: new, then: s{next}}}, \
             {{segment: {{enters: active}}, then: s{next}}}], timeout: {}, on_timeout: s{next}}}}}",
            seeded.one(&["PT0S", "1h", "2d"])
        ),
        5 => writeln!(text, "{id}branch: {{cases: [{{when: context.n > 3, then: s{then}}}], else: s{next}}}}}"),
        6 => writeln!(
            text,
            "{id}update_profile: {{increment: {{count: 1}}, append: {{seen: context.n}}}}, on_error: continue}}"
        ),
        7 => writeln!(
            text,
            "{id}split: {{experiment: e{place}, variants: [{{id: a, weight: 0.5, then: s{then}}}, \
             {{id: b, weight: 0.5, then: s{next}}}]}}}}"
        ),
        // Nobody enters by it: circles of journeys have scenarios of their own.
        8 => writeln!(text, "{id}emit: {{event: Told, properties: {{n: context.n}}}}, on_error: continue}}"),
        9 => writeln!(text, "{id}subscription: {{{}: news}}}}", seeded.one(&["add", "remove"])),
        10 => writeln!(text, "{id}consent: {{{}: marketing}}}}", seeded.one(&["add", "add", "remove"])),
        11 => writeln!(text, "{id}list: {{{}: testers}}}}", seeded.one(&["add", "remove"])),
        12 => writeln!(text, "{id}start_journey: {{journey: side, wait: {}}}}}", seeded.one(&["none", "until_exit"])),
        13..17 => asks(seeded, &id, text),
        17 | 18 => {
            let edge = seeded.one(&["", ", edge: new"]);
            let first = rules::of_journeys(seeded, &EVENTS);
            let second = rules::of_journeys(seeded, &EVENTS);
            writeln!(
                text,
                "{id}wait_for: {{branches: [{{event: {event}{matching}, on_repeat: reset}}, {{when: {first}{edge}, then: s{then}}}, \
                 {{segment: {{exits: mixed}}, then: s{next}}}, {{when: {second}, then: s{next}}}], timeout: 3d, on_timeout: s{next}}}}}"
            )
        }
        _ => message(seeded, &id, text),
    };
}

/// A step that waits for others: enrolments, people, models, services.
fn asks(seeded: &mut Seeded, id: &str, text: &mut String) -> std::fmt::Result {
    let asks = seeded.one(&[
        "digest: {window: {fixed: 3h}, max_items: 2}",
        "digest: {window: {sliding: 2h, longest: 1d}, max_items: 9}",
        "throttle: {limit: 2, window: 7d, over: defer}",
        "throttle: {limit: 1, window: 1h, over: exit}",
        "approval: {who: shop, timeout: 1d}",
        "approval: {who: shop}",
        "escalate: {to: care, pause_customer: true, until: 1d}",
        "escalate: {to: care, pause_customer: true}",
        "recommend: {model: next, candidates: [tea, cake], output: offer, fallback: tea, confidence_min: 0.5, timeout: 1d}",
        "recommend: {model: next, candidates: [tea, cake], output: offer, fallback: tea, requires_approval: shop, timeout: 1d}",
        "call: {url: \"https://example.com/{id}\", params: {id: customer.id}, timeout: 2h, output: crm}",
    ]);
    writeln!(text, "{id}{asks}}}")
}

fn message(seeded: &mut Seeded, id: &str, text: &mut String) -> std::fmt::Result {
    let channels = seeded.one(&[
        "channel: email",
        "channels: [push, sms, email], strategy: first_reachable",
        "channels: [email, sms], strategy: all",
    ]);
    let advance = seeded.one(&["on_decision", "on_accepted", "{on_delivered: {timeout: 3h}}"]);
    let capped = seeded.one(&["defer", "drop", "exit"]);
    writeln!(text, "{id}message: {{{channels}, template: note, advance: {advance}, on_capped: {capped}}}}}")
}
