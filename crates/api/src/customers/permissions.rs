//! Reports what [`may_contact`] decides for a customer, so that no page or export has to repeat its rules.

use std::borrow::Cow;

use baton_journey::step::call::CALL_CHANNEL;
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, EmailStatus, may_contact};
use baton_model::profile::Profile;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::Category;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_ports::errors::ClusterError;
use baton_wire::pb::v1 as pb;

use super::CustomerService;

pub(super) const NO_ADDRESS: &str = "the customer has no address";

impl CustomerService {
    /// Returns the permissions of each customer.
    pub(super) async fn permissions(
        &self,
        people: &[CustomerRecipient<'_>],
    ) -> Result<Vec<Vec<pb::Permission>>, ClusterError> {
        let library = self.definitions.newest();
        let taxonomy = &library.current().taxonomy;
        let mut pairs = Vec::new();
        for (index, person) in people.iter().enumerate() {
            pairs.extend(reported_channels(person.profile, taxonomy).into_iter().map(|channel| (index, channel)));
        }
        let addresses = pairs.iter().map(|(index, channel)| self.list.addresses_of(channel, people[*index])).collect();
        let listed = self.list.listed(addresses).await?;
        let mut all = vec![Vec::new(); people.len()];
        for ((index, channel), suppressions) in pairs.iter().zip(&listed) {
            all[*index]
                .push(permission(ContactTarget { channel, person: Some(people[*index]), suppressions }, taxonomy));
        }
        Ok(all)
    }

    /// Returns the email status of each customer.
    pub(super) async fn email_statuses(
        &self,
        people: &[CustomerRecipient<'_>],
    ) -> Result<Vec<EmailStatus>, ClusterError> {
        let email = Channel::placeholder(ChannelKind::Email);
        let addresses = people.iter().map(|person| self.list.addresses_of(&email, *person)).collect();
        let listed = self.list.listed(addresses).await?;
        let library = self.definitions.newest();
        let taxonomy = &library.current().taxonomy;
        Ok(people.iter().zip(&listed).map(|(person, listed)| EmailStatus::of(*person, listed, taxonomy)).collect())
    }
}

/// The channels on which the customer has an address, and always one for email.
pub(super) fn reported_channels<'t>(profile: &Profile, taxonomy: &'t Taxonomy) -> Vec<Cow<'t, Channel>> {
    let is_reported = |channel: &&Channel| {
        channel.id.as_str() != CALL_CHANNEL
            && (channel.kind == ChannelKind::Email || channel.address(profile).is_some())
    };
    let mut channels: Vec<_> = taxonomy.channels.values().filter(is_reported).map(Cow::Borrowed).collect();
    if channels.iter().all(|channel| channel.kind != ChannelKind::Email) {
        channels.push(Cow::Owned(Channel::placeholder(ChannelKind::Email)));
    }
    channels
}

pub(super) fn permission(recipient: ContactTarget<'_>, taxonomy: &Taxonomy) -> pb::Permission {
    let channel = recipient.channel;
    let has_address = recipient.person.is_some_and(|person| channel.address(person.profile).is_some());
    let check = |contact: &ContactIntent| {
        may_contact(contact, recipient, taxonomy, &mut Vec::new())?;
        if has_address { Ok(()) } else { Err(Reason::new(ReasonCode::Unreachable, NO_ADDRESS)) }
    };
    let mut topics = Vec::new();
    let mut refused_topics = Vec::new();
    for topic in taxonomy.topics.values().filter(|it| it.channels.is_empty() || it.channels.contains(&channel.id)) {
        match check(&ContactIntent::marketing_for(topic.id.clone())) {
            Ok(()) => topics.push(topic.id.clone()),
            Err(Reason { code, detail, .. }) => {
                refused_topics.push(pb::RefusedTopic {
                    topic: topic.id.to_string(),
                    reason: code.as_str().to_owned(),
                    detail,
                });
            }
        }
    }
    let purposes = taxonomy.purposes.keys().filter(|purpose| {
        let purpose = Some((*purpose).clone());
        check(&ContactIntent { category: Category::Marketing, purpose, topic: topics.first().cloned() }).is_ok()
    });
    pb::Permission {
        channel: channel.id.to_string(),
        transactional: check(&ContactIntent::TRANSACTIONAL).is_ok(),
        purposes: purposes.map(ToString::to_string).collect(),
        topics: topics.iter().map(ToString::to_string).collect(),
        refused_topics,
    }
}
