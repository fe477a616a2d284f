//! Formats a decision with its checks, and the evaluation tree of each rule.

use baton_wire::explain;
use baton_wire::pb::v1 as pb;

use super::format_time;

/// The most message ids of one rule that are shown; the others are counted.
const EVENTS_SHOWN_MAX: usize = 3;

/// The decision, its checks and their rules, one line each.
pub fn decision(record: &pb::DecisionRecord) -> String {
    let mut lines = vec![format!("{}  {}", format_time(record.at), record.summary)];
    lines.push(format!("    decided on {} under version {}", record.cause, record.definitions_version));
    record.checks.iter().for_each(|check| push_check(check, true, &mut lines));
    if record.next.is_some() {
        lines.push(format!("    next  {}", format_time(record.next)));
    }
    lines.join("\n")
}

/// Formats an explanation: a headline, every delivery attempt, and each refusing check with its inputs. `verbose` adds
/// the individual decisions, with the checks that passed and every part of their rules.
pub fn explanation(explained: &pb::ExplainResponse, verbose: bool) -> String {
    let mut lines = vec![explained.sentence.clone()];
    if let Some(message) = &explained.message {
        lines.extend(verbose.then(|| format_message_state(message)));
        lines.extend(super::attempts(message));
    }
    if explained.member.is_some() {
        let rules = explained.checks.iter().filter_map(|check| check.explain.as_ref());
        rules.for_each(|rule| push_rule(rule, 1, verbose, &mut lines));
    } else {
        let shown = explained.checks.iter().filter(|check| verbose || !check.passed);
        shown.for_each(|check| push_check(check, verbose, &mut lines));
    }
    if verbose {
        lines.extend(explained.records.iter().map(decision));
    } else {
        explained.records.iter().for_each(|record| push_refusals(record, &mut lines));
    }
    lines.retain(|line| !line.is_empty());
    lines.join("\n")
}

fn format_message_state(message: &pb::Message) -> String {
    let reason = if message.reason.is_empty() { String::new() } else { format!(" ({})", message.refused_by) };
    let pb::Message { channel, step, journey, customer_id, state, .. } = message;
    format!("{channel} {step} of journey {journey} to {customer_id}: {state}{reason}")
}

/// Appends the checks that refused, each with its time. Checks by which a step chose a branch are not refusals.
fn push_refusals(record: &pb::DecisionRecord, lines: &mut Vec<String>) {
    for check in record.checks.iter().filter(|check| !check.passed && record.verdict != "step_left") {
        lines.push(
            format!("{}  refused  {}  {}", format_time(record.at), check.name, check.detail).trim_end().to_owned(),
        );
        check.explain.iter().for_each(|rule| push_rule(rule, 1, false, lines));
    }
}

/// Appends a check and its rule.
fn push_check(check: &pb::Check, verbose: bool, lines: &mut Vec<String>) {
    let mark = if check.passed { "passed " } else { "refused" };
    lines.push(format!("    {mark}  {}  {}", check.name, check.detail).trim_end().to_owned());
    check.explain.iter().for_each(|rule| push_rule(rule, 3, verbose, lines));
}

/// Appends the whole rule if `verbose`, and otherwise only the parts that decided its value.
fn push_rule(rule: &pb::Explain, depth: usize, verbose: bool, lines: &mut Vec<String>) {
    let parts = if verbose { vec![rule] } else { explain::deciding(rule) };
    for part in parts {
        push_rule_tree(part, depth, lines);
    }
}

