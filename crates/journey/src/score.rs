//! A score, and what it predicts.

use std::sync::Arc;

use baton_learning::Fit;
use baton_learning::score::ScoreFit;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, ScoreId};
use baton_rules::Scale;

use crate::definitions::Definitions;
use crate::digest::Digest;
use crate::journey::{Journey, Trigger};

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
    pub within: CalendarSpan,
    /// The days of history that a fit needs: `within`, and the longest window of a signal.
    pub days_needed: f64,
    /// The time between fits.
    pub every: CalendarSpan,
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

impl Definitions {
    /// The scores without a fit that the entry segment of a journey reads.
    pub fn unfitted_entry_scores(&self, journey: &Journey) -> impl Iterator<Item = ScoreId> {
        let entry = if let Trigger::Segment { segment, .. } = &journey.entry.on { Some(segment) } else { None };
        let segments = self.segments.iter().filter(move |known| Some(&known.id) == entry);
        segments.flat_map(|known| known.rule.scores()).filter(|score| self.is_unfitted(score))
    }

    pub(crate) fn is_unfitted(&self, score: &ScoreId) -> bool {
        self.scores.get(score).is_some_and(|score| score.rule.scale == Scale::Unfitted)
    }
}
