//! `kind: Template`.

use std::collections::BTreeMap;
use std::iter;

use baton_model::format::Format;
use baton_model::text_id::{CatalogId, Owner, TemplateId};
use baton_model::tracking::Tracking;
use baton_model::value::Value;

use crate::template::{Held, Texts};
use crate::text::path::Path;

/// The texts of one message.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TemplateDocument {
    /// Its id.
    pub id: TemplateId,
    /// Who answers for it.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The mailbox that an email comes from.
    #[serde(default)]
    pub from: Option<String>,
    /// The mailbox that answers go to.
    #[serde(default)]
    pub reply_to: Option<String>,
    /// The subject line of an email, the title of a push message.
    #[serde(default)]
    pub subject: Option<String>,
    /// The plain text.
    pub text: String,
    /// The HTML part of an email.
    #[serde(default)]
    pub html: Option<String>,
    /// MJML that the HTML part is made from, in place of `html`.
    #[serde(default)]
    pub mjml: Option<String>,
    /// A template that a provider holds.
    #[serde(default)]
    pub held: Option<Held>,
    /// The same for customers of certain languages.
    #[serde(default)]
    pub languages: BTreeMap<String, VariantDocument>,
    /// The variables of the texts.
    #[serde(default)]
    pub vars: BTreeMap<String, VariableDocument>,
    /// What is noted of how its mails are read.
    #[serde(default)]
    pub track: Option<Tracking>,
}

/// The texts in one language.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VariantDocument {
    /// As [`TemplateDocument::from`]; that one if it is left out.
    #[serde(default)]
    pub from: Option<String>,
    /// As [`TemplateDocument::reply_to`]; that one if it is left out.
    #[serde(default)]
    pub reply_to: Option<String>,
    /// As [`TemplateDocument::subject`].
    #[serde(default)]
    pub subject: Option<String>,
    /// As [`TemplateDocument::text`].
    pub text: String,
    /// As [`TemplateDocument::html`].
    #[serde(default)]
    pub html: Option<String>,
    /// As [`TemplateDocument::mjml`].
    #[serde(default)]
    pub mjml: Option<String>,
    /// As [`TemplateDocument::held`].
    #[serde(default)]
    pub held: Option<Held>,
}

/// One variable: `{}` when every message must give it, `{default: ..}` when it need not.
#[derive(Debug, Clone, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct VariableDocument {
    /// What stands for it where a message does not give it.
    #[serde(default)]
    pub default: Option<Value>,
    /// The catalog whose items it names.
    #[serde(default)]
    pub catalog: Option<CatalogId>,
}

impl TemplateDocument {
    /// The texts for everybody.
    pub fn texts(&self) -> Texts {
        let Self { from, reply_to, subject, text, html, mjml, held, .. } = self.clone();
        Texts { from, reply_to, subject, text, html, mjml, held }
    }

    /// The texts for everybody and those of each language, with where they stand.
    pub fn all_texts(&self) -> impl Iterator<Item = (Path, Texts)> {
        let variants = self.languages.iter();
        let variants =
            variants.map(|(name, variant)| (Path::root().field("languages").field(name), variant.clone().into()));
        iter::once((Path::root(), self.texts())).chain(variants)
    }

    /// The field that came with the latest format, if it has one that the first did not know.
    pub fn newest_field(&self) -> Option<(Path, Format)> {
        let first =
            |fields: &[(&'static str, bool)]| fields.iter().find_map(|(field, is_there)| is_there.then_some(*field));
        let of_providers = self.all_texts().find_map(|(path, texts)| {
            let field = first(&[("mjml", texts.mjml.is_some()), ("held", texts.held.is_some())])?;
            Some((path.field(field), Format::PROVIDER_TEMPLATES))
        });
        let fields = [
            ("from", self.from.is_some()),
            ("reply_to", self.reply_to.is_some()),
            ("languages", !self.languages.is_empty()),
        ];
        let tracked = self.track.as_ref().map(|_| (Path::root().field("track"), Format::PROVIDER_TEMPLATES));
        of_providers.or(tracked).or_else(|| Some((Path::root().field(first(&fields)?), Format::TEMPLATE_LANGUAGES)))
    }
}

impl From<VariantDocument> for Texts {
    fn from(document: VariantDocument) -> Self {
        let VariantDocument { from, reply_to, subject, text, html, mjml, held } = document;
        Self { from, reply_to, subject, text, html, mjml, held }
    }
}
