//! The URLs of console pages. Ids go in the query, never in the path, because a customer id can be `..`.

use std::collections::BTreeMap;
use std::fmt;

use baton_model::conversation::AGENT_REPLY_ID;
use maud::{Output, ToHtml};

/// The prefix of all console paths.
pub(crate) const ROOT: &str = "/console/";

/// A page name with its query parameters, or an action name with the fields of its submitted form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PageUrl {
    pub(crate) page: String,
    fields: BTreeMap<String, String>,
}

impl PageUrl {
    pub(crate) fn new(page: &str) -> Self {
        Self { page: page.to_owned(), fields: BTreeMap::new() }
    }

    /// Parses `fields` as a URL-encoded query or form body. Empty values are dropped.
    pub(crate) fn from_encoded(page: &str, fields: &[u8]) -> Self {
        let fields = form_urlencoded::parse(fields).filter(|(_, value)| !value.is_empty());
        Self { page: page.to_owned(), fields: fields.map(|(name, value)| (name.into(), value.into())).collect() }
    }

    /// Parses a redirect target that the user supplied. Anything outside this console becomes the overview page.
    pub(crate) fn parse_local(text: &str) -> Self {
        let rest = text.strip_prefix(ROOT).unwrap_or_default();
        let (page, query) = rest.split_once('?').unwrap_or((rest, ""));
        let is_page = !page.is_empty() && page.bytes().all(|byte| byte.is_ascii_lowercase());
        if is_page { Self::from_encoded(page, query.as_bytes()) } else { Self::new("overview") }
    }

    pub(crate) fn customer(id: &str) -> Self {
        Self::new("customer").with("id", id)
    }

    pub(crate) fn conversation(customer: &str) -> Self {
        Self::new("conversations").with("customer", customer)
    }

    pub(crate) fn message(customer: &str, id: &str) -> Self {
        Self::new("message").with("customer", customer).with("id", id)
    }

    /// The page of a journey. Agents' replies are counted like a journey, and lead to their conversations.
    pub(crate) fn journey(id: &str) -> Self {
        if id == AGENT_REPLY_ID { Self::new("conversations") } else { Self::new("journey").with("id", id) }
    }

    pub(crate) fn document(kind: &str, id: &str) -> Self {
        Self::new("publish").with("kind", kind).with("id", id)
    }

    pub(crate) fn contact(customer: &str) -> Self {
        Self::new("contact").with("id", customer)
    }

    pub(crate) fn editor(kind: &str, id: &str) -> Self {
        Self::new("edit").with("draft", &format!("{kind}/{id}"))
    }

    /// The main page of a published document.
    pub(crate) fn published(kind: &str, id: &str) -> Self {
        if kind == "Journey" { Self::journey(id) } else { Self::editor(kind, id) }
    }

    /// Sets a field, or removes it if `value` is empty.
    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        if value.is_empty() {
            self.fields.remove(name);
        } else {
            self.fields.insert(name.to_owned(), value.to_owned());
        }
        self
    }

    /// Returns a field, or an empty string if it is missing.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    /// Parses a field as a number. Returns 0 if it is missing or invalid.
    pub(crate) fn number<N: std::str::FromStr + Default>(&self, name: &str) -> N {
        self.get(name).parse().unwrap_or_default()
    }

    pub(crate) fn get_owned(&self, name: &str) -> String {
        self.get(name).to_owned()
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&String, &String)> {
        self.fields.iter()
    }
}

impl fmt::Display for PageUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.fields).finish();
        write!(f, "{ROOT}{}{}{query}", self.page, if query.is_empty() { "" } else { "?" })
    }
}

impl ToHtml for PageUrl {
    fn append_html_to(&self, output: &mut Output) {
        output.push(maud::display(self));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_id_round_trips_through_a_url() {
        for id in ["..", "a/b?c=d&e#f", " +%20 ", "<é>\""] {
            assert_eq!(PageUrl::parse_local(&PageUrl::customer(id).to_string()).get("id"), id);
        }
    }

    #[test]
    fn foreign_urls_fall_back_to_the_overview() {
        for text in [
            "",
            "https://shop.example/console/",
            "//shop.example",
            "/console/../metrics",
            "/console/\\a",
            "/console/a\r\nb",
        ] {
            assert_eq!(PageUrl::parse_local(text).to_string(), "/console/overview", "{text}");
        }
    }
}
