//! The facts of enrolments: where they came and went, for how long they waited, and where they stand.

use baton_model::decision::{DecisionOutcome, DecisionRecord, EnrolmentRef};
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::send::MessageStatus;
use baton_model::text_id::StepId;
use baton_stats::{Amount, Bound, DURATION_BOUNDS, Fact, Figure, Measure};

use super::{Facts, Place};
use crate::{Assignment, Enrolment, Enrolments, Waiting};

/// The way by which a publish takes an enrolment from a step of one version to a step of another.
const MOVED: &str = "moved";

/// What the records say.
pub(super) fn recorded(facts: &mut Facts<'_>, records: &[DecisionRecord], before: &Enrolments, after: &Enrolments) {
    for (number, DecisionRecord { verdict, at, definitions_version, .. }) in records.iter().enumerate() {
        if let DecisionOutcome::EntryRefused { journey, reason } = verdict {
            let place = Place::of(journey, *definitions_version);
            facts.happened(place, *at, Measure::Refused(reason.name().to_owned()), 0.0);
        }
        let Some(EnrolmentRef { enrolment, journey, version }) = verdict.enrolled() else { continue };
        let earlier = &records[..number];
        let library = facts.library;
        let variants = variants(*enrolment, earlier, before, after);
        let segments = after.analytics.segments_of(*enrolment);
        let place = Place { variants: &variants, segments, ..Place::of(journey, *version) };
        if let DecisionOutcome::StepLeft { step, .. } | DecisionOutcome::Exited { step: Some(step), .. } = verdict
            && let Some(since) = waiting_since(*enrolment, earlier, before).filter(|since| since < at)
        {
            // In whole seconds, so that a delay of an hour whose timer is a moment late counts as an hour.
            let seconds = at.duration_since(since).as_secs_f64().floor();
            let stayed = Measure::Stayed(Bound::of(seconds, &DURATION_BOUNDS));
            let amount = Amount { value: seconds, ..Amount::of(1) };
            facts.add(Place { step: Some(step), ..place }, Some(*at), stayed, amount);
        }
        let mut count = |place: Place<'_>, step: Option<&StepId>, measure| {
            facts.happened(Place { step, ..place }, *at, measure, 0.0);
        };
        match verdict {
            DecisionOutcome::Entered(_) => {
                let entered = library.version(*version).and_then(|definitions| definitions.journeys.get(journey));
                count(place, None, Measure::Entered);
                count(place, entered.and_then(|it| it.steps.first()).map(|first| &first.id), Measure::Arrived);
            }
            DecisionOutcome::StepLeft { step, to, by, .. } => {
                // What follows the word may have values of the customer.
                let by = if by.starts_with("error: ") { "error" } else { by }.to_owned();
                let from_here = self::variants(*enrolment, &records[..=number], before, after);
                let onward = Place { variants: &from_here, ..place };
                if from_here.len() > variants.len() {
                    facts.entered_variant(onward, *at);
                }
                facts.happened(Place { step: Some(step), ..onward }, *at, Measure::Left { by, to: to.clone() }, 0.0);
                if to.is_some() {
                    facts.happened(Place { step: to.as_ref(), ..onward }, *at, Measure::Arrived, 0.0);
                }
            }
            DecisionOutcome::Followed { from, step, to, .. } => {
                count(
                    Place { version: *from, ..place },
                    Some(step),
                    Measure::Left { by: MOVED.to_owned(), to: Some(to.clone()) },
                );
                count(place, Some(to), Measure::Arrived);
            }
            DecisionOutcome::Exited { step, reason, goal, .. } => {
                count(place, ends_at(*enrolment, earlier, step.as_ref()), Measure::Exited(reason.clone()));
                if *goal && !has_reached(*enrolment, earlier, before) {
                    count(place, None, Measure::Goal);
                }
            }
            DecisionOutcome::NoSend { step, reason, .. } => {
                count(place, Some(step), Measure::Message(MessageStatus::Decided));
                count(place, Some(step), Measure::NotSent(reason.name().to_owned()));
            }

            _ => {}
        }
    }
}

