//! A compiled sync: which members of a segment belong on an external list, and with which fields.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_governance::destination;
use baton_model::permission::{ContactIntent, ContactTarget, CustomerRecipient, RecipientSuppressions, may_contact};
use baton_model::profile::{Consent, Profile};
use baton_model::send::Category;
use baton_model::suppression::SuppressionCause;
use baton_model::sync::ExternalList;
use baton_model::taxonomy::{Channel, ChannelKind, Taxonomy, text_or_number};
use baton_model::text_id::{CustomerId, PurposeId, SegmentId, SyncId};
use baton_model::value::{Fields, Value, weight};
use baton_rules::{EvaluationBudget, Formula};

use crate::definitions::Definitions;
use crate::digest::DocumentDigest;

/// The default of `every`.
pub const EVERY: Duration = Duration::from_mins(1);

/// The default of `repeat_after`. It exceeds the longest timeout that a provider can have.
pub const REPEAT_AFTER: Duration = Duration::from_mins(15);

/// The maximum size of a member's key. Keys and fields are limited because every node stores the keys, and one request
/// carries the fields of thousands of members. A larger member is [invalid](SyncExclusion::Invalid).
pub const KEY_BYTES_MAX: usize = 256;
const FIELDS_BYTES_MAX: usize = 4_096;

/// The evaluation budget that all fields of a member share, since they are computed for the whole segment. Once it is
/// spent, the remaining fields have no value.
const STEPS_MAX: u64 = 20_000;

/// A published `Sync` document.
#[derive(Debug)]
pub struct ListSync {
    /// Its id.
    pub id: SyncId,
    /// The content hash of the document.
    pub digest: DocumentDigest,
    /// The segment.
    pub segment: SegmentId,
    /// The list.
    pub target: ExternalList,
    /// The pause between two passes.
    pub every: Duration,
    /// How long a request may take to be applied.
    pub repeat_after: Duration,
    /// The purpose that members must have consented to. `None` with `ignore_consent`.
    pub purpose: Option<PurposeId>,
    /// Whether an edit that would remove most of the list needs a confirmation.
    pub has_brake: bool,
    pub(crate) fields: Vec<(String, Formula)>,
}

/// Why a member of the segment does not belong on the list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SyncExclusion {
    /// The customer has not consented, has unsubscribed from all marketing, or is paused.
    NoConsent,
    /// The key is missing or malformed, or the fields are too large.
    Invalid,
}

impl ListSync {
    /// Returns the keys and fields of a segment member. Traits from unsigned events are ignored, because they can be
    /// forged.
    pub fn member(
        &self,
        id: &CustomerId,
        profile: &Profile,
        default_country: Option<&str>,
        with_second_key: bool,
    ) -> Result<(Vec<String>, Fields), SyncExclusion> {
        // Pausing a customer is also how a restriction of data processing is recorded.
        if profile.pause.is_some() {
            return Err(SyncExclusion::NoConsent);
        }
        if self.purpose.is_some()
            && !self.may_share(Some(CustomerRecipient { id, profile }), RecipientSuppressions::default())
        {
            return Err(SyncExclusion::NoConsent);
        }
        let traits = profile.trusted().traits;
        let customer = [("id".to_owned(), id.as_str().into()), ("traits".to_owned(), Value::Map(traits.clone()))];
        let customer = Value::Map(Fields::from_iter(customer));
        let mut budget = EvaluationBudget::new(STEPS_MAX);
        let evaluate = |(name, formula): &(String, Formula)| {
            let value = formula.evaluate(&[&customer], &mut budget).ok()?.into_owned();
            (value != Value::Null).then(|| (name.clone(), value))
        };
        let mut fields: Fields = self.fields.iter().filter_map(evaluate).collect();
        let key = |field| key(field, &fields, &traits, default_country).filter(|key| key.len() <= KEY_BYTES_MAX);
        let first = key(&self.target.key);
        let keys: Vec<_> =
            first.iter().cloned().chain(self.target.second_key().filter(|_| with_second_key).and_then(key)).collect();
        if keys.is_empty() || weight(&fields) > FIELDS_BYTES_MAX {
            return Err(SyncExclusion::Invalid);
        }
        if let Some(first) = first {
            fields.insert(self.target.key.clone(), first.as_str().into());
        }
        Ok((keys, fields))
    }

