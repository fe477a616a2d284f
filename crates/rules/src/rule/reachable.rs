//! `reachable`: there is an address for a channel, and the channel is not on the customer's suppression list.

use baton_model::taxonomy::Channel;

use super::condition::RuleEvaluator;
use crate::outcome::RuleOutcome;
use crate::trace::EvaluationTrace;

impl RuleEvaluator<'_, '_> {
    /// Whether a message could reach the customer on that channel.
    pub(super) fn reachable<T: EvaluationTrace>(&mut self, channel: &Channel, trace: &mut T) -> RuleOutcome {
        let profile = self.facts.profile;
        if !self.budget.charge(profile.devices.len() as u64) {
            return RuleOutcome::steady(false);
        }
        let address = channel.address(profile).is_some();
        trace.operand("address", || address.into());
        let suppressed = profile.suppressed.get(&channel.id);
        if let Some(suppressed) = suppressed {
            trace.operand("suppressed", || suppressed.value.as_str().into());
        }
        RuleOutcome::steady(address && suppressed.is_none())
    }
}
