//! Tests which documents a publish refuses although they compile.

use jiff::Timestamp;

use super::examples::FILES;
use super::mistakes::SET;
use super::warnings::journey;
use super::{history, publish_files};
use crate::definitions::Definitions;
use crate::parse::parse_all;
use crate::publish::{check_refusals, stored_refusals};
use crate::text::SourceText;

/// Checks that the last document of `text` has one error that starts with `expected`, or none, and that health would
/// agree. The other documents are stored.
fn check(text: &str, expected: Option<&str>) {
    let set = publish_files(&[("set.yaml", SET), ("t.yaml", text)]).unwrap();
    let changed = parse_all(&[SourceText::new("t.yaml", text)]).unwrap().pop().unwrap();
    let name = format!("{}/{} ", changed.kind, changed.id);
    let errors = check_refusals(&[changed], &set, &Definitions::empty(), history()).err().unwrap_or_default();
    let found: Vec<_> = errors.iter().map(|error| format!("{}: {}", error.path, error.message)).collect();
    assert_eq!(found.len(), usize::from(expected.is_some()), "{text}: {found:?}");
    assert!(found.iter().zip(expected).all(|(found, expected)| found.starts_with(expected)), "{text}: {found:?}");
    let stored = stored_refusals(&set, history(), Timestamp::UNIX_EPOCH);
    assert_eq!(stored.iter().any(|line| line.starts_with(&name)), expected.is_some(), "{text}: {stored:?}");
}

#[test]
fn no_example_is_refused() {
    assert_eq!(stored_refusals(&publish_files(FILES).unwrap(), history(), Timestamp::UNIX_EPOCH), [""; 0]);
}

#[test]
fn health_says_how_many_documents_it_does_not_list() {
    let segment = |id| format!("{{kind: Segment, id: s{id}, rule: {{message: {{within: 900d}}}}}}\n---\n");
    let set = publish_files(&[("t.yaml", &(0..23).map(segment).collect::<String>())]).unwrap();
    let listed = stored_refusals(&set, history(), Timestamp::UNIX_EPOCH);
    assert_eq!(listed[20..], ["3 further documents could not be published today either"]);
}

#[test]
fn a_variant_that_runs_into_the_messages_of_another_is_refused() {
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
fn a_journey_that_would_lose_or_misdirect_messages_is_refused() {
    let receipt = |id: &str, fields: &str, step: &str| {
        format!("{{kind: Journey, id: {id}, category: transactional, {fields}, steps: [{{id: s, {step}}}]}}")
    };
    let keyless = "entry: {event: E}";
    let digest = "digest: {window: {fixed: 1h}}";
    let until_start = "delay: {until: {at: context.start}}";
    let code = |id| {
        let notify = "message: {channel: email, template: code}";
        receipt(id, "entry: {api: true, key: event.properties.idempotency_key}", notify)
    };
    let template = "{kind: Template, id: code, subject: S, text: T}";
    let with_reentry = format!("{keyless}, reentry: {{on_duplicate_key: restart}}");
    for (text, expected) in [
        (receipt("a", keyless, digest), None),
        (receipt("a", &with_reentry, digest), Some("entry: the digest would get only one item")),
        (receipt("a", keyless, until_start), Some("entry: a second event may move the date")),
        (receipt("a", &with_reentry, until_start), None),
        (receipt("a", "entry: {event: E, key: event.properties.id}", until_start), None),
        ([template, &code("a")].join("\n---\n"), None),
        ([template, &code("a"), &code("b")].join("\n---\n"), Some("entry: a `Send` call for `code` cannot choose")),
        ([&code("a"), &code("b"), template].join("\n---\n"), None),
    ] {
        check(&text, expected);
    }
}

#[test]
fn a_rule_that_would_silently_miss_what_it_names_is_refused() {
    let segment = |rule: &str| format!("{{kind: Segment, id: some, rule: {rule}}}");
    check(&segment("has(customer.consents.adds)"), Some("rule: "));
    check(&segment("{message: {within: 900d}}"), Some("rule.message.within: the window `900d` exceeds"));
    check(&segment("{message: {within: 90d}}"), None);
}
