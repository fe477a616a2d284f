//! The rows of an export that hold a customer's current state: `profiles`, `permissions` and `messages`.
//!
//! Permissions are the verdicts of [`may_contact`], so that no warehouse has to repeat its rules.

use std::collections::BTreeSet;

use baton_control::suppression::{ListHasher, SuppressionList};
use baton_customer::{Customer, HistoryInput, HistoryRow};
use baton_journey::step::call::CALL_CHANNEL;
use baton_model::decision::DecisionOutcome;
use baton_model::ids::SendId;
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, may_contact};
use baton_model::send::{Category, OutboundMessage};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::{CustomerId, SegmentId};
use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use baton_storage::records::unread::UnreadEntry;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::rows::time;

/// Makes the rows of one page.
pub(super) struct StateReader<'a> {
    pub(super) list: &'a SuppressionList,
    pub(super) list_records: &'a dyn Records,
    pub(super) hasher: &'a ListHasher,
    pub(super) taxonomy: &'a Taxonomy,
}

/// The messages that the new part of a history concerns.
#[derive(Default)]
pub(super) struct TouchedMessages {
    ids: BTreeSet<SendId>,
    all: bool,
}

impl TouchedMessages {
    pub(super) fn add(&mut self, entry: &UnreadEntry<'_>) {
        match entry {
            UnreadEntry::Erased(_)
            | UnreadEntry::Gap { .. }
            | UnreadEntry::Input(HistoryRow { input: HistoryInput::Merge(_), .. }) => {
                self.all = true;
            }
            UnreadEntry::Input(row) => self.ids.extend(row.input.send()),
            UnreadEntry::Record(record) => {
                if let DecisionOutcome::Send { send, .. } = record.verdict {
                    self.ids.insert(send);
                }
            }
        }
    }
}

impl StateReader<'_> {
    /// The rows that differ from what the position has, by dataset. The position is updated.
    pub(super) fn rows(
        &self,
        customer: &Customer,
        touched: &TouchedMessages,
        position: &mut pb::HistoryPosition,
    ) -> Result<Vec<(&'static str, Value)>, ReadRowError> {
        let mut rows = Vec::new();
        let mut add_if_changed = |dataset, known: &mut u64, current: Vec<Value>| {
            let hash = Sha256::digest(current.iter().map(Value::to_string).collect::<String>());
            let hash = u64::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"));
            if std::mem::replace(known, hash) != hash {
                rows.extend(current.into_iter().map(|row| (dataset, row)));
            }
        };
        add_if_changed("profiles", &mut position.profile_hash, vec![profile(customer)]);
        let mut tags = BTreeSet::new();
        add_if_changed("permissions", &mut position.permissions_hash, self.permissions(customer, &mut tags)?);
        position.address_tags = tags.into_iter().collect();
        let sends = customer
            .sections()
            .ledger
            .sends()
            .iter()
            .filter(|send| touched.all || position.revision == 0 || touched.ids.contains(&send.id));
        rows.extend(sends.map(|send| ("messages", message(customer.id(), &send))));
        position.revision += u64::from(!rows.is_empty());
        Ok(rows)
    }

    /// One row for each channel on which the customer has an address. There is always one for email, so that a customer
    /// who loses all addresses has a row that replaces the earlier ones.
    fn permissions(&self, customer: &Customer, tags: &mut BTreeSet<u32>) -> Result<Vec<Value>, ReadRowError> {
        let profile = customer.sections().profile;
        let pb::Customer { consents, subscriptions, .. } = baton_wire::profile::to_pb(profile);
        let stated =
            |all: &[pb::Statement]| all.iter().map(|one| (one.subject.clone(), one.value.clone())).collect::<Value>();
        let channels = self.taxonomy.channels.values().filter(|channel| channel.id.as_str() != CALL_CHANNEL);
        let stand_in = channels
            .clone()
            .all(|channel| channel.kind != ChannelKind::Email)
            .then(|| Channel::placeholder(ChannelKind::Email));
        let mut rows = Vec::new();
        for channel in channels.chain(&stand_in) {
            let address = channel.address(profile).filter(|_| !customer.is_alias());
            if address.is_none() && channel.kind != ChannelKind::Email {
                continue;
            }
            let addresses = self.list.addresses_of(channel, profile);
            tags.extend(self.hasher.tags(self.list_records, &addresses)?);
            let listed = self.hasher.listed(self.list_records, &addresses)?;
            let recipient = ContactTarget {
                channel,
                person: Some(CustomerRecipient { id: customer.id(), profile }),
                suppressions: &listed,
            };
            let refusal = |contact: &ContactIntent| match address {
                Some(_) => {
                    may_contact(contact, recipient, self.taxonomy, &mut Vec::new()).err().map(|reason| reason.detail)
                }
                None => Some("the customer has no address".to_owned()),
            };
            let topics = self.taxonomy.topics.values().filter(|topic| {
                (topic.channels.is_empty() || topic.channels.contains(&channel.id))
                    && refusal(&ContactIntent::marketing_for(topic.id.clone())).is_none()
            });
            let of_marketing = refusal(&ContactIntent { category: Category::Marketing, purpose: None, topic: None });
            rows.push(json!({
                "channel": channel.id.as_str(),
                "channel_type": channel.kind.name(),
                "address": address.as_deref().filter(|_| channel.address_trait().is_some()).unwrap_or_default(),
                "transactional": refusal(&ContactIntent::TRANSACTIONAL).is_none(),
                "marketing": of_marketing.is_none(),
                "reason": of_marketing.unwrap_or_default(),
                "topics": topics.map(|topic| topic.id.as_str()).collect::<Value>(),
                "consents": stated(&consents),
                "subscriptions": stated(&subscriptions),
                "paused": profile.pause.is_some(),
            }));
        }
        Ok(rows)
    }
}

fn profile(customer: &Customer) -> Value {
    let sections = customer.sections();
    json!({
        "traits": baton_model::value::Value::Map(sections.profile.traits.clone()),
        "segments": sections.segments.members.keys().map(SegmentId::as_str).collect::<Value>(),
        "merged_into": crate::string_or_empty(sections.identity.seal.as_ref().map(|seal| &seal.into)),
    })
}

fn message(customer: &CustomerId, send: &OutboundMessage) -> Value {
    let message = baton_wire::message::to_pb(customer, send);
    let reports = send.engagement.get();
    json!({
        "message_id": message.id,
        "journey": message.journey,
        "step": message.step,
        "enrolment_id": message.enrolment,
        "channel": message.channel,
        "template": message.template,
        "category": message.category,
        "topic": crate::string_or_empty(send.kind.topic.as_ref()),
        "purpose": crate::string_or_empty(send.kind.purpose.as_ref()),
        "decided_at": time(send.decided_at),
        "state": message.state,
        "reason": message.refused_by,
        "delivered": reports.delivered.is_some(),
        "opened": reports.opened.is_some(),
        "clicked": reports.clicked.is_some(),
        "bounced": reports.bounced.is_some(),
        "complained": reports.complained.is_some(),
        "unsubscribed": reports.unsubscribed.is_some(),
    })
}
