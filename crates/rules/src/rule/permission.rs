//! The `consent` and `subscribed` conditions. Without a record, consent is denied, and a subscription has the topic's
//! default.

use baton_model::profile::{Consent, Subscription};
use baton_model::text_id::{PurposeId, TopicId};

use super::condition::RuleEvaluator;
use crate::outcome::RuleOutcome;
use crate::trace::EvaluationTrace;

impl RuleEvaluator<'_, '_> {
    /// Evaluates whether the customer has consented to a purpose.
    pub(super) fn consent<T: EvaluationTrace>(&mut self, purpose: &PurposeId, trace: &mut T) -> RuleOutcome {
        let stated = self.facts.profile.consents.get(purpose);
        trace.operand("stated", || {
            stated
                .map_or("never", |stated| match stated.value {
                    Consent::Granted => "granted",
                    Consent::Denied => "denied",
                })
                .into()
        });
        RuleOutcome::steady(stated.is_some_and(|stated| stated.value == Consent::Granted))
    }

    /// Evaluates whether the customer is subscribed to a topic.
    pub(super) fn subscribed<T: EvaluationTrace>(&mut self, topic: &TopicId, trace: &mut T) -> RuleOutcome {
        let stated = self.facts.profile.subscription(Some(topic)).map(|stated| stated.value);
        let default = self.facts.taxonomy.topics.get(topic).map(|topic| topic.default);
        let value = stated.or(default) == Some(Subscription::Subscribed);
        let source = if stated.is_some() { "the customer" } else { "the topic's default" };
        trace.operand("stated by", || source.into());
        RuleOutcome::steady(value)
    }
}
