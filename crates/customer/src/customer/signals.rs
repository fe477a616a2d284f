//! What the fit of a score learns from one customer.

use baton_journey::score::Prediction;
use baton_rules::Score;

use super::Customer;
use crate::Environment;

impl Customer {
    /// The signals that held as long ago as the score looks ahead, and whether its prediction has come true since. `None` for a customer
    /// who had no event until then. All events must be in memory.
    pub fn case(
        &mut self,
        score: &Score,
        prediction: &Prediction,
        environment: &Environment<'_>,
    ) -> Option<(u64, bool)> {
        let then = prediction.within.before(environment.at, &environment.settings.fallback_zone);
        self.history().within(None, then).next()?;
        let occurred = self.history().named_within(&prediction.event, Some(then), environment.at).next().is_some();
        Some((self.turn_for_now(environment).pattern(score, then)?, occurred == prediction.occurs))
    }
}
