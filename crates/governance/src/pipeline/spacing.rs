//! Pipeline stage 6: enforces the minimum time between messages that `min_gap` and `spacing` checks require.

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::OutboundMessage;
use baton_model::text_id::JourneyId;
use jiff::Timestamp;

use super::{SendCandidate, StageRefusal, passed, policy_check_name, refused};
use crate::policy::{Policy, PolicyCheck, Spacing, applicable_policies};

/// Refuses a message that would follow another too closely, until the gap ends. While the other message is still being
/// delivered, its gap has not started, so there is no wake time.
pub(super) fn check(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> Option<StageRefusal> {
    let mut refusal = None;
    for policy in applicable_policies(candidate.context, candidate.message) {
        for check in &policy.checks {
            let PolicyCheck::Spacing(spacing) = check else {
                continue;
            };
            if !spacing.applies_to(candidate.send) {
                continue;
            }
            let name = policy_check_name(spacing.name(), &policy.id);
            // The reason omits which message is pending. That can change, and a changed reason would be recorded as a
            // new decision.
            let (check_detail, detail, wake) = match gap_status(candidate, spacing) {
                GapStatus::Clear => {
                    checks.push(passed(name, ""));
                    continue;
                }
                GapStatus::Pending(other) => {
                    let check_detail =
                        format!("{} {}, which is still being sent", spacing.gap.describe(), describe(other));
                    (check_detail, format!("`{}`: another message is pending", policy.id), None)
                }
                GapStatus::Sent { other, until } => {
                    let check_detail =
                        format!("{} {}, so not before {until}", spacing.gap.describe(), describe(&other));
                    (check_detail, format!("`{}`: {} after the previous message", policy.id, spacing.gap), Some(until))
                }
            };
            checks.push(refused(name, check_detail));
            let reason = Reason::for_check(ReasonCode::MinGap, spacing.name(), detail);
            StageRefusal::accumulate(&mut refusal, StageRefusal { reason, action: spacing.action.into(), wake });
        }
    }
    refusal
}

/// Returns the journeys whose messages are too close to the candidate.
pub(super) fn blockers(candidate: &SendCandidate<'_>) -> Vec<JourneyId> {
    let blocker = |check: &PolicyCheck| match check {
        PolicyCheck::Spacing(spacing) if spacing.applies_to(candidate.send) => match gap_status(candidate, spacing) {
            GapStatus::Clear => None,
            GapStatus::Pending(other) => Some(other.kind.journey.clone()),
            GapStatus::Sent { other, .. } => Some(other.kind.journey.clone()),
        },
        _ => None,
    };
    applicable_policies(candidate.context, candidate.message)
        .flat_map(|policy| &policy.checks)
        .filter_map(blocker)
        .collect()
}

/// Returns whether a gap of `policy` blocks the candidate.
pub(super) fn blocks(candidate: &SendCandidate<'_>, policy: &Policy) -> bool {
    policy.checks.iter().any(|check| {
        matches!(check, PolicyCheck::Spacing(spacing)
            if spacing.applies_to(candidate.send) && !matches!(gap_status(candidate, spacing), GapStatus::Clear))
    })
}

/// Whether another message blocks the candidate under one gap.
enum GapStatus<'s> {
    Clear,
    /// This message is queued for delivery or being attempted.
    Pending(&'s OutboundMessage),
    /// `other` was sent, and the gap after it lasts until `until`.
    Sent {
        other: OutboundMessage,
        until: Timestamp,
    },
}

/// Names a message for the decision record.
fn describe(other: &OutboundMessage) -> String {
    format!("{}/{} by {}", other.kind.journey, other.kind.step, other.kind.channel)
}

fn gap_status<'s>(candidate: &SendCandidate<'s>, spacing: &Spacing) -> GapStatus<'s> {
    let SendCandidate { send, ledger, context, .. } = candidate;
    let zone = context.zone_for(candidate.message);
    let counts_against = |other: &OutboundMessage| {
        other.id != send.id && spacing.counts_against(send, other) && !ledger.is_resend(other.id)
    };
    let mut pending = ledger.pending().filter(|other| other.has_cap_reservation());
    if let Some(other) = pending.find(|other| counts_against(other)) {
        return GapStatus::Pending(other);
    }
    let counted = ledger.sends().counted_after(spacing.gap.lookback_start(context.at));
    let sent = counted.into_iter().filter(|(_, other)| counts_against(other));
    let zone_changed_at = context.profile.zone_changed_at;
    let ends = sent.map(|(counted, other)| (spacing.gap.ends_at(counted, context.at, zone, zone_changed_at), other));
    match ends.max_by_key(|(end, _)| *end).filter(|(end, _)| context.at < *end) {
        Some((until, other)) => GapStatus::Sent { other, until },
        None => GapStatus::Clear,
    }
}
