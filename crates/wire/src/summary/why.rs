//! A refusal in a few words, to be read behind `Not sent:`. The check that refused has the numbers.
//!
//! Records of earlier releases have other details: they are told with fewer words, never wrong ones.

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};

use crate::explain;

/// Why a message is not sent, or not yet.
pub(super) fn why(reason: &Reason, checks: &[CheckRecord]) -> String {
    let check = refused(reason.name(), checks);
    let seen = check.map_or(reason.detail.as_str(), |check| check.detail.as_str());
    let words = match reason.code {
        ReasonCode::QuietHours => "quiet hours".to_owned(),
        ReasonCode::FrequencyCap => {
            let places = seen.split(": ").find(|part| part.contains(" of "));
            let policy = reason.detail.split('`').nth(1).map(|id| format!(" of policy {id}")).unwrap_or_default();
            places.map_or_else(|| named(reason), |places| format!("frequency cap{policy} reached ({places})"))
        }
        ReasonCode::MinGap => match seen.split_once(", ") {
            Some((distance, _)) => distance.to_owned(),
            None => "too soon after another message".to_owned(),
        },
        ReasonCode::Outranked => "displaced by a message with a higher priority".to_owned(),
        ReasonCode::Budget | ReasonCode::Rebuilding => reason.detail.clone(),
        ReasonCode::Merging => "the customer is being merged with another".to_owned(),
        ReasonCode::SuppressWhile => suppressed(reason, check),
        ReasonCode::Consent => format!("no consent to {}", quoted(seen)),
        ReasonCode::Unsubscribed if seen.starts_with('`') => format!("not subscribed to {}", quoted(seen)),
        // These name no topic: an opt-out from all topics, an entry of the suppression list, or a provider's response.
        ReasonCode::Unsubscribed if !seen.is_empty() => format!("the recipient opted out: {seen}"),
        ReasonCode::SuppressionList => format!("on the suppression list: {seen}"),
        ReasonCode::Erased => "the customer was erased".to_owned(),
        ReasonCode::MaxDefer => "the message was deferred for too long".to_owned(),
        ReasonCode::Guard => ruled("the message's guard is false", check),
        ReasonCode::Provider => format!("the provider rejected it: {seen}"),
        ReasonCode::ExitRule | ReasonCode::Completed => format!("the customer had left the journey: {seen}"),
        // Without its backticks, the expression that failed would read as part of the sentence.
        ReasonCode::Render if !seen.is_empty() => return seen.to_owned(),
        ReasonCode::KillSwitch
        | ReasonCode::Paused
        | ReasonCode::Unreachable
        | ReasonCode::ChannelRole
        | ReasonCode::SendTime
        | ReasonCode::Operator
            if !seen.is_empty() =>
        {
            seen.to_owned()
        }
        _ => named(reason),
    };
    words.replace('`', "")
}

/// Why a journey was not entered.
pub(super) fn why_not_entered(reason: &Reason, checks: &[CheckRecord]) -> String {
    let words = match reason.code {
        ReasonCode::EntryWhere | ReasonCode::ExitHolds => {
            let rule = checks.iter().rfind(|check| check.explain.is_some());
            let what = if reason.code == ReasonCode::EntryWhere { "" } else { "an exit rule already matches" };
            ruled(what, rule)
        }
        ReasonCode::ReentryNever => "a customer can enter it only once".to_owned(),
        ReasonCode::MinInterval => format!("too soon after the previous entry ({})", reason.detail),
        ReasonCode::Holdout => "the customer is in the hold-out group".to_owned(),
        ReasonCode::NotValid => "outside the journey's validity period".to_owned(),
        ReasonCode::MissingKey | ReasonCode::ExclusiveGroup | ReasonCode::CustomerTooLarge => reason.detail.clone(),
        _ => named(reason),
    };
    words.replace('`', "")
}

/// What a rule saw that made it what it is, behind what that means.
pub(super) fn ruled(what: &str, check: Option<&CheckRecord>) -> String {
    let rule = check.and_then(|check| check.explain.as_ref()).map(explain::to_pb);
    let because = rule.as_ref().and_then(|rule| explain::deciding(rule).first().map(|leaf| explain::words(leaf)));
    match (what, because) {
        ("", because) => because.unwrap_or_else(|| "its conditions are not met".to_owned()),
        (what, Some(because)) => format!("{what} ({because})"),
        (what, None) => what.to_owned(),
    }
}

/// The check of that name that refused.
fn refused<'c>(name: &str, checks: &'c [CheckRecord]) -> Option<&'c CheckRecord> {
    checks.iter().find(|check| !check.passed && check.name.split(' ').next() == Some(name))
}

/// `suppress_while`, its cool-down, and `require_before`.
fn suppressed(reason: &Reason, check: Option<&CheckRecord>) -> String {
    let policy = quoted(&reason.detail);
    let holds = check.is_none_or(|check| check.explain.as_ref().is_none_or(|rule| rule.value));
    match check.map(|check| check.detail.as_str()) {
        Some(detail) if !holds && !detail.is_empty() => {
            format!("policy {policy} suppresses messages during its cool-down ({detail})")
        }
        _ if !holds => format!("policy {policy} suppresses messages during its cool-down"),
        _ if reason.name() == "require_before" => ruled(&format!("policy {policy} has an unmet prerequisite"), check),
        _ => ruled(&format!("policy {policy} suppresses messages"), check),
    }
}

/// What stands between the first backticks, else the whole.
fn quoted(text: &str) -> &str {
    text.split('`').nth(1).unwrap_or(text)
}

/// The name in words, and the detail if there is one.
fn named(reason: &Reason) -> String {
    let name = reason.name();
    reason.to_string().replacen(name, &name.replace('_', " "), 1)
}
