//! The suppression list: which messages must not go to an address, whichever customer has it.
//!
//! A [`SuppressionStatement`] activates or *lifts* (deactivates) entries, of which an address has one for each cause
//! and scope. The record of an address stores dated statements and derives its entries from them. The newest statement
//! therefore wins in any order of arrival, and two copies of a record are joined by the union of their statements.

mod author;
mod bounds;
mod imports;
mod links;
mod own;
mod stored;

use std::collections::BTreeSet;
use std::fmt;
use std::slice::from_ref;

use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use crate::permission::Preference;
use crate::profile::{ALL_TOPICS, Subscription};
use crate::redaction::Masked;
use crate::taxonomy::ChannelKind;
use crate::text_id::{PurposeId, TopicId};
use crate::time::to_millis;

pub use self::author::OptOutAuthor;
pub use self::imports::{ImportId, ImportedEntry};
pub use self::links::AddressLink;
pub use self::own::OwnStatement;
pub use self::stored::{StatementKind, StoredStatement};

/// The types of channel whose addresses can be suppressed.
pub const SUPPRESSIBLE_KINDS: [ChannelKind; 4] =
    [ChannelKind::Email, ChannelKind::Sms, ChannelKind::Whatsapp, ChannelKind::Chat];

/// The event that a customer gets when no bounce or complaint applies to their address any more.
pub const LIFTED: &str = "Suppression Lifted";
/// The property of the [`LIFTED`] event that lists the affected channels.
pub const LIFTED_CHANNELS: &str = "channels";

/// The `source` of a one-click unsubscribe from an email client.
pub const BY_LINK: &str = "unsubscribe link";

/// The `source` of a statement that was made on the preference page.
pub const BY_PAGE: &str = "preference page";

/// The detail of the report that a message's recipient has left its topic only on that type of channel.
pub const BY_CHANNEL_CHOICE: &str = "preference page, for one type of channel";

/// The source of entries that come from an erased customer's tombstone or links.
pub const BY_ERASURE: &str = "erasure";

/// Before data format 11, the source of an opt-out that a provisional customer has got from another customer.
pub const BY_OTHER_ID: &str = "another id with this address";

/// How many recent statements per address are remembered to detect redelivery. Providers retry for hours, in which an
/// address does not get dozens of statements.
const SEEN_MAX: usize = 32;

/// An address in its canonical form, on one type of channel.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CanonicalAddress {
    /// One of [`SUPPRESSIBLE_KINDS`].
    pub kind: ChannelKind,
    /// A lower-case email address, an id in a chat, or a phone number: E.164, or only digits if its country is not
    /// known.
    pub text: String,
}

impl fmt::Debug for CanonicalAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CanonicalAddress").field(&self.kind).field(&Masked(&self.text)).finish()
    }
}

/// Where a message goes, with all the forms under which the list may know that address.
#[derive(Clone, PartialEq, Eq)]
pub struct DestinationAddress {
    /// The canonical form.
    pub address: CanonicalAddress,
    /// The address to give to the provider, if it differs from the one in the profile.
    pub corrected: Option<String>,
    /// Other digits under which a phone number may be listed: as it is stored, and as chat providers report it.
    pub other_digits: Vec<String>,
    /// For a phone number without a known country: what its national significant number may be.
    pub national_digits: Vec<String>,
}

/// Why an address is suppressed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SuppressionCause {
    /// The recipient replied STOP.
    Stop,
    /// The address does not exist.
    Bounce,
    /// The recipient reported a message as spam.
    Complaint,
    /// An operator added the entry.
    Manual,
    /// The recipient unsubscribed, or withdrew a consent. This is the only cause that a later opt-in lifts.
    Unsubscribe,
}

impl SuppressionCause {
    /// Every cause.
    pub const ALL: [Self; 5] = [Self::Stop, Self::Bounce, Self::Complaint, Self::Manual, Self::Unsubscribe];

    /// Returns the scope of an entry with this cause, if none is specified.
    pub fn default_scope(self) -> SuppressionScope {
        if self == Self::Unsubscribe { SuppressionScope::Marketing } else { SuppressionScope::Everything }
    }

