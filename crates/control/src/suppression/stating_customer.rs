//! Compares a customer's consents and subscriptions with the record of one of their addresses, and returns the
//! statements that the record lacks.

use std::collections::BTreeMap;

use baton_model::address::{AddressKind, LookupAddress, is_email};
use baton_model::permission::{CustomerRecipient, Preference, PreferenceStatement, StatementBasis};
use baton_model::profile::Profile;
use baton_model::suppression::{
    BY_LINK, BY_OTHER_ID, BY_PAGE, CanonicalAddress, OptOutAuthor, SuppressionAction, SuppressionCause,
    SuppressionEntry, SuppressionRecord, SuppressionScope, SuppressionStatement,
};
use baton_model::taxonomy::ChannelKind;
use baton_model::text_id::{CustomerId, PurposeId};
use baton_model::time::CLOCK_SKEW_MAX;
use baton_model::value::Value;
use baton_ports::record_store::Records;
use baton_storage::records::{ReadRowError, identity_of, profile_of};
use jiff::Timestamp;

use super::new_statement_id;

/// The types of channel whose addresses several customers can have.
pub(super) const SHARED_KINDS: [ChannelKind; 3] = [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp];

/// A customer whose consents and subscriptions may change the list.
#[derive(Clone)]
pub struct StatingCustomer {
    id: CustomerId,
    /// The ids that were merged into this one, and when.
    aliases: BTreeMap<CustomerId, Timestamp>,
    /// Has only the addresses that a trusted sender has stated.
    pub(super) profile: Profile,
    /// Whether the id takes the place of an address that the profile lacks.
    pub(super) is_known_by_id_only: bool,
    /// The former addresses that the person still reads, as far as Baton knows.
    pub former_addresses: Vec<CanonicalAddress>,
    /// The purposes to which a subscriber with the customer's email address has consented, and when.
    pub subscribed_purposes: Vec<(PurposeId, Timestamp)>,
    /// When the customer opted out. An address that they have given up since then gets that opt-out too.
    pub opted_out_at: Option<Timestamp>,
}

/// The record of one of a customer's addresses.
pub(super) struct AddressRecord {
    pub(super) address: CanonicalAddress,
    /// When the customer gave the address up.
    pub(super) until: Timestamp,
    pub(super) record: SuppressionRecord,
}

impl StatingCustomer {
    /// Creates a customer without aliases.
    pub fn new(id: CustomerId, profile: &Profile) -> Self {
        let mut profile = profile.trusted();
        let missing = Self::address_in_id(&id).filter(|name| !profile.traits.contains_key(*name));
        profile.traits.extend(missing.map(|name| (name.to_owned(), Value::from(id.as_str()))));
        Self {
            id,
            aliases: BTreeMap::new(),
            profile,
            is_known_by_id_only: missing.is_some(),
            former_addresses: Vec::new(),
            subscribed_purposes: Vec::new(),
            opted_out_at: None,
        }
    }

    /// Reads a customer from their shard.
    pub fn read(records: &dyn Records, id: CustomerId) -> Result<Self, ReadRowError> {
        let profile = profile_of(records, &id)?;
        let aliases = identity_of(records, &id)?.aliases.into_iter().map(|merge| (merge.secondary, merge.at)).collect();
        Ok(Self { aliases, ..Self::new(id, &profile) })
    }

