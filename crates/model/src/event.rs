//! An event: something that happened to a customer, in the shape of the Segment specification.

mod origin;

use std::borrow::Cow;

use jiff::Timestamp;

use crate::text_id::{EventName, MessageId};
use crate::value::{EncodedFields, Fields, weight};

pub use self::origin::{EventOrigin, UNSIGNED_ID_PREFIX, confirmed_on};

/// The event that Baton adds when a provider reports a customer's reply.
pub const MESSAGE_RECEIVED: &str = "Message Received";

/// The name of the event for an email that answers a customer's message from an address that is not theirs. It has its
/// own name, so that no rule takes it for the customer's own words.
pub const UNVERIFIED_MESSAGE_RECEIVED: &str = "Unverified Message Received";

/// The context field that marks an event as imported. If such an event has no timestamp, neither it nor the journeys
/// that it starts can reverse an opt-out.
pub const IMPORTED: &str = "imported";

/// The field of the context that marks an event which was sent to a list or a group, and not to the customer's id.
pub const FAN_OUT: &str = "fan_out";

/// The field of the context that marks a change by a support agent.
pub const SUPPORT: &str = "support";

/// The field of an event's context that has, for each classifier, its `labels` and why it gave them.
pub const CLASSIFIERS: &str = "classifiers";

/// The type of call in the Segment specification.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EventKind {
    /// Something the customer did.
    Track,
    /// Facts about the customer; `traits` update the profile.
    Identify,
    /// A page was seen.
    Page,
    /// A screen of an app was seen.
    Screen,
    /// The customer belongs to a group; its `traits` describe the group.
    Group,
    /// Two ids are one person.
    Alias,
}

impl EventKind {
    /// Every kind, in the order of the specification.
    pub const ALL: [Self; 6] = [Self::Track, Self::Identify, Self::Page, Self::Screen, Self::Group, Self::Alias];

    /// Returns the lower-case name that the specification uses.
    pub fn name(self) -> &'static str {
        match self {
            Self::Track => "track",
            Self::Identify => "identify",
            Self::Page => "page",
            Self::Screen => "screen",
            Self::Group => "group",
            Self::Alias => "alias",
        }
    }
}

/// A validated incoming event. Its effective time is determined later, when it is applied to the customer.
#[derive(Debug, Clone, PartialEq)]
pub struct Event {
    /// The client's id for the event, by which duplicates are recognised.
    pub message_id: MessageId,
    /// Another id under which the same event may have been sent before.
    pub former_message_id: Option<MessageId>,
    /// Where it comes from. Read it with [`Self::origin()`], because it is `None` below data format 11.
    pub origin: Option<EventOrigin>,
    /// The type of call.
    pub kind: EventKind,
    /// The name that rules and journeys match: that of a track, page or screen call, or else the name of the kind.
    pub name: EventName,
    /// `timestamp` exactly as the client wrote it. It helps to recognise duplicates.
    pub client_timestamp: Option<String>,
    /// The parsed `timestamp`.
    pub timestamp: Option<Timestamp>,
    /// The client's clock when it sent the event. Its difference from the time of receipt corrects `timestamp` for
    /// clock skew.
    pub sent_at: Option<Timestamp>,
    /// Whether the event only updates the customer's data, without triggering anything.
    pub historical: bool,
    /// The details of the event, such as an order's total.
    pub properties: EncodedFields,
    /// The circumstances, such as device, locale, time zone and campaign.
    pub context: EncodedFields,
    /// The traits to set, such as `email`.
    pub traits: Fields,
}

/// A problem with an event that was nevertheless accepted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EventWarning {
    /// A stable code, such as `not_published`.
    pub reason: Cow<'static, str>,
    /// The field that it is about, such as `properties.purpose`.
    pub field: String,
    /// Describes the problem and how to fix it.
    pub message: String,
}

impl EventWarning {
    /// The reason of [`Self::opt_out_kept`].
    pub const OPT_OUT_KEPT: &str = "opt_out_kept";

    /// The reason for a duplicate whose name or properties differ from those of the original.
    pub const ID_REUSED: &str = "id_reused";

    /// Returns the warning about an opt-in that did not reverse an opt-out.
    pub fn opt_out_kept() -> Self {
        let message =
            "the recipient has opted out, and this opt-in is not known to be a newer act of theirs: the opt-out stays";
        Self::new(Self::OPT_OUT_KEPT, "properties.status", message.to_owned())
    }

    /// Returns a warning about a field.
    pub fn new(reason: &'static str, field: &str, message: String) -> Self {
        Self { reason: Cow::Borrowed(reason), field: field.to_owned(), message }
    }
}

impl Event {
    /// The maximum size ([`Event::weight`]) of an event, chosen so that a batch of events fits in one Raft proposal.
    pub const WEIGHT_MAX: usize = 32 * 1024;

    /// The maximum nesting of objects and lists in an event. It bounds the stack use of recursive traversals. No event
    /// in the Segment specification is deeper than 5.
    pub const NESTING_MAX: usize = 32;

    /// Sets `timestamp` to `received_at` and clears `sent_at`, unless the event has its own timestamp.
    #[must_use]
    pub fn stamped(self, received_at: Timestamp) -> Self {
        let sent_at = self.timestamp.and(self.sent_at);
        Self { timestamp: self.timestamp.or(Some(received_at)), sent_at, ..self }
    }

    /// Returns the approximate size in bytes.
    pub fn weight(&self) -> usize {
        let fields = self.properties.weight() + self.context.weight() + weight(&self.traits);
        fields + self.message_id.as_str().len() + self.name.as_str().len()
    }
}
