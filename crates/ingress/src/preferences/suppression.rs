//! Reads and writes the suppression list on behalf of the preference page.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use baton_api::internal_client::{AddressOwner, CustomerContactState};
use baton_control::suppression::{BY_PAGE, new_statement_id};
use baton_delivery::links::UnsubscribeTarget;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, may_contact};
use baton_model::profile::{Profile, StatedFact, Subscription};
use baton_model::suppression::{
    CanonicalAddress, SuppressionAction, SuppressionCause, SuppressionEntry, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy, text_or_number};
use baton_model::text_id::{CustomerId, TopicId};
use baton_model::value::{Fields, Value};
use baton_ports::preferences::{PreferenceChange, PreferencesError};
use jiff::Timestamp;
use tokio::time::{Instant, timeout};

use super::{CustomerPreferences, TopicStatements, source, unavailable};
use crate::retries::retry_until;

/// How long the page waits for the subscriptions that the link's address has under another id. It outlasts
/// an election.
const OTHER_ID_TIMEOUT: Duration = Duration::from_secs(2);

impl CustomerPreferences {
    /// Returns the address that received the link. Older links do not contain it, so the customer's email address is
    /// assumed.
    pub(super) fn address(&self, target: &UnsubscribeTarget, known: &CustomerContactState) -> Option<CanonicalAddress> {
        let email = known.traits.get("email").and_then(Value::as_str).filter(|_| target.send.is_none());
        target
            .address
            .clone()
            .or_else(|| Some(self.list.destination(ChannelKind::Email, email?, &known.traits)?.address))
    }

    /// Returns the choice that applies to each topic, whether it was made by this customer or by another with the same
    /// address. If the other customer cannot be read, they are assumed to have every topic that `change` leaves, so
    /// that those opt-outs are recorded.
    pub(super) async fn effective_statements(
        &self,
        target: &UnsubscribeTarget,
        known: &CustomerContactState,
        change: Option<&PreferenceChange>,
    ) -> Result<TopicStatements, PreferencesError> {
        let library = self.definitions.newest();
        let taxonomy = &library.current().taxonomy;
        let address = self.address(target, known);
        let mut statements = known.subscriptions.clone();
        // Only a link proves the address. In an app, the customer may have typed another person's.
        let read = || self.subscriptions_of_other_id(target.address.as_ref(), known);
        let of_other_id = if let Some(PreferenceChange::Choose(chosen)) = change {
            let found = retry_until(Instant::now() + OTHER_ID_TIMEOUT, read).await;
            found.unwrap_or_else(|_| assumed_subscriptions(chosen, self.clock.now()))
        } else {
            read().await.unwrap_or_default()
        };
        for (topic, theirs) in of_other_id {
            if theirs.value == Subscription::Subscribed && statements.get(&topic).is_none_or(|own| own.at < theirs.at) {
                statements.insert(topic, theirs);
            }
        }
        // Choices about one type of channel have checkboxes of their own.
        let whole_topics = statements.clone().into_iter().filter(|(id, _)| !taxonomy.is_topic_on_channel(id.as_str()));
        let profile = Profile {
            subscriptions: whole_topics.collect(),
            former_addresses: known.former_addresses.clone(),
            ..Profile::default()
        };
        let channel = Channel::placeholder(address.as_ref().map_or(ChannelKind::Email, |address| address.kind));
        let person = CustomerRecipient { id: known.id.as_ref().unwrap_or(&target.customer), profile: &profile };
        let own = address.and_then(|address| self.list.destination(address.kind, &address.text, &Fields::new()));
        self.list.catch_up().await.map_err(unavailable)?;
        let addresses = vec![self.list.addresses(channel.kind, own, Some(person))];
        let mut listed = self.list.listed(addresses).await.map_err(unavailable)?.remove(0);
        for record in listed.own.iter_mut().chain(&mut listed.of_id) {
            let is_on_channel = |scope: &SuppressionScope| {
                matches!(
                    scope,
                    SuppressionScope::Topic(id) if taxonomy.is_topic_on_channel(id.as_str())
                )
            };
            record.entries.retain(|entry| entry.cause == SuppressionCause::Unsubscribe && !is_on_channel(&entry.scope));
        }
        let recipient = ContactTarget { channel: &channel, person: Some(person), suppressions: &listed };
        for topic in taxonomy.topics.keys().chain([&target.topic]) {
            if let Err(reason) =
                may_contact(&ContactIntent::marketing_for(topic.clone()), recipient, taxonomy, &mut Vec::new())
            {
                statements.insert(
                    topic.clone(),
                    StatedFact::new(Subscription::Unsubscribed, self.clock.now(), reason.detail),
                );
            }
        }
        for address in self.addresses(target, known) {
            let kind = address.kind;
            let record = self.list.record(address).await.map_err(unavailable)?;
            for id in channel_topics(taxonomy, kind) {
                statements.extend(record.unsubscribed_from(id.clone()).map(|entry| (id, unsubscribed(entry))));
            }
        }
        Ok(statements)
    }