    /// Returns the name of the trait if the id is an address, as when a help desk knows nothing else about the person.
    pub fn address_in_id(id: &CustomerId) -> Option<&'static str> {
        let is_number = |text: &str| text.chars().all(|sign| sign.is_ascii_digit() || " -()./".contains(sign));
        let is_phone = id.as_str().strip_prefix('+').is_some_and(is_number);
        is_email(id.as_str()).then_some("email").or(is_phone.then_some("phone"))
    }

    /// Returns the email address that a trusted sender has stated.
    pub fn email(&self) -> Option<LookupAddress> {
        LookupAddress::from_traits(AddressKind::Email, &self.profile.traits)
    }

    pub(super) fn recipient(&self) -> CustomerRecipient<'_> {
        CustomerRecipient { id: &self.id, profile: &self.profile }
    }

    /// Returns whether the entry is an opt-out of this customer, which their opt-in to `subject` reverses.
    pub(super) fn takes_back(&self, entry: &SuppressionEntry, subject: &SuppressionScope, kind: ChannelKind) -> bool {
        let statements = self.recipient().opt_in(subject, kind).zip(entry.own_statement(self.ids()));
        entry.is_active && statements.is_some_and(|(opt_in, opt_out)| opt_in.reverses(&opt_out))
    }

    /// Lists the opt-outs that the record lacks.
    pub(super) fn missing(&self, listed: &AddressRecord) -> Vec<SuppressionStatement> {
        let statement = |stated: PreferenceStatement| {
            Some(statement(&listed.address, self.listing(&stated, listed.entry_for(&stated))?, &stated))
        };
        self.opt_outs(listed.address.kind).filter(|stated| stated.at <= listed.until).filter_map(statement).collect()
    }

    /// Takes back the customer's own opt-outs that a journey step or a merge has reversed. The opt-in of an event does
    /// that before it is acknowledged.
    pub(super) fn reversed(&self, listed: &AddressRecord) -> Vec<SuppressionStatement> {
        let lift = |stated: PreferenceStatement| {
            let scope = SuppressionScope::of_preference(&stated.value);
            let entry =
                listed.entry_for(&stated).filter(|entry| self.takes_back(entry, &scope, listed.address.kind))?;
            let lift = statement(&listed.address, SuppressionAction::TakeBack(scope, entry.author?), &stated);
            Some(SuppressionStatement { at: Some(entry.at.max(stated.at)), ..lift })
        };
        let has_no_event = |stated: &PreferenceStatement| {
            matches!(stated.authority, StatementBasis::Step(_)) || !self.aliases.is_empty()
        };
        self.profile.statements().filter(has_no_event).filter_map(lift).collect()
    }

    /// Names the customer as the author of the opt-outs of their aliases.
    pub(super) fn inherited(&self, listed: &AddressRecord) -> Vec<SuppressionStatement> {
        let of_aliases = listed.unsubscribes().filter(|entry| entry.own_statement(self.aliases.keys()).is_some());
        of_aliases.map(|entry| self.attribution(listed, entry)).collect()
    }

    /// Names the customer as the author of the entries that they made before data format 11. The profile has the same
    /// opt-out, unless a step has reversed that without lifting the entry.
    pub(super) fn unattributed(&self, listed: &AddressRecord) -> Vec<SuppressionStatement> {
        let is_own = |entry: &&SuppressionEntry| {
            let is_same_act = |stated: PreferenceStatement| {
                SuppressionScope::of_preference(&stated.value) == entry.scope
                    && [entry.first_at(), entry.at]
                        .iter()
                        .all(|at| at.duration_since(stated.at).abs() <= CLOCK_SKEW_MAX)
            };
            let is_reversed_by_step = || {
                let kind = listed.address.kind;
                let opt_in = self.recipient().opt_in(&entry.scope, kind);
                opt_in.is_some_and(|it| matches!(it.authority, StatementBasis::Step(_)))
                    && self.recipient().opted_in_at(&entry.scope, kind) > Some(entry.at)
                    && [&entry.by, &entry.detail].iter().any(|source| [BY_LINK, BY_PAGE].contains(&source.as_str()))
            };
            entry.author.is_none() && (self.opt_outs(listed.address.kind).any(is_same_act) || is_reversed_by_step())
        };
        listed.unsubscribes().filter(is_own).map(|entry| self.attribution(listed, entry)).collect()
    }

    /// Returns the customer's ids, each with the time since which it is theirs. It leaves out anonymous aliases, of
    /// which a person can have a thousand.
    pub(super) fn known_ids(&self) -> impl Iterator<Item = (&CustomerId, Timestamp)> {
        let aliases = self.aliases.iter().filter(|(alias, _)| !alias.is_visitor());
        aliases.map(|(alias, merged_at)| (alias, *merged_at)).chain([(&self.id, Timestamp::MIN)])
    }

    fn ids(&self) -> impl Iterator<Item = &CustomerId> {
        std::iter::once(&self.id).chain(self.aliases.keys())
    }

    /// Returns the opt-outs that concern the customer's address of this type.
    fn opt_outs(&self, kind: ChannelKind) -> impl Iterator<Item = PreferenceStatement> {
        let concerns_address = move |stated: &PreferenceStatement| match &stated.value {
            Preference::Consent(purpose, _) => {
                stated.authority != StatementBasis::Unticked
                    || self.may_have_consented_elsewhere(purpose, stated.at, kind)
            }
            // An erasure has taken this one from the list.
            Preference::Subscription(topic, _) if *topic == kind.all_topics() => false,
            Preference::Subscription(topic, _) => listed_kind(topic.as_str()).is_none_or(|only| only == kind),
        };
        let own = self.profile.statements().filter(|it| it.value.is_opt_out() && !it.source.starts_with(BY_OTHER_ID));
        own.filter(concerns_address)
    }

    /// Returns whether a refusal can withdraw a consent that the person gave under another id. A customer without an
    /// address cannot show that consent, and a subscriber has it until the account proves the address.
    fn may_have_consented_elsewhere(&self, purpose: &PurposeId, refused_at: Timestamp, kind: ChannelKind) -> bool {
        let is_earlier = |(granted, at): &(PurposeId, Timestamp)| granted == purpose && *at <= refused_at;
        self.is_known_by_id_only || (kind == ChannelKind::Email && self.subscribed_purposes.iter().any(is_earlier))
    }

    /// Returns the action that lists an opt-out, unless the address's `entry` covers it already.
    fn listing(&self, stated: &PreferenceStatement, entry: Option<&SuppressionEntry>) -> Option<SuppressionAction> {
        let own = entry.and_then(|entry| entry.author).filter(|known| self.ids().any(|id| known.is(id)));
        let author = own.unwrap_or_else(|| OptOutAuthor::new(&self.id, stated.authority));
        let is_covered = entry.is_some_and(|entry| match (entry.is_active, entry.author) {
            (_, Some(_)) if own.is_none() => false,
            (false, _) => entry.at > stated.at,
            (true, None) => entry.at >= stated.at,
            // A link or a report lists its opt-out just before the profile gets it.
            (true, Some(_)) => author.basis == stated.authority && stated.at.duration_since(entry.at) <= CLOCK_SKEW_MAX,
        });
        let scope = SuppressionScope::of_preference(&stated.value);
        (!is_covered).then_some(SuppressionAction::OptOut(scope, OptOutAuthor { basis: stated.authority, ..author }))
    }

    fn attribution(&self, listed: &AddressRecord, entry: &SuppressionEntry) -> SuppressionStatement {
        let author = OptOutAuthor::new(&self.id, entry.author.map_or_default(|known| known.basis));
        SuppressionStatement {
            address: listed.address.clone(),
            action: SuppressionAction::Attribute(entry.scope.clone(), entry.author, author),
            at: None,
            id: String::new(),
            by: String::new(),
            detail: String::new(),
        }
    }
}

