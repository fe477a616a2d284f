//! Row 9: every cap that concerns the message has room for it. What is counted: messages that hold a place in the outbox,
//! and those accepted (or unknown) within the window.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_model::cap_usage::CapUsage;
use baton_model::decision::CheckRecord;
use baton_model::ids::SendId;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{Category, OutboundMessage, SendState};
use baton_model::text_id::{JourneyId, PolicyId};
use jiff::Timestamp;

use super::arbitration::{self, Contest};
use super::{Refusal, Subject, named, passed, refused};
use crate::ledger::Ledger;
use crate::policy::{FrequencyCap, Policy, PolicyCheck, applicable};
use crate::world::World;

/// The most messages that a record names as those that have the places of a cap.
const NAMED_MAX: usize = 10;

/// What the caps say.
pub(crate) enum Place {
    /// There is one, if these lower ones give up theirs.
    Reserved { displaced: Vec<SendId> },
    /// There is none.
    Full(Refusal),
}

/// One cap as it stands for the message at hand.
pub(super) struct Standing<'s> {
    pub id: &'s PolicyId,
    pub cap: &'s FrequencyCap,
    /// The sends that hold a place.
    pub holders: Vec<&'s OutboundMessage>,
    /// Those that were accepted, and when their places become free again.
    pub accepted: Vec<(OutboundMessage, Timestamp)>,
    /// When the deferred sends of higher priority are due for which places are kept.
    pub kept: Vec<Timestamp>,
    /// Which messages in which time, such as ` by email in March`.
    of_what: String,
}

impl Standing<'_> {
    /// How many places are too few.
    pub fn missing(&self) -> usize {
        let limit = usize::try_from(self.cap.limit).unwrap_or(usize::MAX);
        (self.holders.len() + self.accepted.len() + self.kept.len() + 1).saturating_sub(limit)
    }

    /// The earliest instant at which enough places can be free without new input.
    fn free_at(&self) -> Option<Timestamp> {
        let leaves = self.accepted.iter().map(|(_, leaves)| leaves);
        let mut instants: Vec<_> = leaves.chain(&self.kept).copied().collect();
        instants.sort_unstable();
        self.missing().checked_sub(1).and_then(|last| instants.get(last).copied())
    }

    /// What the check says; of a full cap also who has its places.
    fn detail(&self) -> String {
        let used = self.holders.len() + self.accepted.len();
        let kept = match self.kept.len() {
            0 => String::new(),
            kept => format!(", {kept} reserved for higher-priority messages"),
        };
        let taken = if self.missing() == 0 { String::new() } else { self.taken_by() };
        let noun = if self.cap.limit == 1 { " message" } else { " messages" };
        [&used.to_string(), " of ", &self.cap.limit.to_string(), noun, &self.of_what, &kept, &taken].concat()
    }

    /// The messages that have the places.
    fn taken_by(&self) -> String {
        let all = self.holders.iter().copied().chain(self.accepted.iter().map(|(send, _)| send));
        let names: Vec<_> =
            all.clone().take(NAMED_MAX).map(|send| format!("{}/{}", send.kind.journey, send.kind.step)).collect();
        match all.count().saturating_sub(NAMED_MAX) {
            _ if names.is_empty() => String::new(),
            0 => format!(": {}", names.join(", ")),
            more => format!(": {} and {more} more", names.join(", ")),
        }
    }
}

/// Rows 9 and 10: looks for a place under every cap, and where one is full, for messages of lower priority that have to
/// yield. Either all caps have a place or none is taken.
pub(crate) fn reserve(subject: &Subject<'_>, checks: &mut Vec<CheckRecord>) -> Place {
    let Subject { send, ledger, .. } = subject;
    if send.kind.category != Category::Marketing || ledger.is_exempt(send) {
        return Place::Reserved { displaced: Vec::new() };
    }
    let standings = standings(subject);
    for standing in &standings {
        let name = named(standing.cap.name(), standing.id);
        let check =
            if standing.missing() == 0 { passed(name, standing.detail()) } else { refused(name, standing.detail()) };
        checks.push(check);
    }
    match arbitration::contest(subject, &standings, checks) {
        Contest::Won { displaced } => Place::Reserved { displaced },
        Contest::Lost => Place::Full(refusal(subject, &standings)),
    }
}

