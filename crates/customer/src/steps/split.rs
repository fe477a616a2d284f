//! A split: a variant by a hash of the unit, kept from the first exposure on, until a winner is rolled out.

use std::sync::Arc;

use baton_journey::journey::Journey;
use baton_journey::library::Library;
use baton_journey::step::split::{Split, Unit};
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::StepId;
use baton_stats::Variant;

use super::{Outcome, Visiting, text_of};
use crate::phases::depart::Transition;
use crate::phases::experiments;
use crate::turn::Turn;
use crate::turn::record::check;
use crate::{Enrolments, Exposure};

/// Gives the unit its variant.
pub(super) fn enter(turn: &mut Turn<'_>, visiting: Visiting<'_>, split: &Split) -> Outcome {
    let Some(unit) = unit(turn, visiting, split) else {
        return Outcome::Error("`unit` must evaluate to a string or a number".to_owned());
    };
    let Some(pinned) = turn.enrolment(visiting.id).map(|enrolment| enrolment.version) else {
        return Outcome::Error("the enrolment has ended".to_owned());
    };
    let own = Design { version: pinned, journey: visiting.journey, step: &visiting.step.id, split };
    let design = roll_out(turn.environment.library, &own).unwrap_or(own);
    let exposure = Exposure { experiment: split.experiment.clone(), unit };
    let variant_named = |id: &String| split.variants.iter().find(|known| known.id == *id);
    let kept = turn.state.enrolments.exposures.get(&exposure).and_then(variant_named);
    let assigned = design.split.assign(&exposure.unit);
    let chosen = kept.filter(|_| design.split.winner.is_none());
    let chosen = chosen.or_else(|| variant_named(&design.split.variants[assigned.variant].id));
    let (variant, is_new) = (chosen.unwrap_or(&split.variants[split.control]), kept.is_none() && assigned.exposed);
    let way = Transition::to(variant.then, format!("variant {}", variant.id), visiting.position.base);
    let counted_in = (is_new && design.counts(&visiting.step.id)).then_some((design.version, design.journey));
    let noted = Variant { split: visiting.step.id.clone(), id: variant.id.clone() };
    experiments::assign(turn, visiting.id, noted, counted_in);
    if is_new {
        let seen = check("exposure", true, format!("{} unit {}", exposure.experiment, exposure.unit));
        keep(turn, exposure, &variant.id);
        return Outcome::Go(way.because(seen));
    }
    Outcome::Go(way)
}

/// The form of a split that chooses the variant.
struct Design<'d> {
    version: DefinitionsVersion,
    journey: &'d Journey,
    step: &'d StepId,
    split: &'d Split,
}

impl Design<'_> {
    /// Whether the units that it assigns at that step can be compared with others.
    fn counts(&self, step: &StepId) -> bool {
        let has_control = self.split.winner.is_none_or(|winner| self.split.variants[winner].weight < 1.0);
        has_control && self.step == step
    }
}

/// The newest form of an enrolment's experiment, if that has a winner which the enrolment's own version has too. A later version without
/// the experiment does not undo the roll-out.
fn roll_out<'d>(library: &'d Library, own: &Design<'d>) -> Option<Design<'d>> {
    let of_experiment = |(version, journey): (_, &'d Arc<Journey>)| {
        let splits = journey.splits().filter(|(_, split)| split.is_with(own.split));
        let (step, split) = splits.min_by_key(|(step, _)| *step != own.step)?;
        Some(Design { version, journey, step, split })
    };
    let newest = library.forms(&own.journey.id, own.version, library.current().version).find_map(of_experiment)?;
    let mut given = newest.split.variants.iter().filter(|variant| variant.weight > 0.0);
    let fits = given.all(|variant| own.split.variants.iter().any(|known| known.id == variant.id));
    (newest.split.winner.is_some() && fits).then_some(newest)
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
