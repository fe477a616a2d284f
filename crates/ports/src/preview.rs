//! Previews of rendered messages.

use baton_model::language::Language;

use crate::channel::{EmailExtras, HostedTemplate};

/// A message as it would be sent. A missing variable appears as a placeholder, such as `{{ customer.first_name }}`.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MessagePreview {
    /// The language of the translation that was used, or `None` for the default content.
    pub language: Option<Language>,
    /// The sender of an email, if it is not the provider's default.
    pub from: Option<String>,
    /// The address for replies, if it is not the sender's.
    pub reply_to: Option<String>,
    /// The subject of an email, or the title of a short message.
    pub subject: Option<String>,
    /// The plain text.
    pub text: Option<String>,
    /// The HTML of an email.
    pub html: Option<String>,
    /// The template stored at the provider that would be sent instead of the text.
    pub hosted_template: Option<HostedTemplate>,
    /// The copies, custom headers and attachments of an email.
    pub extras: EmailExtras,
    /// All problems that would prevent sending.
    pub problems: Vec<PreviewProblem>,
}

/// A problem that would prevent a message from being sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreviewProblem {
    /// The part of the template, such as `subject` or `languages.de.subject`.
    pub part: String,
    /// The missing variable as the template names it. Empty for other problems.
    pub variable: String,
    /// What is wrong.
    pub reason: String,
}
