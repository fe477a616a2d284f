//! Tests with a small welcome journey that the runner reports unmet expectations, unexpected sends and invalid lines.

use std::path::Path;

use super::{Scenario, play};

const DOCUMENTS: &str = "kind: Channel
id: email
type: email
providers: [relay]
---
kind: Template
id: hello
subject: Hello
text: Hello
---
kind: Journey
id: welcome
category: transactional
entry: {event: Signed Up}
steps:
  - {id: pause, delay: {for: 1d}}
  - {id: greet, message: {channel: email, template: hello}}
====
";

#[track_caller]
fn check(script: &str, expected: &str) {
    let scenario = Scenario::parse(Path::new("test.txt"), &format!("{DOCUMENTS}{script}"));
    let got = play(&scenario).map_or_else(|failure| failure.to_string(), |()| "passes".to_owned());
    assert!(got.contains(expected), "got: {got}");
}

#[test]
fn met_expectations_pass() {
    check(
        "09:00 identify email=a@example.org
         09:00 event Signed Up
         09:00 expect enter welcome until=+1d
         +1d   expect send email greet
         +0s   expect exit welcome reason=completed",
        "passes",
    );
    check("09:00 event Signed Up\n+1d expect none greet reason=unreachable", "passes");
}

#[test]
fn unmet_expectations_fail() {
    check("09:00 event Signed Up\n09:00 expect send email", "expected  Mon 2024-01-08T09:00:00  send email");
    check("09:00 event Signed Up\n+1d expect send email", "actual    Tue 2024-01-09T09:00:00.001  none greet");
    check("09:00 event Signed Up\n+1d expect none greet reason=consent", "none greet detail=");
}

#[test]
fn an_unexpected_send_fails() {
    check("09:00 identify email=a@example.org\n09:00 event Signed Up\n+2d expect nothing", "no other message");
}

#[test]
fn a_line_that_cannot_be_read_fails() {
    check("09:00 juggle", "unknown action `juggle`");
    check("noon event Signed Up", "unknown action `noon`");
    check("documents missing.yaml\n", "missing.yaml: No such file");
    check("09:00 provider email sulks", "unknown behaviour `sulks`");
    check("provider mail fails", "unknown channel `mail`");
    check("+3d", "unknown action");
    check("identify name=Ada Lovelace", "unexpected `Lovelace`");
    check("event Paid total = 3", "without spaces");
    check("event Paid tags=[a]", "expected a JSON");
    check("event Paid @time=09:00", "unknown option `@time`");
    check("event Paid\nzone UTC", "move `zone` to the top");
}

#[test]
fn a_test_that_cannot_fail_is_refused() {
    check("event Paid", "checks nothing");
    check("expect no drop greet", "unknown channel `greet`");
    check("expect no enter welcom", "unknown journey `welcom`");
    check("expect no enter journey=welcome", "unknown attribute `journey`");
    check("expect no drop reason=no_consent", "unknown reason `no_consent`");
    check("event Paid plan=Pro Plus", "unexpected `Plus`");
    check("pause untill=+1h", "unknown attribute `untill`");
    check("expect no sent email", "unknown decision `sent`");
    check("expect no exit welcome cause=completed", "unknown attribute `cause`");
}

#[test]
fn a_failure_shows_when_the_message_is_sent() {
    for wait in ["+1h", "+2d"] {
        let script = format!(
            "start 2026-03-02T09:00\nzone Asia/Tokyo\nidentify email=a@example.org\nevent Signed Up\n{wait} expect send email"
        );
        check(&script, "actual    Tue 2026-03-03T09:00:00.001  send email greet");
    }
}

#[test]
fn the_milliseconds_of_many_timers_do_not_add_up_to_a_failure() {
    check(
        &format!("identify email=a@example.org\n{}", "event Signed Up\n+1d expect send email\n".repeat(20)),
        "passes",
    );
}

#[test]
fn an_expectation_can_cover_a_period() {
    check("event Signed Up\n+20h expect none greet within=5h", "passes");
    check("event Signed Up\n+20h expect none greet within=3h", "actual    Tue");
    check("2024-01-09 09:00 event Signed Up\nexpect no exit welcome within=30d", "actual    Wed 2024-01-10T09:00");
}
