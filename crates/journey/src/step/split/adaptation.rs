//! Computes the weights of a split that learns or has guardrails. They follow from its document and its *fit*, which
//! has the learned weights and the variants that guardrails have stopped.

use baton_learning::guardrail::{Guardrail, StoppedVariant};
use baton_learning::split::LearnedWeight;
use baton_learning::{Fit, to_share};
use baton_model::span::CalendarSpan;
use baton_model::text_id::{FitId, SegmentId};

use super::{SplitStep, VariantAssignment};
use crate::definitions::Definitions;

/// How the weights of a split change automatically.
#[derive(Debug, Clone)]
pub struct SplitAdaptation {
    /// The id of its fit.
    pub id: FitId,
    /// How it learns, if it does. A split with a winner does not.
    pub learn: Option<SplitLearning>,
    /// The limits beyond which a variant is stopped.
    pub guardrails: Vec<Guardrail>,
}

/// How a split learns.
#[derive(Debug, Clone)]
pub struct SplitLearning {
    /// The time between fits.
    pub every: CalendarSpan,
    /// The least weight of a variant.
    pub floor: f64,
    /// The segments that have weights of their own.
    pub by: Vec<SegmentId>,
    /// Fits need no approval.
    pub is_automatic: bool,
}

impl SplitStep {
    /// How it learns, if it does.
    pub fn learn(&self) -> Option<&SplitLearning> {
        self.adaptation.as_ref()?.learn.as_ref()
    }

    /// Returns the split's fit in `definitions`, unless it was learned for another seed.
    pub fn fit<'d>(&self, definitions: &'d Definitions) -> Option<&'d Fit> {
        let fit = definitions.fits.get(&self.adaptation.as_ref()?.id)?;
        fit.split.as_ref().is_some_and(|known| known.seed == self.seed).then_some(fit)
    }

    /// The stops of a fit that still apply: the split has their variant and their guardrail.
    pub fn stops<'f>(&self, fit: Option<&'f Fit>) -> Vec<&'f StoppedVariant> {
        let guardrails = self.adaptation.as_ref().map_or(&[][..], |adaptation| &adaptation.guardrails);
        let applies = |stop: &&StoppedVariant| {
            self.variants.iter().any(|variant| variant.id == stop.variant)
                && guardrails.iter().any(|it| it.has_caused(stop))
        };
        fit.and_then(|fit| fit.split.as_ref()).into_iter().flat_map(|fit| &fit.stopped).filter(applies).collect()
    }

    /// What a fit has learned for the customers of a group, in the order of the variants. `None` if it has not learned
    /// about exactly these variants.
    pub fn learned_weights<'f>(
        &self,
        fit: Option<&'f Fit>,
        group: Option<&SegmentId>,
    ) -> Option<Vec<&'f LearnedWeight>> {
        let all = &fit.filter(|_| self.learn().is_some())?.split.as_ref()?.weights;
        let segment = group.filter(|group| all.iter().any(|weight| weight.segment.as_ref() == Some(*group)));
        let of_group = || all.iter().filter(|weight| weight.segment.as_ref() == segment);
        let found = self.variants.iter().map(|variant| of_group().find(|weight| weight.variant == variant.id));
        found.collect::<Option<Vec<_>>>().filter(|found| found.len() == of_group().count())
    }

    /// The weights for the customers of a group, in the order of the variants. They add up to 1, and stopped variants
    /// have none.
    pub fn weights(&self, fit: Option<&Fit>, group: Option<&SegmentId>) -> Vec<f64> {
        let written = || self.variants.iter().map(|variant| variant.weight).collect();
        let learned = self.learned_weights(fit, group).map(|all| all.iter().map(|one| to_share(one.weight)).collect());
        self.redistribute_stopped(learned.unwrap_or_else(written), &self.stops(fit))
    }

    /// Redistributes the weight of stopped variants to the others. If those all have zero weight, the control gets
    /// everything, or else the first of them.
    pub fn redistribute_stopped(&self, mut weights: Vec<f64>, stops: &[&StoppedVariant]) -> Vec<f64> {
        let runs = |index: &usize| stops.iter().all(|stop| stop.variant != self.variants[*index].id);
        let fallback = [self.control].into_iter().chain(0..weights.len()).find(runs).unwrap_or(self.control);
        (0..weights.len()).filter(|index| !runs(index)).for_each(|index| weights[index] = 0.0);
        let sum: f64 = weights.iter().sum();
        let share =
            |(index, weight): (usize, &f64)| if sum > 0.0 { weight / sum } else { f64::from(index == fallback) };
        weights.iter().enumerate().map(share).collect()
    }

    /// The variant of a unit under these weights. A unit that takes no part avoids a stopped variant, too.
    pub fn assign_avoiding_stopped(&self, weights: &[f64], stops: &[&StoppedVariant], unit: &str) -> VariantAssignment {
        let assigned = self.assign_by(weights.iter().copied(), unit);
        let is_stopped = stops.iter().any(|stop| stop.variant == self.variants[assigned.variant].id);
        let other = weights.iter().position(|weight| *weight > 0.0).filter(|_| is_stopped);
        VariantAssignment { variant: other.unwrap_or(assigned.variant), ..assigned }
    }
}
