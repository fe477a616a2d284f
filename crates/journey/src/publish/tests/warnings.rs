//! Tests the warnings about valid documents that probably contain a mistake.

use super::examples::FILES;
use super::mistakes::SET;
use super::publish_files;
use crate::parse::parse_all;
use crate::publish::likely_mistakes;
use crate::text::SourceText;

fn warnings(texts: &[(&str, &str)]) -> Vec<String> {
    let sources: Vec<_> = texts.iter().map(|(name, text)| SourceText::new(name, text)).collect();
    let found = likely_mistakes(&parse_all(&sources).unwrap(), &publish_files(texts).unwrap());
    found.iter().map(|warning| format!("{}: {}", warning.path, warning.message)).collect()
}

/// Checks that a document has one warning that starts with `expected`, or none.
fn check(text: &str, expected: Option<&str>) {
    let found = warnings(&[("set.yaml", SET), ("t.yaml", text)]);
    assert_eq!(found.len(), usize::from(expected.is_some()), "{text}: {found:?}");
    assert!(found.iter().zip(expected).all(|(found, expected)| found.starts_with(expected)), "{text}: {found:?}");
}

fn journey(steps: &str) -> String {
    let head = "kind: Journey, id: a, category: marketing, topic: news, purpose: marketing, entry: {event: E}";
    format!("{{{head}, goal: {{event: G, within: 7d}}, steps: [{steps}]}}")
}

#[test]
fn the_examples_have_no_warning() {
    assert_eq!(warnings(FILES), Vec::<String>::new());
}

#[test]
fn a_goal_of_opens_has_a_warning_if_they_are_not_tracked() {
    let text = journey("{id: a, message: {channel: sms, role: urgent, template: plain}}");
    check(
        &text.replace("event: G", "status: opened"),
        Some("goal.status: Baton cannot tell whether `plain` was opened"),
    );
}

#[test]
fn a_look_ahead_has_a_warning_while_all_priorities_are_equal() {
    let policy = "{kind: Policy, id: p, applies_to: all, checks: [{look_ahead: {within: 3h}}]}";
    let one = journey("{id: a, exit: done}");
    for (other, expected) in [("id: b,", Some("checks: `look_ahead` has no effect")), ("id: b, priority: 80,", None)] {
        check(&[policy, &one, &one.replacen("id: a,", other, 1)].join("\n---\n"), expected);
    }
}

#[test]
fn a_variant_that_runs_into_the_messages_of_another_has_a_warning() {
    let split = "split: {experiment: e, variants: [{id: x, weight: 0.5, then: a}, {id: y, weight: 0.5, then: b}]}";
    let send = "message: {channel: sms, role: urgent, template: plain}";
    let wait = "delay: {for: 1h}";
    let cases = [
        (format!("{{id: a, {send}}}, {{id: b, {send}}}"), Some("steps[1]: variant `x` continues at `b`")),
        (format!("{{id: b, {send}}}, {{id: a, {send}}}"), Some("steps[1]: variant `y` continues at `a`")),
        (
            format!("{{id: a, {send}}}, {{id: c, {wait}}}, {{id: b, {wait}}}, {{id: d, {send}}}"),
            Some("steps[2]: variant `x` continues at `b`, the first step of variant `y`"),
        ),
        (format!("{{id: a, {send}, next: c}}, {{id: b, {send}}}, {{id: c, exit: done}}"), None),
        (format!("{{id: a, {send}}}, {{id: c, exit: done}}, {{id: b, {send}}}"), None),
        (format!("{{id: a, {send}, next: b}}, {{id: b, {send}}}"), None),
        (format!("{{id: a, {send}}}, {{id: c, goto: b}}, {{id: b, {send}}}"), None),
        (format!("{{id: a, {wait}}}, {{id: b, {send}}}"), None),
        (format!("{{id: a, {send}}}, {{id: b, exit: done}}"), None),
    ];
    for (steps, expected) in cases {
        check(&journey(&format!("{{id: test, {split}}}, {steps}")), expected);
    }
}

#[test]
fn an_ignored_field_has_a_warning() {
    for (setting, expected) in [
        ("send_time: {optimise: {within: 4h}}, advance: {on_delivered: {timeout: 1h}}", None),
        ("send_time: {optimise: {within: 4h, by: opens}}", Some("steps[0].message.send_time.optimise.by: unknown")),
        (
            "advance: {on_delivered: {timeout: 1h, then: a}}",
            Some("steps[0].message.advance.on_delivered.then: unknown"),
        ),
    ] {
        check(
            &journey(&format!("{{id: a, message: {{channel: sms, role: urgent, template: plain, {setting}}}}}")),
            expected,
        );
    }
}

#[test]
fn a_scope_without_its_id_has_a_warning() {
    for (scope, expected) in [
        ("topic", None),
        ("{topic: news}", None),
        ("{topic: }", Some("checks[0].frequency_cap.scope: `topic` has no id")),
        ("{channel: null}", Some("checks[0].frequency_cap.scope: `channel` has no id")),
    ] {
        let cap = format!("{{frequency_cap: {{scope: {scope}, limit: 1, window: rolling 7d}}}}");
        check(&format!("{{kind: Policy, id: a, checks: [{cap}]}}"), expected);
    }
}

#[test]
fn documents_that_would_lose_or_misdirect_messages_have_a_warning() {
    let receipt = |fields: &str, step: &str| {
        format!("{{kind: Journey, id: a, category: transactional, {fields}, steps: [{{id: s, {step}}}]}}")
    };
    let keyless = "entry: {event: E}";
    let keyed = "entry: {event: E, key: event.properties.id}";
    let on_date = "entry: {schedule: {at: customer.traits.expires, offset: -30d}}";
    let direct = "entry: {api: true, key: event.properties.idempotency_key}";
    let notify = "message: {channel: email, template: copied}";

    let copied = "\n---\n{kind: Template, id: copied, subject: S, text: T, cc: books@example.org}";
    let night = |more: &str| {
        let check = format!("{{quiet_hours: {{from: '21:00', to: '08:00'{more}}}}}");
        format!("{{kind: Channel, id: bell, type: inbox}}\n---\n{{kind: Policy, id: night, checks: [{check}]}}")
    };
    for (text, expected) in [
        (receipt(keyless, "digest: {window: {fixed: 1h}}"), Some("entry: the digest gets only one item")),
        (receipt(keyed, "digest: {window: {fixed: 1h}}"), None),
        (receipt(keyless, "delay: {for: 1h}"), Some("entry: a second event gets no message")),
        (receipt(&format!("{keyless}, reentry: {{on_duplicate_key: ignore}}"), "delay: {for: 1h}"), None),
        (receipt(keyed, "delay: {until: {at: context.start}}"), Some("entry: an event with a new date is ignored")),
        (receipt(on_date, "delay: {until: {at: customer.traits.expires}}"), Some("entry: if the date changes")),
        (receipt(on_date, "delay: {for: 1d}"), None),
        (receipt(direct, notify) + copied, None),
        (night(""), Some("checks[0]: quiet hours also keep the inbox `bell` empty")),
        (night(", channels: [sms]"), None),
    ] {
        check(&text, expected);
    }
    let renamed = receipt(direct, notify).replace("id: a", "id: b");
    let both = format!("{}\n---\n{renamed}{copied}", receipt(direct, notify));
    let found = warnings(&[("set.yaml", SET), ("t.yaml", &both)]);
    assert!(found.len() == 2 && found[0].starts_with("entry: every `Send` call for `copied` fails"), "{found:?}");
}
