//! The document syntax of the `split` step of a journey.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{SegmentId, StepId};
use serde::{Deserialize, Deserializer};

use crate::document::WORD_BYTES_MAX;

/// The maximum number of variants. Comparing more would need an unrealistic number of customers.
pub(crate) const VARIANTS_MAX: usize = 20;
/// An experiment compares at least two variants.
pub(crate) const VARIANTS_MIN: usize = 2;
/// By default, all units take part.
pub(crate) const COVERAGE_DEFAULT: f64 = 1.0;
/// The default of `hash_version`.
pub(crate) const HASH_VERSION_DEFAULT: u8 = 2;
/// The default minimum weight of a variant in a learning split. It is lowered if the minimums would add up to more than
/// half of all weight.
pub(crate) const FLOOR_DEFAULT: f64 = 0.05;
/// The most segments that learn separately.
pub(crate) const GROUPS_MAX: usize = 8;
/// How the default unit is written.
const CUSTOMER: &str = "customer";

/// Runs an A/B test. The variant is chosen by a hash, so by default a customer always gets the same one.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "SplitStep")]
pub struct SplitDocument {
    /// The name of the experiment. Together with `seed`, it identifies the results across versions of the journey.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub experiment: String,
    /// The variants. Their weights must add up to 1.
    #[schemars(length(min = VARIANTS_MIN, max = VARIANTS_MAX))]
    pub variants: Vec<VariantDocument>,
    /// What is assigned to a variant: `customer`, `enrolment`, or the value of a CEL expression such as
    /// `customer.traits.company_id`.
    #[serde(default)]
    #[schemars(extend("default" = CUSTOMER))]
    pub unit: UnitDocument,
    /// Restricts the experiment to one range of a namespace, so that it does not overlap with other experiments.
    #[serde(default)]
    pub namespace: Option<NamespaceDocument>,
    /// The fraction of units that take part in the experiment.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1), extend("default" = COVERAGE_DEFAULT))]
    pub coverage: Option<f64>,
    /// The id of the control variant, which units that do not take part also follow. Defaults to the first variant.
    #[serde(default)]
    pub control: Option<String>,
    /// The id of the variant to roll out. It overrides the weights, also for enrolments of earlier versions that have
    /// not reached the split yet.
    #[serde(default)]
    pub winner: Option<String>,
    /// The fraction of participants who keep getting the control variant, so that the experiment continues. Requires
    /// `winner`.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1), extend("default" = 0))]
    pub keep_control: Option<f64>,
    /// Moves weight towards the variants that earn most after costs. The weights in `variants` apply until there is
    /// enough data.
    #[serde(default)]
    pub learn: Option<LearnDocument>,
    /// Stops a variant whose messages surely exceed one of these rates, without waiting for approval.
    #[serde(default)]
    pub guardrails: Option<GuardrailsDocument>,
    /// The seed of the hash. Defaults to the name of the experiment.
    #[serde(default)]
    pub seed: Option<String>,
    /// The version of the hash function. Only set it to reproduce the assignments of an existing experiment.
    #[serde(default)]
    #[schemars(range(min = 1, max = 2), extend("default" = HASH_VERSION_DEFAULT))]
    pub hash_version: Option<u8>,
}

/// How a split learns its weights. The journey needs a `goal` with `within`.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Learn")]
pub struct LearnDocument {
    /// How often the weights are learned again: at least `1d`.
    #[serde(default)]
    #[schemars(extend("default" = "1d"))]
    pub every: Option<CalendarSpan>,
    /// The least weight of each variant, so that it can still prove itself. With more than ten variants, the default is
    /// 0.5 divided by their number.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1), extend("default" = FLOOR_DEFAULT))]
    pub floor: Option<f64>,
    /// Segments that get weights of their own. A customer belongs to the first one that they are in.
    #[serde(default)]
    #[schemars(length(max = GROUPS_MAX))]
    pub by: Vec<SegmentId>,
    /// How new weights take effect.
    #[serde(default)]
    pub approve: FitApproval,
}

/// How a new fit takes effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
#[schemars(rename = "FitApproval")]
pub enum FitApproval {
    /// It becomes a proposal, which a person approves.
    #[default]
    Manual,
    /// It is published at once, and recorded in the audit log.
    Automatic,
}

/// The highest acceptable rates among the sent messages of each variant, such as `0.005` for 0.5%.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Guardrails")]
pub struct GuardrailsDocument {
    /// For messages through which the customer unsubscribed.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1))]
    pub unsubscribed: Option<f64>,
    /// For messages that were reported as spam.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1))]
    pub complained: Option<f64>,
    /// For messages that bounced.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1))]
    pub bounced: Option<f64>,
}

/// One variant of an A/B test.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Variant")]
pub struct VariantDocument {
    /// The variant's id, unique within the step.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub id: String,
    /// The fraction of participants who get this variant.
    #[schemars(range(min = 0, max = 1))]
    pub weight: f64,
    /// The step to continue at.
    pub then: StepId,
}

/// A range of a namespace. Experiments with separate ranges of the same namespace never share a participant.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Namespace")]
pub struct NamespaceDocument {
    /// The name of the namespace.
    pub id: String,
    /// The start of the range.
    #[schemars(range(min = 0, max = 1))]
    pub from: f64,
    /// The end of the range, which must be greater than `from`.
    #[schemars(range(min = 0, max = 1))]
    pub to: f64,
}

/// What an experiment assigns to its variants.
#[derive(Debug, Clone, Default, schemars::JsonSchema)]
#[schemars(inline, with = "String")]
pub enum UnitDocument {
    /// The customer.
    #[default]
    Customer,
    /// Each enrolment.
    Enrolment,
    /// In CEL.
    Expression(String),
}

impl<'de> Deserialize<'de> for UnitDocument {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = std::borrow::Cow::<'de, str>::deserialize(deserializer)?;
        Ok(match &*text {
            CUSTOMER => Self::Customer,
            "enrolment" => Self::Enrolment,
            expression => Self::Expression(expression.to_owned()),
        })
    }
}
