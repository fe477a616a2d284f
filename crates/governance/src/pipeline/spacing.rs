//! Row 6: no other message is pending, or was sent, within the distance that a policy lays down.

use baton_model::decision::CheckRecord;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::OutboundMessage;
use baton_model::text_id::JourneyId;
use jiff::Timestamp;

use super::{Refusal, Subject, named, passed, refused};
use crate::policy::{Policy, PolicyCheck, Spacing, applicable};

/// Refuses a message that would come too close to another. The row can pass at the end of the distance; while the other is
/// pending, only its own outcome can tell when that is.
pub(super) fn check(subject: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Option<Refusal> {
    let mut refusal = None;
    for policy in applicable(subject.world, subject.message) {
        for check in &policy.checks {
            let PolicyCheck::Spacing(spacing) = check else {
                continue;
            };
            if !spacing.concerns(subject.send) {
                continue;
            }
            let name = named(spacing.name(), &policy.id);
            // The reason does not say which one is pending: that may change while the message waits for the same reason.
            let (seen, detail, wake) = match nearest(subject, spacing) {
                Nearest::Clear => {
                    checks.push(passed(name, ""));
                    continue;
                }
                Nearest::Pending(other) => {
                    let seen = format!("{} {}, which is still being sent", spacing.gap.words(), told(other));
                    (seen, format!("`{}`: another message is pending", policy.id), None)
                }
                Nearest::Sent { other, until } => {
                    let seen = format!("{} {}, so not before {until}", spacing.gap.words(), told(&other));
                    (seen, format!("`{}`: {} after the previous message", policy.id, spacing.gap), Some(until))
                }
            };
            checks.push(refused(name, seen));
            let reason = Reason::for_check(ReasonCode::MinGap, spacing.name(), detail);
            Refusal::join(&mut refusal, Refusal { reason, action: spacing.action.into(), wake });
        }
    }
    refusal
}

/// The journeys whose messages are too close.
pub(super) fn blockers(subject: &Subject<'_>) -> Vec<JourneyId> {
    let blocker = |check: &PolicyCheck| match check {
        PolicyCheck::Spacing(spacing) if spacing.concerns(subject.send) => match nearest(subject, spacing) {
            Nearest::Clear => None,
            Nearest::Pending(other) => Some(other.kind.journey.clone()),
            Nearest::Sent { other, .. } => Some(other.kind.journey.clone()),
        },
        _ => None,
    };
    applicable(subject.world, subject.message).flat_map(|policy| &policy.checks).filter_map(blocker).collect()
}

/// Whether another message is too close for that policy.
pub(super) fn blocks(subject: &Subject<'_>, policy: &Policy) -> bool {
    policy.checks.iter().any(|check| {
        matches!(check, PolicyCheck::Spacing(spacing)
            if spacing.concerns(subject.send) && !matches!(nearest(subject, spacing), Nearest::Clear))
    })
}

/// What stands in the way.
enum Nearest<'s> {
    Clear,
    /// A send that holds a place.
    Pending(&'s OutboundMessage),
    /// One that was sent; its distance ends then.
    Sent {
        other: OutboundMessage,
        until: Timestamp,
    },
}

/// The other message, for people.
fn told(other: &OutboundMessage) -> String {
    format!("{}/{} by {}", other.kind.journey, other.kind.step, other.kind.channel)
}

fn nearest<'s>(subject: &Subject<'s>, spacing: &Spacing) -> Nearest<'s> {
    let Subject { send, ledger, world, .. } = subject;
    let zone = world.zone_of(subject.message);
    let joins =
        |other: &OutboundMessage| other.id != send.id && spacing.joins(send, other) && !ledger.is_resend(other.id);
    let mut pending = ledger.pending().filter(|other| other.has_cap_reservation());
    if let Some(other) = pending.find(|other| joins(other)) {
        return Nearest::Pending(other);
    }
    let counted = ledger.sends().counted_after(spacing.gap.reach(world.at));
    let sent = counted.into_iter().filter(|(_, other)| joins(other));
    let changed = world.profile.zone_changed_at;
    let ends = sent.map(|(counted, other)| (spacing.gap.ends(counted, world.at, zone, changed), other));
    match ends.max_by_key(|(end, _)| *end).filter(|(end, _)| world.at < *end) {
        Some((until, other)) => Nearest::Sent { other, until },
        None => Nearest::Clear,
    }
}
