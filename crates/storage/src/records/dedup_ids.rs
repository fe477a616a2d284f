//! The message ids of removed events, which are kept to recognise duplicates.
//!
//! Key: kind 0x10, the customer, 0x00, 0x81 and the event's number in the history, big endian. Value: layout version 1.
//! Only customers who exceed the history limit have such rows, up to 40,000.

use baton_customer::DedupEntry;

use super::layout::layout_struct;

/// The layout version that this release writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(DedupEntry { number, message_id, received_at });
