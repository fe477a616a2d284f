//! Derives the statistics of messages. Later reports, such as opens, are counted under the time at which the message
//! was sent.

use std::sync::Arc;

use baton_governance::SendLedger;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::address::AddressHash;
use baton_model::decision::DecisionOutcome;
use baton_model::money::Money;
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::{MessageStatus, OutboundMessage, SendState};
use baton_model::suppression::SuppressionCause;
use baton_model::taxonomy::ChannelKind;
use baton_model::time::saturating_add;
use baton_stats::{
    CounterDelta, CounterKey, CounterKind, CounterValue, MailboxProvider, ObservationHorizon, ParticipantStat,
    StatsSubject,
};
use jiff::Timestamp;

use super::{FactCollector, FactDimensions};
use crate::state::CustomerState;
use crate::state::participant::{Participant, ParticipantKind, ParticipantOwner};
use crate::{Decision, EnrolmentVariant, Enrolments, HistoryInput, SectionSet};

/// Adds the outcomes that the decision's messages have gained, and subtracts those that they have lost. The sends of
/// `call` steps are skipped.
pub(super) fn count_changes(
    facts: &mut FactCollector<'_>,
    decision: &Decision,
    before: &SendLedger,
    after: &CustomerState,
) {
    if !decision.sections.contains(SectionSet::LEDGER) {
        return;
    }
    let recorded = decision
        .records
        .iter()
        .filter_map(|record| if let DecisionOutcome::Send { send, .. } = record.verdict { Some(send) } else { None });
    let reported = decision.history.iter().filter_map(|row| match row.input {
        HistoryInput::Report { send, .. }
        | HistoryInput::SuspectedBounce { send, .. }
        | HistoryInput::MachineReport { send, .. }
        | HistoryInput::ChannelLeft { send, .. } => Some(send),
        _ => None,
    });
    let retried = recorded.clone().filter_map(|send| after.ledger.replaced_by_retry(send));
    let mut ids: Vec<_> = recorded.chain(retried).chain(reported).collect();
    ids.sort_unstable();
    ids.dedup();
    let mut charged = Vec::new();
    for send in
        ids.into_iter().filter_map(|id| after.ledger.get(id)).filter(|send| send.kind.channel.as_str() != CALL_CHANNEL)
    {
        let previous = before.get(send.id);
        let variants = variants(&send, &after.enrolments);
        let old_outcomes = previous.as_ref().map_or_default(|previous| outcomes(previous, before));
        let new_outcomes = outcomes(&send, &after.ledger);
        let dimensions = send_dimensions(&send, &variants, &after.enrolments);
        let mailbox = send.is_final().then(|| mailbox_provider(&send, &after.profile, facts.library)).flatten();
        let dimensions_of = |measure: &CounterKind| FactDimensions {
            mailbox: mailbox.filter(|_| *measure != CounterKind::Message(MessageStatus::Decided)),
            ..dimensions
        };
        for (at, measure) in old_outcomes.iter().filter(|outcome| !new_outcomes.contains(outcome)) {
            facts.add(dimensions_of(measure), Some(*at), measure.clone(), CounterValue::from_count(-1));
        }
        for (at, measure) in new_outcomes.into_iter().filter(|outcome| !old_outcomes.contains(outcome)) {
            facts.count_occurrence(dimensions_of(&measure), at, measure, 0.0);
        }
        if let Some(at) = charged_at(&send, &after.ledger)
            .filter(|_| previous.as_ref().and_then(|it| charged_at(it, before)).is_none())
        {
            let cost = charge(facts, dimensions, at, &send, parts(decision, &send), before, &mut charged);
            let participants = &after.enrolments.experiments.participants;
            for participant in participants.iter().filter(|_| cost > Money::ZERO) {
                charge_participant(facts, participant, participants, &send, at, cost);
            }
        }
        if let Some(reason) =
            deferral_reason(&send).filter(|reason| previous.as_ref().and_then(deferral_reason) != Some(reason))
        {
            facts.count_occurrence(dimensions, decision.at, CounterKind::Held(reason.to_owned()), 0.0);
        }
    }
}

/// Returns the mailbox provider of an email's address, unless the customer's profile has never had that address.
fn mailbox_provider(
    send: &OutboundMessage,
    profile: &Profile,
    library: &DefinitionsLibrary,
) -> Option<MailboxProvider> {
    let channel = library.channel(&send.kind.channel, send.kind.version)?;
    if channel.kind != ChannelKind::Email || !send.kind.is_to_customer() {
        return None;
    }
    let current = channel.address(profile);
    let Some(hash) = send.went_to else { return current.as_deref().map(MailboxProvider::for_address) };
    let former = profile.former_addresses.iter().map(|former| former.address.as_str());
    let mut addresses = current.as_deref().into_iter().chain(former);
    addresses.find(|address| AddressHash::new(address) == hash).map(MailboxProvider::for_address)
}