    /// Returns its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Bounce => "bounce",
            Self::Complaint => "complaint",
            Self::Manual => "manual",
            Self::Unsubscribe => "unsubscribe",
        }
    }
}

/// Which messages are suppressed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SuppressionScope {
    /// All, including transactional ones.
    Everything,
    /// Marketing messages, and service messages that have a topic.
    Marketing,
    /// The messages of one topic, except transactional ones.
    Topic(TopicId),
    /// The marketing that needs consent to one purpose.
    Purpose(PurposeId),
}

impl SuppressionScope {
    /// Returns the scope of a topic, which may be [`ALL_TOPICS`].
    pub fn of_topic(topic: &TopicId) -> Self {
        if topic.as_str() == ALL_TOPICS { Self::Marketing } else { Self::Topic(topic.clone()) }
    }

    /// Returns what a consent or subscription is about.
    pub fn of_preference(preference: &Preference) -> Self {
        match preference {
            Preference::Consent(purpose, _) => Self::Purpose(purpose.clone()),
            Preference::Subscription(topic, _) => Self::of_topic(topic),
        }
    }

    /// Returns whether it includes all marketing.
    pub fn is_general(&self) -> bool {
        matches!(self, Self::Everything | Self::Marketing)
    }
}

impl fmt::Display for SuppressionScope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everything => f.write_str("everything"),
            Self::Marketing => f.write_str("marketing"),
            Self::Topic(topic) => write!(f, "topic:{topic}"),
            Self::Purpose(purpose) => write!(f, "purpose:{purpose}"),
        }
    }
}

/// A change to what is suppressed for an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuppressionStatement {
    /// The address. Its text is empty if it must not be stored, as after an erasure.
    pub address: CanonicalAddress,
    /// The change.
    pub action: SuppressionAction,
    /// When it was made; `None` means now, so that it is the newest.
    pub at: Option<Timestamp>,
    /// An id that stays the same when the statement is redelivered.
    pub id: String,
    /// Who made or reported it: a provider, a person, or a page.
    pub by: String,
    /// The provider's response, or the person's reason.
    pub detail: String,
}

/// What a statement does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SuppressionAction {
    /// Adds an entry.
    Suppress(SuppressionCause, SuppressionScope),
    /// Lifts the entries with these causes, in one scope or in all. With a scope, the first cause gets a lifted entry
    /// if it has none.
    Lift(Vec<SuppressionCause>, Option<SuppressionScope>),
    /// Adds an unsubscribe that is a customer's own.
    OptOut(SuppressionScope, OptOutAuthor),
    /// Lifts an unsubscribe of this author. Unlike a lift, it does not outdate the opt-outs of anyone else.
    TakeBack(SuppressionScope, OptOutAuthor),
    /// Replaces the first author of an active unsubscribe by the second, after a merge or an upgrade.
    Attribute(SuppressionScope, Option<OptOutAuthor>, OptOutAuthor),
    /// Adds an entry from the tombstone of an erased customer.
    Retain(SuppressionCause, SuppressionScope),
}

impl SuppressionAction {
    /// Returns whether it can deactivate an entry.
    pub fn is_lift(&self) -> bool {
        matches!(self, Self::Lift(..) | Self::TakeBack(..))
    }

    /// Returns the action for subscribing to or unsubscribing from a topic.
    pub fn from_subscription(topic: &TopicId, value: Subscription) -> Self {
        let scope = SuppressionScope::of_topic(topic);
        match value {
            Subscription::Subscribed => Self::Lift(vec![SuppressionCause::Unsubscribe], Some(scope)),
            Subscription::Unsubscribed => Self::Suppress(SuppressionCause::Unsubscribe, scope),
        }
    }

    /// Returns the action for the reply STOP, or for START if `is_stop` is false. A number that replies START exists
    /// and wants messages, so bounces and complaints are lifted too.
    pub fn from_keyword(is_stop: bool) -> Self {
        if is_stop {
            return Self::Suppress(SuppressionCause::Stop, SuppressionScope::Everything);
        }
        Self::Lift(
            vec![SuppressionCause::Stop, SuppressionCause::Bounce, SuppressionCause::Complaint],
            Some(SuppressionScope::Everything),
        )
    }
}

