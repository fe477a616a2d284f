//! The `split` step of an A/B test. It assigns a variant by hashing the *unit*: the customer, the enrolment or the
//! value of an expression. The unit keeps its first variant, unless that is stopped or a winner is rolled out.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_journey::library::DefinitionsLibrary;
use baton_journey::step::split::{SplitStep, SplitUnit, VariantAssignment};
use baton_learning::Fit;
use baton_model::decision::CheckRecord;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{SegmentId, StepId};
use baton_stats::{AssignmentWeighting, VariantRef};

use super::{StepOutcome, StepVisit, evaluate_to_string};
use crate::phases::experiments::{self, VariantAllocation};
use crate::phases::transitions::Transition;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolments, ExposureKey, TrialStratum};

/// Gives the unit its variant.
pub(super) fn enter(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, split: &SplitStep) -> StepOutcome {
    let Some(unit) = unit(turn, step_visit, split) else {
        return StepOutcome::Error("`unit` must evaluate to a string or a number".to_owned());
    };
    let Some(pinned) = turn.enrolment(step_visit.id).map(|enrolment| enrolment.version) else {
        return StepOutcome::Error("the enrolment has ended".to_owned());
    };
    let own = VersionedSplit { version: pinned, journey: step_visit.journey, step: &step_visit.step.id, split };
    let exposure = ExposureKey { experiment: split.experiment.clone(), unit };
    let choice = choose(turn, own, &exposure.unit);
    let variant_named = |id: &str| split.variants.iter().find(|known| known.id == id);
    let previous = turn.state.enrolments.exposures.get(&exposure).and_then(|id| variant_named(id));
    let chosen = previous
        .filter(|previous| !choice.is_rolled_out && !choice.stopped.contains(&previous.id))
        .or_else(|| variant_named(choice.variant));
    let variant = chosen.unwrap_or(&split.variants[split.control]);
    let is_new = previous.is_none() && choice.is_exposed;
    let transition = Transition::to(variant.then, format!("variant {}", variant.id), step_visit.position.base);
    let variant_ref = VariantRef { split: step_visit.step.id.clone(), id: variant.id.clone() };
    experiments::assign(turn, step_visit.id, variant_ref, choice.counted.filter(|_| is_new));
    if is_new {
        let exposure_check = check("exposure", true, format!("{} unit {}", exposure.experiment, exposure.unit));
        store_exposure(turn, exposure, &variant.id);
        return StepOutcome::Advance(
            choice.weights.into_iter().fold(transition.with_check(exposure_check), Transition::with_check),
        );
    }
    StepOutcome::Advance(transition)
}

/// The variant for a unit that has none yet.
struct VariantChoice<'d> {
    variant: &'d str,
    /// Whether the unit takes part in the experiment.
    is_exposed: bool,
    /// Whether a winner is rolled out, so that `variant` replaces the unit's earlier one.
    is_rolled_out: bool,
    /// The variants that guardrails (limits on harmful outcomes) have stopped, even for the units that have them.
    stopped: Vec<String>,
    /// How to count the unit in the experiment. `None` if it cannot be compared with others.
    counted: Option<VariantAllocation<'d>>,
    /// The weights of an adaptive split, for the decision record.
    weights: Option<CheckRecord>,
}

/// A split as one version of the journey defines it.
#[derive(Clone, Copy)]
struct VersionedSplit<'d> {
    version: DefinitionsVersion,
    journey: &'d Journey,
    step: &'d StepId,
    split: &'d SplitStep,
}

