//! Compares contacts with the profiles of this node's shards. Each difference becomes one historical `identify` event,
//! so a dry run and a repetition need no state of their own.

use std::collections::BTreeMap;

use baton_control::suppression::imports::ImportEffect;
use baton_customer::{HistoryInput, HistoryRow, ImportedConsent, was_tag_removed_after};
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::ErasureId;
use baton_model::event::EventOrigin;
use baton_model::event::{Event, EventKind};
use baton_model::identity::{IdentityStatus, MATCHED_BY};
use baton_model::permission::{
    self, ContactTarget, CustomerRecipient, RecipientSuppressions, StatementBasis, has_only_written, may_contact,
};
use baton_model::profile::{Consent, Profile, StatedFact};
use baton_model::reason::ReasonCode;
use baton_model::send::Category;
use baton_model::suppression::ImportId;
use baton_model::tags::{TAGS_TRAIT, TagChanges, tags};
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy};
use baton_model::text_id::CustomerId;
use baton_model::time::to_millis;
use baton_model::value::{EncodedFields, Fields, Value};
use baton_ports::errors::ClusterError;
use baton_ports::events::EventIngester as _;
use baton_ports::events::{EventOutcome, IngestEvent, ParkedEventPolicy, RetryReason};
use baton_ports::record_store::Records;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_storage::records::{ReadRowError, erasures, has_customer, inputs, merged_into, profile_of};
use baton_wire::pb::v1::{self as pb, ContactChange};
use futures::future::try_join_all;
use jiff::Timestamp;

use super::request::{ParsedContact, is_sms_topic, parse_consent, traits_of};
use super::{ContactService, skipped};

/// How many of a customer's newest inputs are searched for the event with which an erased person has returned.
const INPUTS_MAX: usize = 20_000;

/// What a shard stores under a customer id.
enum StoredCustomer {
    /// The profile of a customer who does not exist has only what an erasure has kept.
    Profile {
        profile: Box<Profile>,
        exists: bool,
        was_erased: bool,
    },
    Alias(CustomerId),
    Erased,
}

/// A contact whose customer can be updated.
struct ContactUpdate {
    index: usize,
    customer: CustomerId,
    contact: ParsedContact,
    exists: bool,
    /// This id was erased, and is allowed again.
    was_erased: bool,
    is_matched_by_address: bool,
    /// The profile, with the contact's traits applied.
    profile: Profile,
    /// The traits that have changed.
    traits: Fields,
    /// The tags that a known customer gets in addition to theirs, which a colleague may be changing meanwhile.
    tag_changes: TagChanges,
}

