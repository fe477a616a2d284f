//! Extracts one customer's training data for a predictive score.

use baton_journey::score::ScorePrediction;
use baton_rules::ScoreModel;

use super::Customer;
use crate::DecisionEnvironment;

impl Customer {
    /// Returns the bit set of the score's signals that were true `prediction.within` ago, and whether the prediction
    /// has come true since. Returns `None` if the customer had no event by then. All events must be in memory.
    pub fn training_example(
        &mut self,
        score: &ScoreModel,
        prediction: &ScorePrediction,
        environment: &DecisionEnvironment<'_>,
    ) -> Option<(u64, bool)> {
        let then = prediction.within.before(environment.at, &environment.settings.fallback_zone);
        self.history().within(None, then).next()?;
        let occurred = self.history().named_within(&prediction.event, Some(then), environment.at).next().is_some();
        Some((self.dry_run_turn(environment).score_signals(score, then)?, occurred == prediction.occurs))
    }
}
