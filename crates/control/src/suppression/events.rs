//! Updates the suppression list from events: a subscription lifts an older unsubscribe, and a push token moves to the
//! customer who registers it.
//!
//! The list is updated after the event is applied and before it is acknowledged. If the update fails, the sender
//! retries. The customer then ignores the event as a duplicate, but the update is attempted again.

use std::sync::Arc;

use baton_model::address::AddressHash;
use baton_model::confirmation::covers_channel;
use baton_model::event::{Event, EventWarning};
use baton_model::identity::is_from_visitor;
use baton_model::permission::CustomerRecipient;
use baton_model::permission::RecipientSuppressions;
use baton_model::permission::{ContactIntent, ContactTarget, Preference, may_contact};
use baton_model::profile::{Profile, StatedFact, Subscription};
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionStatement};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::{CustomerId, TopicId};
use baton_ports::events::{EventOutcome, IngestEvent};
use baton_ports::replica::{ReplicaPort, read_rows};
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::suppression_list::{self as rows, SuppressionChange, SuppressionEffect, TokenOwner};
use baton_storage::records::{ReadRowError, profile_of};
use futures::future::join_all;
use jiff::Timestamp;

use super::{SuppressionError, SuppressionList};

/// An event that may change the list.
#[derive(Clone)]
pub struct RelevantEvent {
    /// The event's index in its request.
    index: usize,
    customer: CustomerId,
    subject: EventSubject,
}

/// What an event registers or subscribes to.
#[derive(Clone)]
enum EventSubject {
    /// A push token, with the event's own timestamp if it has one.
    Token(String, Option<Timestamp>),
    Subscription(TopicId),
}

/// A subscription event, with the customer's profile after it was applied.
struct OptIn {
    index: usize,
    customer: CustomerId,
    profile: Profile,
    topic: TopicId,
}

impl OptIn {
    /// Returns whether the list permits messages on the topic, disregarding the profile.
    fn is_permitted(&self, channel: &Channel, listed: &RecipientSuppressions) -> bool {
        let recipient = ContactTarget { channel, person: None, suppressions: listed };
        may_contact(&ContactIntent::marketing_for(self.topic.clone()), recipient, &Taxonomy::default(), &mut Vec::new())
            .is_ok()
    }
}

impl SuppressionList {
    /// Selects the events to pass to [`Self::follow_up`]. Most requests have none.
    pub fn relevant_events(&self, events: &[IngestEvent]) -> Vec<RelevantEvent> {
        let subject = |event: &Event| {
            let token =
                baton_customer::registered_device(event).map(|token| EventSubject::Token(token, event.timestamp));
            token.into_iter().chain(subscribed_topic(event).map(EventSubject::Subscription))
        };
        let relevant = events.iter().enumerate().flat_map(|(index, IngestEvent { customer, event })| {
            subject(event).map(move |subject| RelevantEvent { index, customer: customer.clone(), subject })
        });
        relevant.collect()
    }

    /// Updates the list for events that one shard has applied. On failure, their results become `Unknown`.
    pub async fn follow_up(
        &self,
        shard: &Arc<dyn ReplicaPort>,
        mut relevant: Vec<RelevantEvent>,
        results: &mut [EventOutcome],
    ) {
        relevant.retain(|event| matches!(results[event.index], EventOutcome::Accepted(_) | EventOutcome::Duplicate(_)));
        if relevant.is_empty() {
            return;
        }
        let indices: Vec<usize> = relevant.iter().map(|event| event.index).collect();
        if let Err(error) = self.apply_events(shard, relevant, results).await {
            tracing::warn!(
                %error,
                "events were applied, but will not be acknowledged until the suppression list is updated"
            );
            for index in indices {
                results[index] = EventOutcome::Unknown;
            }
        }
    }

    /// Transfers those `tokens` that `from` owns to `to`, before `from` is merged into `to`.
    pub async fn hand_over_tokens(
        &self,
        tokens: Vec<String>,
        from: CustomerId,
        to: CustomerId,
    ) -> Result<(), SuppressionError> {
        if tokens.is_empty() {
            return Ok(());
        }
        self.catch_up().await?;
        let changes = self.read(move |records, hasher| {
            let mut changes = Vec::new();
            for token in tokens.iter().map(|token| hasher.token(token)) {
                let owner = rows::token_owner(records, token)?.filter(|owner| owner.customer == from);
                changes.extend(
                    owner.map(|owner| SuppressionChange::Claim(token, TokenOwner { customer: to.clone(), ..owner })),
                );
            }
            Ok(changes)
        });
        let changes = changes.await?;
        if changes.is_empty() { Ok(()) } else { self.write(changes).await.map(drop) }
    }

    /// Records who registered tokens, and removes each device from the customer who loses it.
    pub(super) async fn claim_tokens(&self, claims: Vec<(String, TokenOwner)>) -> Result<(), SuppressionError> {
        let hasher = self.hasher()?;
        let changes =
            claims.iter().map(|(token, owner)| SuppressionChange::Claim(hasher.token(token), owner.clone())).collect();
        let lost = self.write(changes).await?.into_iter().zip(claims).filter_map(|(effect, (token, _))| match effect {
            SuppressionEffect::TokenLost(customer, at) => Some(self.notify_token_lost(customer, token, at)),
            SuppressionEffect::None | SuppressionEffect::Toggled => None,
        });
        join_all(lost).await;
        Ok(())
    }

