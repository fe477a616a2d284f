//! Message ids that outlive their events.
//!
//! Key: customer rows, 0x81 and the number that the event had among the inputs, big endian. Only customers with more events
//! than are kept have any, up to 40,000. Layout version 1.

use baton_customer::DedupEntry;

use super::layout::layout_struct;

/// The layout this version writes.
pub(crate) const VERSION: u8 = 1;

layout_struct!(DedupEntry { number, message_id, received_at });
