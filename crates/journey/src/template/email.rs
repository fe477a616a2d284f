//! The parts of an email that all its translations share: copies, headers, attachments and UTM parameters.

use std::collections::BTreeMap;

/// The most entries of `cc`, `bcc`, `headers` and `attachments`, each. Amazon SES allows 15 headers, of which Baton
/// needs two.
pub(crate) const ENTRIES_MAX: usize = 10;

/// The language-independent parts of an email. Each string is Liquid.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct EmailOptions {
    /// Recipients of visible copies.
    pub cc: Vec<String>,
    /// Recipients of blind copies.
    pub bcc: Vec<String>,
    /// Custom headers by name.
    pub headers: BTreeMap<String, String>,
    /// Files to download and attach.
    pub attachments: Vec<AttachmentDocument>,
    /// Parameters to add to links.
    pub utm: Option<UtmDocument>,
}

impl EmailOptions {
    /// Returns the Liquid sources of the copy recipients and the attachment URLs.
    pub fn addresses(&self) -> impl Iterator<Item = &str> {
        self.cc.iter().chain(&self.bcc).chain(self.attachments.iter().map(|file| &file.url)).map(String::as_str)
    }
}

/// A file that Baton downloads and attaches to an email.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Attachment")]
pub struct AttachmentDocument {
    /// The URL of the file, in Liquid. Values are percent-encoded, except at the start. If it renders as empty, nothing
    /// is attached.
    pub url: String,
    /// The file name that the recipient sees, in Liquid. Its extension determines the media type.
    pub name: String,
    /// The provider of type `call` that lists the allowed hosts and has the credentials.
    pub provider: String,
}

/// UTM parameters for the links of an email. Each value is Liquid, and an empty one is left out.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Utm")]
pub struct UtmDocument {
    /// `utm_source`. Defaults to `baton`.
    pub source: Option<String>,
    /// `utm_medium`. Defaults to `email`.
    pub medium: Option<String>,
    /// `utm_campaign`. Defaults to the id of the journey.
    pub campaign: Option<String>,
    /// `utm_content`. Defaults to the id of the step.
    pub content: Option<String>,
    /// `utm_term`.
    pub term: Option<String>,
    /// Only links to these domains and their subdomains get the parameters. By default all links do.
    #[serde(default)]
    pub domains: Vec<String>,
}

impl UtmDocument {
    /// The names of the parameters, without `utm_`.
    pub const NAMES: [&str; 5] = ["source", "medium", "campaign", "content", "term"];

    /// Their values, in that order.
    pub fn values(&self) -> [&str; 5] {
        [
            self.source.as_deref().unwrap_or("baton"),
            self.medium.as_deref().unwrap_or("email"),
            self.campaign.as_deref().unwrap_or("{{ message.journey | default: '' }}"),
            self.content.as_deref().unwrap_or("{{ message.step | default: '' }}"),
            self.term.as_deref().unwrap_or_default(),
        ]
    }
}