impl ContactService {
    /// Updates the contacts in the shards that this node leads. The result of any other contact has no customer id, and
    /// a result without a change must be retried.
    pub(super) async fn update_here(
        &self,
        request: &pb::ImportContactsRequest,
    ) -> Result<pb::ImportContactsResponse, RpcError> {
        let import = Some(ImportId::from_name(&request.name));
        let consent = ImportedConsent { import, ..parse_consent(request, self.0.definitions.newest().current())? };
        let mut results = vec![pb::ContactResult::default(); request.contacts.len()];
        let mut updates = Vec::new();
        let mut opt_outs = Vec::new();
        for (index, customer, stored) in self.read(request).await? {
            let mut customer_id = customer.to_string();
            match stored {
                StoredCustomer::Alias(primary) => customer_id = primary.to_string(),
                StoredCustomer::Erased => results[index] = skipped("the customer was erased".to_owned()),
                StoredCustomer::Profile { exists: false, .. } if request.contacts[index].update_only => {
                    results[index] = skipped("the customer does not exist".to_owned());
                    results[index].set_change(ContactChange::NotFound);
                }
                StoredCustomer::Profile { mut profile, exists, was_erased } => {
                    let row = &request.contacts[index];
                    let contact = ParsedContact::parse(row, request, &self.0.list)?;
                    let own = self.opt_outs_of_customer(&profile, &contact, &consent, request);
                    opt_outs.extend(self.opt_outs_of_number(&profile, &contact, request));
                    opt_outs.extend(self.topics_left_by_customer(&profile, &contact, request));
                    let old_tags = tags(&profile.traits).to_vec();
                    match self.apply_traits(&mut profile, &contact, row, request.add_tags) {
                        _ if exists && contact.is_create_only => results[index].set_change(ContactChange::Unchanged),
                        Ok(traits) => {
                            let added = tags(&traits).iter().filter(|tag| !old_tags.contains(tag));
                            let add = added.filter(|_| exists && request.add_tags).cloned().collect();
                            results[index].tags_removed =
                                old_tags.iter().map(|tag| u32::from(!tags(&profile.traits).contains(tag))).sum();
                            updates.push(ContactUpdate {
                                index,
                                customer,
                                contact,
                                exists,
                                was_erased,
                                is_matched_by_address: row.matched_by_address,
                                profile: *profile,
                                traits,
                                tag_changes: TagChanges { add, remove: Vec::new() },
                            });
                        }
                        Err(_) if !own.is_empty() => results[index].set_change(ContactChange::Unchanged),
                        Err(problem) => results[index] = skipped(problem),
                    }
                    results[index].opted_out = !own.is_empty();
                    opt_outs.extend(own);
                }
            }
            results[index].customer_id = customer_id;
        }

        let effects = self.0.list.import(opt_outs, &request.name, request.dry_run).await.map_err(ClusterError::from)?;
        self.apply(updates, &consent, request, &mut results).await?;
        let suppressed = effects.into_iter().map(|effect| u32::from(effect == ImportEffect::Activated)).sum();
        Ok(pb::ImportContactsResponse { suppressed, results, ..Default::default() })
    }

    /// Adds the consent of subscribers, and sends what has changed to the customers.
    async fn apply(
        &self,
        updates: Vec<ContactUpdate>,
        consent: &ImportedConsent,
        request: &pb::ImportContactsRequest,
        results: &mut [pb::ContactResult],
    ) -> Result<(), RpcError> {
        let library = self.0.definitions.newest();
        let now = self.0.clock.now();
        let taxonomy = &library.current().taxonomy;
        let [email, sms] = [ChannelKind::Email, ChannelKind::Sms].map(|kind| {
            taxonomy
                .channels
                .values()
                .find(|channel| channel.kind == kind)
                .cloned()
                .unwrap_or_else(|| Channel::placeholder(kind))
        });
        let channel_of =
            |update: &ContactUpdate| if update.contact.canonical.kind == email.kind { &email } else { &sms };
        let addresses = |update: &ContactUpdate| {
            self.0
                .list
                .addresses_of(channel_of(update), CustomerRecipient { id: &update.customer, profile: &update.profile })
        };
        let addresses = updates.iter().map(addresses).collect();
        let listed = self.0.list.listed(addresses).await.map_err(ClusterError::from)?;
        let mut events = Vec::new();
        for (mut update, listed) in updates.into_iter().zip(listed) {
            let result = &mut results[update.index];
            if let Some(problem) = update.obstacle(self, &listed).await? {
                *result = pb::ContactResult { customer_id: update.customer.to_string(), ..skipped(problem.to_owned()) };
                continue;
            }
            let mut new_consent = ImportedConsent::default();
            if update.contact.is_subscribed {
                let mut agreed = consent.clone();
                agreed.topics.extend(update.contact.topics.iter().filter(|it| !consent.topics.contains(it)).cloned());
                agreed.topics.retain(|topic| !update.contact.left_topics.contains(topic));
                if update.contact.accepts_sms == Some(false) {
                    agreed.topics.retain(|topic| !is_sms_topic(topic.as_str(), taxonomy));
                }
                new_consent = update.record_consent(&agreed, now);
                let permitted = update.permissions(&agreed, channel_of(&update), &listed, taxonomy);
                result.opted_out = permitted.contains(&false);
                // The consent would still permit other channels.
                if !permitted.contains(&true) {
                    new_consent = ImportedConsent::default();
                }
            }
            let is_unclaimed =
                update.profile.identity.is_provisional() || update.profile.identity == IdentityStatus::Unclaimed;
            if update.traits.is_empty() && new_consent.is_empty() && !(is_unclaimed && update.claims_address()) {
                result.set_change(ContactChange::Unchanged);
            } else {
                result.set_change(if update.exists { ContactChange::Updated } else { ContactChange::Created });
                let index = update.index;
                events.extend(update.into_events(&new_consent).map(|event| (index, event)));
            }
        }
        if !request.dry_run {
            self.ingest(events, results).await;
        }
        Ok(())
    }

