//! A split: a variant by a hash of the unit, kept from the first exposure on, unless it is stopped or a winner is rolled out.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_journey::library::Library;
use baton_journey::step::split::{Assignment, Split, Unit};
use baton_learning::Fit;
use baton_model::decision::CheckRecord;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{SegmentId, StepId};
use baton_stats::{Variant, Weighting};

use super::{Outcome, Visiting, text_of};
use crate::phases::depart::Transition;
use crate::phases::experiments::{self, Assigned};
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolments, Exposure, Stratum};

/// Gives the unit its variant.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, split: &Split) -> Outcome {
    let Some(unit) = unit(turn, visiting, split) else {
        return Outcome::Error("`unit` must evaluate to a string or a number".to_owned());
    };
    let Some(pinned) = turn.enrolment(visiting.id).map(|enrolment| enrolment.version) else {
        return Outcome::Error("the enrolment has ended".to_owned());
    };
    let own = Design { version: pinned, journey: visiting.journey, step: &visiting.step.id, split };
    let exposure = Exposure { experiment: split.experiment.clone(), unit };
    let choice = choose(turn, own, &exposure.unit);
    let variant_named = |id: &str| split.variants.iter().find(|known| known.id == id);
    let kept = turn.state.enrolments.exposures.get(&exposure).and_then(|id| variant_named(id));
    let chosen = kept
        .filter(|kept| !choice.is_rolled_out && !choice.stopped.contains(&kept.id))
        .or_else(|| variant_named(choice.variant));
    let variant = chosen.unwrap_or(&split.variants[split.control]);
    let is_new = kept.is_none() && choice.is_exposed;
    let way = Transition::to(variant.then, format!("variant {}", variant.id), visiting.position.base);
    let noted = Variant { split: visiting.step.id.clone(), id: variant.id.clone() };
    experiments::assign(turn, visiting.id, noted, choice.counted.filter(|_| is_new));
    if is_new {
        let seen = check("exposure", true, format!("{} unit {}", exposure.experiment, exposure.unit));
        keep(turn, exposure, &variant.id);
        return Outcome::Go(choice.weights.into_iter().fold(way.because(seen), Transition::because));
    }
    Outcome::Go(way)
}

/// The variant for a unit that has none yet.
struct Choice<'d> {
    variant: &'d str,
    is_exposed: bool,
    /// It replaces the variant that the unit had.
    is_rolled_out: bool,
    /// The variants that guardrails have stopped, even for the units that have them.
    stopped: Vec<String>,
    /// Unless the unit cannot be compared with others.
    counted: Option<Assigned<'d>>,
    /// For the record, the weights of a split that adapts.
    weights: Option<CheckRecord>,
}

/// The form of a split that chooses the variant.
#[derive(Clone, Copy)]
struct Design<'d> {
    version: DefinitionsVersion,
    journey: &'d Journey,
    step: &'d StepId,
    split: &'d Split,
}

/// An enrolment follows its own version of a split. It follows the newest one if that has a winner or if either adapts, provided that it
/// has all variants that the newest can give.
fn choose<'d, 't: 'd>(turn: &Turn<'t>, own: Design<'d>, unit: &str) -> Choice<'d> {
    let takes_over = |newest: &Design<'_>| {
        newest.split.winner.is_some() || newest.split.adaptation.is_some() || own.split.adaptation.is_some()
    };
    let latest = newest_form(turn.environment.library, &own).filter(takes_over).unwrap_or(own);
    let mut given = latest.split.variants.iter().filter(|variant| variant.weight > 0.0);
    let follows = given.all(|variant| own.split.variants.iter().any(|known| known.id == variant.id));
    let Design { version, journey, step, split } = if follows { latest } else { own };
    let has_control = split.winner.is_none_or(|winner| split.variants[winner].weight < 1.0);
    let counted = (has_control && step == own.step).then_some(Assigned { version, journey, adapted: None });
    let fit = latest.split.fit(&turn.current);
    let stops = latest.split.stops(fit);
    let choice = |Assignment { variant, exposed }, counted, weights| Choice {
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

    if !follows {
        // It has other weights than everybody else, so it is not counted. It only avoids the stopped variants.
        let weights = split.without(split.variants.iter().map(|variant| variant.weight).collect(), &stops);
        return choice(
            split.assign_around(&weights, &stops, unit),
            None,
            Some(weights_check(split, &weights, fit, None)),
        );
    }
    let mut groups = split.learn().into_iter().flat_map(|learn| &learn.by);
    let group = groups.find(|segment| turn.state.segments.members.contains_key(*segment));
    let weights = split.weights(fit, group);
    let assigned = split.assign_around(&weights, &stops, unit);
    let (number, fitted) = fit.map_or((0, 0), |fit| (fit.number, fit.based_on + 1));
    let stratum = Stratum {
        version: turn.environment.library.since(&journey.id, version).max(DefinitionsVersion(fitted)),
        weighting: Arc::new(Weighting::Fit { number, group: group.cloned() }),
        until: None,
    };
    let counted = counted.map(|counted| Assigned { adapted: Some((stratum, weights[assigned.variant])), ..counted });
    choice(assigned, counted, Some(weights_check(split, &weights, fit, group)))
}

fn weights_check(split: &Split, weights: &[f64], fit: Option<&Fit>, group: Option<&SegmentId>) -> CheckRecord {
    let each =
        split.variants.iter().zip(weights).map(|(variant, weight)| format!("{} {:.1}%", variant.id, 100.0 * weight));
    let source = fit.map_or_else(|| "the document".to_owned(), |fit| format!("fit {}", fit.number));
    let group = group.map_or_else(String::new, |segment| format!(", for the segment {segment}"));
    check("weights", true, format!("{}, from {source}{group}", each.collect::<Vec<_>>().join(", ")))
}

/// The newest form of an enrolment's experiment that is newer than its own. A later version without the experiment does not undo it.
fn newest_form<'d>(library: &'d Library, own: &Design<'d>) -> Option<Design<'d>> {
    let of_experiment = |(version, journey): (_, &'d Arc<Journey>)| {
        let splits = journey.splits().filter(|(_, split)| split.is_with(own.split));
        let (step, split) = splits.min_by_key(|(step, _)| *step != own.step)?;
        Some(Design { version, journey, step, split })
    };
    library.forms(&own.journey.id, own.version, library.current().version).find_map(of_experiment)
}

fn keep(turn: &mut Turn<'_>, exposure: Exposure, variant: &str) {
    if turn.state.enrolments.exposures.len() < Enrolments::EXPOSURES_MAX {
        Arc::make_mut(&mut turn.state.enrolments).exposures.insert(exposure, variant.to_owned());
    }
}

fn unit(turn: &mut Turn<'_>, visiting: Visiting<'_>, split: &Split) -> Option<String> {
    match &split.unit {
        Unit::Customer => Some(turn.id.as_str().to_owned()),
        Unit::Enrolment => Some(visiting.id.to_string()),
        Unit::Expression(expression) => text_of(turn, visiting, expression),
    }
}
