//! Real HTTP and SMTP servers that receive messages and count sends, for the demo and for tests.
//!
//! Both use the send id to distinguish a retry from a second message, like a receiver that honours idempotency keys.
//! They record messages in [`SinkReceipts`], in bounded memory.

mod http;
mod receipts;
mod smtp;

pub use http::{HttpSink, ScriptedResponse};
pub use receipts::{RefusedSend, SinkReceipt, SinkReceipts};
pub use smtp::SmtpSink;