impl AddressRecord {
    fn entry_for(&self, stated: &PreferenceStatement) -> Option<&SuppressionEntry> {
        self.record.entry(SuppressionCause::Unsubscribe, &SuppressionScope::of_preference(&stated.value))
    }

    fn unsubscribes(&self) -> impl Iterator<Item = &SuppressionEntry> {
        self.record.entries.iter().filter(|entry| entry.is_active && entry.cause == SuppressionCause::Unsubscribe)
    }
}

/// Returns the statement of the list that carries out a customer's.
pub(super) fn statement(
    address: &CanonicalAddress,
    action: SuppressionAction,
    stated: &PreferenceStatement,
) -> SuppressionStatement {
    let by = if matches!(stated.value, Preference::Consent(..)) { "Consent Changed" } else { "Subscription Changed" };
    SuppressionStatement {
        address: address.clone(),
        action,
        at: Some(stated.at),
        id: new_statement_id(),
        by: by.to_owned(),
        detail: baton_model::printable::one_line(&stated.source, 200),
    }
}

/// For a subject such as `offers/sms`, returns the type under which the list has its addresses.
fn listed_kind(subject: &str) -> Option<ChannelKind> {
    let (_, name) = subject.rsplit_once('/')?;
    let kinds = [ChannelKind::Chat, ChannelKind::Inbox, ChannelKind::Push, ChannelKind::Voice, ChannelKind::Webhook];
    SHARED_KINDS.into_iter().chain(kinds).find(|kind| kind.name() == name).map(ChannelKind::suppression_kind)
}
