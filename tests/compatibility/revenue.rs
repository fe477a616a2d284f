//! What verdicts added to format 9, what orders and the trials of policies added to format 10, and the contributions
//! of format 11.

use std::sync::Arc;

use baton_customer::{
    Conversion, ConversionLog, ConversionValue, CountedOrder, Enrolments, EventStamp, EventTrack, ExpiredMatches,
    GoalRole, MeasureTimeline, MeasuredEvent, MergeBatch, MergeHandover, Observation, Order, Participant,
    ParticipantKind, ParticipantOwner, ReachedGoal, Refund, Refunded, TrackedEvent,
};
use baton_journey::text::SourceText;
use baton_model::decision::EnrolmentRef;
use baton_model::history::InputNumber;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_shard_protocol::entry::RowWrite;
use baton_stats::{
    AssignmentWeighting, CounterKey, CounterKind, ExperimentCohort, ObservationHorizon, ParticipantStat, StatsScope,
    UnvaluedReason,
};
use baton_storage::records::merges::MergeReply;
use jiff::Timestamp;

use crate::analytics::check_statistics;
use crate::golden::golden;
use crate::statistics::{check_enrolments, with_experiments};
use crate::text;

fn order() -> CountedOrder {
    CountedOrder {
        message_id_hash: 77,
        occurred_at: Timestamp::constant(30, 0),
        version: DefinitionsVersion(4),
        touches: vec![SendId(5)],
    }
}

/// The golden bytes also pin how its design is computed.
fn cohort() -> ExperimentCohort {
    let text = "{kind: Channel, id: app, type: webhook, cost: 1}\n---\n{kind: Template, id: note, text: Hi}\n---\n\
                {kind: Revenue, id: default, event: Paid, value: '1', currency: EUR}\n---\n\
                {kind: Journey, id: a, category: service, entry: {event: Go}, goal: {revenue: true, within: 1d}, \
                steps: [{id: tell, message: {channel: app, template: note}}]}";
    let version = DefinitionsVersion(3);
    let documents = baton_journey::parse(&SourceText::new("a.yaml", text)).unwrap();
    let design =
        baton_journey::publish(&documents, version, "400d".parse().unwrap()).unwrap().journeys["a"].design(None);
    ExperimentCohort { design, version, fit: Some(2), group: "vip".parse().ok(), is_returning: true }
}

fn participant(kind: ParticipantKind) -> Participant {
    Participant {
        owner: ParticipantOwner::Journey("a".parse().unwrap()),
        version: DefinitionsVersion(4),
        cohort: cohort(),
        arm: "warm".to_owned(),
        kind,
        segments: vec!["vip".parse().unwrap()],
        since: Timestamp::UNIX_EPOCH,
        until: Timestamp::constant(60, 0),
        enrolment: Some(EnrolmentId(7)),
        entries: vec![("cart-1".parse().ok(), None)],
        converted: true,
        value: 2.5,
        total: Some(4.0),
        first_window: Vec::new(),
        continuous: Vec::new(),
    }
}

#[test]
fn participants_match_golden_bytes() {
    let mut enrolments = with_experiments();
    enrolments.open_goals[0].since = Some(Timestamp::UNIX_EPOCH);
    enrolments.open_goals[0].is_reached = true;
    let side = enrolments.experiments.holdouts.values().next().unwrap().clone();
    enrolments.experiments.absorbed.push((StatsScope::Journey("a".parse().unwrap()), side));
    enrolments.experiments.participants =
        [ParticipantKind::Side, ParticipantKind::Customer, ParticipantKind::Enrolment].map(participant).into();
    check_enrolments(&enrolments, "experiments-3.txt");
}

/// The golden bytes also pin how the design of a trial is computed.
#[test]
fn counted_orders_and_participants_of_trials_match_golden_bytes() {
    let text = "{kind: Policy, id: few, applies_to: all, trial: {share: 0.5, goal: {event: Paid, within: 1d}}, \
                checks: [{frequency_cap: {scope: global, limit: 1, window: rolling 1d}}]}";
    let documents = baton_journey::parse(&SourceText::new("a.yaml", text)).unwrap();
    let definitions = baton_journey::publish(&documents, DefinitionsVersion(3), "400d".parse().unwrap()).unwrap();
    let policy = definitions.policies.get("few").unwrap();
    let design = baton_journey::design::trial_design(&policy.id, policy.trial.as_ref().unwrap());
    let mut enrolments = Enrolments::default();
    enrolments.experiments.participants.push(Participant {
        owner: ParticipantOwner::Policy(policy.id.clone()),
        cohort: ExperimentCohort { design, ..cohort() },
        ..participant(ParticipantKind::Side)
    });
    enrolments.analytics.orders.push(order());
    check_enrolments(&enrolments, "experiments-4.txt");
}

