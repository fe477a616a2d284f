//! Sources: how what other systems send becomes events.
//!
//! ```text
//! SourceDocument ──compile──▶ Source
//!
//! Payload ──Scheme::verify──▶ ──Source::map──▶ drafts ──Customers::whose──▶ events
//!                                          └─▶ what is no event, and why
//! ```
//!
//! The same payload under the same source gives the same events, with the same message ids: that is what makes one that comes again a
//! repeat.

mod body;
mod cloud_event;
mod compile;
mod customers;
mod document;
mod line;
mod mapping;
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
