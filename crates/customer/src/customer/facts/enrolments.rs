//! Derives the statistics of enrolments: entries, transitions, exits, waiting times and current steps.

use baton_model::decision::{DecisionOutcome, DecisionRecord, EnrolmentRef};
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::send::MessageStatus;
use baton_model::text_id::StepId;
use baton_stats::{BucketBound, CounterDelta, CounterKey, CounterKind, CounterValue, DURATION_BOUNDS};

use super::{FactCollector, FactDimensions};
use crate::{Enrolment, EnrolmentVariant, Enrolments, WaitState};

/// The edge label for an enrolment that a publish moves to a step of another version.
const MOVED: &str = "moved";

/// Counts a decision's records. `before` and `after` are the enrolments before and after that decision.
pub(super) fn count_records(
    facts: &mut FactCollector<'_>,
    records: &[DecisionRecord],
    before: &Enrolments,
    after: &Enrolments,
) {
    for (number, DecisionRecord { verdict, at, definitions_version, .. }) in records.iter().enumerate() {
        if let DecisionOutcome::EntryRefused { journey, reason } = verdict {
            let dimensions = FactDimensions::for_journey(journey, *definitions_version);
            facts.count_occurrence(dimensions, *at, CounterKind::Refused(reason.name().to_owned()), 0.0);
        }
        let Some(EnrolmentRef { enrolment, journey, version }) = verdict.enrolled() else { continue };
        let earlier = &records[..number];
        let library = facts.library;
        let variants = variants(*enrolment, earlier, before, after);
        let segments = after.analytics.segments_of(*enrolment);
        let dimensions =
            FactDimensions { variants: &variants, segments, ..FactDimensions::for_journey(journey, *version) };
        if let DecisionOutcome::StepLeft { step, .. } | DecisionOutcome::Exited { step: Some(step), .. } = verdict
            && let Some(since) = waiting_since(*enrolment, earlier, before).filter(|since| since < at)
        {
            // In whole seconds, so that a delay of an hour whose timer is a moment late counts as an hour.
            let seconds = at.duration_since(since).as_secs_f64().floor();
            let stayed = CounterKind::Stayed(BucketBound::for_value(seconds, &DURATION_BOUNDS));
            let amount = CounterValue { value: seconds, ..CounterValue::from_count(1) };
            facts.add(FactDimensions { step: Some(step), ..dimensions }, Some(*at), stayed, amount);
        }
        let mut count = |dimensions: FactDimensions<'_>, step: Option<&StepId>, measure| {
            facts.count_occurrence(FactDimensions { step, ..dimensions }, *at, measure, 0.0);
        };
        match verdict {
            DecisionOutcome::Entered(_) => {
                let entered = library.version(*version).and_then(|definitions| definitions.journeys.get(journey));
                count(dimensions, None, CounterKind::Entered);
                count(dimensions, entered.and_then(|it| it.steps.first()).map(|first| &first.id), CounterKind::Arrived);
            }
            DecisionOutcome::StepLeft { step, to, by, .. } => {
                // The error message may contain customer data.
                let by = if by.starts_with(crate::steps::ERROR_EDGE_PREFIX) { "error" } else { by }.to_owned();
                let from_here = self::variants(*enrolment, &records[..=number], before, after);
                let onward = FactDimensions { variants: &from_here, ..dimensions };
                if from_here.len() > variants.len() {
                    facts.entered_variant(onward, *at);
                }
                facts.count_occurrence(
                    FactDimensions { step: Some(step), ..onward },
                    *at,
                    CounterKind::Left { by, to: to.clone() },
                    0.0,
                );
                if to.is_some() {
                    facts.count_occurrence(
                        FactDimensions { step: to.as_ref(), ..onward },
                        *at,
                        CounterKind::Arrived,
                        0.0,
                    );
                }
            }
            DecisionOutcome::Followed { from, step, to, .. } => {
                count(
                    FactDimensions { version: *from, ..dimensions },
                    Some(step),
                    CounterKind::Left { by: MOVED.to_owned(), to: Some(to.clone()) },
                );
                count(dimensions, Some(to), CounterKind::Arrived);
            }
            DecisionOutcome::Exited { step, reason, goal, .. } => {
                count(dimensions, final_step(*enrolment, earlier, step.as_ref()), CounterKind::Exited(reason.clone()));
                if *goal && !has_reached_goal(*enrolment, earlier, before) {
                    count(dimensions, None, CounterKind::Goal);
                }
            }
            DecisionOutcome::NoSend { step, reason, .. } => {
                count(dimensions, Some(step), CounterKind::Message(MessageStatus::Decided));
                count(dimensions, Some(step), CounterKind::NotSent(reason.name().to_owned()));
            }

            _ => {}
        }
    }
}