#[test]
fn a_merge_hands_over_counted_orders() {
    let mut enrolments = Enrolments::default();
    enrolments.analytics.orders.push(order());
    check_handover(enrolments, "handover-with-orders-1.txt");
}

fn check_handover(enrolments: Enrolments, name: &str) {
    let state = MergeHandover { enrolments, ..MergeHandover::default() };
    let batch = MergeBatch {
        secondary: "ada".parse().unwrap(),
        is_first: true,
        events: Vec::new(),
        rendered: Vec::new(),
        state: Some(Arc::new(state)),
    };
    let reply = MergeReply::Piece(Arc::new(batch), None);
    let written = [text(&RowWrite { key: "piece".into(), value: Some(reply.encode()) })];
    assert_eq!(golden(name, &written), written);
    assert_eq!(MergeReply::decode(&reply.encode()), Ok(reply));
}

/// Enrolments with everything that data format 11 adds to them.
fn with_contributions() -> Enrolments {
    let event = EventStamp { at: Timestamp::constant(30, 0), hash: 77 };
    let version = DefinitionsVersion(4);
    let values = [
        (ConversionValue::Known(9.5), GoalRole::First),
        (ConversionValue::Unknown(UnvaluedReason::UnknownCurrency), GoalRole::Further),
        (ConversionValue::Undefined, GoalRole::Uncounted),
    ];
    let goal = |(value, role)| ReachedGoal {
        enrolled: EnrolmentRef { enrolment: EnrolmentId(7), journey: "a".parse().unwrap(), version },
        since: Timestamp::UNIX_EPOCH,
        key: "cart-1".parse().ok(),
        is_revenue: true,
        value,
        may_be_first: false,
        touches: vec![(Timestamp::constant(20, 0), SendId(5))],
        role,
    };
    let conversion = Conversion {
        event,
        received_at: Timestamp::constant(40, 0),
        version,
        order: Some(Order { key: Some(1), refund_key: Some(2), amount: Some(19.0), value: Some(9.5) }),
        goals: values.map(goal).into(),
        refunded: Refunded { share: 0.25, unvalued: 3 },
        is_repeated: false,
    };
    let refunds = vec![Refund { event, key: Some(2), amount: ConversionValue::Known(4.75) }];
    let observation = Observation { event, value: ConversionValue::Known(9.5), is_revenue: true, counted: Some(0.25) };
    let events = vec![MeasuredEvent { event, is_start: true, observed: Some(("DE".to_owned(), 2.0)) }];
    let expired = TrackedEvent {
        at: event.at,
        number: InputNumber(3),
        id: None,
        value: Some(5.into()),
        fields: None,
        is_unknown: false,
    };

    let mut enrolments = with_experiments();
    enrolments.analytics.conversions = Arc::new(ConversionLog {
        revenue: Some(8),
        final_before: Some(Timestamp::UNIX_EPOCH),
        conversions: vec![Arc::new(conversion)],
        refunds,
    });
    let timeline = Arc::new(MeasureTimeline { edition: version, events });
    enrolments.analytics.timelines.insert(("reopened".parse().unwrap(), None), timeline);
    enrolments.experiments.trials_mut().next().unwrap().observations.push(observation);
    enrolments.experiments.participants.push(Participant {
        first_window: vec![observation],
        continuous: vec![observation; 2],
        ..participant(ParticipantKind::Side)
    });
    let track = Arc::new(EventTrack::new(None, [expired].into(), None));
    enrolments.expired_matches = Arc::new(ExpiredMatches([(("Bought".parse().unwrap(), 6), track)].into()));
    enrolments
}

#[test]
fn contributions_match_golden_bytes() {
    check_enrolments(&with_contributions(), "contributions-1.txt");
}

#[test]
fn a_merge_hands_over_contributions() {
    check_handover(with_contributions(), "handover-with-contributions-1.txt");
}

#[test]
fn evidence_matches_golden_bytes() {
    use ParticipantStat::{Converted, Cost, PendingCost, Reentries, Squares, Totals, Units, Valued};
    let first = [Units, Converted, Valued, ParticipantStat::Unvalued]
        .map(|it| CounterKind::Participants(ObservationHorizon::FirstWindow, it));
    let later = [Reentries, Totals(70), Squares(70), Cost, PendingCost]
        .map(|it| CounterKind::Participants(ObservationHorizon::Continuous, it));
    let unvalued = [UnvaluedReason::MissingValue, UnvaluedReason::UnknownCurrency].map(CounterKind::Unvalued);
    let weighting = Some(Arc::new(AssignmentWeighting::Arm { cohort: cohort(), name: "warm".to_owned() }));
    let counter = |measure| {
        (
            StatsScope::Journey("a".parse().unwrap()),
            CounterKey { weighting: weighting.clone(), ..CounterKey::new(measure) },
        )
    };
    check_statistics(first.into_iter().chain(later).chain(unvalued).map(counter), "evidence-1.txt");
}
