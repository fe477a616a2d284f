//! Sends messages to providers: files, webhooks, SMTP relays and HTTP APIs that a recipe describes.
//!
//! * [`file`], [`webhook`], [`smtp`], [`http`] and [`call`] implement [`Provider`](baton_ports::channel::Provider).
//!   Each makes one attempt with a timeout and returns an [`Outcome`](baton_ports::channel::Outcome), which is
//!   *unknown* whenever the provider may have accepted the message without confirming it.
//! * [`ProviderCourier`] chooses the provider for each attempt and enforces its limits.
//! * [`delivery`] contains the pure logic behind that choice: circuit breaker, rate limit, concurrency limit and
//!   failover.
//! * [`imap`] reads the mailbox in which bounces and replies arrive.
//! * [`mail_login`] has the passwords and OAuth tokens with which [`smtp`] and [`imap`] log in.
//! * [`sink`] contains receivers for the demo and for tests: a webhook server and an SMTP server that count sends.
//!
//! The crate reads the clock only to measure waits, never for the content of a request. A [`Secret`] is never printed.
//! The crate must not depend on storage, consensus or the node's configuration.

pub mod call;
mod courier;
pub mod delivery;
pub mod embeddings;
pub mod file;
pub mod http;
pub mod imap;
mod jwt;
pub mod mail_login;
mod oauth;
mod payload;
mod secret;
pub mod sink;
pub mod smtp;
#[cfg(test)]
mod testing;
pub mod webhook;

pub use courier::{
    AllowedRecipients, ProviderActivity, ProviderCourier, ProviderRegistration, ProviderSlot, UnknownProviderError,
};
pub use delivery::lending::{LOAN_ROUND, RATE_PARTS, RateDemand};
pub use secret::Secret;
