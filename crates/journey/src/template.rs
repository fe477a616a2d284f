//! A message template: its content in each language, and its variables.
//!
//! The content is Liquid, which `baton-templates` checks. This crate checks that every message step supplies the
//! variables.

pub mod email;
pub(crate) mod layout;
pub(crate) mod markdown;

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_model::language::Language;
use baton_model::text_id::{CatalogId, PoolId, RecommenderId, TemplateId};
use baton_model::tracking::Tracking;
use baton_model::value::Value;

use crate::recent::RecentItems;

/// The most parameters of a provider template, each of which is rendered separately. Providers approve far fewer.
pub(crate) const PARAMETERS_MAX: usize = 100;

/// The most buttons that `WhatsApp` allows a template.
pub(crate) const BUTTONS_MAX: u32 = 10;

/// One template. Its clones share their contents.
#[derive(Debug, Clone, PartialEq)]
pub struct Template {
    /// Its id.
    pub id: TemplateId,
    /// The default content, for customers whose language has no translation.
    pub content: Arc<TemplateContent>,
    /// The translations. Each has every part that [`Self::content`] has.
    pub languages: Arc<BTreeMap<Language, TemplateTranslation>>,
    /// The declared variables, by name.
    pub variables: Arc<BTreeMap<String, TemplateVariable>>,
    /// The open and click tracking of emails.
    pub tracking: Option<Tracking>,
    /// Whether its emails can link to a copy of themselves for browsers.
    pub has_browser_view: bool,
}

impl Template {
    /// Returns the language of the translation that a recipient gets, or `None` for the default content.
    pub fn translation_for(&self, recipient: Option<&Language>) -> Option<Language> {
        recipient.filter(|_| !self.languages.is_empty())?.nearest(|language| self.languages.contains_key(language))
    }

    /// Whether any variable is resolved before the first attempt, and then stored with the message.
    pub fn has_items(&self) -> bool {
        self.variables.values().any(|variable| {
            variable.catalog.is_some() || variable.recommender.is_some() || variable.is_filled_by_baton()
        })
    }

    /// Whether the values of its variables are enough to render `other` too.
    pub fn has_variables_of(&self, other: &Self) -> bool {
        let mut needed = other.variables.iter();
        needed.all(|(name, needed)| self.variables.get(name).is_some_and(|own| own.has_same_source(needed)))
    }

    /// Returns the variables that are filled from the customer's latest events.
    pub fn recent_items(&self) -> impl Iterator<Item = (&String, &RecentItems)> {
        self.variables.iter().filter_map(|(name, variable)| Some((name, variable.recent.as_deref()?)))
    }

    /// Returns the variables that have a single-use code, with their pools.
    pub fn codes(&self) -> impl Iterator<Item = (&String, &PoolId)> {
        self.variables.iter().filter_map(|(name, variable)| Some((name, variable.pool.as_ref()?)))
    }

    /// Returns the variables that are looked up in a catalog, with their catalogs.
    pub fn lookups(&self) -> impl Iterator<Item = (&String, &CatalogId)> {
        self.variables.iter().filter_map(|(name, variable)| Some((name, variable.catalog.as_ref()?)))
    }

    /// Returns the variables that a recommender fills, each with its recommender and number of items.
    pub fn recommendations(&self) -> impl Iterator<Item = (&String, &(RecommenderId, usize))> {
        self.variables.iter().filter_map(|(name, variable)| Some((name, variable.recommender.as_ref()?)))
    }
}

/// The Liquid sources of a message's parts in one language.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TemplateContent {
    /// The sender of an email. Defaults to the provider's sender.
    pub from: Option<String>,
    /// The address for replies. Defaults to the sender.
    pub reply_to: Option<String>,
    /// The subject line of an email, the title of a push message.
    pub subject: Option<String>,
    /// The plain text.
    pub text: String,
    /// The document has no `text`, so it is derived from the HTML of each message.
    pub derives_text: bool,
    /// The HTML part of an email.
    pub html: Option<String>,
    /// The MJML source of the HTML part, as an alternative to `html`.
    pub mjml: Option<String>,
    /// The template to send instead of `text`, for providers that store their own templates.
    pub provider_template: Option<ProviderTemplateDocument>,
    /// Copies, headers, attachments and UTM parameters. Empty in a translation, which uses those of the default
    /// content.
    pub email: email::EmailOptions,
    /// If `text` and `mjml` are derived from blocks, the fields that their pieces come from, in order.
    pub origins: Vec<BlockOrigin>,
}

