//! What a relay answered, or what kept us from hearing it, as people read it: `550 5.1.1 no such user`, `connection refused`.

use std::error::Error;
use std::io;

use lettre::transport::smtp::Error as SmtpError;
use lettre::transport::smtp::response::Response;

/// How much of a relay's answer is kept, as message id or as reason.
const ANSWER_CHARS_MAX: usize = 200;

/// The answer with its code, or what went wrong.
pub(super) fn describe(error: &SmtpError) -> String {
    if let Some(code) = error.status() {
        return cut(format!("{code} {}", text(error)).trim_end());
    }
    match error.source() {
        // lettre's word for a connection that ends where an answer should come.
        Some(cause) if cause.to_string() == "incomplete response" => "the SMTP relay closed the connection".to_owned(),
        Some(cause) => cause.downcast_ref().map_or_else(|| cut(&cause.to_string()), describe_io),
        None => cut(&error.to_string()),
    }
}

/// What came with the code of an answer; empty if nothing did.
pub(super) fn text(error: &SmtpError) -> String {
    error.source().map_or_else(String::new, ToString::to_string)
}

/// Without the number that the system gives it, and as the middle of a sentence.
pub(super) fn describe_io(error: &io::Error) -> String {
    let text = error.to_string();
    let text = text.split(" (os error").next().unwrap_or_default();
    let mut chars = text.chars();
    let first: String = chars.next().into_iter().flat_map(char::to_lowercase).collect();
    cut(&(first + chars.as_str()))
}

/// The answer to a message that was taken: most relays name it there.
pub(super) fn taken(response: &Response) -> String {
    cut(format!("{} {}", response.code(), response.first_line().unwrap_or_default()).trim_end())
}

fn cut(text: &str) -> String {
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(ANSWER_CHARS_MAX).collect()
}