impl FactCollector<'_> {
    /// Counts an entry into the enrolment's newest A/B variant.
    fn entered_variant(&mut self, dimensions: FactDimensions<'_>, at: jiff::Timestamp) {
        let variant = dimensions.variants.last().map(|newest| newest.variant.clone());
        let subject = self.subject(dimensions.journey, dimensions.version);
        let amount = CounterValue::from_count(1);
        self.all.push(CounterDelta {
            subject,
            at: Some(at),
            key: CounterKey { variant, ..CounterKey::new(CounterKind::Entered) },
            amount,
        });
    }
}

/// Returns an enrolment's variants after `records`. A variant counts once the enrolment has left the `split` step.
fn variants<'a>(
    id: EnrolmentId,
    records: &[DecisionRecord],
    before: &Enrolments,
    after: &'a Enrolments,
) -> Vec<&'a EnrolmentVariant> {
    let has_left = |split: &StepId| {
        let is_match = |record: &DecisionRecord| {
            matches!(
                &record.verdict,
                DecisionOutcome::StepLeft { enrolled, step, .. } if enrolled.enrolment == id && step == split
            )
        };
        // A pause may have kept the enrolment at the split.
        let was_there = before.live.get(&id).is_some_and(|live| live.position.step == *split);
        records.iter().any(is_match)
            || (!was_there && assignments(before, id).any(|known| known.variant.split == *split))
    };
    assignments(after, id).filter(|assignment| has_left(&assignment.variant.split)).collect()
}

pub(super) fn assignments(enrolments: &Enrolments, id: EnrolmentId) -> impl Iterator<Item = &EnrolmentVariant> {
    enrolments.experiments.assignments.iter().filter(move |assignment| assignment.enrolment == id)
}

/// The step on which an enrolment ends: none if it has just left the last one.
fn final_step<'r>(id: EnrolmentId, records: &'r [DecisionRecord], last_step: Option<&'r StepId>) -> Option<&'r StepId> {
    let went_to = |record: &'r DecisionRecord| match &record.verdict {
        DecisionOutcome::StepLeft { enrolled, to, .. } if enrolled.enrolment == id => Some(to.as_ref()),
        DecisionOutcome::Followed { enrolled, to, .. } if enrolled.enrolment == id => Some(Some(to)),
        _ => None,
    };
    records.iter().rev().find_map(went_to).unwrap_or(last_step)
}

/// Whether the goal was already counted. Meeting `goal` and then leaving by a goal exit is one conversion.
fn has_reached_goal(id: EnrolmentId, records: &[DecisionRecord], before: &Enrolments) -> bool {
    let is_match = |record: &DecisionRecord| {
        matches!(
            &record.verdict,
            DecisionOutcome::GoalReached { enrolled, .. } if enrolled.enrolment == id
        )
    };
    before.live.get(&id).is_some_and(|live| live.goal_reached) || records.iter().any(is_match)
}

/// When an enrolment came to the step that it is on after those records, unless that was in this decision.
fn waiting_since(id: EnrolmentId, records: &[DecisionRecord], before: &Enrolments) -> Option<jiff::Timestamp> {
    let moves = |record: &DecisionRecord| {
        matches!(
            &record.verdict,
            DecisionOutcome::StepLeft { enrolled, .. } if enrolled.enrolment == id
        )
    };
    before.live.get(&id).filter(|_| !records.iter().any(moves)).map(|live| live.position.entered_at)
}

/// Adds `count` to the gauges of each live enrolment's step, skipping enrolments that are unchanged in `others`.
pub(super) fn count_gauges(
    facts: &mut FactCollector<'_>,
    enrolments: &Enrolments,
    others: Option<&Enrolments>,
    count: i64,
) {
    for live in enrolments.live.values() {
        let other = others.and_then(|others| others.live.get(&live.id));
        if other.is_some_and(|other| gauge_key(other) == gauge_key(live)) {
            continue;
        }
        let (version, step, extra_gauge) = gauge_key(live);
        let variants: Vec<_> = assignments(enrolments, live.id).collect();
        for measure in [CounterKind::Waiting].into_iter().chain(extra_gauge) {
            facts.add(
                FactDimensions {
                    step: Some(step),
                    variants: &variants,
                    ..FactDimensions::for_journey(&live.journey, version)
                },
                None,
                measure,
                CounterValue::from_count(count),
            );
        }
    }
}

/// Returns the version, the step, and the extra gauge of an enrolment that is faulted, queued or awaits approval.
fn gauge_key(live: &Enrolment) -> (DefinitionsVersion, &StepId, Option<CounterKind>) {
    let extra_gauge = match live.position.waiting {
        WaitState::Faulted { .. } => Some(CounterKind::Stuck),
        WaitState::Approval { .. } => Some(CounterKind::Asking),
        WaitState::Queued => Some(CounterKind::Queued),
        _ => None,
    };
    (live.version, &live.position.step, extra_gauge)
}
