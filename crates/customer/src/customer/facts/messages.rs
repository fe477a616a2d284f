//! The facts of messages. All that becomes of one counts for the time at which it went out.

use std::sync::Arc;

use baton_governance::Ledger;
use baton_journey::step::call::CALL;
use baton_model::decision::DecisionOutcome;
use baton_model::money::Money;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{MessageStatus, OutboundMessage, SendState};
use baton_model::time::saturating_add;
use baton_stats::{Amount, Fact, Figure, Horizon, Measure, Statistic, Subject};
use jiff::Timestamp;

use super::{Facts, Place};
use crate::state::State;
use crate::state::participant::{Participant, ParticipantKind};
use crate::{Assignment, Decision, Enrolments, Input, SectionSet};

/// What is true of the decision's messages now and was not, and the reverse. Calls are no messages.
pub(super) fn decided(facts: &mut Facts<'_>, decision: &Decision, before: &Ledger, after: &State) {
    if !decision.sections.contains(SectionSet::LEDGER) {
        return;
    }
    let recorded = decision
        .records
        .iter()
        .filter_map(|record| if let DecisionOutcome::Send { send, .. } = record.verdict { Some(send) } else { None });
    let reported = decision
        .history
        .iter()
        .filter_map(|row| if let Input::Report { send, .. } = row.input { Some(send) } else { None });
    let mut ids: Vec<_> = recorded.chain(reported).collect();
    ids.sort_unstable();
    ids.dedup();
    let mut charged = Vec::new();
    for send in ids.into_iter().filter_map(|id| after.ledger.get(id)).filter(|send| send.kind.channel.as_str() != CALL)
    {
        let known = before.get(send.id);
        let variants = variants(&send, &after.enrolments);
        let was = known.as_ref().map(|known| outcomes(known, before)).unwrap_or_default();
        let is = outcomes(&send, &after.ledger);
        let place = place(&send, &variants, &after.enrolments);
        for (at, measure) in was.iter().filter(|outcome| !is.contains(outcome)) {
            facts.add(place, Some(*at), measure.clone(), Amount::of(-1));
        }
        for (at, measure) in is.into_iter().filter(|outcome| !was.contains(outcome)) {
            facts.happened(place, at, measure, 0.0);
        }
        if let Some(at) =
            charged_at(&send, &after.ledger).filter(|_| known.as_ref().and_then(|it| charged_at(it, before)).is_none())
        {
            let cost = charge(facts, place, at, &send, parts(decision, &send), (before, &mut charged));
            for participant in after.enrolments.experiments.participants.iter().filter(|_| cost > Money::ZERO) {
                charge_participant(facts, participant, &send, at, cost);
            }
        }
        if let Some(reason) = held_by(&send).filter(|reason| known.as_ref().and_then(held_by) != Some(reason)) {
            facts.happened(place, decision.at, Measure::Held(reason.to_owned()), 0.0);
        }
    }
}

/// When a message began to cost money: a provider has accepted it, or may have.
fn charged_at(send: &OutboundMessage, ledger: &Ledger) -> Option<Timestamp> {
    send.counted_at().or_else(|| ledger.unknown().get(&send.id).copied())
}

/// Counts the cost of a message. That of its step counts only for the first send of a visit: none was charged before this decision, and
/// none is among those `charged` in it.
fn charge(
    facts: &mut Facts<'_>,
    place: Place<'_>,
    at: Timestamp,
    send: &OutboundMessage,
    parts: u32,
    (before, charged): (&Ledger, &mut Vec<OutboundMessage>),
) -> Money {
    let (price, mut step) = facts.library.costs(&send.kind);
    let sending = price.times(parts);
    if step > Money::ZERO {
        let is_sibling = |other: &OutboundMessage| {
            (other.enrolment, &other.kind.step, other.visit) == (send.enrolment, &send.kind.step, send.visit)
        };
        let mut earlier =
            before.sends().for_enrolment(send.enrolment).filter(|other| charged_at(other, before).is_some());
        if earlier.any(|other| is_sibling(&other)) || charged.iter().any(is_sibling) {
            step = Money::ZERO;
        }
        charged.push(send.clone());
    }
    for (measure, cost) in [(Measure::SendingCost, sending), (Measure::StepCost, step)] {
        if cost > Money::ZERO {
            facts.add(place, Some(at), measure, amount_of(cost));
        }
    }
    let cost = sending.plus(step);
    for assignment in place.variants.iter().filter(|_| cost > Money::ZERO) {
        let Some(stratum) = assignment.trial.as_ref().and_then(|trial| trial.stratum.as_ref()) else { continue };
        let variant = Some(assignment.variant.clone());
        let weighting = Some(Arc::clone(&stratum.weighting));
        facts.all.push(Fact {
            subject: Subject { scope: assignment.arm().scope(), version: stratum.version },
            at: stratum.until,
            figure: Figure { variant, weighting, ..Figure::of(Measure::Spent) },
            amount: amount_of(cost),
        });
    }
    cost
}

/// How many parts of a message its channel charges for.
fn parts(decision: &Decision, send: &OutboundMessage) -> u32 {
    let extra = decision.history.iter().find_map(|row| match &row.input {
        Input::Attempted { send: id, asked, .. } if *id == send.id => Some(asked.extra_parts),
        _ => None,
    });
    1 + extra.unwrap_or(0)
}

