//! Where an event comes from. The edge that creates an event sets its origin, which then travels and is stored with it.
//! A sender cannot choose an origin that Baton trusts more than the sender.

mod markers;

use super::{Event, IMPORTED};
use crate::history::StoredEvent;
use crate::identity::BROWSER_KEY;
use crate::taxonomy::ChannelKind;
use crate::text_id::CustomerId;

pub use self::markers::confirmed_on;

/// Begins the `message_id` of an unsigned event, so that a stranger cannot make a service's event a duplicate by using
/// its id first.
pub const UNSIGNED_ID_PREFIX: &str = "unsigned:";

/// Who or what has created an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventOrigin {
    /// A service, through the API or a source.
    Service,
    /// An import of events, or a row of contacts that does not state an email address together with an id.
    Import,
    /// A browser whose customer id the site has signed.
    SignedBrowser,
    /// A browser without that signature, so anyone may have sent it.
    UnsignedBrowser,
    /// A call of `MessageService/Send`.
    Send,
    /// A row of contacts that has both an id and an email address.
    ContactById,
    /// A row of contacts whose customer was found by the address.
    ContactByAddress,
    /// The address and name that a confirmed subscriber has entered in the sign-up form.
    SignUpForm,
    /// A confirmation link that the sign-up form has sent. Its recipient does not know which customer it subscribes.
    SignUpConfirmation,
    /// A confirmation link that a journey has sent to the customer on this type of channel.
    Confirmation(ChannelKind),
    /// The first message from an address that no customer had.
    FirstMessage,
    /// A reply, or a choice on the preference page or in the inbox.
    Recipient,
    /// The answer to a survey.
    SurveyAnswer,
    /// A support agent.
    Support,
    /// A fan-out to a list or a group.
    FanOut,
    /// A journey, or Baton's own work.
    Baton,
}

impl EventOrigin {
    /// Every origin. Its position, counted from 1, is stored and is sent to other nodes, so add new ones at the end.
    pub const ALL: [Self; 18] = [
        Self::Service,
        Self::Import,
        Self::SignedBrowser,
        Self::UnsignedBrowser,
        Self::Send,
        Self::ContactById,
        Self::ContactByAddress,
        Self::SignUpForm,
        Self::SignUpConfirmation,
        Self::Confirmation(ChannelKind::Email),
        Self::Confirmation(ChannelKind::Sms),
        Self::Confirmation(ChannelKind::Whatsapp),
        Self::FirstMessage,
        Self::Recipient,
        Self::SurveyAnswer,
        Self::Support,
        Self::FanOut,
        Self::Baton,
    ];

    /// Returns the origin of an event that a service has sent. Exported events keep theirs when they are imported.
    pub fn from_service(event: &Event) -> Self {
        if event.historical || event.context.contains(IMPORTED) {
            markers::of_event(event)
        } else if event.context.contains(BROWSER_KEY) {
            Self::SignedBrowser
        } else {
            Self::Service
        }
    }

    /// Returns the number that stands for an origin, which is 0 for none.
    pub fn to_number(origin: Option<Self>) -> u8 {
        (1..).zip(Self::ALL).find(|(_, known)| Some(*known) == origin).map_or(0, |(number, _)| number)
    }

    /// The inverse of [`Self::to_number`].
    pub fn from_number(number: u8) -> Option<Self> {
        Self::ALL.get(usize::from(number).checked_sub(1)?).copied()
    }

    /// Returns the type of channel on which the recipient has confirmed the event, if it is a double opt-in.
    pub fn confirmed_on(self) -> Option<ChannelKind> {
        match self {
            Self::SignUpConfirmation => Some(ChannelKind::Email),
            Self::Confirmation(kind) => Some(kind),
            _ => None,
        }
    }

    /// Whether Baton derives the event's id from a message, so that only the first such event counts, however late
    /// another arrives.
    pub fn counts_once(self) -> bool {
        self == Self::SurveyAnswer || self.confirmed_on().is_some()
    }
}

impl Event {
    /// Returns where the event comes from.
    pub fn origin(&self) -> EventOrigin {
        self.origin.unwrap_or_else(|| markers::of_event(self))
    }
}

impl StoredEvent {
    /// Returns where the event came from.
    pub fn origin(&self) -> EventOrigin {
        self.origin.unwrap_or_else(|| markers::of_stored_event(self))
    }

    /// Returns whether it came with a browser key and without the site's signature, so that anyone may have sent it.
    pub fn is_unsigned(&self) -> bool {
        self.historical && self.origin() == EventOrigin::UnsignedBrowser
    }

    /// Returns whether rules and measures count it for this customer without being asked to. An unsigned event speaks
    /// only for its visitor.
    pub fn counts_for(&self, customer: &CustomerId) -> bool {
        !self.is_unsigned() || customer.is_visitor()
    }
}
