//! Opt-outs by the replies STOP and START. They belong to a phone number, whichever customer has it.

use jiff::Timestamp;

use crate::address::{AddressKind, LookupAddress};
use crate::taxonomy::ChannelKind;

/// A phone number on one type of channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OptOutNumber {
    kind: ChannelKind,
    address: LookupAddress,
}

impl OptOutNumber {
    /// Returns `None` unless the channel type is `sms` or `whatsapp` and `raw` contains a phone number.
    pub fn new(kind: ChannelKind, raw: &str) -> Option<Self> {
        let has_numbers = matches!(kind, ChannelKind::Sms | ChannelKind::Whatsapp);
        has_numbers.then(|| LookupAddress::new(AddressKind::Phone, raw))?.map(|address| Self { kind, address })
    }

    /// Returns the channel type, `sms` or `whatsapp`.
    pub fn kind(&self) -> ChannelKind {
        self.kind
    }

    /// Returns the normalised digits.
    pub fn digits(&self) -> &str {
        self.address.as_str()
    }
}

/// The latest STOP or START of a phone number.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NumberOptOut {
    /// `true` after STOP, which blocks all messages; `false` after START.
    pub is_stopped: bool,
    /// The time of the STOP or START.
    pub at: Timestamp,
    /// The provider or person who reported it.
    pub by: String,
}
