//! The phases of a customer's decision.
//!
//! Due timers fire first. Each input then makes a *pass* through segments, live enrolments (exits, then waits),
//! entries, and *rounds* that alternate between running steps and checking their messages. A segment change or an
//! emitted event causes another pass. Finally, `finish` applies retention and arms the timers.

pub(crate) mod arm_timers;
pub(crate) mod conversions;
pub(crate) mod digest_items;
pub(crate) mod enrolments;
pub(crate) mod entries;
pub(crate) mod event_order;
pub(crate) mod exits;
pub(crate) mod experiments;
pub(crate) mod finish;
pub(crate) mod fire_timers;
pub(crate) mod goals;
pub(crate) mod measures;
pub(crate) mod migration;
pub(crate) mod missed_events;
pub(crate) mod participants;
pub(crate) mod pass;
pub(crate) mod patterns;
pub(crate) mod places;
pub(crate) mod retention;
mod revenue;
pub(crate) mod rounds;
pub(crate) mod scheduled_entries;
pub(crate) mod segments;
pub(crate) mod transitions;
mod upcoming;
pub(crate) mod waits;
pub(crate) mod wake_sources;
pub(crate) mod withdrawal;