/// What the statements about one cause and scope amount to, with the details of the newest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuppressionEntry {
    /// Why the address is suppressed.
    pub cause: SuppressionCause,
    /// Which messages are suppressed.
    pub scope: SuppressionScope,
    /// `false` once it is lifted.
    pub is_active: bool,
    /// The time of the statement.
    pub at: Timestamp,
    /// When the entry became active, if that was before the statement.
    pub active_since: Option<Timestamp>,
    /// The customer whose own opt-out it is, unless anyone else has asked for it too. Once it is lifted, the customer
    /// who has taken it back.
    pub author: Option<OptOutAuthor>,
    /// Whether only the tombstones of erased customers have asked for it.
    pub is_retained: bool,
    /// The id of the statement.
    pub id: String,
    /// Who made or reported the statement.
    pub by: String,
    /// The provider's response, or the person's reason.
    pub detail: String,
}

/// The suppression list's data about one address, or about [one customer id](OwnStatement).
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SuppressionRecord {
    /// The readable address. The record is found by a keyed hash, so it also works without this.
    pub address: Option<CanonicalAddress>,
    /// The statements, oldest first.
    pub statements: Vec<StoredStatement>,
    /// The entries that they amount to, sorted by cause and scope.
    pub entries: Vec<SuppressionEntry>,
    /// Hashes of the most recent statements, oldest first.
    pub seen: Vec<u64>,
    /// Which entries came from imports, with one element per entry and import.
    pub imports: Vec<ImportedEntry>,
    /// A customer with this address was erased, so an import does not make a new one from it.
    pub is_erased: bool,
    /// Statements were dropped to limit its size, so an earlier opt-out may stand for later ones.
    pub is_shortened: bool,
    /// The other addresses that an erased person with this id or last address had, latest first.
    pub links: Vec<AddressLink>,
}

impl SuppressionRecord {
    /// Applies a statement at `now`. Returns whether an entry became active or was lifted.
    pub fn apply(&mut self, statement: &SuppressionStatement, now: Timestamp) -> bool {
        const UNSUBSCRIBE: &[SuppressionCause] = &[SuppressionCause::Unsubscribe];
        let (kind, causes, scope, author) = match &statement.action {
            SuppressionAction::Suppress(cause, scope) => (StatementKind::OptOut, from_ref(cause), Some(scope), None),
            SuppressionAction::Retain(cause, scope) => (StatementKind::Retained, from_ref(cause), Some(scope), None),
            SuppressionAction::OptOut(scope, author) => {
                (StatementKind::OptOut, UNSUBSCRIBE, Some(scope), Some(*author))
            }
            SuppressionAction::TakeBack(scope, author) => {
                (StatementKind::Lift, UNSUBSCRIBE, Some(scope), Some(*author))
            }
            SuppressionAction::Lift(causes, Some(scope)) => (StatementKind::Lift, &causes[..], Some(scope), None),
            SuppressionAction::Lift(causes, None) => (StatementKind::Annulment, &causes[..], None, None),
            SuppressionAction::Attribute(scope, before, author) => {
                self.attribute(scope, *before, *author);
                return false;
            }
        };
        let matches =
            |known: &&StoredStatement| causes.contains(&known.cause) && scope.is_none_or(|scope| *scope == known.scope);
        let known = self.statements.iter().filter(matches).map(|known| (known.cause, known.scope.clone()));
        let mut pairs: BTreeSet<_> = known.chain(causes.first().copied().zip(scope.cloned())).collect();
        if pairs.is_empty() || !self.remember(statement.hash(causes, scope)) {
            return false;
        }
        for imported in &mut self.imports {
            imported.is_touched |= pairs.contains(&(imported.cause, imported.scope.clone()));
        }
        let is_concealed = self.address.is_none() && !(self.entries.is_empty() && self.links.is_empty());
        if !statement.address.text.is_empty() {
            self.address = Some(statement.address.clone());
        }
        // A statement without a time must be the newest, even if the previous writer's clock was ahead.
        let newest = self.statements.iter().map(|known| known.at).fold(now, Timestamp::max);
        let at = to_millis(statement.at.map_or(newest, |at| at.min(now)));
        if !kind.is_opt_out() && statement.at.is_some() {
            // If a lift has the same time as an opt-out, the opt-out wins. Unsubscribes are excepted, because the
            // caller has already resolved their ties.
            let is_tied = |existing: &SuppressionEntry| {
                existing.is_active && existing.at == at && existing.cause != SuppressionCause::Unsubscribe
            };
            pairs.retain(|(cause, scope)| !self.entry(*cause, scope).is_some_and(is_tied));
        }
        let SuppressionStatement { id, by, detail, .. } = statement;
        let mut is_changed = false;
        for (cause, scope) in pairs {
            let [id, by, detail] = [id, by, detail].map(String::clone);
            is_changed |= self.add(StoredStatement { at, delay: 0, kind, cause, scope, author, id, by, detail });
        }
        // After an erasure, only a new opt-out makes the address readable again, so that exports include it. A late
        // bounce does not.
        if is_concealed && !(is_changed && kind.is_opt_out() && causes != [SuppressionCause::Bounce]) {
            self.conceal();
        }
        is_changed
    }

