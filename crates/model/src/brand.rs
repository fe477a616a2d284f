//! Branding: the appearance and wording of the emails and web pages that recipients see.

mod palette;
mod texts;

use std::collections::BTreeMap;

use crate::language::Language;
pub use palette::Palette;
pub use texts::{LANGUAGES, Text};

/// A colour's red, green and blue.
pub type Rgb = [u8; 3];

/// A company's name, look and wording. The default has only the built-in texts.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Brand {
    /// The company's name.
    pub name: Option<String>,
    /// The URL of its logo.
    pub logo: Option<String>,
    /// The colour of its name and of buttons.
    pub colour: Option<Rgb>,
    /// The colour of the page in light mode.
    pub background: Option<Rgb>,
    /// The typeface of headings in emails.
    pub typeface: Typeface,
    /// The mailbox that emails come from, unless their template has one.
    pub sender: Option<String>,
    /// The company's address, shown in the footer.
    pub address: Option<String>,
    /// The labels and URLs of the footer's links.
    pub links: Vec<(Text, String)>,
    /// The fallback for recipients whose language is not available.
    pub language: Option<Language>,
    /// The brand's overrides of the built-in texts, by language and name.
    pub texts: BTreeMap<Language, BTreeMap<String, String>>,
}

/// A typeface that every device has, so that no font is downloaded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Typeface {
    /// Helvetica or Arial.
    #[default]
    SansSerif,
    /// Georgia.
    Serif,
}

/// The name and description of a topic in one language.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TopicTranslation {
    /// The name that customers see.
    pub name: String,
    /// The description that customers see below the name.
    #[serde(default)]
    pub description: Option<String>,
}

impl Brand {
    /// Returns whether there are texts in `language` or in a more general form of it, such as `de` for `de-AT`.
    pub fn supports_language(&self, language: &Language) -> bool {
        language.nearest(|it| self.texts.contains_key(it) || built_in_index(it).is_some()).is_some()
    }

    /// Returns a text in a language: the brand's own, or the built-in one, or else the English one.
    pub fn text(&self, text: Text, language: &Language) -> &str {
        let find = |language: &Language| {
            let own = self.texts.get(language).and_then(|texts| texts.get(text.name()));
            own.map(String::as_str).or_else(|| Some(text.built_in()[built_in_index(language)?]))
        };
        language
            .nearest(|it| find(it).is_some())
            .or_else(|| Language::new(LANGUAGES[0]))
            .as_ref()
            .and_then(find)
            .unwrap_or(text.built_in()[0])
    }
}

/// Returns the position of a language among the built-in ones.
fn built_in_index(language: &Language) -> Option<usize> {
    let tag = language.to_string();
    LANGUAGES.iter().position(|known| *known == tag)
}