    /// Returns the statements of the customer who stands for an email address, if that is another one. The person may
    /// have signed up under another id, and must be able to leave those topics too. The lookup fails while any shard
    /// is unavailable.
    pub(super) async fn subscriptions_of_other_id(
        &self,
        address: Option<&CanonicalAddress>,
        known: &CustomerContactState,
    ) -> Result<TopicStatements, PreferencesError> {
        let email = address.filter(|address| address.kind == ChannelKind::Email);
        let Some(email) = email.and_then(|email| LookupAddress::new(AddressKind::Email, &email.text)) else {
            return Ok(TopicStatements::new());
        };
        let is_other_id = |owner: &AddressOwner| {
            let is_mailbox = LookupAddress::new(AddressKind::Email, owner.id.as_str()).as_ref() == Some(&email);
            (is_mailbox || !owner.is_shared) && Some(&owner.id) != known.id.as_ref()
        };
        let read = async {
            match self.calls.owner(&email).await?.filter(is_other_id) {
                Some(other) => self.calls.customer(&other.id, OTHER_ID_TIMEOUT).await.map(|it| it.subscriptions),
                None => Ok(TopicStatements::new()),
            }
        };
        timeout(OTHER_ID_TIMEOUT, Box::pin(read)).await.map_err(unavailable)?.map_err(|error| unavailable(error.reason))
    }

    /// Whether the address has an entry that stops all marketing, and that no subscription lifts. The page works
    /// without knowing that, so a failure to read the list is ignored.
    pub(super) async fn is_blocked(&self, address: CanonicalAddress) -> bool {
        let blocks = |entry: &SuppressionEntry| {
            entry.is_active && entry.cause != SuppressionCause::Unsubscribe && entry.scope.is_general()
        };
        self.list.record(address).await.is_ok_and(|record| record.entries.iter().any(blocks))
    }

    /// Writes a change to the suppression list. For a selection of topics, only the `differing` ones are written.
    /// `customer` is `None` after an erasure.
    pub(super) async fn write_to_list(
        &self,
        address: Option<CanonicalAddress>,
        target: &UnsubscribeTarget,
        change: &PreferenceChange,
        differing: &[(TopicId, Subscription)],
        customer: Option<&CustomerId>,
    ) -> Result<(), PreferencesError> {
        let Some(address) = address else { return Ok(()) };
        let actions = match change {
            PreferenceChange::OneClick | PreferenceChange::Unsubscribe => {
                vec![SuppressionAction::from_subscription(&target.topic, Subscription::Unsubscribed)]
            }
            PreferenceChange::UnsubscribeFromAll => {
                vec![SuppressionAction::Suppress(SuppressionCause::Unsubscribe, SuppressionScope::Marketing)]
            }
            PreferenceChange::Choose(_) => {
                let library = self.definitions.newest();
                let topics = &library.current().taxonomy.topics;
                actions_for(differing, |id| topics.contains_key(id))
            }
        };
        self.write_actions(&address, target, actions, source(change), customer).await
    }

    /// Writes each choice about a type of channel for the customer's address of that type.
    pub(super) async fn write_channel_choices(
        &self,
        target: &UnsubscribeTarget,
        known: &CustomerContactState,
        differing: &[(TopicId, Subscription)],
    ) -> Result<(), PreferencesError> {
        let library = self.definitions.newest();
        for address in self.addresses(target, known) {
            let ids = channel_topics(&library.current().taxonomy, address.kind);
            let actions = actions_for(differing, |id| ids.contains(id));
            self.write_actions(&address, target, actions, BY_PAGE, known.id.as_ref()).await?;
        }
        Ok(())
    }

