//! The document syntax of the `recommend` step of a journey.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;

use crate::document::WORD_BYTES_MAX;
use crate::document::binding::BindingDocument;

/// The maximum number of candidates. Every request to the model includes all of them.
pub(crate) const CANDIDATES_MAX: usize = 100;
/// The maximum number of values in `show`.
pub(crate) const SHOWN_MAX: usize = 32;

/// Lets an external model choose one of several candidates. The model polls `ApprovalService` for requests and responds
/// with its choice.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RecommendStep")]
pub struct RecommendDocument {
    /// The name under which the model finds its requests.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub model: String,
    /// The values to choose from.
    #[schemars(length(min = 1, max = CANDIDATES_MAX))]
    pub candidates: Vec<String>,
    /// Additional values to pass to the model, by name.
    #[serde(default)]
    #[schemars(extend("maxProperties" = SHOWN_MAX))]
    pub show: BTreeMap<String, BindingDocument>,
    /// The name under which the chosen candidate is stored in the enrolment's `context`.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub output: String,
    /// The lowest confidence at which the model's choice is used.
    #[serde(default)]
    #[schemars(range(min = 0, max = 1))]
    pub confidence_min: f64,
    /// The candidate to use if the model's choice is late, has too little confidence or is not approved.
    pub fallback: String,
    /// A person or team that must approve the model's choice.
    #[serde(default)]
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub requires_approval: Option<String>,
    /// The longest time to wait for both the choice and its approval.
    pub timeout: CalendarSpan,
}
