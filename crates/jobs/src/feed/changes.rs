//! Turns entries and current state into `baton.v1.Change`, and reads the rows that entries refer to.

use baton_control::suppression::ListHasher;
use baton_customer::{FeedItem, HistoryInput, HistoryRow, MessageState, PermissionState};
use baton_model::decision::EnrolmentRef;
use baton_model::feed::FeedPosition;
use baton_model::send::MessageStatus;
use baton_model::suppression::{SuppressionEntry, SuppressionRecord};
use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;
use baton_storage::records::feed::customers::{CustomerFeedEntry, FeedSubject, erased_at};
use baton_storage::records::suppression_list::{self, ListKey};
use baton_storage::records::{ReadRowError, identity_of, input, load_customer_lazily, profile_of};
use baton_wire::pb::peer::v1::FeedQuery;
use baton_wire::pb::v1 as pb;
use baton_wire::{instant, message, profile, stored_event};
use jiff::Timestamp;

/// Makes the changes of one page.
pub(super) struct ChangeReader<'a> {
    pub(super) records: &'a dyn Records,
    pub(super) hasher: &'a ListHasher,
    pub(super) query: &'a FeedQuery,
    pub(super) now: Timestamp,
}

impl ChangeReader<'_> {
    pub(super) fn entry_changes(
        &self,
        position: FeedPosition,
        CustomerFeedEntry { subject, at, items }: CustomerFeedEntry,
    ) -> Result<Vec<pb::Change>, ReadRowError> {
        let is_erasure = items == [FeedItem::Erased];
        let key = match subject {
            FeedSubject::Customer(id) if id.is_sign_up() || !items.iter().any(|item| self.wants(type_of(item))) => {
                return Ok(Vec::new());
            }
            FeedSubject::Customer(id) => {
                let key = self.hasher.erasure_id(&id);
                if is_erasure || erased_at(self.records, &id)? < Some(position) {
                    return self.item_changes(&id, &self.header(position, key.to_string(), Some(at)), items);
                }
                key
            }
            FeedSubject::Redacted(key) => key,
        };
        let kind = if is_erasure { "erased" } else { "tombstone" };
        Ok(self
            .wants(kind)
            .then(|| numbered(&self.header(position, key.to_string(), Some(at)), 0, kind))
            .into_iter()
            .collect())
    }

    /// Returns a customer's current state as changes. An unconfirmed sign-up does not count as a customer.
    pub(super) fn customer_snapshot(
        &self,
        position: FeedPosition,
        id: &CustomerId,
    ) -> Result<Vec<pb::Change>, ReadRowError> {
        let Some(customer) = load_customer_lazily(self.records, id)?.filter(|_| !id.is_sign_up()) else {
            return Ok(Vec::new());
        };
        self.item_changes(
            id,
            &self.header(position, self.hasher.erasure_id(id).to_string(), None),
            customer.feed_snapshot(),
        )
    }

    /// The readable parts come from the address's row, which an erasure clears.
    pub(super) fn list_entry_change(
        &self,
        position: FeedPosition,
        key: ListKey,
        at: Timestamp,
        mut entries: Vec<SuppressionEntry>,
    ) -> Result<Option<pb::Change>, ReadRowError> {
        let current = suppression_list::record(self.records, key)?.unwrap_or_default();
        for entry in &mut entries {
            if let Some(same) = current
                .entry(entry.cause, &entry.scope)
                .filter(|known| known.at == entry.at && known.is_active == entry.is_active)
            {
                entry.clone_from(same);
            }
        }
        Ok(self.record_change(position, key, Some(at), SuppressionRecord { entries, ..current }))
    }

    /// The snapshot of an address.
    pub(super) fn address_snapshot(
        &self,
        position: FeedPosition,
        key: ListKey,
        record: SuppressionRecord,
    ) -> Option<pb::Change> {
        if record.entries.is_empty() { None } else { self.record_change(position, key, None, record) }
    }

    fn record_change(
        &self,
        position: FeedPosition,
        key: ListKey,
        at: Option<Timestamp>,
        record: SuppressionRecord,
    ) -> Option<pb::Change> {
        let change = numbered(&self.header(position, format!("{:032x}", key.0), at), 0, "suppression");
        let address = crate::string_or_empty(record.address.as_ref().map(|address| &address.text));
        let suppression =
            Some(pb::SuppressionChange { address, entries: baton_wire::suppression::to_pb(record).collect() });
        self.wants(&change.r#type).then_some(pb::Change { suppression, ..change })
    }

    /// What the changes of one entry share. A snapshot has no time of its own, and its ids sort before the entry at its
    /// position.
    fn header(
        &self,
        FeedPosition { epoch, seq, index }: FeedPosition,
        key: String,
        at: Option<Timestamp>,
    ) -> pb::Change {
        let FeedQuery { incarnation, recovery, generation, .. } = self.query;
        let suffix = if at.is_some() { format!("{:05x}", index + 1) } else { format!("00000-{generation:x}") };
        let id = format!(
            "{:016x}-{:010x}-{:010x}-{suffix}",
            xxhash_rust::xxh3::xxh3_64_with_seed(key.as_bytes(), incarnation ^ recovery),
            epoch.0,
            seq.0
        );
        pb::Change {
            id,
            key,
            time: Some(instant::to_pb(at.unwrap_or(self.now))),
            snapshot: at.is_none(),
            ..Default::default()
        }
    }

    /// Returns whether the consumer gets this type of change. Every consumer of customer data gets erasures and merges,
    /// because no opt-out arrives for the id after those.
    fn wants(&self, kind: &str) -> bool {
        let ends_id = matches!(kind, "erased" | "merged_into");
        let types = &self.query.types;
        !kind.is_empty()
            && (types.is_empty() || types.iter().any(|wanted| wanted == kind || (ends_id && wanted != "suppression")))
    }

    fn item_changes(
        &self,
        id: &CustomerId,
        header: &pb::Change,
        items: Vec<FeedItem>,
    ) -> Result<Vec<pb::Change>, ReadRowError> {
        let wanted = items.into_iter().enumerate().filter(|(_, item)| self.wants(type_of(item)));
        wanted
            .map(|(number, item)| {
                self.with_contents(
                    pb::Change { customer_id: id.to_string(), ..numbered(header, number, type_of(&item)) },
                    id,
                    item,
                )
            })
            .collect()
    }

    fn with_contents(
        &self,
        mut change: pb::Change,
        id: &CustomerId,
        item: FeedItem,
    ) -> Result<pb::Change, ReadRowError> {
        let merge = |alias: &CustomerId, primary: &CustomerId| pb::MergeChange {
            alias: alias.to_string(),
            primary: primary.to_string(),
        };
        match item {
            FeedItem::Event(number) => {
                change.event = input(self.records, id, number)?.and_then(|row| event(id, &row.input));
                change.expired = change.event.is_none();
            }
            FeedItem::Outcome(number) => {
                change.outcome = input(self.records, id, number)?.as_ref().and_then(outcome);
                change.expired = change.outcome.is_none();
            }
            FeedItem::Message(MessageState(send)) => change.message = Some(message::to_pb(id, &send)),
            FeedItem::Permissions(PermissionState { changed, profile }) => {
                let pb::Customer { consents, subscriptions, suppressed, pause, .. } = profile::to_pb(&profile);
                change.permissions =
                    Some(pb::PermissionsChange { changed, consents, subscriptions, suppressed, pause });
            }
            FeedItem::Profile => {
                let pb::Customer { traits, traits_json, devices, former_addresses, .. } =
                    match identity_of(self.records, id)?.handover() {
                        Some(handover) => profile::to_pb(&handover.profile),
                        None => profile::to_pb(&profile_of(self.records, id)?),
                    };
                change.profile = Some(pb::ProfileChange { traits, traits_json, devices, former_addresses });
            }
            FeedItem::SegmentEntered(segment) | FeedItem::SegmentLeft(segment) => {
                change.segment = Some(segment.to_string());
            }
            FeedItem::JourneyEntered(enrolled) => change.journey = Some(journey(&enrolled)),
            FeedItem::JourneyExited { enrolled, reason, goal } => {
                change.journey = Some(pb::JourneyChange { reason, goal, ..journey(&enrolled) });
            }
            FeedItem::Merged(index) => {
                let identity = identity_of(self.records, id)?;
                let aliases = identity.handover().map_or(&identity.aliases, |handover| &handover.aliases);
                change.merge = aliases.get(index as usize).map(|alias| merge(&alias.secondary, id));
                change.expired = change.merge.is_none();
            }
            FeedItem::MergedInto => {
                change.merge = identity_of(self.records, id)?.seal.map(|seal| merge(id, &seal.into));
            }
            FeedItem::Conversation(cause) => {
                change.conversation =
                    load_customer_lazily(self.records, id)?.as_ref().and_then(crate::conversations::to_pb);
                change.expired = change.conversation.is_none();
                if let Some(number) = cause {
                    change.event = input(self.records, id, number)?.and_then(|row| event(id, &row.input));
                }
            }
            FeedItem::Erased | FeedItem::Eligibility => {}
        }
        Ok(change)
    }
}