/// Counts a cost for a participant whose arm has a say in the message.
fn charge_participant(
    facts: &mut Facts<'_>,
    participant: &Participant,
    send: &OutboundMessage,
    at: Timestamp,
    cost: Money,
) {
    let journeys = &facts.library.current().journeys;
    let is_shared = || {
        journeys
            .get(&participant.journey)
            .zip(journeys.get(&send.kind.journey))
            .is_some_and(|(own, other)| own.shares_holdout_with(other))
    };
    let is_of_first_entry = participant.enrolment == Some(send.enrolment);
    let is_concerned =
        send.kind.journey == participant.journey || (participant.kind == ParticipantKind::Side && is_shared());
    if !is_concerned || send.decided_at < participant.since {
        return;
    }
    let is_in_window = at <= participant.until;
    let continues = participant.continues(facts.library, at);
    let amount = amount_of(cost).count;
    let mut count = |horizon, at, statistic, amount| {
        facts.all.extend(participant.facts(horizon, at, statistic, Amount::of(amount)));
    };
    if is_in_window || is_of_first_entry {
        count(Horizon::FirstWindow, at, Statistic::Cost, amount);
    }
    if !is_in_window && is_of_first_entry {
        count(Horizon::FirstWindow, at, Statistic::PendingCost, amount);
    }
    if continues {
        count(Horizon::Continuous, at, Statistic::Cost, amount);

        let observed_at = saturating_add(at, participant.until.duration_since(participant.since));
        count(Horizon::Continuous, at, Statistic::PendingCost, amount);
        count(Horizon::Continuous, observed_at, Statistic::PendingCost, -amount);
    }
}

fn amount_of(cost: Money) -> Amount {
    Amount::of(cost.0.try_into().unwrap_or(i64::MAX))
}

/// The pending messages of a customer who is erased are not sent, but an attempt that has begun may still arrive.
pub(super) fn erased(facts: &mut Facts<'_>, at: Timestamp, ledger: &Ledger, enrolments: &Enrolments) {
    for send in ledger.pending().filter(|send| send.kind.channel.as_str() != CALL) {
        let is_attempted = matches!(send.state, SendState::Attempting { .. });
        let end =
            if is_attempted { Measure::Unknown } else { Measure::NotSent(ReasonCode::Erased.as_str().to_owned()) };
        facts.happened(place(send, &variants(send, enrolments), enrolments), at, end, 0.0);
    }
}

/// All that is true of a message for good, with the instant for which it counts.
fn outcomes(send: &OutboundMessage, ledger: &Ledger) -> Vec<(Timestamp, Measure)> {
    let not_sent = |at, reason: &str| Some((at, Measure::NotSent(reason.to_owned())));
    let end = match &send.state {
        // The ledger names each unknown send but those that an earlier format has counted as sent.
        SendState::Accepted { at, .. } | SendState::Unknown { at, .. } => {
            Some((*at, Measure::Message(MessageStatus::Accepted)))
        }
        SendState::Failed { at, reason }
        | SendState::Dropped { at, reason }
        | SendState::Cancelled { at, reason }
        | SendState::RenderError { at, reason } => not_sent(*at, reason.name()),
        SendState::Expired { at } => not_sent(*at, ReasonCode::MaxDefer.as_str()),
        SendState::GuardFalse { at } => not_sent(*at, ReasonCode::Guard.as_str()),
        SendState::Deferred { .. }
        | SendState::Released { .. }
        | SendState::Attempting { .. }
        | SendState::Dead { .. } => None,
    };
    let end = ledger.unknown().get(&send.id).map(|at| (*at, Measure::Unknown)).or(end);
    let at = end.as_ref().map_or(send.decided_at, |(at, _)| *at);
    let reported = MessageStatus::REPORTED
        .into_iter()
        .filter(|status| send.reached_at(*status).is_some())
        .map(|status| (at, Measure::Message(status)));
    [(send.decided_at, Measure::Message(MessageStatus::Decided))].into_iter().chain(end).chain(reported).collect()
}

/// Counts each pending message by what it waits for, but those that wait alike in `others`.
pub(super) fn standing(
    facts: &mut Facts<'_>,
    (ledger, enrolments): (&Ledger, &Enrolments),
    others: Option<&Ledger>,
    count: i64,
) {
    // Both are in the order of their ids.
    let mut others = others.into_iter().flat_map(Ledger::pending).peekable();
    for send in ledger.pending() {
        while others.next_if(|other| other.id < send.id).is_some() {}
        if others.peek().is_some_and(|other| {
            other.id == send.id && other.kind.version == send.kind.version && stand(other) == stand(send)
        }) {
            continue;
        }
        let measure = match stand(send) {
            (true, _) => Measure::Dead,
            (false, Some(reason)) => Measure::HeldNow(reason.to_owned()),
            (false, None) => Measure::Underway,
        };
        facts.add(place(send, &variants(send, enrolments), enrolments), None, measure, Amount::of(count));
    }
}

/// Whether it is a dead letter, and what holds it.
fn stand(send: &OutboundMessage) -> (bool, Option<&str>) {
    (matches!(send.state, SendState::Dead { .. }), held_by(send))
}

fn held_by(send: &OutboundMessage) -> Option<&str> {
    send.state.reason().filter(|_| !send.is_final()).map(Reason::name)
}

pub(super) fn variants<'a>(send: &OutboundMessage, enrolments: &'a Enrolments) -> Vec<&'a Assignment> {
    enrolments
        .experiments
        .assignments
        .iter()
        .filter(|assignment| assignment.enrolment == send.enrolment && assignment.at <= send.decided_at)
        .collect()
}

pub(super) fn place<'p>(
    send: &'p OutboundMessage,
    variants: &'p [&'p Assignment],
    enrolments: &'p Enrolments,
) -> Place<'p> {
    let kind = &*send.kind;
    let segments = enrolments.analytics.segments_of(send.enrolment);
    Place {
        step: Some(&kind.step),
        variants,
        segments,
        channel: Some(&kind.channel),
        ..Place::of(&kind.journey, kind.version)
    }
}