    /// Joins another copy of the record. Copies give the same entries in any order.
    pub fn merge(&mut self, other: Self) {
        self.merge_imports(&other);
        self.is_erased |= other.is_erased;
        self.is_shortened |= other.is_shortened;
        self.address = self.address.take().max(other.address);
        for hash in other.seen {
            self.remember(hash);
        }
        self.link(other.links);
        self.extend(other.statements);
    }

    /// Removes everything readable that could identify the recipient. The entries still apply.
    pub fn conceal(&mut self) {
        self.address = None;
        for statement in &mut self.statements {
            statement.id.clear();
            statement.detail.clear();
        }
        self.derive_entries();
    }

    /// Returns the entry for a cause and scope.
    pub fn entry(&self, cause: SuppressionCause, scope: &SuppressionScope) -> Option<&SuppressionEntry> {
        self.entries.iter().find(|entry| entry.cause == cause && entry.scope == *scope)
    }

    /// Returns the active unsubscribe from exactly this topic, which may be [one on a type of
    /// channel](crate::taxonomy::Taxonomy::topic_on).
    pub fn unsubscribed_from(&self, topic: TopicId) -> Option<&SuppressionEntry> {
        self.entry(SuppressionCause::Unsubscribe, &SuppressionScope::Topic(topic)).filter(|entry| entry.is_active)
    }

    /// Returns the record as it was at an instant, because later statements may be those of another person. Corrections
    /// of earlier statements still apply.
    #[must_use]
    pub fn as_of(mut self, instant: Timestamp) -> Self {
        let may_lack_statements = self.is_shortened && self.statements.iter().any(|known| known.at > instant);
        self.retain(|known| known.at <= instant || known.kind == StatementKind::Annulment);
        // A dropped opt-out may have been newer than any opt-in before the instant.
        for entry in self.entries.iter_mut().filter(|entry| may_lack_statements && entry.is_active) {
            entry.active_since.get_or_insert(entry.at);
            entry.at = instant;
        }
        self
    }

    /// Notes the hash of a statement, and returns whether it is new.
    fn remember(&mut self, hash: u64) -> bool {
        let is_new = !self.seen.contains(&hash);
        self.seen.extend(is_new.then_some(hash));
        self.seen.drain(..self.seen.len().saturating_sub(SEEN_MAX));
        is_new
    }
}

impl SuppressionStatement {
    /// Identifies a redelivery. It includes the time, because the id of an imported row is often just the contact's id.
    fn hash(&self, causes: &[SuppressionCause], scope: Option<&SuppressionScope>) -> u64 {
        let time = self.at.map_or_default(Timestamp::as_millisecond);
        let is_active = !self.action.is_lift();
        let causes: Vec<&str> = causes.iter().map(|cause| cause.name()).collect();
        let scope = scope.map_or_default(SuppressionScope::to_string);
        xxh3_64(format!("{}\0{time}\0{is_active}\0{}\0{scope}", self.id, causes.join(",")).as_bytes())
    }
}

#[cfg(test)]
mod tests;