    async fn apply_events(
        &self,
        shard: &Arc<dyn ReplicaPort>,
        relevant: Vec<RelevantEvent>,
        results: &mut [EventOutcome],
    ) -> Result<(), SuppressionError> {
        // Skip tokens that the customer already owns. That is nearly all, because apps include the token in every
        // event.
        let pending = self.read(move |records, hasher| {
            let keep_if_pending = |event: RelevantEvent| {
                let EventSubject::Token(token, _) = &event.subject else { return Ok(Some(event)) };
                let owner = rows::token_owner(records, hasher.token(token))?;
                Ok(owner.is_none_or(|owner| owner.customer != event.customer).then_some(event))
            };
            relevant
                .into_iter()
                .filter_map(|event| keep_if_pending(event).transpose())
                .collect::<Result<Vec<_>, ReadRowError>>()
        });
        let pending = pending.await?;
        if pending.is_empty() {
            return Ok(());
        }
        // Use the profile, which has the effective timestamps and reflects any later event that overrides this one.
        let profiles = read_rows(Arc::clone(shard), move |records| {
            pending
                .into_iter()
                .map(|event| Ok((profile_of(records, &event.customer)?, event)))
                .collect::<Result<Vec<_>, ReadRowError>>()
        });
        let mut claims = Vec::new();
        let mut opt_ins = Vec::new();
        let now = self.clock.now();
        for (profile, RelevantEvent { index, customer, subject }) in
            profiles.await.map_err(SuppressionError::new)?.map_err(SuppressionError::new)?
        {
            match subject {
                EventSubject::Token(token, stated_at) => {
                    // The profile lacks the device if the customer is parked (suspended after failures), because their
                    // events are stored but not applied. The event's time is used then.
                    let is_stored = !matches!(results[index], EventOutcome::Duplicate(_))
                        && profile.barred.iter().all(|barred| barred.address != AddressHash::new(&token));
                    let event_time = is_stored.then(|| stated_at.unwrap_or(now).min(now));
                    let at = profile.devices.get(token.as_str()).map(|device| device.seen_at).or(event_time);
                    claims.extend(at.map(|at| (token, TokenOwner { customer, at })));
                }
                EventSubject::Subscription(topic) => opt_ins.push(OptIn { index, customer, profile, topic }),
            }
        }
        self.claim_tokens(claims).await?;
        self.resubscribe(&opt_ins, results).await
    }

    /// Lifts the unsubscribes that subscriptions reverse, and warns about those that stay. Subscribing puts no address
    /// on the list.
    async fn resubscribe(&self, opt_ins: &[OptIn], results: &mut [EventOutcome]) -> Result<(), SuppressionError> {
        let channels = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp].map(Channel::placeholder);
        let mut pairs = Vec::new();
        for opt_in in opt_ins {
            pairs.extend(
                channels
                    .iter()
                    .filter(|channel| channel.address(&opt_in.profile).is_some())
                    .map(|channel| (opt_in, channel)),
            );
        }
        let addresses = pairs.iter().map(|(opt_in, channel)| self.addresses_of(channel, &opt_in.profile)).collect();
        let all = self.listed(addresses).await?;
        let mut lifts = Vec::new();
        for ((opt_in, channel), mut listed) in pairs.into_iter().zip(all) {
            let stated = opt_in.profile.subscription(Some(&opt_in.topic)).filter(|stated| {
                stated.value == Subscription::Subscribed && covers_channel(stated.confirmed_on, channel.kind)
            });
            let Some(stated) = stated else { continue };
            for record in &mut listed.own {
                record.entries.retain(|entry| entry.cause == SuppressionCause::Unsubscribe);
            }
            if opt_in.is_permitted(channel, &listed) {
                continue;
            }
            let person = CustomerRecipient { id: &opt_in.customer, profile: &opt_in.profile };
            let is_newer =
                |entry: &SuppressionEntry| stated.reverses(&StatedFact::new(Subscription::Unsubscribed, entry.at, ""));
            if person.subscribed_at(Some(&opt_in.topic), channel.kind).is_some() {
                for record in listed.own.iter_mut().chain(&mut listed.former) {
                    record.entries.retain(|entry| !is_newer(entry));
                }
            }
            if opt_in.is_permitted(channel, &listed) {
                lifts.extend(self.destination_of(channel, &opt_in.profile).map(|destination| SuppressionStatement {
                    address: destination.address,
                    action: SuppressionAction::from_subscription(&opt_in.topic, stated.value),
                    at: Some(stated.at),
                    id: format!("subscribed {}", stated.at),
                    by: "Subscription Changed".to_owned(),
                    detail: baton_model::printable::one_line(&stated.source, 200),
                }));
            } else if let EventOutcome::Accepted(accepted) = &mut results[opt_in.index]
                && !accepted.warnings.contains(&EventWarning::opt_out_kept())
            {
                accepted.warnings.push(EventWarning::opt_out_kept());
            }
        }
        self.audit_lifts(&lifts, Some(&AuditActor::component("event"))).await?;
        self.write_statements(lifts).await.map(drop)
    }
}

fn subscribed_topic(event: &Event) -> Option<TopicId> {
    match baton_customer::statement_of(event, Timestamp::MIN).ok()??.value {
        Preference::Subscription(topic, Subscription::Subscribed) if !is_from_visitor(&event.context) => Some(topic),
        _ => None,
    }
}