/// The caps under which a customer's messages take places now: what one more message of each of their kinds would meet.
pub fn cap_uses(ledger: &Ledger, world: &World<'_>) -> Vec<CapUsage> {
    let mut kinds = Vec::new();
    let mut uses = BTreeSet::new();
    for known in ledger.sends().iter().filter(|send| send.kind.category == Category::Marketing) {
        let Some(message) = world.message(&known).filter(|_| !kinds.contains(&known.kind)) else { continue };
        kinds.push(Arc::clone(&known.kind));
        let send = OutboundMessage { id: SendId(0), ..known };
        for Standing { id, cap, holders, accepted, of_what, .. } in
            standings(&Subject { send: &send, message: &message, ledger, world })
        {
            let used = u32::try_from(holders.len() + accepted.len()).unwrap_or(u32::MAX);
            uses.insert(CapUsage { policy: id.clone(), scope: of_what.trim().to_owned(), used, limit: cap.limit });
        }
    }
    uses.into_iter().filter(|cap| cap.used > 0).collect()
}

/// The journeys whose messages have the places of the caps that are full, or have places kept for them.
pub(super) fn blockers(subject: &Subject<'_>) -> Vec<JourneyId> {
    let mut journeys = Vec::new();
    for Standing { cap, holders, accepted, kept, .. } in standings(subject).iter().filter(|it| it.missing() > 0) {
        let is_kept = |other: &&OutboundMessage| {
            !kept.is_empty() && other.kind.priority > subject.send.kind.priority && cap.joins(subject.send, other)
        };
        let others = holders.iter().copied().chain(accepted.iter().map(|(send, _)| send));
        journeys.extend(others.chain(subject.ledger.pending().filter(is_kept)).map(|send| send.kind.journey.clone()));
    }
    journeys
}

/// Whether a cap of that policy is full.
pub(super) fn blocks<'s>(subject: &Subject<'s>, policy: &'s Policy) -> bool {
    policy.checks.iter().any(|check| {
        matches!(check, PolicyCheck::FrequencyCap(cap)
            if cap.scope.concerns(subject.send) && standing(subject, &policy.id, cap).missing() > 0)
    })
}

/// Counts each cap that concerns the message.
fn standings<'s>(subject: &Subject<'s>) -> Vec<Standing<'s>> {
    applicable(subject.world, subject.message)
        .flat_map(|policy| policy.checks.iter().map(move |check| (&policy.id, check)))
        .filter_map(|(id, check)| match check {
            PolicyCheck::FrequencyCap(cap) if cap.scope.concerns(subject.send) => Some(standing(subject, id, cap)),
            _ => None,
        })
        .collect()
}

/// Counts one cap.
fn standing<'s>(subject: &Subject<'s>, id: &'s PolicyId, cap: &'s FrequencyCap) -> Standing<'s> {
    let Subject { send, ledger, world, .. } = *subject;
    let zone = world.zone_of(subject.message);
    let joins = move |other: &OutboundMessage| cap.joins(send, other) && ledger.counts_for_caps(other);
    let pending = || ledger.pending().filter(move |other| joins(other));
    let changed = world.profile.zone_changed_at;
    let counted = ledger.sends().counted_after(cap.window.reach(world.at)).into_iter();
    let accepted = counted
        .filter(|(_, other)| joins(other))
        .map(|(counted, other)| (other, cap.window.leaves(counted, world.at, zone, changed)));
    let soon = cap.look_ahead.map(|span| span.after(world.at, zone));
    let due = |other: &OutboundMessage| match other.state {
        SendState::Deferred { wake: Some(wake), .. } if other.kind.priority > send.kind.priority => Some(wake),
        _ => None,
    };
    Standing {
        id,
        cap,
        holders: pending().filter(|other| other.has_cap_reservation()).collect(),
        accepted: accepted.filter(|(_, leaves)| world.at < *leaves).collect(),
        kept: pending().filter_map(due).filter(|wake| soon.is_some_and(|soon| *wake <= soon)).collect(),
        of_what: [&cap.scope.words(send), " ", &cap.window.words(world.at, zone)].concat(),
    }
}

/// The "no" of all full caps together.
fn refusal(subject: &Subject<'_>, standings: &[Standing<'_>]) -> Refusal {
    let mut refusal = None;
    for standing in standings.iter().filter(|standing| standing.missing() > 0) {
        let only_kept = standing.missing() <= standing.kept.len();
        let detail = format!("`{}`: {} in {}", standing.id, standing.cap.limit, standing.cap.window);
        let reason = if only_kept {
            Reason::new(ReasonCode::Outranked, detail)
        } else {
            Reason::for_check(ReasonCode::FrequencyCap, standing.cap.name(), detail)
        };
        let further = Refusal { reason, action: subject.message.on_capped, wake: standing.free_at() };
        Refusal::join(&mut refusal, further);
    }
    let unnamed =
        || Refusal { reason: Reason::new(ReasonCode::FrequencyCap, ""), action: subject.message.on_capped, wake: None };
    refusal.unwrap_or_else(unnamed)
}
