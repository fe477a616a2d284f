//! Generates scenarios whose journeys only wait: for rules, segments, events and times. The script has many changes
//! that a waiting journey could miss, and no outcomes that another party decides.

use std::fmt::Write;

use super::documents::{DATES, EVENTS, base_documents};
use super::rules;
use crate::seeded::SimRng;

/// The number of journeys in a scenario.
const JOURNEYS: usize = 5;

/// A delay until a date that may move.
const MOVABLE_DELAY: &str = "until: {at: customer.traits.due, offset: -1d, local_time: \"09:00\"}";

const SCRIPT_LINES: usize = 80;

/// Generates the text of the scenario for a seed.
pub(super) fn scenario(seed: u64) -> String {
    let mut rng = SimRng::new(seed);
    let mut text = base_documents(&mut rng);
    for number in 0..JOURNEYS {
        journey(&mut rng, number, &mut text);
    }
    text.push_str("====\nzone Europe/Prague\nstart 2024-03-25\n+9h identify email=ana@example.org\n");
    for _ in 0..SCRIPT_LINES {
        let pause = rng.choose(&["+0s", "+1ms", "+7m", "+1h", "+1h", "+3h", "+5h", "+1d"]);
        let _ = writeln!(text, "{pause} {}", script_line(&mut rng));
    }
    text
}

fn journey(rng: &mut SimRng, number: usize, text: &mut String) {
    let mut rule = || rules::for_journey(rng, &EVENTS);
    let exit = rule();
    let first = rule();
    let second = rule();
    let entry = rng.choose(&EVENTS);
    let event = rng.choose(&EVENTS);
    let edge = rng.choose(&["", "", ", edge: new"]);
    let change = rng.choose(&["enters", "exits"]);
    let segment = rng.choose(&["active", "gone", "mixed", "nested"]);
    let age = rng.choose(&["", "limits: {max_age: 47h}\n"]);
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
        rng.choose(&["for: PT0S", "for: 2h", "for: 1d", "for: 3d, from: entry", MOVABLE_DELAY, MOVABLE_DELAY]),
        rng.choose(&["3h", "1d", "4d"]),
    );
}

fn script_line(rng: &mut SimRng) -> String {
    match rng.below(30) {
        0 => "pause for a while until=+5h".to_owned(),
        1 => "resume".to_owned(),
        2 => format!("event Ticket Opened ticket_id=t{}", rng.below(2)),
        3 => format!("event Ticket Resolved ticket_id=t{}", rng.below(2)),
        4 => format!("identify timezone={}", rng.choose(&["Asia/Tokyo", "America/New_York", "Europe/Prague"])),
        5 => format!("event Consent Changed purpose=marketing status={}", rng.choose(&["granted", "denied"])),
        6 => format!("event Subscription Changed topic=news status={}", rng.choose(&["subscribed", "unsubscribed"])),
        7 => format!("identify email={}", rng.choose(&["null", "b@example.org"])),
        8 if rng.once_in(2) => format!("identify due={}", rng.choose(&DATES)),
        8 => format!("identify count={}", rng.below(4)),
        _ => {
            let event = rng.choose(&EVENTS);
            let n = rng.below(7);
            let when = rng.choose(&["", "", "", " @historical=true", " @timestamp=+-P2D", " @timestamp=+-PT3H"]);
            format!("event {event}{when} n={n}")
        }
    }
}
