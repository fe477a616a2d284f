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

pub(super) fn journey(steps: &str) -> String {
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
fn quiet_hours_that_reach_an_inbox_by_default_have_a_warning() {
    let night = |more: &str| {
        let check = format!("{{quiet_hours: {{from: '21:00', to: '08:00'{more}}}}}");
        format!("{{kind: Channel, id: bell, type: inbox}}\n---\n{{kind: Policy, id: night, checks: [{check}]}}")
    };
    check(&night(""), Some("checks[0]: quiet hours also keep the inbox `bell` empty"));
    check(&night(", channels: [sms]"), None);
}