/// Where the output of a field begins in the derived bodies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockOrigin {
    /// Such as `blocks[2]`.
    pub field: String,
    /// A byte offset in `text`.
    pub text_start: usize,
    /// A byte offset in `mjml`.
    pub mjml_start: usize,
}

/// A template that is stored at a provider and approved by it. Providers without such templates send `text` instead.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ProviderTemplate")]
pub struct ProviderTemplateDocument {
    /// The name of the template at the provider.
    pub name: String,
    /// The language code that the provider uses, such as `en_US`.
    pub language: String,
    /// The values of the template's placeholders, in order. Each is written in Liquid.
    #[serde(default)]
    #[schemars(length(max = PARAMETERS_MAX))]
    pub parameters: Vec<String>,
    /// The URL of the image, if the template's header has one. It is written in Liquid.
    #[serde(default)]
    pub image: Option<String>,
    /// The link buttons whose URL ends with a placeholder.
    #[serde(default)]
    #[schemars(length(max = BUTTONS_MAX))]
    pub links: Vec<LinkButtonDocument>,
}

/// A link button of a provider template.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "LinkButton")]
pub struct LinkButtonDocument {
    /// The position among all of the template's buttons, from 1.
    #[schemars(range(min = 1, max = BUTTONS_MAX))]
    pub button: u32,
    /// What follows the approved part of the URL. It is written in Liquid.
    pub suffix: String,
}

impl ProviderTemplateDocument {
    /// Returns the field and the Liquid of each value: the parameters, the image, and then the links.
    pub fn values(&self) -> impl Iterator<Item = (String, &str)> {
        let parameters = self.parameters.iter().enumerate().map(|(at, text)| (format!("parameters[{at}]"), text));
        let links = self.links.iter().enumerate().map(|(at, link)| (format!("links[{at}].suffix"), &link.suffix));
        let image = self.image.iter().map(|url| ("image".to_owned(), url));
        parameters.chain(image).chain(links).map(|(field, text)| (format!("held.{field}"), text.as_str()))
    }
}

/// The content of a template in one language.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TemplateTranslation {
    /// The language as the document writes it.
    pub name: String,
    /// The translated content. A missing `from` or `reply_to` falls back to the default content.
    pub content: TemplateContent,
}

/// One variable of a template.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct TemplateVariable {
    /// The value to use if a message step supplies none. Without a default, every step must supply one.
    pub default: Option<Value>,
    /// If set, the step supplies one or more item ids of this catalog, and the template sees the items.
    pub catalog: Option<CatalogId>,
    /// The recommender that fills the variable, and the number of items. A step need not supply a value.
    pub recommender: Option<(RecommenderId, usize)>,
    /// The selection of the customer's events that fills the variable.
    pub recent: Option<Box<RecentItems>>,
    /// The pool whose code fills the variable.
    pub pool: Option<PoolId>,
}

impl TemplateVariable {
    /// Whether every step must supply its value.
    pub fn is_required(&self) -> bool {
        self.default.is_none() && self.recommender.is_none() && !self.is_filled_by_baton()
    }

    /// Whether the two differ at most in their default.
    pub(crate) fn has_same_source(&self, other: &Self) -> bool {
        (&self.catalog, &self.recommender, &self.recent, &self.pool)
            == (&other.catalog, &other.recommender, &other.recent, &other.pool)
    }

    /// Whether a step cannot supply its value.
    pub fn is_filled_by_baton(&self) -> bool {
        self.recent.is_some() || self.pool.is_some()
    }
}
