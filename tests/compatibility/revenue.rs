//! What verdicts added to format 9.

use std::sync::Arc;

use baton_customer::{Participant, ParticipantKind};
use baton_journey::text::SourceText;
use baton_model::format::DataFormat;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_stats::{
    AssignmentWeighting, CounterKey, CounterKind, ExperimentCohort, ObservationHorizon, ParticipantStat, StatsScope,
    UnvaluedReason,
};
use jiff::Timestamp;

use crate::analytics::check_statistics;
use crate::statistics::{check_enrolments, with_experiments};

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

#[test]
fn participants_match_golden_bytes() {
    let mut enrolments = with_experiments();
    enrolments.open_goals[0].since = Some(Timestamp::UNIX_EPOCH);
    enrolments.open_goals[0].is_reached = true;
    let side = enrolments.experiments.holdouts.values().next().unwrap().clone();
    enrolments.experiments.absorbed.push((StatsScope::Journey("a".parse().unwrap()), side));
    let participant = |kind| Participant {
        journey: "a".parse().unwrap(),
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
    };
    enrolments.experiments.participants =
        [ParticipantKind::Side, ParticipantKind::Customer, ParticipantKind::Enrolment].map(participant).into();
    check_enrolments(&enrolments, DataFormat::REVENUE, "experiments-3.txt");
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