impl Facts<'_> {
    /// An enrolment enters the newest of its variants.
    fn entered_variant(&mut self, place: Place<'_>, at: jiff::Timestamp) {
        let variant = place.variants.last().map(|newest| newest.variant.clone());
        let subject = self.subject(place.journey, place.version);
        let amount = Amount::of(1);
        self.all.push(Fact {
            subject,
            at: Some(at),
            figure: Figure { variant, ..Figure::of(Measure::Entered) },
            amount,
        });
    }
}

/// The variants that an enrolment has after those records: it has one from when it leaves its step.
fn variants<'a>(
    id: EnrolmentId,
    records: &[DecisionRecord],
    before: &Enrolments,
    after: &'a Enrolments,
) -> Vec<&'a Assignment> {
    let has_left = |split: &StepId| {
        let is_it = |record: &DecisionRecord| matches!(&record.verdict, DecisionOutcome::StepLeft { enrolled, step, .. } if enrolled.enrolment == id && step == split);
        // A pause may have kept it there.
        let was_there = before.live.get(&id).is_some_and(|live| live.position.step == *split);
        records.iter().any(is_it) || (!was_there && assignments(before, id).any(|known| known.variant.split == *split))
    };
    assignments(after, id).filter(|assignment| has_left(&assignment.variant.split)).collect()
}

pub(super) fn assignments(enrolments: &Enrolments, id: EnrolmentId) -> impl Iterator<Item = &Assignment> {
    enrolments.experiments.assignments.iter().filter(move |assignment| assignment.enrolment == id)
}

/// The step on which an enrolment ends: none if it has just left the last one.
fn ends_at<'r>(id: EnrolmentId, records: &'r [DecisionRecord], stood_on: Option<&'r StepId>) -> Option<&'r StepId> {
    let went_to = |record: &'r DecisionRecord| match &record.verdict {
        DecisionOutcome::StepLeft { enrolled, to, .. } if enrolled.enrolment == id => Some(to.as_ref()),
        DecisionOutcome::Followed { enrolled, to, .. } if enrolled.enrolment == id => Some(Some(to)),
        _ => None,
    };
    records.iter().rev().find_map(went_to).unwrap_or(stood_on)
}

/// An enrolment may meet its `goal` and then leave by an exit that is one too. That is one goal.
fn has_reached(id: EnrolmentId, records: &[DecisionRecord], before: &Enrolments) -> bool {
    let is_it = |record: &DecisionRecord| matches!(&record.verdict, DecisionOutcome::GoalReached { enrolled, .. } if enrolled.enrolment == id);
    before.live.get(&id).is_some_and(|live| live.goal_reached) || records.iter().any(is_it)
}

/// When an enrolment came to the step that it is on after those records, unless that was in this decision.
fn waiting_since(id: EnrolmentId, records: &[DecisionRecord], before: &Enrolments) -> Option<jiff::Timestamp> {
    let moves = |record: &DecisionRecord| matches!(&record.verdict, DecisionOutcome::StepLeft { enrolled, .. } if enrolled.enrolment == id);
    before.live.get(&id).filter(|_| !records.iter().any(moves)).map(|live| live.position.entered_at)
}

/// Counts each live enrolment where it stands, but those that stand alike in `others`.
pub(super) fn standing(facts: &mut Facts<'_>, enrolments: &Enrolments, others: Option<&Enrolments>, count: i64) {
    for live in enrolments.live.values() {
        let other = others.and_then(|others| others.live.get(&live.id));
        if other.is_some_and(|other| stand(other) == stand(live)) {
            continue;
        }
        let (version, step, trouble) = stand(live);
        let variants: Vec<_> = assignments(enrolments, live.id).collect();
        for measure in [Measure::Waiting].into_iter().chain(trouble) {
            facts.add(
                Place { step: Some(step), variants: &variants, ..Place::of(&live.journey, version) },
                None,
                measure,
                Amount::of(count),
            );
        }
    }
}

fn stand(live: &Enrolment) -> (DefinitionsVersion, &StepId, Option<Measure>) {
    let trouble = match live.position.waiting {
        Waiting::Faulted { .. } => Some(Measure::Stuck),
        Waiting::Approval { .. } => Some(Measure::Asking),
        _ => None,
    };
    (live.version, &live.position.step, trouble)
}
