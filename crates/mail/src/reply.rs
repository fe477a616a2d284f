//! Reads an email that a person or an autoresponder has written.

use mail_parser::HeaderForm;

use crate::mime::MimePart;

/// An email that is not a report. It does not implement `Debug`, because its content is personal.
#[derive(Clone, PartialEq, Eq)]
pub struct EmailReply {
    /// The address in `From`.
    pub from: String,
    /// The subject.
    pub subject: Option<String>,
    /// The body as plain text, with its quotations.
    pub text: String,
    /// The names of its files.
    pub attachments: Vec<String>,
    /// The names and values of its headers.
    pub headers: Vec<(String, String)>,
    /// Whether a program wrote it, as with an out-of-office notice or a read receipt.
    pub is_automatic: bool,
}

/// How the subjects of autoresponders begin. Some of them set no header.
const AUTOMATIC_SUBJECTS: [&str; 4] = ["auto reply:", "auto-reply:", "autoreply:", "automatic reply:"];

/// Returns `None` if the email has no sender.
pub(crate) fn read(email: &MimePart<'_>, parts: &[MimePart<'_>], text: String) -> Option<EmailReply> {
    let is_read_receipt = parts.iter().any(|part| part.media_type() == "message/disposition-notification");
    let subject = email.subject().unwrap_or_default().to_lowercase();
    Some(EmailReply {
        from: email.sender()?.to_owned(),
        subject: email.subject().map(str::to_owned),
        text,
        attachments: parts.iter().filter_map(MimePart::attachment_name).collect(),
        headers: email.headers().map(|(name, value)| (name.to_owned(), decoded(name, value))).collect(),
        is_automatic: is_read_receipt
            || AUTOMATIC_SUBJECTS.iter().any(|start| subject.starts_with(start))
            || has_automatic_headers(email.headers()),
    })
}

/// Some libraries write a long message id as encoded words, although RFC 2047 forbids that.
fn decoded(name: &str, value: &str) -> String {
    let has_ids = ["in-reply-to", "references"].iter().any(|known| name.eq_ignore_ascii_case(known));
    if !has_ids || !value.contains("=?") {
        return value.to_owned();
    }
    let line = format!("{value}\n");
    HeaderForm::Text.parse(line.as_bytes()).value().as_text().unwrap_or(value).to_owned()
}

/// Whether the names and values of an email's headers mark it as automatic.
///
/// Exchange adds `Auto-Submitted: auto-generated` and `Resent-From` to a person's email when it redirects it, so that
/// pair does not count. Every other mark still does, such as an out-of-office notice's `auto-replied`.
pub fn has_automatic_headers<'h>(headers: impl IntoIterator<Item = (&'h str, &'h str)>) -> bool {
    let mut is_generated = false;
    let mut is_redirected = false;
    for (name, value) in headers {
        if name.eq_ignore_ascii_case("auto-submitted") && keyword(value) == "auto-generated" {
            is_generated = true;
        } else if marks_automatic(name, value) {
            return true;
        }
        is_redirected |= name.eq_ignore_ascii_case("resent-from");
    }
    is_generated && !is_redirected
}

/// Whether a header marks an email as automatic: that of RFC 3834, or an older one that autoresponders still use.
/// `Precedence: list` does not, because mailing lists add it to emails that people wrote.
///
/// One header cannot show that an email was only redirected. Use [`has_automatic_headers`] to judge an email.
fn marks_automatic(name: &str, value: &str) -> bool {
    let word = keyword(value);
    match name.to_ascii_lowercase().as_str() {
        "auto-submitted" | "x-autoreply" | "x-autorespond" | "x-autoresponder" => !matches!(&*word, "no" | "false"),
        "precedence" | "x-precedence" => matches!(&*word, "auto_reply" | "bulk" | "junk"),
        "return-path" => word == "<>",
        _ => false,
    }
}

/// Returns a header's value in lower case, without its parameters and comments.
fn keyword(value: &str) -> String {
    value.split([';', '(']).next().unwrap_or_default().trim().to_ascii_lowercase()
}