/// When a message began to cost money: a provider has accepted it, or may have.
fn charged_at(send: &OutboundMessage, ledger: &SendLedger) -> Option<Timestamp> {
    send.counted_at().or_else(|| ledger.unknown().get(&send.id).copied())
}

/// Counts and returns the cost of a message. The step's own cost applies once per visit, so it is omitted if another
/// send of the visit was charged in the ledger `before`, or is among those `charged` in this decision.
fn charge(
    facts: &mut FactCollector<'_>,
    dimensions: FactDimensions<'_>,
    at: Timestamp,
    send: &OutboundMessage,
    parts: u32,
    before: &SendLedger,
    charged: &mut Vec<OutboundMessage>,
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
    for (measure, cost) in [(CounterKind::SendingCost, sending), (CounterKind::StepCost, step)] {
        if cost > Money::ZERO {
            facts.add(dimensions, Some(at), measure, amount_of(cost));
        }
    }
    let cost = sending.plus(step);
    for assignment in dimensions.variants.iter().filter(|_| cost > Money::ZERO) {
        let Some(stratum) = assignment.trial.as_ref().and_then(|trial| trial.stratum.as_ref()) else { continue };
        let variant = Some(assignment.variant.clone());
        let weighting = Some(Arc::clone(&stratum.weighting));
        facts.all.push(CounterDelta {
            subject: StatsSubject { scope: assignment.arm().scope(), version: stratum.version },
            at: stratum.until,
            key: CounterKey { variant, weighting, ..CounterKey::new(CounterKind::Spent) },
            amount: amount_of(cost),
        });
    }
    cost
}

/// How many parts of a message its channel charges for.
fn parts(decision: &Decision, send: &OutboundMessage) -> u32 {
    let extra = decision.history.iter().find_map(|row| match &row.input {
        HistoryInput::Attempted { send: id, provider_reply, .. } if *id == send.id => Some(provider_reply.extra_parts),
        _ => None,
    });
    1 + extra.unwrap_or(0)
}

/// Counts a cost for a participant in an experiment, if their arm affects the message.
fn charge_participant(
    facts: &mut FactCollector<'_>,
    participant: &Participant,
    all: &[Participant],
    send: &OutboundMessage,
    at: Timestamp,
    cost: Money,
) {
    let current = facts.library.current();
    let shares_holdout = |id| {
        let both = current.journeys.get(id).zip(current.journeys.get(&send.kind.journey));
        both.is_some_and(|(own, other)| own.shares_holdout_with(other))
    };
    let is_of_first_entry = participant.enrolment == Some(send.enrolment);
    let is_concerned = match &participant.owner {
        ParticipantOwner::Journey(id) => {
            *id == send.kind.journey || (participant.kind == ParticipantKind::Side && shares_holdout(id))
        }
        // A message that a policy blocks can make room for one of any other journey.
        ParticipantOwner::Policy(_) => true,
    };
    if !is_concerned || send.decided_at < participant.since {
        return;
    }
    let is_in_window = at <= participant.until;
    let continues = participant.continues(current, at, all.iter().filter(|other| other.since <= send.decided_at));
    let amount = amount_of(cost).count;
    let mut count = |horizon, at, statistic, amount| {
        facts.all.extend(participant.facts(horizon, at, statistic, CounterValue::from_count(amount)));
    };
    if is_in_window || is_of_first_entry {
        count(ObservationHorizon::FirstWindow, at, ParticipantStat::Cost, amount);
    }
    if !is_in_window && is_of_first_entry {
        count(ObservationHorizon::FirstWindow, at, ParticipantStat::PendingCost, amount);
    }
    if continues {
        count(ObservationHorizon::Continuous, at, ParticipantStat::Cost, amount);

        let observed_at = saturating_add(at, participant.until.duration_since(participant.since));
        count(ObservationHorizon::Continuous, at, ParticipantStat::PendingCost, amount);
        count(ObservationHorizon::Continuous, observed_at, ParticipantStat::PendingCost, -amount);
    }
}

fn amount_of(cost: Money) -> CounterValue {
    CounterValue::from_count(cost.0.try_into().unwrap_or(i64::MAX))
}

/// Counts the pending messages of an erased customer as not sent, or as unknown if an attempt has begun.
pub(super) fn count_erased(facts: &mut FactCollector<'_>, at: Timestamp, ledger: &SendLedger, enrolments: &Enrolments) {
    for send in ledger.pending().filter(|send| send.kind.channel.as_str() != CALL_CHANNEL) {
        let is_attempted = matches!(send.state, SendState::Attempting { .. });
        let end = if is_attempted {
            CounterKind::Unknown
        } else {
            CounterKind::NotSent(ReasonCode::Erased.as_str().to_owned())
        };
        facts.count_occurrence(send_dimensions(send, &variants(send, enrolments), enrolments), at, end, 0.0);
    }
}

