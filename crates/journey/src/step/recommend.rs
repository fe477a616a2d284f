//! A recommendation step: something outside chooses, and its choice is kept.

use std::collections::BTreeMap;

use baton_model::span::CalendarSpan;

use crate::binding::Binding;

/// Has a model choose.
#[derive(Debug, Clone)]
pub struct Recommend {
    /// Which.
    pub model: String,
    /// Of what it chooses one; never empty.
    pub candidates: Vec<String>,
    /// What else it is shown, by name.
    pub show: BTreeMap<String, Binding>,
    /// Where in the context the choice is kept.
    pub output: String,
    /// The least confidence that counts, in thousandths.
    pub confidence_min: u32,
    /// The candidate that is taken without a choice that counts.
    pub fallback: String,
    /// Who has to approve a choice that counts; never called as the model is.
    pub requires_approval: Option<String>,
    /// How long to wait for both.
    pub timeout: CalendarSpan,
}

/// A share of 0 to 1 in thousandths.
pub fn thousandths(share: f64) -> u32 {
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is 0 to 1,000")]
    let thousandths = (share.clamp(0.0, 1.0) * 1_000.0).round() as u32;
    thousandths
}
