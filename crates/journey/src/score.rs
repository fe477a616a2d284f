//! A compiled `Score` document. Its points are either written by the author, or learned from data and published as a
//! *fit*.

use std::sync::Arc;

use baton_learning::Fit;
use baton_learning::score::ScoreFit;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, ScoreId};
use baton_rules::ScoreScale;

use crate::definitions::Definitions;
use crate::digest::DocumentDigest;
use crate::journey::{EntryTrigger, Journey};

/// One compiled score.
#[derive(Debug, Clone)]
pub struct Score {
    /// Its signals, with the points that are in effect.
    pub rule: Arc<baton_rules::ScoreModel>,
    /// `None` if its author has written the points.
    pub prediction: Option<ScorePrediction>,
    /// The content hash of the document and its fit.
    pub(crate) digest: DocumentDigest,
}

/// The outcome whose probability a score estimates, and how the score is trained.
#[derive(Debug, Clone)]
pub struct ScorePrediction {
    /// The event.
    pub event: EventName,
    /// `true` to predict that the event occurs, and `false` to predict that it does not.
    pub occurs: bool,
    /// How far it looks ahead.
    pub within: CalendarSpan,
    /// The days of history that a fit needs: `within`, and the longest window of a signal.
    pub days_needed: f64,
    /// The time between fits.
    pub every: CalendarSpan,
    /// Whether good fits are published without a proposal.
    pub is_automatic: bool,
    /// A hash of `predicts` and the rules of the signals. It excludes their names, so that they can be renamed.
    pub digest: String,
}

impl ScorePrediction {
    /// The points of a fit, if it was learned for this prediction and its signals.
    pub fn points<'f>(&self, fit: Option<&'f Fit>) -> Option<&'f ScoreFit> {
        fit?.score.as_ref().filter(|points| points.digest == self.digest)
    }
}

impl Definitions {
    /// The scores without a fit that the entry segment of a journey reads.
    pub fn unfitted_entry_scores(&self, journey: &Journey) -> impl Iterator<Item = ScoreId> {
        let entry = if let EntryTrigger::Segment { segment, .. } = &journey.entry.on { Some(segment) } else { None };
        let segments = self.segments.iter().filter(move |known| Some(&known.id) == entry);
        segments.flat_map(|known| known.rule.scores()).filter(|score| self.is_unfitted(score))
    }

    pub(crate) fn is_unfitted(&self, score: &ScoreId) -> bool {
        self.scores.get(score).is_some_and(|score| score.rule.scale == ScoreScale::Unfitted)
    }
}
