//! A compiled `split` step: an A/B test whose participants keep their variant.

use baton_rules::Expression;

use crate::step::StepTarget;

mod adaptation;
mod bucket;

pub use adaptation::{SplitAdaptation, SplitLearning};
pub use baton_model::bucket::HashVersion;

/// Assigns a unit, usually the customer, to a variant of an experiment.
#[derive(Debug, Clone)]
pub struct SplitStep {
    /// The name of the experiment. The assignment is stored under it, and shared with other journeys that use the name.
    pub experiment: String,
    /// The variants in order; two or more.
    pub variants: Vec<SplitVariant>,
    /// The unit of randomisation.
    pub unit: SplitUnit,
    /// Only units in this part of a namespace take part, so that experiments can exclude each other.
    pub namespace: Option<NamespaceRange>,
    /// The share of units that take part, 0–1.
    pub coverage: f64,
    /// The index of the control variant, which units outside the experiment also follow.
    pub control: usize,
    /// The variant that is rolled out, as an index of `variants`. Their weights are then those of the roll-out.
    pub winner: Option<usize>,
    /// How the weights change automatically, if they do.
    pub adaptation: Option<Box<SplitAdaptation>>,
    /// The seed of the hash. Defaults to the name of the experiment.
    pub seed: String,
    /// How the hash is computed.
    pub hash_version: HashVersion,
}

/// One variant.
#[derive(Debug, Clone, PartialEq)]
pub struct SplitVariant {
    /// Its id.
    pub id: String,
    /// Its share, 0–1; the shares of a split sum to 1.
    pub weight: f64,
    /// Where its members go.
    pub then: StepTarget,
}

/// The unit of randomisation, which is assigned to a variant.
#[derive(Debug, Clone)]
pub enum SplitUnit {
    /// The customer, by id.
    Customer,
    /// Each enrolment, by id.
    Enrolment,
    /// The value of an expression, as text.
    Expression(Expression),
}

/// A range of a namespace. Experiments with disjoint ranges share no participants.
#[derive(Debug, Clone, PartialEq)]
pub struct NamespaceRange {
    /// The name of the namespace.
    pub id: String,
    /// The inclusive start, from 0 to 1.
    pub from: f64,
    /// The exclusive end.
    pub to: f64,
}

/// Which variant a unit gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VariantAssignment {
    /// An index of the split's variants.
    pub variant: usize,
    /// Whether the unit takes part, so that its exposure and variant are recorded. Otherwise it follows the control
    /// variant.
    pub exposed: bool,
}