fn numbered(header: &pb::Change, number: usize, kind: &str) -> pb::Change {
    pb::Change { id: format!("{}-{number:04x}", header.id), r#type: kind.to_owned(), ..header.clone() }
}

/// Empty for an item that consumers do not get.
fn type_of(item: &FeedItem) -> &'static str {
    match item {
        FeedItem::Event(_) => "event",
        FeedItem::Outcome(_) => "outcome",
        FeedItem::Message(_) => "message",
        FeedItem::Permissions(_) => "permissions",
        FeedItem::Profile => "profile",
        FeedItem::SegmentEntered(_) => "segment_entered",
        FeedItem::SegmentLeft(_) => "segment_left",
        FeedItem::JourneyEntered(_) => "journey_entered",
        FeedItem::JourneyExited { .. } => "journey_exited",
        FeedItem::Merged(_) => "merged",
        FeedItem::MergedInto => "merged_into",
        FeedItem::Erased => "erased",
        FeedItem::Conversation(_) => "conversation",
        FeedItem::Eligibility => "",
    }
}

fn event(id: &CustomerId, input: &HistoryInput) -> Option<pb::Event> {
    match input {
        HistoryInput::Event { event, traits, .. } => Some(stored_event::with_traits(id, event, traits)),
        HistoryInput::Emitted { event } | HistoryInput::SetAside { event: Some(event), .. } => {
            Some(stored_event::to_pb(id, event))
        }
        _ => None,
    }
}

fn outcome(row: &HistoryRow) -> Option<pb::OutcomeChange> {
    let report = row.report()?;
    Some(pb::OutcomeChange {
        message_id: report.send.to_string(),
        status: report.status.name().to_owned(),
        occur_time: Some(instant::to_pb(report.occurred_at)),
        detail: report.detail.to_owned(),
        machine: crate::string_or_empty(report.by_machine.map(MessageStatus::name)),
    })
}

fn journey(EnrolmentRef { enrolment, journey, version }: &EnrolmentRef) -> pb::JourneyChange {
    pb::JourneyChange {
        journey: journey.to_string(),
        definitions_version: version.0,
        enrolment: enrolment.to_string(),
        ..Default::default()
    }
}