fn push_rule_tree(rule: &pb::Explain, depth: usize, lines: &mut Vec<String>) {
    let mut parts = vec![format!("{}{} is {}", "    ".repeat(depth), rule.rule, rule.value)];
    let operands = explain::seen(rule);
    if !operands.is_empty() {
        parts.push(format!("({})", operands.join(", ")));
    }
    if !rule.events.is_empty() {
        let shown: Vec<&str> = rule.events.iter().take(EVENTS_SHOWN_MAX).map(String::as_str).collect();
        let omitted = rule.events.len() - shown.len();
        let more = if omitted > 0 { format!(" and {omitted} more") } else { String::new() };
        parts.push(format!("events {}{more}", shown.join(", ")));
    }
    if rule.next_flip.is_some() {
        parts.push(format!("until {}", format_time(rule.next_flip)));
    }
    lines.push(parts.join("  "));
    for part in &rule.parts {
        push_rule_tree(part, depth + 1, lines);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baton_wire::pb::google;

    fn rule(rule: &str, value: bool, parts: Vec<pb::Explain>) -> pb::Explain {
        let combinator = if parts.is_empty() { "" } else { rule.split(' ').next().unwrap() }.to_owned();
        pb::Explain { rule: rule.to_owned(), combinator, value, parts, ..pb::Explain::default() }
    }

    #[test]
    fn segment_explanation_has_a_headline_and_the_deciding_parts() {
        let operand = |name: &str, detail: &str, value: &str| pb::Operand {
            name: name.to_owned(),
            value: Some(google::Value { kind: Some(google::Kind::StringValue(value.to_owned())) }),
            detail: detail.to_owned(),
            value_json: String::new(),
        };
        let because = || operand("false because", "", "> does not take it");
        let list = vec![operand("amount", "is a list, not a number", ""), because()];
        let rich = pb::Explain { operands: list, ..rule("expr: amount > 1", false, Vec::new()) };
        let pro =
            pb::Explain { operands: vec![operand("plan", "", "pro"), because()], ..rule("pro", false, Vec::new()) };
        let all = rule("all of 3", false, vec![rule("ticket: open", true, Vec::new()), rich, pro]);
        let check = pb::Check { explain: Some(all), ..pb::Check::default() };
        let explained = pb::ExplainResponse {
            member: Some(false),
            checks: vec![check],
            sentence: "Not in the segment: amount is a list, not a number".to_owned(),
            ..pb::ExplainResponse::default()
        };
        let rich = "expr: amount > 1 is false  (amount is a list, not a number)";
        let pro = "pro is false  (plan = \"pro\", false because = \"> does not take it\")";
        let sentence = &explained.sentence;
        assert_eq!(explanation(&explained, false), format!("{sentence}\n    {rich}\n    {pro}"));
        let whole =
            format!("{sentence}\n    all of 3 is false\n        ticket: open is true\n        {rich}\n        {pro}");
        assert_eq!(explanation(&explained, true), whole);
    }

    #[test]
    fn only_refusals_are_shown_unless_verbose() {
        let check = |name: &str, passed: bool, detail: &str, explain| pb::Check {
            name: name.to_owned(),
            passed,
            detail: detail.to_owned(),
            explain,
        };
        let bought = || rule("did: Order Completed", false, Vec::new());
        let record = |verdict: &str, summary: &str, checks| pb::DecisionRecord {
            at: Some(google::Timestamp { seconds: 0, nanos: 0 }),
            cause: "event e5".to_owned(),
            verdict: verdict.to_owned(),
            summary: summary.to_owned(),
            checks,
            ..pb::DecisionRecord::default()
        };
        let refused = check("require_before first", false, "`first`", Some(rule("not", true, vec![bought()])));
        let message = pb::Message {
            channel: "email".to_owned(),
            state: "deferred".to_owned(),
            reason: "suppress_while".to_owned(),
            refused_by: "require_before".to_owned(),
            ..pb::Message::default()
        };
        let explained = pb::ExplainResponse {
            message: Some(message),
            records: vec![
                record("step_left", "went on", vec![check("branch 1", false, "", None)]),
                record("send", "deferred", vec![check("consent", true, "granted", None), refused]),
                record("send", "released", vec![check("consent", true, "granted", None)]),
            ],
            sentence: "Waits".to_owned(),
            ..pb::ExplainResponse::default()
        };
        assert_eq!(
            explanation(&explained, false),
            "Waits\n1970-01-01T00:00:00Z  refused  require_before first  `first`\n    did: Order Completed is false"
        );
        let whole = explanation(&explained, true);
        let standing = "email  of journey  to : deferred (require_before)";
        for part in [standing, "passed   consent  granted", "went on", "released"] {
            assert!(whole.contains(part), "{part}: {whole}");
        }
    }

    #[test]
    fn checks_and_the_refusing_rule_are_shown() {
        let operand = pb::Operand {
            name: "count".to_owned(),
            value: Some(google::Value { kind: Some(google::Kind::NumberValue(2.0)) }),
            ..pb::Operand::default()
        };
        let explain = pb::Explain {
            rule: "did Order Completed at most 1".to_owned(),
            operands: vec![operand],
            events: ["e5", "e4", "e3", "e2"].map(ToOwned::to_owned).to_vec(),
            ..pb::Explain::default()
        };
        let passed = pb::Check { name: "consent".to_owned(), passed: true, ..pb::Check::default() };
        let refused = pb::Check {
            name: "guard".to_owned(),
            detail: "was false".to_owned(),
            explain: Some(explain),
            ..pb::Check::default()
        };
        let record = pb::DecisionRecord {
            at: Some(google::Timestamp { seconds: 0, nanos: 0 }),
            cause: "event e5".to_owned(),
            definitions_version: 2,
            summary: "app nudge not sent: its guard was false".to_owned(),
            checks: vec![passed, refused],
            ..pb::DecisionRecord::default()
        };
        assert_eq!(
            decision(&record),
            "1970-01-01T00:00:00Z  app nudge not sent: its guard was false\n    \
             decided on event e5 under version 2\n    \
             passed   consent\n    \
             refused  guard  was false\n            \
             did Order Completed at most 1 is false  (count = 2)  events e5, e4, e3 and 1 more"
        );
    }
}
