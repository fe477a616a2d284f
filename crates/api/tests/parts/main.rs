//! Tests of the crate's logic that needs no node. As unit tests, they would compile all of its services again.

#![expect(clippy::unwrap_used, reason = "a panic fails the test")]

mod click_bursts;
mod event_warnings;
mod lookup_batches;
mod message_content;
mod message_cursor;
mod message_pages;
mod scan_cursor;
mod source_activity;
mod source_status;
