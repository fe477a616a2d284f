//! Sorting units into variants by their [places](baton_model::bucket). The shares lie side by side from 0; `coverage` cuts each from
//! its end.

use baton_model::bucket::HashVersion;

use crate::step::split::{Assignment, Namespace, Split};

impl Namespace {
    /// Whether a unit is in this part.
    pub fn contains(&self, unit: &str) -> bool {
        let place = HashVersion::V1.bucket(&format!("__{}", self.id), unit);
        self.from <= place && place < self.to
    }
}

impl Split {
    /// The variant of a unit that has none yet.
    pub fn assign(&self, unit: &str) -> Assignment {
        self.assign_by(self.variants.iter().map(|variant| variant.weight), unit)
    }

    /// The same under other weights, which are in the order of the variants.
    pub(super) fn assign_by(&self, weights: impl IntoIterator<Item = f64>, unit: &str) -> Assignment {
        let outside = Assignment { variant: self.winner.unwrap_or(self.control), exposed: false };
        if self.namespace.as_ref().is_some_and(|namespace| !namespace.contains(unit)) {
            return outside;
        }
        let place = self.hash_version.bucket(&self.seed, unit);
        let mut start = 0.0;
        for (variant, weight) in weights.into_iter().enumerate() {
            if start <= place && place < start + weight * self.coverage {
                return Assignment { variant, exposed: true };
            }
            start += weight;
        }
        outside
    }
}

#[cfg(test)]
mod tests;
