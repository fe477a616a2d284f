//! Event sources: maps webhook requests and Kafka or NATS records from other systems to Baton events.
//!
//! ```text
//! SourceDocument ──compile──▶ Source
//!
//! payload ──verify──▶ ──Source::map──▶ drafts ──CustomerResolver::resolve──▶ events
//!                                  └─▶ items that produce no event, with reasons
//! ```
//!
//! A [`SourceDocument`] compiles to a [`Source`], and a [`SignatureScheme`] verifies the signature of a webhook
//! request. [`Source::map`] turns a payload into [`DraftEvent`]s, and [`CustomerResolver`] finds the customer of each
//! draft.
//!
//! Mapping is deterministic: the same payload and source always produce the same events with the same message ids, so a
//! payload that is delivered again is recognised as a duplicate. The crate is pure, and must not depend on an async
//! runtime, a clock, randomness or I/O.

mod body;
mod cloud_event;
mod compile;
mod customers;
mod document;
mod event_mapping;
mod field_template;
mod mapping;
mod numbering;
mod opt_outs;
mod signature;
mod source;

pub use body::{InvalidBody, media_type, read as read_body};
pub use customers::{CustomerLookup, CustomerResolver, UnresolvedCustomer};
pub use document::{SchemeDocument, SourceDocument};
pub use event_mapping::{DraftEvent, OmittedField, parse_timestamp};
pub use mapping::{ItemPosition, MappedPayload, PayloadError, UnmappedItem};
pub use opt_outs::renew_opt_outs;
pub use signature::{
    Ed25519Document, InvalidHeaderName, SignatureError, SignatureScheme, SignedRequest, UnknownScheme, header_name,
};
pub use source::{BrokerKind, BrokerTopic, Source, SourceOrigin, StartPosition, WebhookSignature};

#[cfg(test)]
mod tests;
