//! The domain types that Baton's crates share: identifiers, values, events, durations, customer profiles and decision
//! records.
//!
//! Everything here is plain data. External input is parsed into these types at the boundary, and is known to be valid
//! from then on. Instants are [`jiff::Timestamp`]s truncated to whole milliseconds ([`time::to_millis`]), which is the
//! resolution of timers and stored rows.
//!
//! The crate must not depend on any other Baton crate, perform I/O or read a clock.

pub mod access;
pub mod address;
pub mod aliases;
pub mod attempt_summary;
pub mod audit;
pub mod authorship;
pub mod brand;
pub mod bucket;
pub mod budget;
pub mod byte_order_mark;
pub mod cap_usage;
pub mod capabilities;
pub mod catch_up;
pub mod clock_time;
pub mod codes;
pub mod confirmation;
pub mod conversation;
pub mod customer_set;
pub mod decision;
pub mod diagnostic;
pub mod document_kind;
pub mod email_reply;
pub mod encoding;
pub mod erasure;
pub mod event;
pub mod event_names;
pub mod explain;
pub mod feed;
pub mod form_link;
pub mod format;
pub mod history;
pub mod identity;
pub mod ids;
pub mod inbox;
pub mod json_line;
pub mod kill_switch;
pub mod language;
pub mod money;
pub mod number;
pub mod opt_out;
pub mod permission;
pub mod plural;
pub mod printable;
pub mod profile;
pub mod queue;
pub mod reason;
pub mod redaction;
pub mod selection;
pub mod send;
pub mod sends;
pub mod sensitive;
pub mod slots;
pub mod small_map;
pub mod sms;
pub mod source;
pub mod span;
pub mod suppression;
pub mod survey;
pub mod sync;
pub mod tags;
pub mod taxonomy;
pub mod text_id;
pub mod time;
pub mod tracking;
pub mod value;
pub mod weekdays;
