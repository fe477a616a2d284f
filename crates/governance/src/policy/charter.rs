//! The `charter` policy check: a company's promise of a weekly message limit, and of terms that its messages never use.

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
    /// Returns the frequency cap that enforces `max_per_week`, if that is set.
    pub(crate) fn weekly_cap(&self) -> Option<FrequencyCap> {
        self.max_per_week.map(FrequencyCap::weekly)
    }

    /// Returns the first banned term that `text` contains, ignoring case.
    pub fn find_banned_term<'c>(&'c self, text: &str) -> Option<&'c str> {
        let text = text.to_lowercase();
        self.banned_terms.iter().map(String::as_str).find(|term| text.contains(&term.to_lowercase()))
    }
}
