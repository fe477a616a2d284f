//! Compares contacts with the profiles of this node's shards. Each difference becomes one historical `identify` event,
//! so a dry run and a repetition need no state of their own.

use std::collections::BTreeMap;

use baton_control::suppression::imports::ImportEffect;
use baton_customer::ImportedConsent;
use baton_model::address::{AddressKind, LookupAddress};
use baton_model::erasure::ErasureId;
use baton_model::event::{Event, EventKind};
use baton_model::permission::{self, ContactTarget, CustomerRecipient, RecipientSuppressions, may_contact};
use baton_model::profile::Profile;
use baton_model::reason::ReasonCode;
use baton_model::send::Category;
use baton_model::suppression::SuppressionCause;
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
use baton_storage::records::{ReadRowError, erasures, has_customer, merged_into, profile_of};
use baton_wire::fields;
use baton_wire::pb::v1::{self as pb, ContactChange};
use futures::future::try_join_all;
use jiff::Timestamp;

use super::request::{ParsedContact, parse_consent};
use super::{ContactService, skipped};

/// What a shard stores under a customer id.
enum StoredCustomer {
    /// The profile of a customer who does not exist has only what an erasure has kept.
    Profile {
        profile: Box<Profile>,
        exists: bool,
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
    /// The profile, with the contact's traits applied.
    profile: Profile,
    /// The traits that have changed.
    traits: Fields,
}

impl ContactService {
    /// Updates the contacts in the shards that this node leads. The result of any other contact has no customer id, and
    /// a result without a change must be retried.
    pub(super) async fn update_here(
        &self,
        request: &pb::ImportContactsRequest,
    ) -> Result<pb::ImportContactsResponse, RpcError> {
        let now = self.0.clock.now();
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
                StoredCustomer::Profile { mut profile, exists } => {
                    let contact = ParsedContact::parse(&request.contacts[index])?;
                    let opt_out = address_to_unsubscribe(
                        &profile,
                        &contact,
                        request.contacts[index].declined && has_only_imported_consent(&profile, &request.purposes),
                    )
                    .and_then(|email| self.opt_out(email, SuppressionCause::Unsubscribe, &contact, request));
                    match self.apply_traits(&mut profile, &contact, &request.contacts[index].traits_json, now) {
                        Ok(traits) => {
                            updates.push(ContactUpdate { index, customer, contact, exists, profile: *profile, traits });
                        }
                        Err(_) if opt_out.is_some() => results[index].set_change(ContactChange::Unchanged),
                        Err(problem) => results[index] = skipped(problem),
                    }
                    results[index].opted_out = opt_out.is_some();
                    opt_outs.extend(opt_out);
                }
            }
            results[index].customer_id = customer_id;
        }

