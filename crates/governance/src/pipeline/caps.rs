//! Pipeline stage 9: every applicable frequency cap must have room for the candidate send (one message to one customer
//! on one channel).
//!
//! A cap counts the sends in the outbox (the delivery queue), and those that were accepted or ended with an unknown
//! outcome within its window.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::cap_usage::CapUsage;
use baton_model::decision::CheckRecord;
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::text_id::{JourneyId, PolicyId};
use jiff::Timestamp;

use super::arbitration::{self, ArbitrationResult};
use super::{SendCandidate, StageRefusal, passed, policy_check_name, refused};
use crate::context::PolicyContext;
use crate::ledger::SendLedger;
use crate::policy::{FrequencyCap, Policy, PolicyCheck, applicable_policies};

/// The maximum number of messages that the record of a full cap lists.
const LISTED_MESSAGES_MAX: usize = 10;

/// Whether the frequency caps allow a send.
pub(crate) enum CapVerdict {
    /// Every cap has room, once the lower-priority sends in `displaced` are taken out of the outbox.
    Reserved { displaced: Vec<SendId> },
    /// At least one cap has no room.
    Full(StageRefusal),
}

/// The sends that one cap counts against the candidate.
pub(super) struct CapTally<'s> {
    pub id: &'s PolicyId,
    pub cap: &'s FrequencyCap,
    /// The sends that are queued for delivery or being attempted.
    pub in_outbox: Vec<&'s OutboundMessage>,
    /// The sends that were or may have been accepted, each with the time at which it leaves the window.
    pub accepted: Vec<(OutboundMessage, Timestamp)>,
    /// The due times of the deferred higher-priority sends for which the cap's `look_ahead` reserves room.
    pub look_ahead_due: Vec<Timestamp>,
    /// The cap's scope and window in words, such as ` by email in March`.
    description: String,
}

impl CapTally<'_> {
    /// Returns by how many messages the candidate would exceed the limit, or 0 if it fits.
    pub fn shortfall(&self) -> usize {
        let limit = usize::try_from(self.cap.limit).unwrap_or(usize::MAX);
        (self.in_outbox.len() + self.accepted.len() + self.look_ahead_due.len() + 1).saturating_sub(limit)
    }

    /// Returns the earliest instant at which a full cap can have room without new input, if there is one.
    fn free_at(&self) -> Option<Timestamp> {
        let expires_at = self.accepted.iter().map(|(_, expires_at)| expires_at);
        let mut instants: Vec<_> = expires_at.chain(&self.look_ahead_due).copied().collect();
        instants.sort_unstable();
        self.shortfall().checked_sub(1).and_then(|last| instants.get(last).copied())
    }

    /// Describes the cap's usage for the decision record. For a full cap, it also lists the counted messages.
    fn detail(&self) -> String {
        let used = self.in_outbox.len() + self.accepted.len();
        let reserved = match self.look_ahead_due.len() {
            0 => String::new(),
            reserved => format!(", {reserved} reserved for higher-priority messages"),
        };
        let names = if self.shortfall() == 0 { String::new() } else { self.counted_names() };
        let noun = if self.cap.limit == 1 { " message" } else { " messages" };
        [&used.to_string(), " of ", &self.cap.limit.to_string(), noun, &self.description, &reserved, &names].concat()
    }

    /// Lists the counted messages as `: journey/step, …`.
    fn counted_names(&self) -> String {
        let all = self.in_outbox.iter().copied().chain(self.accepted.iter().map(|(send, _)| send));
        let names: Vec<_> = all
            .clone()
            .take(LISTED_MESSAGES_MAX)
            .map(|send| format!("{}/{}", send.kind.journey, send.kind.step))
            .collect();
        match all.count().saturating_sub(LISTED_MESSAGES_MAX) {
            _ if names.is_empty() => String::new(),
            0 => format!(": {}", names.join(", ")),
            more => format!(": {} and {more} more", names.join(", ")),
        }
    }
}

/// Checks every cap, and looks for lower-priority sends to displace where one is full. No send is displaced unless all
/// caps then have room.
pub(crate) fn reserve(candidate: &SendCandidate<'_>, checks: &mut Vec<CheckRecord>) -> CapVerdict {
    let SendCandidate { send, ledger, .. } = candidate;
    if send.kind.category != Category::Marketing || ledger.is_exempt(send) {
        return CapVerdict::Reserved { displaced: Vec::new() };
    }
    let tallies = tally_caps(candidate);
    for tally in &tallies {
        let name = policy_check_name(tally.cap.name(), tally.id);
        let check = if tally.shortfall() == 0 { passed(name, tally.detail()) } else { refused(name, tally.detail()) };
        checks.push(check);
    }
    match arbitration::arbitrate(candidate, &tallies, checks) {
        ArbitrationResult::Won { displaced } => CapVerdict::Reserved { displaced },
        ArbitrationResult::Lost => CapVerdict::Full(combined_refusal(candidate, &tallies)),
    }
}

