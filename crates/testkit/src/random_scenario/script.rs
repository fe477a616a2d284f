//! What happens in a made-up scenario: events, reports, pauses, moods of providers, and nights.

use std::fmt::Write;

use super::documents::DATES;
use crate::seeded::Seeded;

/// How many lines a made-up scenario has.
const LINES: usize = 60;

/// The script of one scenario, in which these events happen.
pub(super) fn write(seeded: &mut Seeded, events: &[&str]) -> String {
    let mut text = String::from("zone Europe/Prague\nstart 2024-03-25\n");
    text.push_str("+9h identify email=ana@example.org phone=+1555 context.device.token=t1\n");
    text.push_str("+0s provider call answers\n");
    for purpose in ["marketing", "personalised_marketing"] {
        let _ = writeln!(text, "+0s event Consent Changed purpose={purpose} status=granted");
    }
    // A life in which some were on cannot be lived again.
    let switches = seeded.once_in(3);
    for _ in 0..LINES {
        let pause = seeded.one(&["+0s", "+1ms", "+7m", "+1h", "+1h", "+3h", "+5h", "+1d", "+9d"]);
        let _ = writeln!(text, "{pause} {}", happening(seeded, events, switches));
    }
    let _ = writeln!(text, "+400d event {}", events[0]);
    text
}

fn happening(seeded: &mut Seeded, events: &[&str], switches: bool) -> String {
    let step = seeded.below(8);
    match seeded.below(45) {
        0 => format!("provider {} {}", channel(seeded), mood(seeded)),
        1 => format!("provider {} accepts", channel(seeded)),
        2 => "pause somebody asked".to_owned(),
        3 => "pause for a while until=+5h".to_owned(),
        4 | 5 | 17 | 18 => "resume".to_owned(),
        6 => format!("event Ticket Opened ticket_id=t{}", seeded.below(2)),
        7 | 8 => format!("event Ticket Resolved ticket_id=t{}", seeded.below(2)),
        9 => {
            format!("identify timezone={}", seeded.one(&["Asia/Tokyo", "America/New_York", "Nowhere", "Europe/Prague"]))
        }
        10 => {
            format!("event Consent Changed purpose=marketing status={}", seeded.one(&["granted", "granted", "denied"]))
        }
        11 => format!("if-sent report {} s{step}", seeded.one(&["delivered", "opened", "bounced", "complained"])),
        12 => format!("if-sent operator {} s{step}", seeded.one(&["retry", "drop"])),
        13 => "down".to_owned(),
        14 => format!("event {} @timestamp=+PT2H n=5", seeded.one(events)),
        15 => format!("event {} @id=again key=k1 n=4", seeded.one(events)),
        16 if seeded.once_in(2) => format!("identify due={}", seeded.one(&DATES)),
        16 => format!("identify email={}", seeded.one(&["null", "b@example.org", "c@example.org"])),
        19..23 => {
            let choice = seeded.one(&["", " choice=cake", " choice=tea confidence=0.2", " choice=wine"]);
            format!("if-waits {} s{step}{choice}", seeded.one(&["approve", "approve", "reject"]))
        }
        23 => format!("provider call {}", seeded.one(&["answers", "declines", "fails", "exhausts", "hangs"])),
        24 => "provider call answers".to_owned(),
        25 if switches => {
            format!("kill-switch {}", seeded.one(&["everything", "channel email", "journey journey-0 until=+5h"]))
        }
        26 | 27 if switches => "kill-switch off".to_owned(),
        _ => {
            let event = seeded.one(events);
            let key = seeded.below(3);
            let n = seeded.below(7);
            let past = ["@historical=true ", "@timestamp=+-P2D ", "@timestamp=+-PT3H "];
            let when = if seeded.once_in(4) { seeded.one(&past) } else { "" };
            format!("event {event} {when}key=k{key} cart_id=k{key} n={n} total={n} value={n}0")
        }
    }
}

fn channel(seeded: &mut Seeded) -> &'static str {
    seeded.one(&["email", "sms", "push"])
}

fn mood(seeded: &mut Seeded) -> &'static str {
    seeded.one(&["refuses", "fails", "doubts", "exhausts", "sleeps", "hangs"])
}