        let effects = self.0.list.import(opt_outs, &request.name, request.dry_run).await.map_err(ClusterError::from)?;
        self.apply(updates, request, &mut results).await?;
        let suppressed = effects.into_iter().map(|effect| u32::from(effect == ImportEffect::Activated)).sum();
        Ok(pb::ImportContactsResponse { suppressed, results, ..Default::default() })
    }

    /// Adds the consent of subscribers, and sends what has changed to the customers.
    async fn apply(
        &self,
        updates: Vec<ContactUpdate>,
        request: &pb::ImportContactsRequest,
        results: &mut [pb::ContactResult],
    ) -> Result<(), RpcError> {
        let library = self.0.definitions.newest();
        let consent = parse_consent(request, library.current())?;
        let now = self.0.clock.now();
        let taxonomy = &library.current().taxonomy;
        let channel = taxonomy
            .channels
            .values()
            .find(|channel| channel.kind == ChannelKind::Email)
            .cloned()
            .unwrap_or_else(|| Channel::placeholder(ChannelKind::Email));
        let addresses = updates.iter().map(|update| self.0.list.addresses_of(&channel, &update.profile)).collect();
        let listed = self.0.list.listed(addresses).await.map_err(ClusterError::from)?;
        let mut events = Vec::new();
        for (mut update, listed) in updates.into_iter().zip(listed) {
            let result = &mut results[update.index];
            let mut new_consent = ImportedConsent::default();
            if update.contact.is_subscribed {
                new_consent = update.record_consent(&consent, now);
                let permitted = update.permissions(&consent, &channel, &listed, taxonomy);
                result.opted_out = permitted.contains(&false);
                // The consent would still permit other channels.
                if !permitted.contains(&true) {
                    new_consent = ImportedConsent::default();
                }
            }
            if update.traits.is_empty() && new_consent.is_empty() {
                result.set_change(ContactChange::Unchanged);
            } else {
                result.set_change(if update.exists { ContactChange::Updated } else { ContactChange::Created });
                events.push((update.index, update.into_event(&new_consent)));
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
        json: &str,
        now: Timestamp,
    ) -> Result<Fields, String> {
        let mut traits = if json.is_empty() {
            Fields::new()
        } else {
            fields::pack_json(json).map_err(|error| format!("traits: {error}"))?.to_fields()
        };
        traits.insert("email".to_owned(), contact.email.as_str().into());
        let is_address = |name: &str| {
            AddressKind::ALL
                .into_iter()
                .any(|kind| kind.name() == name && LookupAddress::from_traits(kind, &profile.traits).is_some())
        };
        traits.retain(|name, value| {
            *value != Value::Null && profile.traits.get(name) != Some(value) && !is_address(name)
        });
        profile.update_traits(&traits, contact.update_time.map_or(now, |time| to_millis(time).min(now)));
        traits.retain(|name, value| profile.traits.get(name) == Some(value));

        let canonical =
            |email: &str| self.0.list.destination(ChannelKind::Email, email, &Fields::new()).map(|it| it.address);
        let known = profile.traits.get("email").and_then(Value::as_str).unwrap_or_default();
        if known != contact.email.as_str() && canonical(known) != canonical(contact.email.as_str()) {
            return Err("the customer's email address has changed, and an import does not replace it".to_owned());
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
                EventOutcome::Accepted(_) | EventOutcome::Duplicate => continue,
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

    fn into_event(self, consent: &ImportedConsent) -> IngestEvent {
        let event = Event {
            message_id: uuid::Uuid::new_v4().simple().to_string().parse().expect("a UUID is an id"),
            former_message_id: None,
            kind: EventKind::Identify,
            name: "identify".parse().expect("the name is valid"),
            client_timestamp: self.contact.update_time.map(|time| time.to_string()),
            timestamp: self.contact.update_time,
            sent_at: None,
            historical: true,
            properties: EncodedFields::default(),
            context: consent.to_context(),
            traits: self.traits,
        };
        IngestEvent { customer: self.customer, event }
    }
}

/// The customer's address, if the contact has opted out under another one, or takes back an imported consent.
fn address_to_unsubscribe<'p>(profile: &'p Profile, contact: &ParsedContact, has_declined: bool) -> Option<&'p str> {
    let email = profile.traits.get("email")?.as_str()?;
    let has_moved = LookupAddress::new(AddressKind::Email, email).as_ref() != Some(&contact.email);
    let has_opted_out = contact.opt_outs.iter().any(|cause| *cause != SuppressionCause::Bounce);

    ((has_moved && has_opted_out) || (has_declined && !has_opted_out)).then_some(email)
}

/// Whether the customer consents to one of the purposes, or to any if none is named, and has stated nothing themselves.
fn has_only_imported_consent(profile: &Profile, purposes: &[String]) -> bool {
    profile.consents.keys().any(|id| purposes.is_empty() || purposes.contains(&id.to_string()))
        && profile.consents.values().all(|consent| consent.authority == permission::StatementBasis::Undated)
}

fn read_stored(records: &dyn Records, id: &CustomerId, erasure: ErasureId) -> Result<StoredCustomer, ReadRowError> {
    if let Some((primary, _)) = merged_into(records, id)? {
        return Ok(StoredCustomer::Alias(primary));
    }
    if has_customer(records, id)? {
        return Ok(StoredCustomer::Profile { profile: Box::new(profile_of(records, id)?), exists: true });
    }
    let mut profile = Box::<Profile>::default();
    if let Some(tombstone) = erasures::tombstone(records, erasure)? {
        if tombstone.allowed.is_none() && tombstone.expiry.is_none() {
            return Ok(StoredCustomer::Erased);
        }
        for statement in tombstone.kept.statements("") {
            profile.record(statement);
        }
    }
    Ok(StoredCustomer::Profile { profile, exists: false })
}
