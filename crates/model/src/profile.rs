//! A customer's profile: traits, devices, consents, subscriptions and support tickets.
//!
//! Missing data has a meaning: without a consent the purpose is *denied*, without a subscription the topic's default
//! applies, and without an address the customer is *unreachable*.
//!
//! The newest update wins. Each fact keeps the time at which it was *stated* (set), so an older update that arrives
//! late fills gaps but overwrites nothing.

mod former_address;
mod times;
mod unsigned;

use std::fmt;

use jiff::Timestamp;
use smol_str::SmolStr;

use crate::address::AddressHash;
use crate::identity::IdentityStatus;
use crate::permission::StatementBasis;
use crate::redaction::Masked;
use crate::small_map::SmallMap;
use crate::taxonomy::ChannelKind;
use crate::text_id::{ChannelId, CustomerId, Owner, PurposeId, TicketId, TopicId};
use crate::value::{Fields, Value, weight};

pub use former_address::FormerAddress;
pub use times::{TimestampMap, TraitTimes};
pub use unsigned::UnsignedValues;

/// The topic of a subscription statement that is about all topics, including those that are published later.
pub const ALL_TOPICS: &str = "*";

/// The current facts about a customer.
#[derive(Clone, PartialEq, Default)]
pub struct Profile {
    /// The named values that `identify` events and `update_profile` steps set.
    pub traits: Fields,
    /// When each trait was last set or removed.
    pub trait_times: TraitTimes,
    /// [Since when the customer has had an address](Self::address_since), by trait name. Only for addresses that were
    /// set again, unchanged, after a subscription.
    pub restated_addresses: SmallMap<String, Timestamp>,
    /// The addresses that the customer has given up, oldest first.
    pub former_addresses: Vec<FormerAddress>,
    /// Whether the customer is provisional, or has claimed their email address.
    pub identity: IdentityStatus,
    /// The last other person who used one of the customer's browsers.
    pub guest: Option<Box<Guest>>,
    /// Which values come from unsigned, and so untrusted, browser events.
    pub unsigned: UnsignedValues,
    /// Push devices by token.
    pub devices: SmallMap<String, Device>,
    /// `context.timezone`, `context.locale` of the last event that had them.
    pub last_seen: LastSeen,
    /// The consent to each purpose for which one was recorded.
    pub consents: SmallMap<PurposeId, StatedFact<Consent>>,
    /// The subscription to each topic for which one was recorded.
    pub subscriptions: SmallMap<TopicId, StatedFact<Subscription>>,
    /// Open tickets.
    pub tickets: SmallMap<TicketId, SupportTicket>,
    /// When each closed ticket was closed.
    pub closed_tickets: TimestampMap,
    /// The channels on which the customer's current address is blocked, with the reason: a hard bounce or a complaint.
    pub suppressed: SmallMap<ChannelId, StatedFact<String>>,
    /// Blocked former addresses, kept in case the customer returns to one.
    pub barred: Vec<BlockedAddress>,
    /// Set if an operator has paused the customer's messages.
    pub pause: Option<SendingPause>,
    /// When the time zone last changed. For frequency caps, a message from the 24 hours before also counts towards the
    /// new local day.
    pub zone_changed_at: Option<Timestamp>,
}

impl fmt::Debug for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let devices: Vec<_> = self.devices.iter().map(|(token, device)| (Masked(token), device)).collect();
        f.debug_struct("Profile")
            .field("traits", &self.traits)
            .field("trait_times", &self.trait_times)
            .field("restated_addresses", &self.restated_addresses)
            .field("former_addresses", &self.former_addresses)
            .field("identity", &self.identity)
            .field("guest", &self.guest)
            .field("unsigned", &self.unsigned)
            .field("devices", &devices)
            .field("last_seen", &self.last_seen)
            .field("consents", &self.consents)
            .field("subscriptions", &self.subscriptions)
            .field("tickets", &self.tickets)
            .field("closed_tickets", &self.closed_tickets)
            .field("suppressed", &self.suppressed)
            .field("barred", &self.barred)
            .field("pause", &self.pause)
            .field("zone_changed_at", &self.zone_changed_at)
            .finish()
    }
}