    async fn read(
        &self,
        request: &pb::ImportContactsRequest,
    ) -> Result<Vec<(usize, CustomerId, StoredCustomer)>, RpcError> {
        let mut by_shard = BTreeMap::<_, Vec<_>>::new();
        let hasher = self.0.list.hasher().map_err(ClusterError::from)?;
        for (index, contact) in request.contacts.iter().enumerate() {
            let customer =
                CustomerId::new(&contact.customer_id).map_err(|error| invalid_field("customer_id", error))?;
            by_shard.entry(self.0.customers.shard_of(&customer)).or_default().push((
                index,
                hasher.erasure_id(&customer),
                customer,
            ));
        }
        let mut reads = Vec::new();
        for served in self.0.customers.led() {
            let Some(customers) = by_shard.remove(&served.shard) else { continue };
            let read = move |records: &dyn Records| {
                let each = customers
                    .into_iter()
                    .map(|(index, erasure, id)| read_stored(records, &id, erasure).map(|stored| (index, id, stored)));
                each.collect::<Result<Vec<_>, _>>()
            };
            reads.push(async move { served.read(read).await });
        }
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// Returns the traits that have changed. An address is never replaced, because the file may be older than a
    /// correction.
    fn apply_traits(
        &self,
        profile: &mut Profile,
        contact: &ParsedContact,
        row: &pb::Contact,
        adds_tags: bool,
    ) -> Result<Fields, String> {
        let now = self.0.clock.now();
        let kind = contact.address.kind();
        let mut traits = traits_of(row)?;
        traits.insert(kind.name().to_owned(), contact.text.as_str().into());
        let stated_at = contact.update_time.map_or(now, |time| to_millis(time).min(now));
        if adds_tags && traits.contains_key(TAGS_TRAIT) {
            let add = tags(&traits).iter().filter(|tag| !was_tag_removed_after(profile, tag, stated_at));
            let changes = TagChanges { add: add.cloned().collect(), remove: Vec::new() };
            traits.insert(TAGS_TRAIT.to_owned(), changes.apply(&profile.traits));
        }
        let is_address = |name: &str| {
            AddressKind::ALL
                .into_iter()
                .any(|kind| kind.name() == name && LookupAddress::from_traits(kind, &profile.traits).is_some())
        };
        traits.retain(|name, value| {
            *value != Value::Null && profile.traits.get(name) != Some(value) && !is_address(name)
        });
        profile.update_traits(&traits, stated_at);
        if adds_tags && traits.get(TAGS_TRAIT).is_some_and(|all| profile.traits.get(TAGS_TRAIT) != Some(all)) {
            profile.update_traits(traits.iter().filter(|(name, _)| *name == TAGS_TRAIT), now);
        }
        traits.retain(|name, value| profile.traits.get(name) == Some(value));

        let known = || self.0.list.destination_of(&Channel::placeholder(contact.canonical.kind), profile);
        if profile.text_trait(kind.name()) != Some(&contact.text)
            && known().is_none_or(|known| known.address != contact.canonical)
        {
            let what = if kind == AddressKind::Email { "email address" } else { "phone number" };
            return Err(format!("the customer's {what} has changed, and an import does not replace it"));
        }
        if !traits.is_empty() && profile.weight() > Profile::WEIGHT_MAX {
            return Err(format!("the profile would exceed {} bytes: leave out some columns", Profile::WEIGHT_MAX));
        }
        Ok(traits)
    }

    async fn ingest(&self, events: Vec<(usize, IngestEvent)>, results: &mut [pb::ContactResult]) {
        let (indexes, events): (Vec<_>, Vec<_>) = events.into_iter().unzip();
        for (index, outcome) in indexes.into_iter().zip(self.0.events.ingest(events, ParkedEventPolicy::Retry).await) {
            let (change, problem) = match outcome {
                EventOutcome::Accepted(_) | EventOutcome::Duplicate(_) => continue,
                EventOutcome::Rejected { reason, .. } if reason.code != ReasonCode::Merged => {
                    (ContactChange::Skipped, reason.to_string())
                }
                EventOutcome::Retry { reason: RetryReason::CustomerParked, .. } => {
                    (ContactChange::Skipped, "the customer is parked".to_owned())
                }
                _ => (ContactChange::Unspecified, String::new()),
            };
            results[index].set_change(change);
            results[index].problem = problem;
        }
    }
}

impl ContactUpdate {
    /// Records and returns the part of the consent about which the customer has made no statement yet.
    fn record_consent(&mut self, consent: &ImportedConsent, now: Timestamp) -> ImportedConsent {
        let mut new = ImportedConsent { time: self.contact.consent_time, ..consent.clone() };
        new.purposes.retain(|purpose| !self.profile.consents.contains_key(purpose));
        new.topics.retain(|topic| self.profile.subscription(Some(topic)).is_none());
        for statement in new.statements(now) {
            self.profile.record(statement);
        }
        new
    }

