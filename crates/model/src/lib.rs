//! The words of Baton as types: identifiers, values, events, spans of time, what is known of a customer, and the records
//! of what was decided.
//!
//! Everything here is plain data. The crate knows nothing of rules, storage, networks or clocks; text from outside
//! becomes one of these types at the edge and is valid from then on. Instants are [`jiff::Timestamp`]s cut to whole
//! milliseconds ([`time::to_millis`]), the resolution of timers and rows.

pub mod access;
pub mod address;
pub mod attempted;
pub mod audit;
pub mod bucket;
pub mod cap_use;
pub mod catch_up;
pub mod clock_time;
pub mod decision;
pub mod encoding;
pub mod event;
pub mod explain;
pub mod format;
pub mod history;
pub mod ids;
pub mod inbox;
pub mod kill_switch;
pub mod language;
pub mod opt_out;
pub mod plural;
pub mod printable;
pub mod profile;
pub mod queue;
pub mod reason;
pub mod redaction;
pub mod selection;
pub mod send;
pub mod sends;
pub mod small_map;
pub mod source;
pub mod span;
pub mod suppression;
pub mod taxonomy;
pub mod text_id;
pub mod time;
pub mod tracking;
pub mod value;
pub mod weekdays;
