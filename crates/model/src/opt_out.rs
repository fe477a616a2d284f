//! What holds for a phone number, whoever has it: it said stop, or start.

use jiff::Timestamp;

use crate::address::{Address, AddressKind};
use crate::taxonomy::ChannelKind;

/// A phone number on one type of channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Number {
    kind: ChannelKind,
    address: Address,
}

impl Number {
    /// `None` if such channels do not reach numbers, or this is none.
    pub fn new(kind: ChannelKind, written: &str) -> Option<Self> {
        let has_numbers = matches!(kind, ChannelKind::Sms | ChannelKind::Whatsapp);
        has_numbers.then(|| Address::new(AddressKind::Phone, written))?.map(|address| Self { kind, address })
    }

    /// `sms` or `whatsapp`.
    pub fn kind(&self) -> ChannelKind {
        self.kind
    }

    /// Its one spelling.
    pub fn digits(&self) -> &str {
        self.address.as_str()
    }
}

/// The newest that was said for a number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptOut {
    /// Nothing goes to it. Else it has started again.
    pub is_stopped: bool,
    /// When it was said.
    pub at: Timestamp,
    /// Who told: a provider, or a person.
    pub by: String,
}
