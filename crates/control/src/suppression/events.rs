//! What events change in the list: a subscription lifts an older unsubscribe, and a push token moves to the customer who registers it.
//!
//! The change is made after the event is applied and before it is acknowledged. If it fails, the sender repeats the event, which is then a
//! duplicate for the customer, and is followed up again.

use std::sync::Arc;

use baton_model::address::AddressHash;
use baton_model::event::{Event, EventWarning};
use baton_model::identity::is_from_visitor;
use baton_model::permission::CustomerRecipient;
use baton_model::permission::RecipientSuppressions;
use baton_model::permission::{ContactIntent, ContactTarget, Preference, may_contact};
use baton_model::profile::{Profile, StatedFact, Subscription};
use baton_model::suppression::{SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionStatement};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::{CustomerId, TopicId};
use baton_ports::events::{EventAnswer, IngestEvent};
use baton_ports::replica::{Replica, read_rows};
use baton_rpc::audit_actor::AuditActor;
use baton_storage::records::suppression_list::{self as rows, SuppressionChange, SuppressionEffect, TokenOwner};
use baton_storage::records::{ReadRowError, profile_of};
use futures::future::join_all;
use jiff::Timestamp;

use super::{ListError, SuppressionList};

/// An event that may change the list.
#[derive(Clone)]
pub struct Watched {
    /// Its place among the events.
    index: usize,
    customer: CustomerId,
    about: About,
}

#[derive(Clone)]
enum About {
    /// With the event's own time.
    Token(String, Option<Timestamp>),
    Subscription(TopicId),
}

/// A subscription, with the profile after it.
struct OptIn {
    index: usize,
    customer: CustomerId,
    profile: Profile,
    topic: TopicId,
}

impl OptIn {
    /// Whether the list alone permits the topic.
    fn is_permitted(&self, channel: &Channel, listed: &RecipientSuppressions) -> bool {
        let recipient = ContactTarget { channel, person: None, suppressions: listed };
        may_contact(&ContactIntent::marketing_for(self.topic.clone()), recipient, &Taxonomy::default(), &mut Vec::new())
            .is_ok()
    }
}

impl SuppressionList {
    /// The events to [follow up](Self::follow_up). Most calls have none.
    pub fn watch(&self, events: &[IngestEvent]) -> Vec<Watched> {
        let about = |event: &Event| {
            let token = baton_customer::registered_device(event).map(|token| About::Token(token, event.timestamp));
            token.into_iter().chain(subscribed_topic(event).map(About::Subscription))
        };
        let watched = events.iter().enumerate().flat_map(|(index, IngestEvent { customer, event })| {
            about(event).map(move |about| Watched { index, customer: customer.clone(), about })
        });
        watched.filter(|_| self.exists()).collect()
    }

    /// Makes the changes that follow from events of one shard. If it cannot, their answers become `unknown`.
    pub async fn follow_up(&self, shard: &Arc<dyn Replica>, mut watched: Vec<Watched>, answers: &mut [EventAnswer]) {
        watched.retain(|one| matches!(answers[one.index], EventAnswer::Accepted(_) | EventAnswer::Duplicate));
        if watched.is_empty() {
            return;
        }
        let places: Vec<usize> = watched.iter().map(|one| one.index).collect();
        if let Err(error) = self.change_for(shard, watched, answers).await {
            tracing::warn!(
                %error,
                "events were applied, but will not be acknowledged until the suppression list is updated"
            );
            for place in places {
                answers[place] = EventAnswer::Unknown;
            }
        }
    }

