//! The fields of a `Template` document, as its author writes them.

use std::collections::BTreeMap;
use std::iter;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{CatalogId, ChannelId, Owner, PoolId, RecommenderId, TemplateId};
use baton_model::tracking::Tracking;
use baton_model::value::Value;
use baton_rules::OneOrMany;

use super::block::{BLOCKS_MAX, EmailBlock};
use super::journey::{MAX_DEFER_DEFAULT, SENSITIVE_MAX};
use super::recent::RecentDocument;
use crate::recommender::{COUNT_DEFAULT, COUNT_MAX};
use crate::template::email::{AttachmentDocument, ENTRIES_MAX, EmailOptions, UtmDocument};
use crate::template::{ProviderTemplateDocument, TemplateContent};
use crate::text::path::DocumentPath;

/// The content of a message, written in Liquid.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Template")]
pub struct TemplateDocument {
    /// The template's id, unique among templates.
    pub id: TemplateId,
    /// The name that the console shows. Defaults to the id.
    #[serde(default)]
    pub name: Option<String>,
    /// The person or team responsible for the template.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// Lets `MessageService/Send` send the template. Baton derives a transactional journey with the template's id.
    #[serde(default)]
    pub send: Option<SendDocument>,
    /// The sender of an email, such as `Shop <orders@shop.example>`. Defaults to the provider's sender.
    #[serde(default)]
    pub from: Option<String>,
    /// The address that replies to an email go to. Defaults to the sender.
    #[serde(default)]
    pub reply_to: Option<String>,
    /// The subject of an email, or the title of a push notification. Required for email.
    #[serde(default)]
    pub subject: Option<String>,
    /// The plain-text body. By default, it is derived from `blocks`, `html` or `mjml`.
    #[serde(default)]
    pub text: Option<String>,
    /// The line that inboxes show after the subject. Requires `blocks`.
    #[serde(default)]
    pub preview_text: Option<String>,
    /// The HTML body of an email. Cannot be combined with `mjml`.
    #[serde(default)]
    pub html: Option<String>,
    /// The HTML body of an email, written in MJML. Cannot be combined with `html`.
    #[serde(default)]
    pub mjml: Option<String>,
    /// A provider template to send instead of `text`, for providers that require approved templates.
    #[serde(default)]
    pub held: Option<ProviderTemplateDocument>,
    /// The content of an email, from which Baton derives both bodies in the look of the brand. Replaces `text`, `html`
    /// and `mjml`.
    #[serde(default)]
    #[schemars(length(min = 1, max = BLOCKS_MAX))]
    pub blocks: Option<Vec<EmailBlock>>,
    /// Translations by language code, such as `de` or `fr-CA`. A customer whose language is not listed receives the
    /// top-level content.
    #[serde(default)]
    pub languages: BTreeMap<String, TranslationDocument>,
    /// The template's variables by name. A message step supplies their values, and the template reads them as
    /// `vars.name`.
    #[serde(default)]
    pub vars: BTreeMap<String, VariableDocument>,
    /// Enables open and click tracking. Requires `blocks`, `html` or `mjml`.
    #[serde(default)]
    pub track: Option<Tracking>,
    /// If `true`, an email has `message.view_url`, a link that shows it in a browser. `blocks` put that link into the
    /// footer. Requires `blocks`, `html` or `mjml`.
    #[serde(default)]
    pub view_in_browser: bool,
    /// Up to 10 addresses that get a visible copy of an email, each in Liquid. One that renders as empty is left out.
    #[serde(default)]
    pub cc: Option<OneOrMany<String>>,
    /// The same for blind copies.
    #[serde(default)]
    pub bcc: Option<OneOrMany<String>>,
    /// Up to 10 custom headers of an email. Each value is Liquid, and a header that renders as empty is left out.
    #[serde(default)]
    pub headers: BTreeMap<String, String>,
    /// Files to attach to an email.
    #[serde(default)]
    #[schemars(length(max = ENTRIES_MAX))]
    pub attachments: Vec<AttachmentDocument>,
    /// Adds UTM parameters to the links of an email. Write `{}` for the defaults.
    #[serde(default)]
    pub utm: Option<UtmDocument>,
}

/// How `MessageService/Send` sends a template. The properties of the call are its `context`, and fill its `vars`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Send")]
pub struct SendDocument {
    /// The channel to send on.
    pub channel: ChannelId,
    /// Properties of the call that only the recipient may see, such as a login code.
    #[serde(default)]
    #[schemars(length(max = SENSITIVE_MAX))]
    pub sensitive: Vec<String>,
    /// How long the message can wait for a provider. After that it expires unsent.
    #[serde(default)]
    #[schemars(extend("default" = MAX_DEFER_DEFAULT))]
    pub max_defer: Option<CalendarSpan>,
}