/// Chooses a variant under the enrolment's `own` version of the split. The newest version is used instead if it has a
/// winner or either is adaptive, provided that `own` has every variant that it can assign.
fn choose<'d, 't: 'd>(turn: &Turn<'t>, own: VersionedSplit<'d>, unit: &str) -> VariantChoice<'d> {
    let takes_over = |newest: &VersionedSplit<'_>| {
        newest.split.winner.is_some() || newest.split.adaptation.is_some() || own.split.adaptation.is_some()
    };
    let latest = newest_split(turn.environment.library, &own).filter(takes_over).unwrap_or(own);
    let mut assignable = latest.split.variants.iter().filter(|variant| variant.weight > 0.0);
    let has_all_variants = assignable.all(|variant| own.split.variants.iter().any(|known| known.id == variant.id));
    let VersionedSplit { version, journey, step, split } = if has_all_variants { latest } else { own };
    let has_control = split.winner.is_none_or(|winner| split.variants[winner].weight < 1.0);
    let counted = (has_control && step == own.step).then_some(VariantAllocation { version, journey, adapted: None });
    let fit = latest.split.fit(&turn.current);
    let stops = latest.split.stops(fit);
    let choice = |VariantAssignment { variant, exposed }, counted, weights| VariantChoice {
        variant: &split.variants[variant].id,
        is_exposed: exposed,
        is_rolled_out: split.winner.is_some(),
        stopped: stops.iter().map(|stop| stop.variant.clone()).collect(),
        counted,
        weights,
    };
    if latest.split.adaptation.is_none() {
        return choice(split.assign(unit), counted, None);
    }

    if !has_all_variants {
        // This unit gets other weights than the rest, so it is not counted. It only avoids the stopped variants.
        let weights = split.redistribute_stopped(split.variants.iter().map(|variant| variant.weight).collect(), &stops);
        return choice(
            split.assign_avoiding_stopped(&weights, &stops, unit),
            None,
            Some(weights_check(split, &weights, fit, None)),
        );
    }
    let mut groups = split.learn().into_iter().flat_map(|learn| &learn.by);
    let group = groups.find(|segment| turn.state.segments.members.contains_key(*segment));
    let weights = split.weights(fit, group);
    let assigned = split.assign_avoiding_stopped(&weights, &stops, unit);
    let (number, fitted) = fit.map_or((0, 0), |fit| (fit.number, fit.based_on + 1));
    let stratum = TrialStratum {
        version: turn.environment.library.last_changed(&journey.id, version).max(DefinitionsVersion(fitted)),
        weighting: Arc::new(AssignmentWeighting::Fit { number, group: group.cloned() }),
        until: None,
    };
    let counted =
        counted.map(|counted| VariantAllocation { adapted: Some((stratum, weights[assigned.variant])), ..counted });
    choice(assigned, counted, Some(weights_check(split, &weights, fit, group)))
}

fn weights_check(split: &SplitStep, weights: &[f64], fit: Option<&Fit>, group: Option<&SegmentId>) -> CheckRecord {
    let each =
        split.variants.iter().zip(weights).map(|(variant, weight)| format!("{} {:.1}%", variant.id, 100.0 * weight));
    let source = fit.map_or_else(|| "the document".to_owned(), |fit| format!("fit {}", fit.number));
    let group = group.map_or_else(String::new, |segment| format!(", for the segment {segment}"));
    check("weights", true, format!("{}, from {source}{group}", each.collect::<Vec<_>>().join(", ")))
}

/// Returns the newest version of the experiment after `own`. Later versions without the experiment are skipped.
fn newest_split<'d>(library: &'d DefinitionsLibrary, own: &VersionedSplit<'d>) -> Option<VersionedSplit<'d>> {
    let of_experiment = |(version, journey): (_, &'d Arc<Journey>)| {
        let splits = journey.splits().filter(|(_, split)| split.is_same_experiment(own.split));
        let (step, split) = splits.min_by_key(|(step, _)| *step != own.step)?;
        Some(VersionedSplit { version, journey, step, split })
    };
    library.revisions(&own.journey.id, own.version, library.current().version).find_map(of_experiment)
}

fn store_exposure(turn: &mut Turn<'_>, exposure: ExposureKey, variant: &str) {
    if turn.state.enrolments.exposures.len() < Enrolments::EXPOSURES_MAX {
        Arc::make_mut(&mut turn.state.enrolments).exposures.insert(exposure, variant.to_owned());
    }
}

fn unit(turn: &mut Turn<'_>, step_visit: StepVisit<'_>, split: &SplitStep) -> Option<String> {
    match &split.unit {
        SplitUnit::Customer => Some(turn.id.as_str().to_owned()),
        SplitUnit::Enrolment => Some(step_visit.id.to_string()),
        SplitUnit::Expression(expression) => evaluate_to_string(turn, step_visit, expression),
    }
}
