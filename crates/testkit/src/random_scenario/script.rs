//! Generates the script of a scenario: events, delivery reports, pauses, changes of provider behaviour, and time
//! passing.

use std::fmt::Write;

use super::documents::DATES;
use crate::seeded::SimRng;

/// The number of lines in a script.
const LINES: usize = 60;

/// The script of one scenario, in which these events happen.
pub(super) fn generate(rng: &mut SimRng, events: &[&str]) -> String {
    let mut text = String::from("zone Europe/Prague\nstart 2024-03-25\n");
    text.push_str("+9h identify email=ana@example.org phone=+1555 context.device.token=t1\n");
    text.push_str("+0s provider call answers\n");
    for purpose in ["marketing", "personalised_marketing"] {
        let _ = writeln!(text, "+0s event Consent Changed purpose={purpose} status=granted");
    }
    // Only some scripts use kill switches, because a history with them cannot be replayed.
    let switches = rng.once_in(3);
    for _ in 0..LINES {
        let pause = rng.choose(&["+0s", "+1ms", "+7m", "+1h", "+1h", "+3h", "+5h", "+1d", "+9d"]);
        let _ = writeln!(text, "{pause} {}", script_line(rng, events, switches));
    }
    let _ = writeln!(text, "+400d event {}", events[0]);
    text
}

fn script_line(rng: &mut SimRng, events: &[&str], switches: bool) -> String {
    let step = rng.below(8);
    match rng.below(45) {
        0 => format!("provider {} {}", channel(rng), provider_behaviour(rng)),
        1 => format!("provider {} accepts", channel(rng)),
        2 => "pause somebody asked".to_owned(),
        3 => "pause for a while until=+5h".to_owned(),
        4 | 5 | 17 | 18 => "resume".to_owned(),
        6 => format!("event Ticket Opened ticket_id=t{}", rng.below(2)),
        7 | 8 => format!("event Ticket Resolved ticket_id=t{}", rng.below(2)),
        9 => {
            format!("identify timezone={}", rng.choose(&["Asia/Tokyo", "America/New_York", "Nowhere", "Europe/Prague"]))
        }
        10 => {
            format!("event Consent Changed purpose=marketing status={}", rng.choose(&["granted", "granted", "denied"]))
        }
        11 => format!("if-sent report {} s{step}", rng.choose(&["delivered", "opened", "bounced", "complained"])),
        12 => format!("if-sent operator {} s{step}", rng.choose(&["retry", "drop"])),
        13 => "down".to_owned(),
        14 => format!("event {} @timestamp=+PT2H n=5", rng.choose(events)),
        15 => format!("event {} @id=again key=k1 n=4", rng.choose(events)),
        16 if rng.once_in(2) => format!("identify due={}", rng.choose(&DATES)),
        16 => format!("identify email={}", rng.choose(&["null", "b@example.org", "c@example.org"])),
        19..23 => {
            let choice = rng.choose(&["", " choice=cake", " choice=tea confidence=0.2", " choice=wine"]);
            format!("if-waits {} s{step}{choice}", rng.choose(&["approve", "approve", "reject"]))
        }
        23 => format!("provider call {}", rng.choose(&["answers", "declines", "fails", "exhausts", "hangs"])),
        24 => "provider call answers".to_owned(),
        25 if switches => {
            format!("kill-switch {}", rng.choose(&["everything", "channel email", "journey journey-0 until=+5h"]))
        }
        26 | 27 if switches => "kill-switch off".to_owned(),
        _ => {
            let event = rng.choose(events);
            let key = rng.below(3);
            let n = rng.below(7);
            let past = ["@historical=true ", "@timestamp=+-P2D ", "@timestamp=+-PT3H "];
            let when = if rng.once_in(4) { rng.choose(&past) } else { "" };
            format!("event {event} {when}key=k{key} cart_id=k{key} n={n} total={n} value={n}0")
        }
    }
}

fn channel(rng: &mut SimRng) -> &'static str {
    rng.choose(&["email", "sms", "push"])
}

fn provider_behaviour(rng: &mut SimRng) -> &'static str {
    rng.choose(&["refuses", "fails", "doubts", "exhausts", "sleeps", "hangs"])
}