    /// Whether marketing is permitted, for each pair of a purpose and a topic.
    fn permissions(
        &self,
        consent: &ImportedConsent,
        channel: &Channel,
        listed: &RecipientSuppressions,
        taxonomy: &Taxonomy,
    ) -> Vec<bool> {
        let recipient = ContactTarget {
            channel,
            person: Some(CustomerRecipient { id: &self.customer, profile: &self.profile }),
            suppressions: listed,
        };
        let topics = consent.topics.iter().cloned().map(Some).chain(consent.topics.is_empty().then_some(None));
        let mut permitted = Vec::new();
        for topic in topics {
            for purpose in &consent.purposes {
                let contact = permission::ContactIntent {
                    category: Category::Marketing,
                    purpose: Some(purpose.clone()),
                    topic: topic.clone(),
                };
                permitted.push(may_contact(&contact, recipient, taxonomy, &mut Vec::new()).is_ok());
            }
        }
        permitted
    }

    /// Why a contact must be skipped. The row of an erased person creates no customer, and does not go to another one.
    async fn obstacle(
        &self,
        service: &ContactService,
        listed: &RecipientSuppressions,
    ) -> Result<Option<&'static str>, RpcError> {
        let is_erased = !self.was_erased && listed.own.iter().any(|record| record.is_erased);
        Ok(if is_erased && !self.has_returned(service).await? {
            Some(
                "a customer with this address was erased: if they have returned, they can sign up again, or your \
                 service can send the address in an event, and the row can then name that event's customer id",
            )
        } else {
            (self.is_matched_by_address && !self.exists && !self.customer.may_be_provisional())
                .then_some("the phone number has no country code: add it, or a column with the country")
        })
    }

