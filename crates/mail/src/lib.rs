//! Reads a received email, and says what it is: a report about an email that we sent, or a reply.
//!
//! ```text
//! raw bytes ──mime──▶ parts ─┬─ report ──diagnosis──▶ dead address, undelivered, delayed, complaint
//!                            └─ reply ───html───────▶ text, names of attachments, whether it is automatic
//! ```
//!
//! Anyone can send such an email, so nothing in it is trusted here. The caller must verify its [references](reference).
//! This crate is pure: it must not perform I/O or read a clock.

mod diagnosis;
mod html;
mod mime;
pub mod reference;
mod reply;
mod report;
mod smtp_stage;
mod wording;

pub use diagnosis::is_dead_address;
pub use html::{html_to_text, is_web_link};
pub use reply::{EmailReply, has_automatic_headers};
pub use report::{EmailReport, RecipientOutcome, RecipientStatus};

use mime::MimePart;

/// How much of an email is read. Few mail servers accept a larger one.
pub const EMAIL_BYTES_MAX: usize = 32 << 20;

/// What an email is.
#[derive(Clone, PartialEq, Eq)]
pub enum ReceivedEmail {
    /// A mail server's report, such as a bounce or a complaint.
    Report(EmailReport),
    /// A person's or an autoresponder's message.
    Reply(EmailReply),
}

/// Reads a raw email (RFC 5322). Returns `None` if it is not a report and has no sender.
pub fn read(raw: &[u8]) -> Option<ReceivedEmail> {
    let raw = raw[..raw.len().min(EMAIL_BYTES_MAX)].trim_ascii_start();
    // A mail server that pipes an email to a program puts an mbox separator in front.
    let raw = match memchr::memchr(b'\n', raw) {
        Some(end) if raw.starts_with(b"From ") => &raw[end + 1..],
        _ => raw,
    };
    let email = MimePart::new(raw);
    let parts = email.leaves();
    let text = mime::body_text(&parts);
    match report::read(&email, &parts, &text) {
        Some(report) => Some(ReceivedEmail::Report(report)),
        None => reply::read(&email, &parts, text).map(ReceivedEmail::Reply),
    }
}

#[cfg(test)]
mod tests;
