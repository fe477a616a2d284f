//! Helpers shared by the black-box tests: the input that they send, and checks of the results.
//!
//! The tests are grouped into binaries by cost:
//!
//! * `journeys` runs scenario files against the pure core.
//! * `api` tests one real node through its public API, and kills it at random moments.
//! * `model` compares one real node with a model of the manual, for generated histories.
//! * `cluster` injects process and network faults into a three-node cluster.
//! * `company` uses every feature on one cluster for a simulated quarter.
//! * `compatibility` reads the stored bytes of every released data format.
//! * `limits` checks that memory and work stay bounded for generated input.
//! * `external` needs additional software on the machine, and reports the tests that it skipped.

pub mod ad_platform;
pub mod binary;
pub mod broker;
pub mod caller;
pub mod console_fixture;
pub mod curl;
pub mod duckdb;
pub mod enrolments;
pub mod events;
pub mod fake_http;
pub mod faulty_disks;
pub mod footer;
pub mod forensics;
pub mod logs;
pub mod page;
pub mod raw;
pub mod securing;
pub mod timeline;
pub mod waiting;

/// The Rust program in the guide to sending events compiles.
#[cfg(doctest)]
#[doc = include_str!("../../docs/guides/send-events.md")]
pub struct EventsPage;

/// The same program as it was released compiles unchanged.
#[cfg(doctest)]
#[doc = include_str!("../compatibility/client-0.4.0.md")]
pub struct ReleasedClient;
