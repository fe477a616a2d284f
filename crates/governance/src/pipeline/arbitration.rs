//! Pipeline stage 10: when a frequency cap is full, the candidate message can displace lower-priority messages that are
//! queued for delivery but not yet attempted.

use baton_model::decision::CheckRecord;
use baton_model::ids::SendId;
use baton_model::send::{Category, OutboundMessage};

use super::caps::CapTally;
use super::{SendCandidate, passed, refused};
use crate::lifecycle::attempts;

const NAME: &str = "arbitration";

/// Whether the candidate gets room under all caps.
pub(super) enum ArbitrationResult {
    /// Every cap has room once the `displaced` sends are taken out of the delivery queue.
    Won { displaced: Vec<SendId> },
    /// Too few sends can be displaced.
    Lost,
}

/// Chooses the sends to displace: lowest priority first, then newest first, and no more than needed. `tallies` has the
/// current count of each applicable cap.
pub(super) fn arbitrate(
    candidate: &SendCandidate<'_>,
    tallies: &[CapTally<'_>],
    checks: &mut Vec<CheckRecord>,
) -> ArbitrationResult {
    if tallies.iter().all(|tally| tally.shortfall() == 0) {
        checks.push(passed(NAME, ""));
        return ArbitrationResult::Won { displaced: Vec::new() };
    }
    let mut displaced: Vec<&OutboundMessage> = Vec::new();
    for tally in tallies {
        let mut displaceable: Vec<_> =
            tally.in_outbox.iter().copied().filter(|other| can_displace(candidate, other)).collect();
        displaceable.sort_unstable_by_key(|other| (other.kind.priority, std::cmp::Reverse(other.decided_at), other.id));
        for other in displaceable {
            if has_room_without(tally, &displaced) {
                break;
            }
            if displaced.iter().all(|chosen| chosen.id != other.id) {
                displaced.push(other);
            }
        }
        if !has_room_without(tally, &displaced) {
            checks.push(refused(NAME, "no lower-priority message is waiting to be sent"));
            return ArbitrationResult::Lost;
        }
    }
    spare_unneeded(&mut displaced, tallies);
    let names: Vec<_> =
        displaced.iter().map(|other| format!("{} (priority {})", other.id, other.kind.priority)).collect();
    checks.push(passed(NAME, format!("displaces {}", names.join(", "))));
    ArbitrationResult::Won { displaced: displaced.iter().map(|other| other.id).collect() }
}

/// Returns whether the candidate may displace `other`. Only marketing messages can be displaced, because caps never
/// block the other categories.
fn can_displace(candidate: &SendCandidate<'_>, other: &OutboundMessage) -> bool {
    let competes = other.kind.category == Category::Marketing && other.kind.priority < candidate.send.kind.priority;
    competes && attempts::current(other).is_none() && !candidate.ledger.is_overdue(other.id)
}

/// Returns whether the cap has room for the candidate once `displaced` no longer count.
fn has_room_without(tally: &CapTally<'_>, displaced: &[&OutboundMessage]) -> bool {
    let freed = tally.in_outbox.iter().filter(|holder| displaced.iter().any(|other| other.id == holder.id)).count();
    freed >= tally.shortfall()
}

/// Removes sends from `displaced` that a choice for another cap has made unnecessary. It goes backwards, so that the
/// first chosen, which have the lowest priority, are spared last.
fn spare_unneeded(displaced: &mut Vec<&OutboundMessage>, tallies: &[CapTally<'_>]) {
    let mut index = displaced.len();
    while index > 0 {
        index -= 1;
        let spared = displaced.remove(index);
        if !tallies.iter().all(|tally| has_room_without(tally, displaced)) {
            displaced.insert(index, spared);
        }
    }
}
