//! The facts of enrolments: where they came and went, where they stand, and what they add to experiments.

use baton_model::decision::{DecisionRecord, Enrolled, Verdict};
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::send::MessageStatus;
use baton_model::text_id::{JourneyId, StepId};
use baton_model::value::Value;
use baton_stats::{Amount, Fact, Figure, Measure, Variant};

use super::{Facts, Place};
use crate::{Assignment, Enrolment, Enrolments, TrialGoal, Waiting};

/// The way by which a publish takes an enrolment from a step of one version to a step of another.
const MOVED: &str = "moved";

/// What the records say.
pub(super) fn recorded(facts: &mut Facts<'_>, records: &[DecisionRecord], before: &Enrolments, after: &Enrolments) {
    for (number, DecisionRecord { verdict, at, definitions_version, .. }) in records.iter().enumerate() {
        if let Verdict::EntryRefused { journey, reason } = verdict {
            let place = Place { journey, version: *definitions_version, step: None, variants: &[] };
            facts.happened(place, *at, Measure::Refused(reason.name().to_owned()), 0.0);
        }
        let Some(Enrolled { enrolment, journey, version }) = verdict.enrolled() else { continue };
        let (earlier, library) = (&records[..number], facts.library);
        let variants = variants(*enrolment, earlier, before, after);
        let place = Place { journey, version: *version, step: None, variants: &variants };
        let mut count = |place: Place<'_>, step: Option<&StepId>, measure| {
            facts.happened(Place { step, ..place }, *at, measure, 0.0);
        };
        match verdict {
            Verdict::Entered(_) => {
                let entered = library.version(*version).and_then(|definitions| definitions.journeys.get(journey));
                count(place, None, Measure::Entered);
                count(
                    place,
                    entered.and_then(|entered| entered.steps.first()).map(|first| &first.id),
                    Measure::Arrived,
                );
            }
            Verdict::StepLeft { step, to, by, .. } => {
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
            Verdict::Followed { from, step, to, .. } => {
                count(
                    Place { version: *from, ..place },
                    Some(step),
                    Measure::Left { by: MOVED.to_owned(), to: Some(to.clone()) },
                );
                count(place, Some(to), Measure::Arrived);
            }
            Verdict::Exited { step, reason, goal, .. } => {
                count(place, ends_at(*enrolment, earlier, step.as_ref()), Measure::Exited(reason.clone()));
                if *goal && !has_reached(*enrolment, earlier, before) {
                    count(place, None, Measure::Goal);
                }
            }
            Verdict::NoSend { step, reason, .. } => {
                count(place, Some(step), Measure::Message(MessageStatus::Decided));
                count(place, Some(step), Measure::NotSent(reason.name().to_owned()));
            }
            Verdict::GoalReached { value, .. } => facts.happened(place, *at, Measure::Goal, worth(value.as_ref())),
            _ => {}
        }
    }
}

impl Facts<'_> {
    /// An enrolment enters the newest of its variants.
    fn entered_variant(&mut self, place: Place<'_>, at: jiff::Timestamp) {
        let variant = place.variants.last().map(|newest| newest.variant.clone());
        let (subject, amount) = (self.subject(place.journey, place.version), Amount::of(1));
        self.all.push(Fact {
            subject,
            at: Some(at),
            figure: Figure { variant, step: None, measure: Measure::Entered },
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
        let is_it = |record: &DecisionRecord| matches!(&record.verdict, Verdict::StepLeft { enrolled, step, .. } if enrolled.enrolment == id && step == split);
        // A pause may have kept it there.
        let was_there = before.live.get(&id).is_some_and(|live| live.position.step == *split);
        records.iter().any(is_it) || (!was_there && assignments(before, id).any(|known| known.variant.split == *split))
    };
    assignments(after, id).filter(|assignment| has_left(&assignment.variant.split)).collect()
}

fn assignments(enrolments: &Enrolments, id: EnrolmentId) -> impl Iterator<Item = &Assignment> {
    enrolments.experiments.assignments.iter().filter(move |assignment| assignment.enrolment == id)
}

/// The step on which an enrolment ends: none if it has just left the last one.
fn ends_at<'r>(id: EnrolmentId, records: &'r [DecisionRecord], stood_on: Option<&'r StepId>) -> Option<&'r StepId> {
    let went_to = |record: &'r DecisionRecord| match &record.verdict {
        Verdict::StepLeft { enrolled, to, .. } if enrolled.enrolment == id => Some(to.as_ref()),
        Verdict::Followed { enrolled, to, .. } if enrolled.enrolment == id => Some(Some(to)),
        _ => None,
    };
    records.iter().rev().find_map(went_to).unwrap_or(stood_on)
}

/// An enrolment may meet its `goal` and then leave by an exit that is one too. That is one goal.
fn has_reached(id: EnrolmentId, records: &[DecisionRecord], before: &Enrolments) -> bool {
    let is_it = |record: &DecisionRecord| matches!(&record.verdict, Verdict::GoalReached { enrolled, .. } if enrolled.enrolment == id);
    before.live.get(&id).is_some_and(|live| live.goal_reached) || records.iter().any(is_it)
}

/// Shops also send prices as text.
fn worth(value: Option<&Value>) -> f64 {
    let number = value.and_then(|value| value.as_number().or_else(|| value.as_str()?.trim().parse().ok()));
    number.filter(|number| number.is_finite()).unwrap_or_default()
}

/// Units that are new, and those that have reached their goal.
pub(super) fn experiments(facts: &mut Facts<'_>, before: &Enrolments, after: &Enrolments) {
    if std::ptr::eq(before, after) {
        return;
    }
    let mut unit = |journey: &JourneyId,
                    version: DefinitionsVersion,
                    variant: Option<&Variant>,
                    held_out,
                    was: Option<bool>,
                    is: bool| {
        let converted = (is && was != Some(true)).then_some(Measure::Converted { held_out });
        for measure in was.is_none().then_some(Measure::Units { held_out }).into_iter().chain(converted) {
            let figure = Figure { variant: variant.cloned(), step: None, measure };
            facts.all.push(Fact { subject: facts.subject(journey, version), at: None, figure, amount: Amount::of(1) });
        }
    };
    for (journey, trial) in &after.experiments.trials {
        let was = before.experiments.trials.get(journey).map(|known| known.goal == TrialGoal::Reached);
        unit(journey, trial.version, None, trial.held_out, was, trial.goal == TrialGoal::Reached);
    }
    for one in after.experiments.assignments.iter().filter(|assignment| assignment.is_first) {
        let was =
            assignments(before, one.enrolment).find(|known| known.variant == one.variant).map(|known| known.reached);
        unit(&one.journey, one.version, Some(&one.variant), false, was, one.reached);
    }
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
                Place { journey: &live.journey, version, step: Some(step), variants: &variants },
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