    /// Whether the customer has given up the address that received the link. Its reader may be someone else, who must
    /// not subscribe them.
    pub(super) fn is_for_former_address(&self, target: &UnsubscribeTarget, known: &CustomerContactState) -> bool {
        let linked = target.address.as_ref().filter(|address| known.id.is_some() && address.kind != ChannelKind::Chat);
        linked.is_some_and(|linked| self.own_addresses(known).all(|own| own != *linked))
    }

    /// The address that had the link, and the customer's own.
    fn addresses(&self, target: &UnsubscribeTarget, known: &CustomerContactState) -> BTreeSet<CanonicalAddress> {
        let all = self.own_addresses(known).chain(target.address.clone());
        all.filter(|address| address.kind != ChannelKind::Chat).collect()
    }

    /// The customer's email address and phone number.
    fn own_addresses(&self, known: &CustomerContactState) -> impl Iterator<Item = CanonicalAddress> {
        let traits = [(ChannelKind::Email, "email"), (ChannelKind::Sms, "phone"), (ChannelKind::Whatsapp, "phone")];
        traits.into_iter().filter_map(|(kind, name)| {
            Some(self.list.destination(kind, &text_or_number(known.traits.get(name)?)?, &known.traits)?.address)
        })
    }

    async fn write_actions(
        &self,
        address: &CanonicalAddress,
        target: &UnsubscribeTarget,
        mut actions: Vec<SuppressionAction>,
        by: &str,
        customer: Option<&CustomerId>,
    ) -> Result<(), PreferencesError> {
        // A link proves only the address that it went to. At another one, the customer's event lifts what it may.
        if target.address.as_ref() != Some(address) {
            actions.retain(|action| !action.is_lift());
        }
        let statement = |action| SuppressionStatement {
            address: address.clone(),
            action: self.list.by_customer(action, customer.unwrap_or(&target.customer)),
            at: None,
            id: new_statement_id(),
            by: by.to_owned(),
            detail: String::new(),
        };
        let mut statements: Vec<_> = actions.into_iter().map(statement).collect();
        let audited = self.list.audit_lifts(&statements, None).await;
        // An opt-out must not wait for the audit log.
        statements.retain(|statement| audited.is_ok() || !statement.action.is_lift());
        let written = if customer.is_none() {
            self.list.write_concealed_statements(statements).await
        } else {
            self.list.write_statements(statements).await.map(drop)
        };
        written.and(audited).map_err(unavailable)
    }
}

/// Returns a subscription to each topic that a selection leaves.
fn assumed_subscriptions(chosen: &BTreeMap<TopicId, bool>, now: Timestamp) -> TopicStatements {
    let left = chosen.iter().filter(|(_, is_wanted)| !**is_wanted);
    left.map(|(topic, _)| (topic.clone(), StatedFact::new(Subscription::Subscribed, now, BY_PAGE))).collect()
}

/// Returns the actions that record the subscriptions of the selected topics.
fn actions_for(
    subscriptions: &[(TopicId, Subscription)],
    is_selected: impl Fn(&TopicId) -> bool,
) -> Vec<SuppressionAction> {
    let selected = subscriptions.iter().filter(|(topic, _)| is_selected(topic));
    selected.map(|(topic, value)| SuppressionAction::from_subscription(topic, *value)).collect()
}

fn unsubscribed(entry: &SuppressionEntry) -> StatedFact<Subscription> {
    StatedFact::new(Subscription::Unsubscribed, entry.at, &entry.by)
}

/// The subjects such as `offers/sms` that the list records for addresses of that type.
fn channel_topics(taxonomy: &Taxonomy, listed: ChannelKind) -> BTreeSet<TopicId> {
    let kinds = taxonomy.channels.values().map(|channel| channel.kind).filter(|kind| kind.suppression_kind() == listed);
    kinds.flat_map(|kind| taxonomy.topics.keys().filter_map(move |topic| taxonomy.topic_on(topic, kind))).collect()
}
