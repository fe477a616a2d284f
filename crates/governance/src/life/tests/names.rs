//! Each refusal has the name that its policy has for it, and says what it saw: how many, of how many, in which time.

use baton_model::decision::{DecisionOutcome, SendStatusChange};

use crate::life::decide;
use crate::testing::{Stage, intent};

/// What the policy `p` says to a second letter, an hour after the first.
#[track_caller]
fn check(policy: &str, expected: &str) {
    let mut stage = Stage::default();
    for line in
        ["message a", "2024-03-01T10:00Z ask a", "2024-03-01T10:00Z permit a", "2024-03-01T10:00Z settle a accepted"]
    {
        stage.play(line);
    }
    stage.play(&format!(r#"policy {{"id": "p", "applies_to": "all", "checks": [{policy}]}}"#));
    stage.play("2024-03-01T10:30Z ticket open");
    stage.play("2024-03-01T11:00Z ticket resolved");
    let decided = stage.with_world(|ledger, world, budget| decide(&[intent("a#2")], ledger, world, budget).decided);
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
fn a_refusal_is_named_after_its_policy_and_has_its_facts() {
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
