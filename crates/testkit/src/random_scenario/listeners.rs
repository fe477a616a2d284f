//! Scenarios in which journeys do nothing but listen: for rules, for segments, for events, for time. Much happens that one of them may
//! overlook, and nothing that anybody else decides.

use std::fmt::Write;

use super::documents::{DATES, EVENTS, world};
use super::rules;
use crate::seeded::Seeded;

/// How many journeys listen.
const JOURNEYS: usize = 5;

/// A delay until a date that may move.
const MOVES: &str = "until: {at: customer.traits.due, offset: -1d, local_time: \"09:00\"}";

/// How many lines happen.
const LINES: usize = 80;

/// The scenario of a seed, as text.
pub(super) fn scenario(seed: u64) -> String {
    let mut seeded = Seeded::new(seed);
    let mut text = world(&mut seeded);
    for number in 0..JOURNEYS {
        journey(&mut seeded, number, &mut text);
    }
    text.push_str("====\nzone Europe/Prague\nstart 2024-03-25\n+9h identify email=ana@example.org\n");
    for _ in 0..LINES {
        let pause = seeded.one(&["+0s", "+1ms", "+7m", "+1h", "+1h", "+3h", "+5h", "+1d"]);
        let _ = writeln!(text, "{pause} {}", happening(&mut seeded));
    }
    text
}

fn journey(seeded: &mut Seeded, number: usize, text: &mut String) {
    let mut rule = || rules::of_journeys(seeded, &EVENTS);
    let exit = rule();
    let first = rule();
    let second = rule();
    let entry = seeded.one(&EVENTS);
    let event = seeded.one(&EVENTS);
    let edge = seeded.one(&["", "", ", edge: new"]);
    let change = seeded.one(&["enters", "exits"]);
    let segment = seeded.one(&["active", "gone", "mixed", "nested"]);
    let age = seeded.one(&["", "limits: {max_age: 47h}\n"]);
    let _ = write!(
        text,
        "---\nkind: Journey\nid: journey-{number}\ncategory: transactional\nentry: {{event: {entry}}}\n{age}\
         exit: [{{when: {exit}, reason: left}}]\nsteps:\n  \
         - {{id: rest, delay: {{{}}}, on_error: continue}}\n  \
         - id: wait\n    wait_for:\n      branches:\n        \
         - {{when: {first}{edge}, then: first}}\n        \
         - {{event: {event}, where: event.properties.n > 4, then: event}}\n        \
         - {{segment: {{{change}: {segment}}}, then: segment}}\n        \
         - {{when: {second}, then: second}}\n    timeout: {}\n  \
         - {{id: timeout, exit: timeout}}\n  - {{id: first, exit: first}}\n  - {{id: event, exit: event}}\n  \
         - {{id: segment, exit: segment}}\n  - {{id: second, exit: second}}\n",
        seeded.one(&["for: PT0S", "for: 2h", "for: 1d", "for: 3d, from: entry", MOVES, MOVES]),
        seeded.one(&["3h", "1d", "4d"]),
    );
}

fn happening(seeded: &mut Seeded) -> String {
    match seeded.below(30) {
        0 => "pause for a while until=+5h".to_owned(),
        1 => "resume".to_owned(),
        2 => format!("event Ticket Opened ticket_id=t{}", seeded.below(2)),
        3 => format!("event Ticket Resolved ticket_id=t{}", seeded.below(2)),
        4 => format!("identify timezone={}", seeded.one(&["Asia/Tokyo", "America/New_York", "Europe/Prague"])),
        5 => format!("event Consent Changed purpose=marketing status={}", seeded.one(&["granted", "denied"])),
        6 => format!("event Subscription Changed topic=news status={}", seeded.one(&["subscribed", "unsubscribed"])),
        7 => format!("identify email={}", seeded.one(&["null", "b@example.org"])),
        8 if seeded.once_in(2) => format!("identify due={}", seeded.one(&DATES)),
        8 => format!("identify count={}", seeded.below(4)),
        _ => {
            let event = seeded.one(&EVENTS);
            let n = seeded.below(7);
            let when = seeded.one(&["", "", "", " @historical=true", " @timestamp=+-P2D", " @timestamp=+-PT3H"]);
            format!("event {event}{when} n={n}")
        }
    }
}
