//! `charter`: what a company promises its customers: so many messages a week, and words that no message has.

use serde::Deserialize;

use super::frequency_cap::FrequencyCap;

/// The promises that a company makes about its messages.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Charter {
    /// The maximum number of marketing messages that a customer receives in any seven days.
    #[serde(default)]
    pub(crate) max_per_week: Option<u32>,
    /// Terms that the templates of the policy's journeys must not contain, ignoring case. They are checked when
    /// documents are published.
    #[serde(default)]
    pub banned_terms: Vec<String>,
    /// A note for authors on the tone of messages. Baton does not check it.
    #[serde(default)]
    pub(crate) tone: Option<String>,
}

impl Charter {
    /// The cap that keeps the promise.
    pub(crate) fn cap(&self) -> Option<FrequencyCap> {
        self.max_per_week.map(FrequencyCap::weekly)
    }

    /// The first banned term that a text has, whatever its case.
    pub fn banned<'c>(&'c self, text: &str) -> Option<&'c str> {
        let text = text.to_lowercase();
        self.banned_terms.iter().map(String::as_str).find(|term| text.contains(&term.to_lowercase()))
    }
}