    /// Makes a primary the owner of those of the tokens that belong to a customer whom it is about to absorb.
    pub async fn hand_over_tokens(
        &self,
        tokens: Vec<String>,
        from: CustomerId,
        to: CustomerId,
    ) -> Result<(), ListError> {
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
    pub(super) async fn claim(&self, claims: Vec<(String, TokenOwner)>) -> Result<(), ListError> {
        let hasher = self.hasher()?;
        let changes =
            claims.iter().map(|(token, owner)| SuppressionChange::Claim(hasher.token(token), owner.clone())).collect();
        let lost = self.write(changes).await?.into_iter().zip(claims).filter_map(|(effect, (token, _))| match effect {
            SuppressionEffect::TokenLost(customer, at) => Some(self.tell_token_lost(customer, token, at)),
            SuppressionEffect::None | SuppressionEffect::Toggled => None,
        });
        join_all(lost).await;
        Ok(())
    }

    async fn change_for(
        &self,
        shard: &Arc<dyn Replica>,
        watched: Vec<Watched>,
        answers: &mut [EventAnswer],
    ) -> Result<(), ListError> {
        // Apps name their device in every event, and it is nearly always theirs already.
        let news = self.read(move |records, hasher| {
            let is_news = |one: Watched| {
                let About::Token(token, _) = &one.about else { return Ok(Some(one)) };
                let owner = rows::token_owner(records, hasher.token(token))?;
                Ok(owner.is_none_or(|owner| owner.customer != one.customer).then_some(one))
            };
            watched.into_iter().filter_map(|one| is_news(one).transpose()).collect::<Result<Vec<_>, ReadRowError>>()
        });
        let news = news.await?;
        if news.is_empty() {
            return Ok(());
        }
        // The profile has the times as the customer took them, and knows whether something later overrules the event.
        let profiles = read_rows(Arc::clone(shard), move |records| {
            news.into_iter()
                .map(|one| Ok((profile_of(records, &one.customer)?, one)))
                .collect::<Result<Vec<_>, ReadRowError>>()
        });
        let mut claims = Vec::new();
        let mut opt_ins = Vec::new();
        let now = self.clock.now();
        for (profile, Watched { index, customer, about }) in
            profiles.await.map_err(ListError::of)?.map_err(ListError::of)?
        {
            match about {
                About::Token(token, stated_at) => {
                    // The event of a parked customer is only stored.
                    let is_stored = answers[index] != EventAnswer::Duplicate
                        && profile.barred.iter().all(|barred| barred.address != AddressHash::new(&token));
                    let of_event = is_stored.then(|| stated_at.unwrap_or(now).min(now));
                    let at = profile.devices.get(token.as_str()).map(|device| device.seen_at).or(of_event);
                    claims.extend(at.map(|at| (token, TokenOwner { customer, at })));
                }
                About::Subscription(topic) => opt_ins.push(OptIn { index, customer, profile, topic }),
            }
        }
        self.claim(claims).await?;
        self.resubscribe(&opt_ins, answers).await
    }

    /// Lifts the unsubscribes that subscriptions reverse, and warns about those that stay. Subscribing puts no address on the list.
    async fn resubscribe(&self, opt_ins: &[OptIn], answers: &mut [EventAnswer]) -> Result<(), ListError> {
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
            let stated = opt_in
                .profile
                .subscription(Some(&opt_in.topic))
                .filter(|stated| stated.value == Subscription::Subscribed);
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
            if person.subscribed_at(Some(&opt_in.topic)).is_some() {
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
            } else if let EventAnswer::Accepted(accepted) = &mut answers[opt_in.index]
                && !accepted.warnings.contains(&EventWarning::opt_out_kept())
            {
                accepted.warnings.push(EventWarning::opt_out_kept());
            }
        }
        self.audit_lifts(&lifts, Some(&AuditActor::component("event"))).await?;
        self.state(lifts).await.map(drop)
    }
}

fn subscribed_topic(event: &Event) -> Option<TopicId> {
    match baton_customer::statement_of(event, Timestamp::MIN).ok()??.value {
        Preference::Subscription(topic, Subscription::Subscribed) if !is_from_visitor(&event.context) => Some(topic),
        _ => None,
    }
}
