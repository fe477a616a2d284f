//! Assigns units to variants by their [hash buckets](baton_model::bucket). The variants cover adjacent ranges starting
//! at 0, and `coverage` shortens each range from its end.

use baton_model::bucket::HashVersion;

use crate::step::split::{NamespaceRange, SplitStep, VariantAssignment};

impl NamespaceRange {
    /// Whether a unit hashes into this range.
    pub fn contains(&self, unit: &str) -> bool {
        let bucket = HashVersion::V1.bucket(&format!("__{}", self.id), unit);
        self.from <= bucket && bucket < self.to
    }
}

impl SplitStep {
    /// The variant of a unit that has none yet.
    pub fn assign(&self, unit: &str) -> VariantAssignment {
        self.assign_by(self.variants.iter().map(|variant| variant.weight), unit)
    }

    /// Like [`Self::assign`], but with other weights, given in the order of the variants.
    pub(super) fn assign_by(&self, weights: impl IntoIterator<Item = f64>, unit: &str) -> VariantAssignment {
        let outside = VariantAssignment { variant: self.winner.unwrap_or(self.control), exposed: false };
        if self.namespace.as_ref().is_some_and(|namespace| !namespace.contains(unit)) {
            return outside;
        }
        let bucket = self.hash_version.bucket(&self.seed, unit);
        let mut start = 0.0;
        for (variant, weight) in weights.into_iter().enumerate() {
            if start <= bucket && bucket < start + weight * self.coverage {
                return VariantAssignment { variant, exposed: true };
            }
            start += weight;
        }
        outside
    }
}

#[cfg(test)]
mod tests;
