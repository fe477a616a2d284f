//! The Rust types generated from `proto/`, and the conversions between them and the types of `baton-model`.
//!
//! Incoming data is validated once, here. A message becomes either a valid model type, such as
//! [`event::CustomerEvent`], or an error that names the field and the expected value. Outgoing messages are pure
//! functions of model types. Each kind of message has its own module.
//!
//! * [`pb`] contains the generated messages, clients and servers.
//! * [`methods`] lists the role that each method requires.
//! * [`json`] maps the API to JSON, and [`segment`] parses the payloads of Segment-compatible libraries.
//! * [`summary`], [`explain`] and [`health`] produce the sentences that both the CLI and the console show.
//!
//! The crate has no state, and must not depend on any Baton crate except `baton-model`.
//!
//! # Compatibility
//!
//! Any release may add fields to the generated messages, and variants to their enums and `oneof`s. To keep your program
//! compiling, end struct literals with `..Default::default()`, struct patterns with `..`, and matches with a wildcard
//! arm. Programs that are already built keep working either way.
//!
//! ```
//! use baton_wire::pb::v1::ApplyRequest;
//!
//! let request = ApplyRequest { dry_run: true, ..Default::default() };
//! let ApplyRequest { dry_run, prune, .. } = request;
//! assert!(dry_run && !prune);
//! ```

pub mod catch_up;
pub mod cause;
pub mod comparable;
pub mod conversation;
pub mod credential;
pub mod decision;
pub mod document_faults;
pub mod event;
pub mod explain;
pub mod export;
pub mod fields;
pub mod health;
pub mod hidden_links;
pub mod instant;
pub mod json;
pub mod kill_switch;
pub mod limits;
pub mod message;
pub mod methods;
pub mod pb;
pub mod plan;
pub mod profile;
pub mod proposal;
mod protobuf;
pub mod rates;
pub mod request;
pub mod segment;
pub mod slots;
pub mod spreadsheet;
pub mod stored_event;
pub mod summary;
pub mod suppression;
pub mod unary;
pub mod warning;
