//! Describes a refusal in a few words that follow `Not sent:`. The numbers come from the check that failed.
//!
//! A stored record can have details in another wording. It gets a shorter description, but never a wrong one.

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};

use crate::explain;

/// Why a message is not sent, or not yet.
pub(super) fn why_not_sent(reason: &Reason, checks: &[CheckRecord]) -> String {
    let check = failed_check(reason.name(), checks);
    let seen = check.map_or(reason.detail.as_str(), |check| check.detail.as_str());
    let words = match reason.code {
        ReasonCode::QuietHours => "quiet hours".to_owned(),
        ReasonCode::FrequencyCap => {
            let usage = seen.split(": ").find(|part| part.contains(" of "));
            let policy = reason.detail.split('`').nth(1).map_or_default(|id| format!(" of policy {id}"));
            usage.map_or_else(|| describe_reason(reason), |usage| format!("frequency cap{policy} reached ({usage})"))
        }
        ReasonCode::MinGap => match seen.split_once(", ") {
            Some((distance, _)) => distance.to_owned(),
            None => "too soon after another message".to_owned(),
        },
        ReasonCode::Outranked => "displaced by a message with a higher priority".to_owned(),
        ReasonCode::Budget
        | ReasonCode::NoCode
        | ReasonCode::LookAhead
        | ReasonCode::Rebuilding
        | ReasonCode::SharedAddress => reason.detail.clone(),
        ReasonCode::Merging => "the customer is being merged with another".to_owned(),
        ReasonCode::SuppressWhile => describe_suppression(reason, check),
        ReasonCode::Consent => format!("no consent to {}", quoted(seen)),
        ReasonCode::Unsubscribed if seen.starts_with('`') => format!("not subscribed to {}", quoted(seen)),
        // These name no topic: an opt-out from all topics, an entry of the suppression list, or a provider's response.
        ReasonCode::Unsubscribed if !seen.is_empty() => format!("the recipient opted out: {seen}"),
        ReasonCode::SuppressionList => format!("on the suppression list: {seen}"),
        ReasonCode::Erased => "the customer was erased".to_owned(),
        ReasonCode::MaxDefer => "the message was deferred for too long".to_owned(),
        ReasonCode::Guard => with_rule_reason("the condition for sending it was not met", check),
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
        _ => describe_reason(reason),
    };
    words.replace('`', "")
}

/// Why a journey was not entered.
pub(super) fn why_not_entered(reason: &Reason, checks: &[CheckRecord]) -> String {
    let words = match reason.code {
        ReasonCode::EntryWhere | ReasonCode::ExitHolds => {
            let rule = checks.iter().rfind(|check| check.explain.is_some());
            let what = if reason.code == ReasonCode::EntryWhere { "" } else { "an exit rule already matches" };
            with_rule_reason(what, rule)
        }
        ReasonCode::MailLoop => format!("it could answer an autoresponder ({})", reason.detail),
        ReasonCode::ReentryNever => "a customer can enter it only once".to_owned(),
        ReasonCode::MinInterval => format!("too soon after the previous entry ({})", reason.detail),
        ReasonCode::Holdout => "the customer is in the hold-out group".to_owned(),
        ReasonCode::NotValid => "outside the journey's validity period".to_owned(),
        ReasonCode::MissingKey | ReasonCode::TooOld | ReasonCode::ExclusiveGroup | ReasonCode::CustomerTooLarge => {
            reason.detail.clone()
        }
        _ => describe_reason(reason),
    };
    words.replace('`', "")
}

/// Appends to `what` the condition that decided the check's rule.
pub(super) fn with_rule_reason(what: &str, check: Option<&CheckRecord>) -> String {
    let rule = check.and_then(|check| check.explain.as_ref()).map(explain::to_pb);
    let because = rule.as_ref().and_then(|rule| explain::deciding(rule).first().map(|leaf| explain::words(leaf)));
    match (what, because) {
        ("", because) => because.unwrap_or_else(|| "its conditions are not met".to_owned()),
        (what, Some(because)) => format!("{what} ({because})"),
        (what, None) => what.to_owned(),
    }
}

/// Finds the failed check with this name.
fn failed_check<'c>(name: &str, checks: &'c [CheckRecord]) -> Option<&'c CheckRecord> {
    checks.iter().find(|check| !check.passed && check.name.split(' ').next() == Some(name))
}

/// Describes a refusal by `suppress_while`, its cool-down, or `require_before`.
fn describe_suppression(reason: &Reason, check: Option<&CheckRecord>) -> String {
    let policy = quoted(&reason.detail);
    let holds = check.is_none_or(|check| check.explain.as_ref().is_none_or(|rule| rule.value));
    match check.map(|check| check.detail.as_str()) {
        Some(detail) if !holds && !detail.is_empty() => {
            format!("policy {policy} suppresses messages during its cool-down ({detail})")
        }
        _ if !holds => format!("policy {policy} suppresses messages during its cool-down"),
        _ if reason.name() == "require_before" => {
            with_rule_reason(&format!("policy {policy} has an unmet prerequisite"), check)
        }
        _ => with_rule_reason(&format!("policy {policy} suppresses messages"), check),
    }
}

/// Returns the text between the first backticks, or else the whole string.
fn quoted(text: &str) -> &str {
    text.split('`').nth(1).unwrap_or(text)
}

/// Formats a reason's name as words, followed by its detail if it has one.
fn describe_reason(reason: &Reason) -> String {
    let name = reason.name();
    reason.to_string().replacen(name, &name.replace('_', " "), 1)
}
