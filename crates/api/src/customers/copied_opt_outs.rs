//! While the cluster has data format 10, the suppression list has neither a customer's opt-outs nor links. Subscribers
//! at the customer's addresses, and the tombstone and last addresses of an erased customer, get copies instead.

use baton_customer::opt_out_event;
use baton_model::erasure::{HashedAddress, RetainedOptOut, RetainedState};
use baton_model::permission::CustomerRecipient;
use baton_model::profile::{ALL_TOPICS, Consent, Profile, StatedFact, Subscription};
use baton_model::suppression::{BY_OTHER_ID, SuppressionScope};
use baton_model::text_id::CustomerId;
use baton_ports::errors::ClusterError;
use baton_ports::events::IngestEvent;
use baton_rpc::status::RpcError;

use super::CustomerService;
use super::subscribers::Holder;

impl CustomerService {
    /// Each opt-out keeps its time, so a subscriber who has opted in since then stays subscribed.
    pub(super) async fn forward_opt_outs(&self, id: &CustomerId, subscribers: Vec<Holder>) -> Result<(), RpcError> {
        if subscribers.is_empty() {
            return Ok(());
        }
        let Some(customer) = self.describe(vec![id.clone()]).await?.pop() else { return Ok(()) };
        let mut events = Vec::new();
        for opt_out in customer.opt_outs.statements("") {
            let source = format!("{BY_OTHER_ID}, {}", opt_out.at);
            let event = opt_out_event(&StatedFact { source, ..opt_out });
            events.extend(subscribers.iter().map(|it| IngestEvent { customer: it.id.clone(), event: event.clone() }));
        }
        self.ingest_anywhere(events).await
    }

    /// Returns the opt-outs that the list has and the profile lacks.
    pub(super) async fn copy_listed_opt_outs(
        &self,
        person: CustomerRecipient<'_>,
    ) -> Result<RetainedState, ClusterError> {
        let channels = self.address_channels();
        let addresses = channels.iter().map(|channel| self.list.addresses_of(channel, person)).collect();
        let mut kept = RetainedState::default();
        for (channel, listed) in channels.iter().zip(self.list.listed(addresses).await?) {
            let records = listed.own.iter().chain(&listed.former);
            let entries = records.flat_map(|record| record.entries_following(person, channel.kind));
            for entry in entries.filter(|entry| !entry.is_retained) {
                let topic = if let SuppressionScope::Topic(topic) = &entry.scope { Some(topic) } else { None };
                if person.profile.subscription(topic).is_none_or(|stated| stated.value == Subscription::Subscribed) {
                    let topic = topic.cloned().unwrap_or_else(|| channel.kind.all_topics());
                    let newest = kept.unsubscribed.entry(topic).or_insert(entry.at);
                    *newest = entry.at.max(*newest);
                }
            }
        }
        Ok(kept)
    }
}

/// Adds each opt-out to the address that has its key.
pub(super) fn add_opt_outs(addresses: &mut [HashedAddress], opt_outs: &[(u128, RetainedOptOut)]) {
    for address in addresses {
        let own = opt_outs.iter().filter(|(key, _)| *key == address.key);
        address.opt_outs.extend(own.map(|(_, opt_out)| opt_out.clone()));
    }
}

/// Returns what a profile has opted out of. The list knows no purposes, so it can express a withdrawn consent
/// only if no other remains.
pub(super) fn refused_scopes(profile: &Profile) -> Vec<SuppressionScope> {
    let has = |wanted: Consent| profile.consents.values().any(|stated| stated.value == wanted);
    let left = profile.subscriptions.iter().filter(|(_, stated)| stated.value == Subscription::Unsubscribed);
    let topics: Vec<_> = left.map(|(topic, _)| topic).collect();
    if (has(Consent::Denied) && !has(Consent::Granted)) || topics.iter().any(|topic| topic.as_str() == ALL_TOPICS) {
        return vec![SuppressionScope::Marketing];
    }
    topics.into_iter().cloned().map(SuppressionScope::Topic).collect()
}