/// The content of a template in one language. It needs a subject, an HTML body and a provider template if the top-level
/// content has them.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Translation")]
pub struct TranslationDocument {
    /// The sender of an email. Defaults to the template's `from`.
    #[serde(default)]
    pub from: Option<String>,
    /// The address that replies to an email go to. Defaults to the template's `reply_to`.
    #[serde(default)]
    pub reply_to: Option<String>,
    /// The subject of an email, or the title of a push notification.
    #[serde(default)]
    pub subject: Option<String>,
    /// The plain-text body. By default, it is derived from `blocks`, `html` or `mjml`.
    #[serde(default)]
    pub text: Option<String>,
    /// The line that inboxes show after the subject. Requires `blocks`.
    #[serde(default)]
    pub preview_text: Option<String>,
    /// The HTML body of an email. Cannot be combined with `mjml`.
    #[serde(default)]
    pub html: Option<String>,
    /// The HTML body of an email, written in MJML. Cannot be combined with `html`.
    #[serde(default)]
    pub mjml: Option<String>,
    /// A provider template to send instead of `text`.
    #[serde(default)]
    pub held: Option<ProviderTemplateDocument>,
    /// Whether the subject or the preview text has changed since it was translated. The console sets it, and warns
    /// about it.
    #[serde(default)]
    pub to_check: bool,
}

/// A variable of a template. Write `{}` for a variable that every message step must supply.
#[derive(Debug, Clone, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Variable")]
pub struct VariableDocument {
    /// The value to use if the message step supplies none.
    #[serde(default)]
    pub default: Option<Value>,
    /// A catalog in which to look the value up. The step supplies an item id or a list of ids, and the template sees
    /// the items.
    #[serde(default)]
    pub catalog: Option<CatalogId>,
    /// A recommender whose items the template sees. They suit the customer, or go with the item ids that the step
    /// supplies.
    #[serde(default)]
    pub recommender: Option<RecommenderId>,
    /// Fills the variable from the customer's latest events. With `catalog` the template sees items, and otherwise the
    /// values themselves.
    #[serde(default)]
    pub recent: Option<RecentDocument>,
    /// A pool of single-use codes. The template sees the code of the enrolment.
    #[serde(default)]
    pub pool: Option<PoolId>,
    /// The most items that `recommender` or `recent` gives.
    #[serde(default)]
    #[schemars(range(min = 1, max = COUNT_MAX), extend("default" = COUNT_DEFAULT))]
    pub count: Option<usize>,
}

impl TemplateDocument {
    /// Whether its emails have an HTML body.
    pub fn has_html(&self) -> bool {
        self.html.is_some() || self.mjml.is_some() || self.blocks.is_some()
    }

    /// Returns the top-level content, which applies when there is no matching translation.
    pub fn default_content(&self) -> TemplateContent {
        let Self { from, reply_to, subject, text, html, mjml, held, cc, bcc, headers, attachments, utm, .. } =
            self.clone();
        let [cc, bcc] = [cc, bcc].map(|addresses| addresses.map_or_default(|addresses| addresses.0));
        TemplateContent {
            from,
            reply_to,
            subject,
            derives_text: text.is_none() && (html.is_some() || mjml.is_some()),
            text: text.unwrap_or_default(),
            html,
            mjml,
            provider_template: held,
            origins: Vec::new(),
            email: EmailOptions { cc, bcc, headers, attachments, utm },
        }
    }

    /// Returns the default content and that of each translation, with their paths in the document.
    pub fn all_content(&self) -> impl Iterator<Item = (DocumentPath, TemplateContent)> {
        let variants = self.languages.iter();
        let variants = variants
            .map(|(name, variant)| (DocumentPath::root().field("languages").field(name), variant.clone().into()));
        iter::once((DocumentPath::root(), self.default_content())).chain(variants)
    }
}

impl From<TranslationDocument> for TemplateContent {
    fn from(document: TranslationDocument) -> Self {
        let TranslationDocument { from, reply_to, subject, text, html, mjml, held, .. } = document;
        Self {
            from,
            reply_to,
            subject,
            derives_text: text.is_none() && (html.is_some() || mjml.is_some()),
            text: text.unwrap_or_default(),
            html,
            mjml,
            provider_template: held,
            origins: Vec::new(),
            email: EmailOptions::default(),
        }
    }
}
