//! Formats SMTP replies and connection errors for display: `550 5.1.1 no such user`, `connection refused`.

use std::error::Error;
use std::io;

use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::response::Response;

/// The length to which a reply is truncated, as a message id or as a reason.
const REPLY_CHARS_MAX: usize = 200;

const CLOSED: &str = "the SMTP relay closed the connection";

/// Returns the reply with its code, or describes the connection error.
pub(super) fn describe(error: &SmtpError) -> String {
    if let Some(code) = error.status() {
        return truncate(format!("{code} {}", text(error)).trim_end());
    }
    match error.source() {
        // lettre reports this when the connection closes instead of a reply.
        Some(cause) if cause.to_string() == "incomplete response" => CLOSED.to_owned(),
        Some(cause) => cause.downcast_ref().map_or_else(|| truncate(&cause.to_string()), describe_io),
        None => truncate(&error.to_string()),
    }
}

/// Returns the text after the reply code, which may be empty.
pub(super) fn text(error: &SmtpError) -> String {
    error.source().map_or_else(String::new, ToString::to_string)
}

/// Describes an I/O error without its OS error number, for use within a sentence.
pub(super) fn describe_io(error: &io::Error) -> String {
    if error.kind() == io::ErrorKind::UnexpectedEof {
        return CLOSED.to_owned();
    }
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    let mut chars = text.chars();
    let first: String = chars.next().into_iter().flat_map(char::to_lowercase).collect();
    truncate(&(first + chars.as_str()))
}

/// Formats the reply to an accepted message, in which most relays include their message id.
pub(super) fn describe_acceptance(response: &Response) -> String {
    truncate(format!("{} {}", response.code(), response.first_line().unwrap_or_default()).trim_end())
}

/// Describes a positive reply that SMTP does not allow at that point (RFC 5321 §4.3.2).
pub(super) fn describe_unexpected(response: &Response) -> String {
    format!("unexpected reply from the SMTP relay: {}", describe_acceptance(response))
}

fn truncate(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(REPLY_CHARS_MAX).collect()
}
