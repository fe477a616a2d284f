//! The fields of a `Brand` document, as its author writes them.

use baton_model::brand::Typeface;
use baton_model::tracking::Tracking;

use std::collections::BTreeMap;

/// The name, look and wording of the emails and pages that recipients see.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Brand")]
pub struct BrandDocument {
    /// Must be `default`, because a cluster has one brand.
    pub id: String,
    /// The company's name.
    pub name: String,
    /// The URL of an image. Pages show it beside the name, and emails instead of the name, unless it is a `data:` URL.
    #[serde(default)]
    pub logo: Option<String>,
    /// The colour of the name and of buttons, such as `"#2c5a41"`.
    #[serde(default)]
    pub colour: Option<String>,
    /// The colour of the page in light mode.
    #[serde(default)]
    pub background: Option<String>,
    /// The typeface of headings in emails. Defaults to `sans_serif`.
    #[serde(default)]
    pub typeface: Typeface,
    /// The address that emails come from, unless their template has a `from`. Defaults to the provider's sender.
    #[serde(default)]
    pub sender_address: Option<String>,
    /// The name beside `sender_address`. Defaults to `name`.
    #[serde(default)]
    pub sender_name: Option<String>,
    /// The company's postal address, for the footer.
    #[serde(default)]
    pub address: Option<String>,
    /// The `https:` URL of the company's legal notice.
    #[serde(default)]
    pub imprint_url: Option<String>,
    /// The `https:` URL of the company's privacy policy.
    #[serde(default)]
    pub privacy_url: Option<String>,
    /// The language for recipients whose own language has no texts. Defaults to `en`.
    #[serde(default)]
    pub language: Option<String>,
    /// The `track` that the console gives each new email that is not transactional. It changes no existing template.
    /// Without `opens` and `clicks`, new emails are not tracked.
    #[serde(default)]
    pub track_new_emails: Option<Tracking>,
    /// Texts that replace the built-in ones or add a language, by language code and name.
    #[serde(default)]
    pub texts: BTreeMap<String, BTreeMap<String, String>>,
}
