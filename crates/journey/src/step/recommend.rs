//! A compiled `recommend` step.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;

use crate::binding::ValueBinding;

/// Lets an external model choose a candidate, and stores the choice in the enrolment's context.
#[derive(Debug, Clone)]
pub struct RecommendStep {
    /// The name of the model.
    pub model: String,
    /// The values to choose from. Never empty.
    pub candidates: Vec<String>,
    /// Additional values to pass to the model, by name.
    pub show: BTreeMap<String, ValueBinding>,
    /// The context field in which the choice is stored.
    pub output: String,
    /// The minimum confidence at which a choice is used, in thousandths.
    pub confidence_min: u32,
    /// The candidate to use if there is no usable choice.
    pub fallback: String,
    /// The person or team that must approve the choice. Never equal to `model`.
    pub requires_approval: Option<String>,
    /// How long to wait for both the choice and its approval.
    pub timeout: CalendarSpan,
}

/// A share of 0 to 1 in thousandths.
pub fn thousandths(share: f64) -> u32 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the value is from 0 to 1,000")]
    let thousandths = (share.clamp(0.0, 1.0) * 1_000.0).round() as u32;
    thousandths
}
