//! Tests the error messages for invalid policy documents. Each case has a policy's checks as JSON, and a substring of
//! each expected error.

use crate::testing::policy_errors;

#[test]
fn errors_in_a_policy_state_what_was_expected() {
    let check = |checks: &str, expected: &[&str]| {
        let errors = policy_errors(&format!(r#"{{"id": "p", "checks": {checks}}}"#));
        assert_eq!(errors.len(), expected.len(), "{checks}: {errors:?}");
        for (error, expected) in errors.iter().zip(expected) {
            assert!(error.contains(expected), "{checks}: {error}\nexpected: {expected}");
        }
    };
    check(r#"[{"frequency_cap": {"scope": "global", "limit": 3, "window": "rolling 7d"}}]"#, &[]);
    check(r#"[{"frequency_cap": {"scope": {"topic": "offers"}, "limit": 3, "window": "calendar day"}}]"#, &[]);
    check("[]", &["checks: must contain at least one check"]);
    check(
        r#"[{"frequency_cap": {"scope": "journey", "limit": 3, "window": "rolling 7d"}}]"#,
        &["invalid scope: expected `global`, `channel`, `category`, `topic`, `{channel: <id>}` or `{topic: <id>}`"],
    );
    check(
        r#"[{"frequency_cap": {"scope": {"channel": "fax"}, "limit": 3, "window": "rolling 7d"}}]"#,
        &["checks[0].frequency_cap.scope: unknown channel `fax`: publish it in the same set"],
    );
    check(
        r#"[{"frequency_cap": {"scope": "global", "limit": 3, "window": "weekly"}}]"#,
        &["invalid window `weekly`: expected `rolling` and a positive duration"],
    );
    check(
        r#"[{"frequency_cap": {"scope": "global", "limit": 3, "window": "rolling 1d", "count": ["transactional"]}}]"#,
        &["checks[0].frequency_cap.count: must be `[service]` or be omitted: marketing messages always count"],
    );
    check(r#"[{"min_gap": {"gap": "soon"}}]"#, &["invalid gap `soon`: expected a positive duration"]);
    check(r#"[{"min_gap": {"gap": "0h"}}]"#, &["invalid gap `0h`"]);
    check(
        r#"[{"spacing": {"channel": "fax", "after": ["email", "telex"], "gap": "1h"}}]"#,
        &["checks[0].spacing: unknown channel `telex`", "checks[0].spacing: unknown channel `fax`"],
    );
    check(
        r#"[{"quiet_hours": {"from": "9pm", "to": "08:00"}}]"#,
        &["invalid time of day `9pm`: expected \"00:00\" to \"23:59\", in quotes"],
    );
    check(
        r#"[{"quiet_hours": {"from": "21:00", "to": "08:00", "days": [], "countries": ["Germany"]}}]"#,
        &["checks[0].quiet_hours.days: must not be empty", "unknown country `Germany`: expected a two-letter ISO"],
    );
    check(
        r#"[{"quiet_hours": {"from": "21:00", "to": "08:00", "exempt": {"journeys": ["x"], "topics": ["y"]}}}]"#,
        &["checks[0].quiet_hours.exempt.topics: unknown topic `y`", "unknown journey `x`"],
    );
    check(
        r#"[{"suppress_while": {"when": {"all": [{"segment": "nobody"}]}, "resume": "-1h"}}]"#,
        &["checks[0].suppress_while.resume: must be a positive duration", "checks[0].suppress_while.when.all[0]"],
    );
    check(
        r#"[{"suppress_while": {"when": {"ticket": {"open": true}}, "resume": "1h"}}, {"suppress_while": {"when": {"ticket": {"open": true}}, "resume": "2h"}}]"#,
        &["checks: only one `suppress_while` can have `resume`: move the others to separate policies"],
    );
    check(
        r#"[{"charter": {"banned_terms": [""]}}, {"channel_role": {"channel": "fax", "roles": []}}]"#,
        &[
            "checks[0].charter.banned_terms: an empty term would match",
            "checks[1].channel_role.channel: unknown channel `fax`",
            "checks[1].channel_role.roles: must list at least one role",
        ],
    );
    check(r#"[{"quiet_hour": {}}]"#, &["unknown variant `quiet_hour`"]);
    check(r#"[{"quiet_hours": {"from": "21:00", "to": "08:00", "till": "x"}}]"#, &["unknown field `till`"]);
}
