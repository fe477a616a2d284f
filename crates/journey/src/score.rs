//! A score, and what it predicts.

use std::sync::Arc;

use baton_learning::Fit;
use baton_learning::score::ScoreFit;
use baton_model::span::Span;
use baton_model::text_id::EventName;

use crate::digest::Digest;

/// One compiled score.
#[derive(Debug, Clone)]
pub struct Score {
    /// Its signals, with the points that are in effect.
    pub rule: Arc<baton_rules::Score>,
    /// `None` if its author has written the points.
    pub prediction: Option<Prediction>,
    /// What its document and its fit say.
    pub(crate) digest: Digest,
}

/// What a score is the chance of, and how it learns.
#[derive(Debug, Clone)]
pub struct Prediction {
    /// The event.
    pub event: EventName,
    /// Whether it is the chance that the event occurs, or that it does not.
    pub occurs: bool,
    /// How far it looks ahead.
    pub within: Span,
    /// The time between fits.
    pub every: Span,
    /// Whether good fits are published without a proposal.
    pub is_automatic: bool,
    /// Of `predicts` and the rules of the signals. Their names can change.
    pub digest: String,
}

impl Prediction {
    /// The points of a fit, if it was learned for this prediction and its signals.
    pub fn points<'f>(&self, fit: Option<&'f Fit>) -> Option<&'f ScoreFit> {
        fit?.score.as_ref().filter(|points| points.digest == self.digest)
    }
}
