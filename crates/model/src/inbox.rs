//! The messages in a customer's in-app inbox.

use std::fmt;

use jiff::Timestamp;

use crate::redaction::Masked;
use crate::value::EncodedFields;

/// The event that takes a message out of the inbox.
pub const DISMISSED: &str = "Message Dismissed";

/// The property of that event which names the message.
pub const DISMISSED_ID: &str = "message_id";

/// A message's sort position and expiry in the inbox. Both are fixed when the message is released for delivery, because
/// attempts can finish out of order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct InboxPosition {
    /// When the message was released.
    pub released_at: Timestamp,
    /// Orders messages with the same `released_at`.
    pub number: u32,
    /// When it leaves the inbox.
    pub expires_at: Option<Timestamp>,
}

impl InboxPosition {
    /// Returns whether the message has not expired at `at`.
    pub fn is_shown(&self, at: Timestamp) -> bool {
        self.expires_at.is_none_or(|end| at < end)
    }
}

/// The rendered content of an inbox message. Whether it was seen is tracked in its `OutboundMessage`.
#[derive(Clone, PartialEq, Eq)]
pub struct InboxMessage {
    /// One line; may be empty.
    pub title: String,
    /// The text.
    pub text: String,
    /// Fields for the app, such as a deep link.
    pub data: EncodedFields,
}

impl InboxMessage {
    /// The maximum size in bytes. A larger message ends as a `render_error`.
    pub const WEIGHT_MAX: usize = 16 * 1024;

    /// Returns the approximate size in bytes.
    pub fn weight(&self) -> usize {
        self.title.len() + self.text.len() + self.data.weight()
    }
}

impl fmt::Debug for InboxMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("InboxMessage").field("text", &Masked(&self.text)).finish_non_exhaustive()
    }
}
