//! The document syntax of the `approval` step of a journey.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;
use baton_model::text_id::StepId;

use crate::document::WORD_BYTES_MAX;
use crate::document::binding::BindingDocument;

/// The most values that a person is shown.
pub(crate) const SHOWN_MAX: usize = 32;

/// Waits for a person to approve or reject, for example with `baton approval approve`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ApprovalStep")]
pub struct ApprovalDocument {
    /// The person or team that the request is assigned to.
    #[schemars(length(min = 1, max = WORD_BYTES_MAX))]
    pub who: String,
    /// The values to show with the request, by name.
    #[serde(default)]
    #[schemars(extend("maxProperties" = SHOWN_MAX))]
    pub show: BTreeMap<String, BindingDocument>,
    /// The longest time to wait for a decision. By default the step waits indefinitely.
    #[serde(default)]
    pub timeout: Option<CalendarSpan>,
    /// The step to continue at after an approval. Defaults to the next step.
    #[serde(default)]
    pub on_approve: Option<StepId>,
    /// The step to continue at after a rejection. By default the enrolment ends.
    #[serde(default)]
    pub on_reject: Option<StepId>,
    /// The step to continue at after the timeout. By default the enrolment ends.
    #[serde(default)]
    pub on_timeout: Option<StepId>,
}
