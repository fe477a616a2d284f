//! One real node, the `baton` binary as a child process, asked only through its public API and its command line.
//!
//! A failing test keeps the folder of its node (configuration, data, log, what the sink received) and prints its path.

#![expect(clippy::unwrap_used, reason = "a test that cannot go on fails")]

mod any_node;
mod approval;
mod attempts;
mod backup;
mod bad_input;
mod by_hand;
mod configuration;
mod console;
mod crash;
mod delivery;
mod demo;
mod endings;
mod erasure;
mod expensive_rules;
mod experiments;
mod explain;
mod failed_disk;
mod fast_clock;
mod figures;
mod first_start;
mod harness;
mod health_wait;
mod hints;
mod import;
mod insights;
mod json_api;
mod keys;
mod kill_switch;
mod learning;
mod limits;
mod measures;
mod merge;
mod message_text;
mod odd_events;
mod outcomes;
mod overload;
mod pages;
mod personal_data;
mod proposals;
mod provider_health;
mod providers;
mod publishing;
mod released;
mod rendering;
mod requests;
mod retention;
mod review;
mod roles;
mod schema;
mod segment_api;
mod short_answers;
mod sources;
mod spine;
mod support_acts;
mod support_request;
mod template_preview;
mod test_clock;
mod tested_journeys;
mod unsubscribe;
mod versions;
mod wake_sources;