/// Returns the outcomes that a message has reached, each with the instant under which it is counted.
fn outcomes(send: &OutboundMessage, ledger: &SendLedger) -> Vec<(Timestamp, CounterKind)> {
    let not_sent = |at, reason: &str| Some((at, CounterKind::NotSent(reason.to_owned())));
    let end = match &send.state {
        // Below format 8, a send with an unknown outcome was counted as accepted. Later sends are listed in
        // `ledger.unknown()`, which takes precedence below.
        SendState::Accepted { at, .. } | SendState::Unknown { at, .. } => {
            Some((*at, CounterKind::Message(MessageStatus::Accepted)))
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
    let end = ledger.unknown().get(&send.id).map(|at| (*at, CounterKind::Unknown)).or(end);
    let at = end.as_ref().map_or(send.decided_at, |(at, _)| *at);
    let reported = MessageStatus::REPORTED
        .into_iter()
        .filter(|status| send.reached_at(*status).is_some())
        .map(|status| (at, CounterKind::Message(status)));
    let mut outcomes = vec![(send.decided_at, CounterKind::Message(MessageStatus::Decided))];
    if let Some((_, CounterKind::NotSent(reason))) = &end {
        let is_retried = ledger.is_retried(send.id);
        let cause = exact_cause(&send.state).filter(|_| !is_retried);
        if is_retried || cause.is_some() {
            outcomes.push((at, CounterKind::NotSentReplaced(reason.clone())));
        }
        outcomes.extend(cause.map(|cause| (at, CounterKind::NotSentCause(cause.to_owned()))));
    }
    outcomes.extend(end.into_iter().chain(reported));
    outcomes.extend(ledger.sends().opened_by(send).map(|opener| (at, CounterKind::Opened(opener))));
    outcomes
}

/// Returns why a message was not sent, if its reason has several causes that call for different remedies.
fn exact_cause(state: &SendState) -> Option<&'static str> {
    let reason = state.reason()?;
    match reason.suppression_cause() {
        Some(SuppressionCause::Bounce) => Some("bounced_before"),
        Some(SuppressionCause::Complaint) => Some("complained_before"),
        _ => (state.is_failure() && reason.code == ReasonCode::Unreachable).then_some("address_rejected"),
    }
}

/// Adds `count` to the gauge of each pending message's state, skipping messages that are unchanged in `others`.
pub(super) fn count_gauges(
    facts: &mut FactCollector<'_>,
    ledger: &SendLedger,
    enrolments: &Enrolments,
    others: Option<&SendLedger>,
    count: i64,
) {
    // Both ledgers list their pending sends by id, so one pass compares them.
    let mut others = others.into_iter().flat_map(SendLedger::pending).peekable();
    for send in ledger.pending() {
        while others.next_if(|other| other.id < send.id).is_some() {}
        if others.peek().is_some_and(|other| {
            other.id == send.id && other.kind.version == send.kind.version && gauge_key(other) == gauge_key(send)
        }) {
            continue;
        }
        let measure = match gauge_key(send) {
            (true, _) => CounterKind::Dead,
            (false, Some(reason)) => CounterKind::HeldNow(reason.to_owned()),
            (false, None) => CounterKind::Underway,
        };
        facts.add(
            send_dimensions(send, &variants(send, enrolments), enrolments),
            None,
            measure,
            CounterValue::from_count(count),
        );
    }
}

/// Returns whether the send is a dead letter, and why it is deferred.
fn gauge_key(send: &OutboundMessage) -> (bool, Option<&str>) {
    (matches!(send.state, SendState::Dead { .. }), deferral_reason(send))
}

fn deferral_reason(send: &OutboundMessage) -> Option<&str> {
    send.state.reason().filter(|_| !send.is_final()).map(Reason::name)
}

pub(super) fn variants<'a>(send: &OutboundMessage, enrolments: &'a Enrolments) -> Vec<&'a EnrolmentVariant> {
    enrolments
        .experiments
        .assignments
        .iter()
        .filter(|assignment| assignment.enrolment == send.enrolment && assignment.at <= send.decided_at)
        .collect()
}

pub(super) fn send_dimensions<'p>(
    send: &'p OutboundMessage,
    variants: &'p [&'p EnrolmentVariant],
    enrolments: &'p Enrolments,
) -> FactDimensions<'p> {
    let kind = &*send.kind;
    let segments = enrolments.analytics.segments_of(send.enrolment);
    FactDimensions {
        step: Some(&kind.step),
        variants,
        segments,
        channel: Some(&kind.channel),
        ..FactDimensions::for_journey(&kind.journey, kind.version)
    }
}
