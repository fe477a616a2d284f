//! The rows of an export that hold a customer's current state: `profiles`, `permissions`, `contributions` and
//! `messages`.
//!
//! Permissions are the verdicts of [`may_contact`], so that no warehouse has to repeat its rules.

use std::collections::BTreeSet;

use baton_control::suppression::{ListHasher, SuppressionList};
use baton_customer::{Customer, HistoryInput, HistoryRow};
use baton_model::decision::DecisionOutcome;
use baton_model::ids::SendId;
use baton_model::json_line::ColumnValue::{Any, Bool, Text, Time};
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, may_contact};
use baton_model::send::{Category, OutboundMessage};
use baton_model::taxonomy::{ChannelKind, Taxonomy};
use baton_model::text_id::{CustomerId, PurposeId, SegmentId, TopicId};
use baton_model::time::from_millis;
use baton_ports::record_store::Records;
use baton_storage::records::ReadRowError;
use baton_storage::records::unread::UnreadEntry;
use baton_wire::pb::v1 as pb;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use super::rows::{RowPosition, RowWriter};
use crate::customers::permissions::{NO_ADDRESS, permission, reported_channels};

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
    /// Writes the rows that differ from what the position has, and updates the position.
    pub(super) fn write_rows(
        &self,
        customer: &Customer,
        touched: &TouchedMessages,
        position: &mut pb::HistoryPosition,
        rows: &mut RowWriter<'_>,
    ) -> Result<(), ReadRowError> {
        // With this time, an erasure's row covers the state rows just as it covers the history.
        let next = RowPosition { number: position.revision + 1, at: from_millis(position.input_time_ms) };
        let start = rows.bytes;
        let mut add_if_changed = |dataset, known: &mut u64, current: Vec<Value>| {
            let hash = Sha256::digest(current.iter().map(Value::to_string).collect::<String>());
            let hash = u64::from_be_bytes(*hash.first_chunk().expect("a hash has 32 bytes"));
            if std::mem::replace(known, hash) != hash {
                for row in current.iter().filter_map(Value::as_object) {
                    let columns: Vec<_> = row.iter().map(|(name, value)| (name.as_str(), Any(value))).collect();
                    rows.row(dataset, next, &columns);
                }
            }
        };
        add_if_changed("profiles", &mut position.profile_hash, vec![profile(customer)]);
        let mut tags = BTreeSet::new();
        add_if_changed("permissions", &mut position.permissions_hash, self.permissions(customer, &mut tags)?);
        let contributions = super::contributions::rows(customer, position.contributions_hash != 0);
        if !contributions.is_empty() {
            add_if_changed("contributions", &mut position.contributions_hash, contributions);
        }
        position.address_tags = tags.into_iter().collect();
        let sends = customer
            .sections()
            .ledger
            .sends()
            .iter()
            .filter(|send| touched.all || position.revision == 0 || touched.ids.contains(&send.id));
        for send in sends {
            write_message(rows, next, customer.id(), &send);
        }
        position.revision += u64::from(rows.bytes > start);
        Ok(())
    }

    /// One row for each channel on which the customer has an address. There is always one for email, so that a customer
    /// who loses all addresses has a row that replaces the earlier ones.
    fn permissions(&self, customer: &Customer, tags: &mut BTreeSet<u32>) -> Result<Vec<Value>, ReadRowError> {
        let profile = customer.sections().profile;
        let pb::Customer { consents, subscriptions, .. } = baton_wire::profile::to_pb(profile);
        let stated =
            |all: &[pb::Statement]| all.iter().map(|one| (one.subject.clone(), one.value.clone())).collect::<Value>();
        let mut rows = Vec::new();
        for channel in &reported_channels(profile, self.taxonomy) {
            let address = channel.address(profile).filter(|_| !customer.is_alias());
            if address.is_none() && channel.kind != ChannelKind::Email {
                continue;
            }
            let person = CustomerRecipient { id: customer.id(), profile };
            let addresses = self.list.addresses_of(channel, person);
            tags.extend(self.hasher.tags(self.list_records, &addresses)?);
            let listed = self.hasher.listed(self.list_records, &addresses)?;
            let recipient = ContactTarget { channel, person: Some(person), suppressions: &listed };
            let permitted = permission(recipient, self.taxonomy);
            let marketing = ContactIntent { category: Category::Marketing, purpose: None, topic: None };
            let of_marketing = match address {
                Some(_) => {
                    may_contact(&marketing, recipient, self.taxonomy, &mut Vec::new()).err().map(|reason| reason.detail)
                }
                None => Some(NO_ADDRESS.to_owned()),
            };
            rows.push(json!({
                "channel": channel.id.as_str(),
                "channel_type": channel.kind.name(),
                "address": address.as_deref().filter(|_| channel.address_trait().is_some()).unwrap_or_default(),
                "transactional": permitted.transactional,
                "marketing": of_marketing.is_none(),
                "reason": of_marketing.unwrap_or_default(),
                "topics": permitted.topics,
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

fn write_message(rows: &mut RowWriter<'_>, position: RowPosition, customer: &CustomerId, send: &OutboundMessage) {
    let message = baton_wire::message::to_pb(customer, send);
    let reports = send.engagement.get();
    let columns = [
        ("bounced", Bool(reports.bounced.is_some())),
        ("category", Text(&message.category)),
        ("channel", Text(&message.channel)),
        ("clicked", Bool(reports.clicked.is_some())),
        ("complained", Bool(reports.complained.is_some())),
        ("decided_at", Time(send.decided_at)),
        ("delivered", Bool(reports.delivered.is_some())),
        ("enrolment_id", Text(&message.enrolment)),
        ("journey", Text(&message.journey)),
        ("message_id", Text(&message.id)),
        ("opened", Bool(reports.opened.is_some())),
        ("purpose", Text(send.kind.purpose.as_ref().map_or("", PurposeId::as_str))),
        ("reason", Text(&message.refused_by)),
        ("state", Text(&message.state)),
        ("step", Text(&message.step)),
        ("template", Text(&message.template)),
        ("topic", Text(send.kind.topic.as_ref().map_or("", TopicId::as_str))),
        ("unsubscribed", Bool(reports.unsubscribed.is_some())),
    ];
    rows.row("messages", position, &columns);
}