/// A value with the time and the source of the update that set it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatedFact<T> {
    /// The value.
    pub value: T,
    /// When the value was set.
    pub at: Timestamp,
    /// The source, as given by the event or journey step.
    pub source: String,
    /// How the value was obtained, which determines whether an opt-in can reverse an opt-out.
    pub authority: StatementBasis,
    /// The type of channel on which the recipient has confirmed it, if it is a double opt-in.
    pub confirmed_on: Option<ChannelKind>,
}

impl<T> StatedFact<T> {
    /// Creates a fact with the basis [`StatementBasis::Live`].
    pub fn new(value: T, at: Timestamp, source: impl Into<String>) -> Self {
        Self { value, at, source: source.into(), authority: StatementBasis::Live, confirmed_on: None }
    }
}

/// An address at which the customer must not be reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedAddress {
    /// The channel on which the address is blocked.
    pub channel: ChannelId,
    /// The address.
    pub address: AddressHash,
    /// The reason, with its time and source.
    pub stated: StatedFact<String>,
}

/// Whether a purpose is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consent {
    /// The customer has consented.
    Granted,
    /// The customer has refused or withdrawn consent.
    Denied,
}

/// Whether a topic is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Subscription {
    /// The customer wants it.
    Subscribed,
    /// The customer does not want it.
    Unsubscribed,
}

/// Another person who has given their own address under one of the customer's anonymous ids, as on a shared computer.
#[derive(Debug, Clone, PartialEq)]
pub struct Guest {
    /// The anonymous id that the guest used.
    pub visitor: CustomerId,
    /// Their traits.
    pub traits: Fields,
    /// Until when events under that id are taken to be theirs.
    pub until: Timestamp,
}

/// A push device.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Device {
    /// `context.device.type`, such as `ios`.
    pub kind: String,
    /// When it was last seen.
    pub seen_at: Timestamp,
}

/// The latest values from the contexts of the customer's events.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LastSeen {
    /// IANA zone name.
    pub timezone: Option<SmolStr>,
    /// BCP 47 locale.
    pub locale: Option<SmolStr>,
}

/// An open support ticket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SupportTicket {
    /// The severity from the ticket system; empty if it gave none.
    pub severity: String,
    /// When it was opened, or opened again.
    pub opened_at: Timestamp,
}

/// A pause of outgoing messages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SendingPause {
    /// Who requested the pause.
    pub by: Owner,
    /// The reason that they gave.
    pub reason: String,
    /// When the pause began.
    pub since: Timestamp,
    /// When the pause ends; `None` if it lasts until it is resumed explicitly.
    pub until: Option<Timestamp>,
}

impl Profile {
    /// Returns the customer's display name, or an empty string. It also reads the camel-case traits of Segment's
    /// specification.
    pub fn name(&self) -> String {
        let part = |names: &[&str]| {
            names.iter().filter_map(|name| self.text_trait(name)).map(str::trim).find(|it| !it.is_empty())
        };
        let parts = [part(&["first_name", "firstName"]), part(&["last_name", "lastName"])];
        part(&["name"]).map_or_else(|| parts.into_iter().flatten().collect::<Vec<_>>().join(" "), str::to_owned)
    }

    /// The most bytes ([`Profile::weight`]) of a profile; an event that would exceed it is rejected:
    /// `customer_too_large`.
    pub const WEIGHT_MAX: usize = 64 * 1024;

    /// Returns a trait if it is a string.
    pub fn text_trait(&self, name: &str) -> Option<&str> {
        self.traits.get(name).and_then(Value::as_str)
    }

    /// Returns the push token and the details of the most recently seen device.
    pub fn newest_device(&self) -> Option<(&str, &Device)> {
        self.devices.iter().max_by_key(|(_, device)| device.seen_at).map(|(token, device)| (token.as_str(), device))
    }

    /// Returns the customer's time zone: the trait `timezone`, or else the last `context.timezone`.
    pub fn zone_name(&self) -> Option<&str> {
        self.text_trait("timezone").or(self.last_seen.timezone.as_deref())
    }

    /// Returns the approximate size in bytes.
    pub fn weight(&self) -> usize {
        let facts = self.consents.len() + self.subscriptions.len() + self.suppressed.len();
        let devices: usize = self.devices.keys().map(|token| token.len() + 24).sum();
        let tickets: usize =
            self.tickets.iter().map(|(id, ticket)| id.as_str().len() + ticket.severity.len() + 12).sum();
        weight(&self.traits) + facts * 64 + devices + tickets
    }
}
