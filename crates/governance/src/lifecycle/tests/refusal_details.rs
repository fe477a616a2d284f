//! Tests the name and detail with which each kind of policy check explains why it refused a message. `Fixture` is one
//! in-memory customer, driven by lines of text.

use baton_model::decision::{DecisionOutcome, SendStatusChange};

use crate::lifecycle::decide;
use crate::testing::{Fixture, intent};

/// Delivers an email from step `a/tell`, publishes the check `policy` as policy `p`, and opens and resolves a ticket.
/// Then requests a second email an hour after the first, and asserts the name and detail of the failed check.
#[track_caller]
fn check(policy: &str, expected: &str) {
    let mut fixture = Fixture::default();
    for line in [
        "message a",
        "2024-03-01T10:00Z request a",
        "2024-03-01T10:00Z permit a",
        "2024-03-01T10:00Z settle a accepted",
    ] {
        fixture.run_line(line);
    }
    fixture.run_line(&format!(r#"policy {{"id": "p", "applies_to": "all", "checks": [{policy}]}}"#));
    fixture.run_line("2024-03-01T10:30Z ticket open");
    fixture.run_line("2024-03-01T11:00Z ticket resolved");
    let decided =
        fixture.with_context(|ledger, context, budget| decide(&[intent("a#2")], ledger, context, budget).decisions);
    let reason = match &decided[0].verdict {
        DecisionOutcome::NoSend { reason, .. }
        | DecisionOutcome::Send {
            fate: SendStatusChange::Deferred(reason) | SendStatusChange::Dropped(reason), ..
        } => reason,
        other => panic!("{policy}: {other:?}"),
    };
    let refused = decided[0].checks.iter().find(|check| !check.passed).unwrap();
    assert_eq!(format!("{}: {}", refused.name, refused.detail), expected, "{policy}");
    assert_eq!(refused.name, format!("{} p", reason.name()));
}

#[test]
fn a_refusal_names_its_policy_and_the_observed_values() {
    let cap = |scope: &str, window: &str| {
        format!(r#"{{"frequency_cap": {{"scope": {scope}, "limit": 1, "window": "{window}"}}}}"#)
    };
    check(&cap(r#""global""#, "calendar month"), "frequency_cap p: 1 of 1 message in March: a/tell");
    check(&cap(r#""global""#, "calendar week"), "frequency_cap p: 1 of 1 message in the week of 26 February: a/tell");
    check(&cap(r#""channel""#, "rolling 24h"), "frequency_cap p: 1 of 1 message by email in 24 hours: a/tell");
    check(
        &cap(r#"{"topic": "offers"}"#, "calendar day"),
        "frequency_cap p: 1 of 1 message about offers on 1 March: a/tell",
    );
    check(r#"{"charter": {"max_per_week": 1}}"#, "charter p: 1 of 1 message in 7 days: a/tell");
    check(
        r#"{"min_gap": {"gap": "4h"}}"#,
        "min_gap p: less than 4 hours after a/tell by email, so not before 2024-03-01T14:00:00Z",
    );
    check(
        r#"{"spacing": {"channel": "email", "after": ["email"], "gap": "local day"}}"#,
        "spacing p: on the same day as a/tell by email, so not before 2024-03-02T00:00:00Z",
    );
    check(r#"{"require_before": {"rule": {"did": {"event": "Bought"}}}}"#, "require_before p: `p`");
    check(r#"{"suppress_while": {"when": {"not": {"did": {"event": "Bought"}}}}}"#, "suppress_while p: `p`");
    check(
        r#"{"suppress_while": {"when": {"ticket": {"open": true}}, "resume": "24h"}}"#,
        "suppress_while p: silent until 24 hours after its rule was last true",
    );
    check(
        r#"{"channel_role": {"channel": "email", "roles": ["urgent"]}}"#,
        "channel_role p: policy `p` does not allow messages without a role on `email`",
    );
}
