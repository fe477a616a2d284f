//! Event sources: maps webhook requests and Kafka or NATS records from other systems to Baton events.
//!
//! ```text
//! SourceDocument ──compile──▶ Source
//!
//! Payload ──Scheme::verify──▶ ──Source::map──▶ drafts ──Customers::whose──▶ events
//!                                          └─▶ items that produce no event, with reasons
//! ```
//!
//! A [`SourceDocument`] compiles to a [`Source`], and a [`Scheme`] verifies the signature of a webhook request.
//! [`Source::map`] turns a payload into [`Draft`] events, and [`Customers`] finds the customer of each draft.
//!
//! Mapping is deterministic: the same payload and source always produce the same events with the same message ids, so
//! a payload that is delivered again is recognised as a duplicate. The crate is pure, and must not depend on an async
//! runtime, a clock, randomness or I/O.

mod body;
mod cloud_event;
mod compile;
mod customers;
mod document;
mod line;
mod mapping;
mod numbering;
mod opt_outs;
mod shape;
mod signature;
mod source;

pub use body::{media_type, read as read_body};
pub use customers::{CustomerLookup, Customers};
pub use document::{SchemeDocument, SourceDocument};
pub use line::{Draft, Gap, instant};
pub use mapping::{ItemPlace, Left, Mapped, Unreadable};
pub use opt_outs::renew_opt_outs;
pub use signature::{Ed25519Document, Scheme, SignatureError, Signed, header_name};
pub use source::{BrokerKind, Origin, Signature, Source, Start, Topic};

#[cfg(test)]
mod tests;