/// Returns the usage of each cap that currently counts any of the customer's messages, by simulating one more marketing
/// message for each step and channel in the ledger.
pub fn cap_uses(ledger: &SendLedger, context: &PolicyContext<'_>) -> Vec<CapUsage> {
    let mut kinds = Vec::new();
    let mut uses = BTreeSet::new();
    for existing in ledger.sends().iter().filter(|send| send.kind.category == Category::Marketing) {
        let Some(message) = context.message(&existing).filter(|_| !kinds.contains(&existing.kind)) else { continue };
        kinds.push(Arc::clone(&existing.kind));
        // A placeholder id, because a send does not count against itself.
        let send = OutboundMessage { id: SendId(0), ..existing };
        for CapTally { id, cap, in_outbox, accepted, description, .. } in
            tally_caps(&SendCandidate { send: &send, message: &message, ledger, context })
        {
            let used = u32::try_from(in_outbox.len() + accepted.len()).unwrap_or(u32::MAX);
            uses.insert(CapUsage { policy: id.clone(), scope: description.trim().to_owned(), used, limit: cap.limit });
        }
    }
    uses.into_iter().filter(|cap| cap.used > 0).collect()
}

/// Returns the journeys whose messages fill the full caps, including those for which `look_ahead` reserves room.
pub(super) fn blockers(candidate: &SendCandidate<'_>) -> Vec<JourneyId> {
    let mut journeys = Vec::new();
    for CapTally { cap, in_outbox, accepted, look_ahead_due, .. } in
        tally_caps(candidate).iter().filter(|it| it.shortfall() > 0)
    {
        let is_reserved_ahead = |other: &&OutboundMessage| {
            !look_ahead_due.is_empty()
                && other.kind.priority > candidate.send.kind.priority
                && cap.counts_against(candidate.send, other)
        };
        let others = in_outbox.iter().copied().chain(accepted.iter().map(|(send, _)| send));
        journeys.extend(
            others.chain(candidate.ledger.pending().filter(is_reserved_ahead)).map(|send| send.kind.journey.clone()),
        );
    }
    journeys
}

/// Returns whether a cap of `policy` has no room for the candidate.
pub(super) fn blocks<'s>(candidate: &SendCandidate<'s>, policy: &'s Policy) -> bool {
    policy.checks.iter().any(|check| {
        matches!(check, PolicyCheck::FrequencyCap(cap)
            if cap.scope.applies_to(candidate.send) && tally_cap(candidate, &policy.id, cap).shortfall() > 0)
    })
}

/// Tallies each cap that applies to the candidate.
fn tally_caps<'s>(candidate: &SendCandidate<'s>) -> Vec<CapTally<'s>> {
    applicable_policies(candidate.context, candidate.message)
        .flat_map(|policy| policy.checks.iter().map(move |check| (&policy.id, check)))
        .filter_map(|(id, check)| match check {
            PolicyCheck::FrequencyCap(cap) if cap.scope.applies_to(candidate.send) => {
                Some(tally_cap(candidate, id, cap))
            }
            _ => None,
        })
        .collect()
}

fn tally_cap<'s>(candidate: &SendCandidate<'s>, id: &'s PolicyId, cap: &'s FrequencyCap) -> CapTally<'s> {
    let SendCandidate { send, ledger, context, .. } = *candidate;
    let zone = context.zone_for(candidate.message);
    let counts_against =
        move |other: &OutboundMessage| cap.counts_against(send, other) && ledger.counts_for_caps(other);
    let pending = || ledger.pending().filter(move |other| counts_against(other));
    let zone_changed_at = context.profile.zone_changed_at;
    let counted = ledger.sends().counted_after(cap.window.lookback_start(context.at)).into_iter();
    let accepted = counted
        .filter(|(_, other)| counts_against(other))
        .map(|(counted, other)| (other, cap.window.counts_until(counted, context.at, zone, zone_changed_at)));
    let horizon = cap.look_ahead.map(|span| span.after(context.at, zone));
    let due = |other: &OutboundMessage| match other.state {
        SendState::Deferred { wake: Some(wake), .. } if other.kind.priority > send.kind.priority => Some(wake),
        _ => None,
    };
    CapTally {
        id,
        cap,
        in_outbox: pending().filter(|other| other.has_cap_reservation()).collect(),
        accepted: accepted.filter(|(_, expires_at)| context.at < *expires_at).collect(),
        look_ahead_due: pending()
            .filter_map(due)
            .filter(|wake| horizon.is_some_and(|horizon| *wake <= horizon))
            .collect(),
        description: [&cap.scope.describe(send), " ", &cap.window.describe(context.at, zone)].concat(),
    }
}

/// Combines the refusals of all full caps.
fn combined_refusal(candidate: &SendCandidate<'_>, tallies: &[CapTally<'_>]) -> StageRefusal {
    let mut refusal = None;
    for tally in tallies.iter().filter(|tally| tally.shortfall() > 0) {
        let only_look_ahead = tally.shortfall() <= tally.look_ahead_due.len();
        let detail = format!("`{}`: {} in {}", tally.id, tally.cap.limit, tally.cap.window);
        let reason = if only_look_ahead {
            Reason::new(ReasonCode::Outranked, detail)
        } else {
            Reason::for_check(ReasonCode::FrequencyCap, tally.cap.name(), detail)
        };
        let additional = StageRefusal { reason, action: candidate.message.on_capped, wake: tally.free_at() };
        StageRefusal::accumulate(&mut refusal, additional);
    }
    let unnamed = || StageRefusal {
        reason: Reason::new(ReasonCode::FrequencyCap, ""),
        action: candidate.message.on_capped,
        wake: None,
    };
    refusal.unwrap_or_else(unnamed)
}
