//! Says what keeps the messages of a topic from a customer. It only rearranges the customer's permissions, which come
//! from the function that decides about messages.

use std::collections::BTreeSet;

use baton_journey::definitions::Definitions;
use baton_model::reason::ReasonCode;
use baton_model::send::Category;
use baton_model::text_id::{PurposeId, TopicId};
use baton_ports::preferences::TopicBlocker;

use super::CustomerContactState;

impl CustomerContactState {
    /// Returns nothing if some channel carries all messages of the topic. Like a decision, it names a missing consent
    /// only if nothing else is in the way.
    pub fn blockers(&self, topic: &TopicId, definitions: &Definitions) -> Vec<TopicBlocker> {
        let permissions = &self.permissions;
        let open: Vec<_> =
            permissions.iter().filter(|channel| channel.topics.iter().any(|id| id == topic.as_str())).collect();
        if open.is_empty() {
            let refusals = permissions.iter().flat_map(|channel| &channel.refused_topics);
            let mut reasons: BTreeSet<ReasonCode> =
                refusals.filter(|it| it.topic == topic.as_str()).filter_map(|it| it.reason.parse().ok()).collect();
            if reasons.is_empty() {
                reasons.insert(ReasonCode::Unreachable);
            }
            return reasons.into_iter().map(|reason| TopicBlocker { reason, purpose: None }).collect();
        }
        let is_missing =
            |purpose: &&PurposeId| open.iter().all(|it| it.purposes.iter().all(|id| id != purpose.as_str()));
        let missing: Vec<_> = match purposes_of(topic, definitions) {
            Some(needed) => needed.into_iter().filter(is_missing).collect(),
            // The next broadcast will need one of the published purposes.
            None if open.iter().all(|channel| channel.purposes.is_empty()) => {
                definitions.taxonomy.purposes.keys().collect()
            }
            None => Vec::new(),
        };
        missing.into_iter().map(|id| TopicBlocker { reason: ReasonCode::Consent, purpose: Some(id.clone()) }).collect()
    }
}

/// Returns the purposes of the topic's marketing, or `None` if no message has the topic.
fn purposes_of<'d>(topic: &TopicId, definitions: &'d Definitions) -> Option<BTreeSet<&'d PurposeId>> {
    let journeys = definitions.journeys.values();
    let mut using = journeys
        .filter(|journey| journey.messages().any(|(_, message)| message.topic.as_ref() == Some(topic)))
        .peekable();
    using.peek()?;
    Some(using.filter(|it| it.category == Category::Marketing).filter_map(|it| it.purpose.as_ref()).collect())
}