    /// Whether the erased person with this address is back. An opt-out or an import of old orders may have created the
    /// id, and even have given it the address, so only an event that was stated on purpose shows that.
    async fn has_returned(&self, service: &ContactService) -> Result<bool, RpcError> {
        // Unlike a row of an old file, a request to create the id is deliberate.
        if !self.is_matched_by_address && self.contact.is_create_only {
            return Ok(true);
        }
        let name = self.contact.address.kind().name();
        if self.traits.contains_key(name) {
            return Ok(false);
        }
        if self.is_matched_by_address && (!self.customer.may_be_provisional() || has_only_written(&self.profile)) {
            return Ok(false);
        }
        let is_live =
            |stated: &StatedFact<Consent>| stated.authority == StatementBasis::Live || stated.confirmed_on.is_some();
        if self.profile.consents.values().any(|stated| stated.value == Consent::Granted && is_live(stated)) {
            return Ok(true);
        }
        let id = self.customer.clone();
        let states_address = move |row: &HistoryRow| match &row.input {
            HistoryInput::Event { event, traits, .. } | HistoryInput::Absorbed { event, traits } => {
                let is_contact = matches!(event.origin(), EventOrigin::ContactById | EventOrigin::ContactByAddress);
                (is_contact || !event.historical) && traits.contains_key(name)
            }
            _ => false,
        };
        let search =
            move |records: &dyn Records| Ok(inputs(records, &id, u64::MAX, INPUTS_MAX)?.iter().any(states_address));
        Ok(service.0.customers.read(&self.customer, search).await?)
    }

    /// Whether the row states the email address together with the customer's id.
    fn claims_address(&self) -> bool {
        !self.is_matched_by_address && self.contact.address.kind() == AddressKind::Email
    }

    /// Tags that are added get an event of their own if the file is older than the customer's tags.
    fn into_events(mut self, consent: &ImportedConsent) -> impl Iterator<Item = IngestEvent> {
        let mut context = consent.to_context();
        let mut origin = EventOrigin::Import;
        if self.is_matched_by_address || self.claims_address() {
            origin = if self.is_matched_by_address { EventOrigin::ContactByAddress } else { EventOrigin::ContactById };
            context = context.with(MATCHED_BY, if self.is_matched_by_address { "address" } else { "id" }.into());
        }
        let timestamp = self.contact.update_time;
        let are_tags_newer = timestamp.is_some() && timestamp < self.profile.trait_time(TAGS_TRAIT);
        let mut tags = None;
        if are_tags_newer && let Some(all) = self.traits.remove(TAGS_TRAIT) {
            let context = self.tag_changes.add_to_context(ImportedConsent::default().to_context());
            let traits = Fields::from_iter([(TAGS_TRAIT.to_owned(), all)]);
            tags = Some(Event { traits, ..historical_identify(context) });
        } else {
            context = self.tag_changes.add_to_context(context);
        }
        let client_timestamp = timestamp.map(|time| time.to_string());
        let event = Event {
            origin: Some(origin),
            client_timestamp,
            timestamp,
            traits: self.traits,
            ..historical_identify(context)
        };
        std::iter::once(event).chain(tags).map(move |event| IngestEvent { customer: self.customer.clone(), event })
    }
}

pub(super) fn historical_identify(context: EncodedFields) -> Event {
    Event {
        message_id: uuid::Uuid::new_v4().simple().to_string().parse().expect("a UUID is an id"),
        former_message_id: None,
        origin: Some(EventOrigin::Import),
        kind: EventKind::Identify,
        name: "identify".parse().expect("the name is valid"),
        client_timestamp: None,
        timestamp: None,
        sent_at: None,
        historical: true,
        properties: EncodedFields::default(),
        context,
        traits: Fields::new(),
    }
}

fn read_stored(records: &dyn Records, id: &CustomerId, erasure: ErasureId) -> Result<StoredCustomer, ReadRowError> {
    if let Some((primary, _)) = merged_into(records, id)? {
        return Ok(StoredCustomer::Alias(primary));
    }
    if has_customer(records, id)? {
        return Ok(StoredCustomer::Profile {
            profile: Box::new(profile_of(records, id)?),
            exists: true,
            was_erased: false,
        });
    }
    let mut profile = Box::<Profile>::default();
    let tombstone = erasures::tombstone(records, erasure)?;
    if let Some(tombstone) = &tombstone {
        if tombstone.allowed.is_none() && tombstone.expiry.is_none() {
            return Ok(StoredCustomer::Erased);
        }
        for statement in tombstone.kept.statements("") {
            profile.record(statement);
        }
    }
    Ok(StoredCustomer::Profile { profile, exists: false, was_erased: tombstone.is_some() })
}
