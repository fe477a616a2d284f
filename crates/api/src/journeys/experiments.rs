//! The experiments of a journey. One goes on through new versions for as long as its arms and the goal stay as they are.

use baton_journey::journey::Journey;
use baton_journey::library::Library;
use baton_journey::step::StepKind;
use baton_model::ids::DefinitionsVersion;
use baton_model::span::Span;
use baton_model::text_id::{EventName, StepId};
use baton_stats::{Arm, Counts, Experiment, Figure, Finding, Measure, Subject, Variant};
use baton_wire::pb::v1 as pb;

use crate::text;

/// What makes an experiment the same one.
#[derive(PartialEq)]
struct Design {
    /// `None` is the hold-out.
    split: Option<StepId>,
    /// With their shares, the control first.
    arms: Vec<(String, f64)>,
    goal: Option<(EventName, Option<Span>)>,
}

const HELD_OUT: &str = "held_out";

/// Those of the journey as it has been since `version`, from its totals.
pub(super) fn experiments(
    library: &Library,
    journey: &Journey,
    version: DefinitionsVersion,
    totals: &[(Subject, Counts)],
) -> Vec<pb::Experiment> {
    // Earlier forms are loaded only for as long as the experiment is the same.
    let earlier = |since: &DefinitionsVersion, design: &Design| {
        let before = DefinitionsVersion(since.0.checked_sub(1)?);
        let form = library.version(before)?.journeys.get(&journey.id)?;
        designs(form).contains(design).then(|| library.since(&journey.id, before))
    };
    let view = |design: Design| {
        let since = std::iter::successors(Some(version), |since| earlier(since, &design)).last().unwrap_or(version);
        let counted = totals.iter().filter(|(subject, _)| (since..=version).contains(&subject.version));
        let arm = |(name, share): (String, f64)| {
            let variant = design.split.clone().map(|split| Variant { split, id: name.clone() });
            let held_out = variant.is_none() && name == HELD_OUT;
            let [units, goals] = [Measure::Units { held_out }, Measure::Converted { held_out }].map(|measure| {
                let figure = Figure { variant: variant.clone(), step: None, measure };
                counted.clone().filter_map(|(_, counts)| u64::try_from(counts.get(&figure)?.count).ok()).sum()
            });
            pb::ExperimentArm { name, share, units, goals, ..Default::default() }
        };
        pb::Experiment {
            arms: design.arms.iter().cloned().map(arm).collect(),
            split: text(design.split),
            since_version: since.0,
        }
    };
    designs(journey).into_iter().map(view).collect()
}

fn designs(journey: &Journey) -> Vec<Design> {
    let goal = journey.goal.as_ref().map(|goal| (goal.pattern.event.clone(), goal.within));
    let mut designs = Vec::new();
    if goal.is_some() && journey.holdout > 0.0 {
        let arms = vec![(HELD_OUT.to_owned(), journey.holdout), ("entered".to_owned(), 1.0 - journey.holdout)];
        designs.push(Design { split: None, arms, goal: goal.clone() });
    }
    let ends_in_goal = journey.steps.iter().any(|step| matches!(&step.kind, StepKind::Exit(exit) if exit.goal));
    if goal.is_some() || ends_in_goal || journey.exits.iter().any(|exit| exit.goal) {
        for step in &journey.steps {
            if let StepKind::Split(split) = &step.kind {
                let mut arms: Vec<_> =
                    split.variants.iter().map(|variant| (variant.id.clone(), variant.weight)).collect();
                arms[..=split.control].rotate_right(1);
                designs.push(Design { split: Some(step.id.clone()), arms, goal: goal.clone() });
            }
        }
    }
    designs
}

/// Compares each arm with the control.
pub(super) fn judge(experiment: &mut pb::Experiment) {
    let arms = experiment.arms.iter().map(|arm| Arm { share: arm.share, units: arm.units, goals: arm.goals });
    let findings = Experiment(arms.collect()).findings();
    for (arm, finding) in experiment.arms.iter_mut().skip(1).zip(findings) {
        let (word, lift) = match finding {
            Finding::TooEarly => ("too_early", None),
            Finding::Mismatch => ("mismatch", None),
            Finding::Unclear(lift) => ("unclear", Some(lift)),
            Finding::Better(lift) => ("better", Some(lift)),
            Finding::Worse(lift) => ("worse", Some(lift)),
        };
        (arm.finding, arm.lift, arm.margin) =
            (word.to_owned(), lift.map(|lift| lift.estimate), lift.map(|lift| lift.margin));
    }
}
