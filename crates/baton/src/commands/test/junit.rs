//! The results of `baton test` as `JUnit` XML, which CI services display.

use super::TestOutcome;

pub(super) fn report(outcomes: &[TestOutcome]) -> String {
    let tests = outcomes.len();
    let failures = outcomes.iter().filter(|outcome| outcome.failure.is_some()).count();
    let cases: String = outcomes.iter().map(case).collect();
    format!(
        r#"<?xml version="1.0" encoding="UTF-8"?>
<testsuites><testsuite name="baton" tests="{tests}" failures="{failures}" errors="0">
{cases}</testsuite></testsuites>
"#
    )
}

fn case(TestOutcome { file, failure }: &TestOutcome) -> String {
    let failure = failure
        .as_deref()
        .map(escaped)
        .map(|text| format!(r#"<failure message="{}">{text}</failure>"#, text.lines().next().unwrap_or_default()));
    let file = escaped(file);
    let failure = failure.unwrap_or_default();
    format!("<testcase classname=\"baton\" name=\"{file}\" file=\"{file}\">{failure}</testcase>\n")
}

fn escaped(text: &str) -> String {
    // XML 1.0 cannot represent these at all.
    let is_forbidden = |c: char| matches!(c, '\0'..='\u{8}' | '\u{b}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}');
    let entities = [('&', "&amp;"), ('<', "&lt;"), ('>', "&gt;"), ('"', "&quot;")];
    entities.iter().fold(text.replace(is_forbidden, "\u{fffd}"), |text, (sign, entity)| text.replace(*sign, entity))
}
