//! Tests deserialising rules from JSON, and the error messages for invalid ones.

use super::{OneOrMany, RuleDocument};

fn parse(json: &str) -> Result<RuleDocument, String> {
    serde_json::from_str(json).map_err(|error| error.to_string())
}

#[test]
fn bare_string_is_an_expression() {
    assert_eq!(parse(r#""1 < 2""#).unwrap(), RuleDocument::Expr("1 < 2".to_owned()));
    assert_eq!(parse("true").unwrap(), RuleDocument::Expr("true".to_owned()));
    assert_eq!(parse(r#"{"expr": "1 < 2"}"#).unwrap(), RuleDocument::Expr("1 < 2".to_owned()));
}

#[test]
fn one_severity_needs_no_list() {
    let severity = |json: &str| match parse(json).unwrap() {
        RuleDocument::Ticket(ticket) => ticket.severity,
        other => panic!("expected a ticket rule, got {other:?}"),
    };
    assert_eq!(severity(r#"{"ticket": {"open": true, "severity": "high"}}"#), OneOrMany(vec!["high".to_owned()]));
    assert_eq!(severity(r#"{"ticket": {"open": true, "severity": ["a", "b"]}}"#).0.len(), 2);
    assert_eq!(severity(r#"{"ticket": {"open": true}}"#), OneOrMany(Vec::new()));
}

#[test]
fn errors_suggest_a_fix() {
    let cases = [
        (r#"{"sequence": {}}"#, "missing field `steps`"),
        (r#"{"random": {"seed": "a"}}"#, "missing field `below`"),
        (r#"{"dit": {}}"#, "unknown rule `dit`: expected one of all, any"),
        ("{}", "empty rule"),
        (r#"{"segment": "a", "consent": "b"}"#, "with `all: [{segment: ..}, {consent: ..}]` or with `any`"),
        (r#"{"did": {"event": "E", "withn": "1d"}}"#, "unknown field `withn`"),
        (r#"{"did": {"event": "E", "within": "soon"}}"#, "invalid duration `soon`"),
        (r#"{"did": {"event": "E", "since": "soon"}}"#, "invalid date `soon`"),
        (r#"{"aggregate": {"event": "E", "fn": "median", "is": {}}}"#, "unknown variant `median`"),
        (r#"{"message": {"status": ["seen"]}}"#, "unknown variant `seen`"),
        ("3", "a rule (an expression, or an object"),
    ];
    for (json, expected) in cases {
        let error = parse(json).unwrap_err();
        assert!(error.contains(expected), "{json}: {error}");
    }
}