    /// The name of each field, and a hash of it and its expression. After an edit, a field counts as never filled, so a
    /// typo clears nothing at the provider.
    pub fn field_hashes(&self) -> impl Iterator<Item = (&String, u32)> {
        self.fields.iter().map(|(name, formula)| {
            (name, (xxhash_rust::xxh3::xxh3_64(format!("{name}\0{}", formula.source()).as_bytes()) >> 32) as u32)
        })
    }

    /// Whether a customer has no consent record for the purpose, and has not objected to anything else either. Only an
    /// edit of `purpose` removes such a member.
    pub fn lacks_consent_record(&self, person: CustomerRecipient<'_>) -> bool {
        let Profile { consents, pause, .. } = person.profile;
        self.purpose.as_ref().is_some_and(|purpose| !consents.contains_key(purpose))
            && pause.is_none()
            && consents.values().all(|stated| stated.value == Consent::Granted)
            && self.permits(None, Some(person), RecipientSuppressions::default())
    }

    /// Returns a hash that changes with this sync, its segment, and the segments that this segment reads.
    pub fn revision(&self, definitions: &Definitions) -> u64 {
        let mut revision = self.digest.0;
        let mut read = BTreeSet::new();
        let mut unread = vec![&self.segment];
        while let Some(id) = unread.pop() {
            if let Some(segment) =
                definitions.segments.iter().find(|segment| segment.id == *id).filter(|_| read.insert(id))
            {
                revision ^= segment.digest.0;
                let reads = segment.rule.reads();
                unread.extend(
                    definitions
                        .segments
                        .iter()
                        .map(|other| &other.id)
                        .filter(|other| reads.all_segments || reads.segments.contains(*other)),
                );
            }
        }
        (revision >> 64) as u64
    }

    /// Whether a recipient permits the marketing that the list is for. A bounce does not matter, because no message is
    /// sent.
    pub fn may_share(&self, person: Option<CustomerRecipient<'_>>, listed: RecipientSuppressions) -> bool {
        self.permits(self.purpose.clone(), person, listed)
    }

    fn permits(
        &self,
        purpose: Option<PurposeId>,
        person: Option<CustomerRecipient<'_>>,
        mut listed: RecipientSuppressions,
    ) -> bool {
        for record in &mut listed.own {
            record.entries.retain(|entry| entry.cause != SuppressionCause::Bounce);
        }
        let contact = ContactIntent { category: Category::Marketing, purpose, topic: None };
        let channel = Channel::placeholder(address_kind(&self.target.key).unwrap_or(ChannelKind::Email));
        let recipient = ContactTarget { channel: &channel, person, suppressions: &listed };
        may_contact(&contact, recipient, &Taxonomy::default(), &mut Vec::new()).is_ok()
    }
}

/// The type of address that a key from this field is, if any.
pub fn address_kind(field: &str) -> Option<ChannelKind> {
    match field {
        "email" => Some(ChannelKind::Email),
        "phone" => Some(ChannelKind::Sms),
        _ => None,
    }
}

/// Returns a member's key. Addresses are canonicalised, because otherwise removing one spelling would remove a member
/// who has another.
fn key(field: &str, fields: &Fields, traits: &Fields, default_country: Option<&str>) -> Option<String> {
    let written = text_or_number(fields.get(field)?)?;
    let Some(kind) = address_kind(field) else { return Some(written.into_owned()) };
    let address = destination::from_address(kind, &written, traits, default_country)?.address.text;
    address.contains(if kind == ChannelKind::Email { '@' } else { '+' }).then_some(address)
}

/// A warning for each list that a publish will empty.
pub fn emptied_lists(before: &Definitions, next: &Definitions) -> impl Iterator<Item = String> {
    before.syncs.values().filter(|old| next.syncs.values().all(|new| new.target != old.target)).map(|old| {
        let ExternalList { provider, list, .. } = &old.target;
        format!(
            "all members that sync `{}` has added to list `{list}` at provider `{provider}` will be removed",
            old.id
        )
    })
}
