//! The addresses of pages. Ids stand in the query, never in the path: a customer may be called `..`.

use std::collections::BTreeMap;
use std::fmt;

use maud::{Escaper, Render};

/// What all paths begin with.
pub(crate) const ROOT: &str = "/console/";

/// A page with its query, or an act with its form.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Address {
    pub(crate) page: String,
    fields: BTreeMap<String, String>,
}

impl Address {
    pub(crate) fn of(page: &str) -> Self {
        Self { page: page.to_owned(), fields: BTreeMap::new() }
    }

    /// With fields as a query or a form has them.
    pub(crate) fn read(page: &str, fields: &[u8]) -> Self {
        let fields = form_urlencoded::parse(fields).filter(|(_, value)| !value.is_empty());
        Self { page: page.to_owned(), fields: fields.map(|(name, value)| (name.into(), value.into())).collect() }
    }

    /// What a visitor names as the page to go to. Whatever they write, it is one of this console.
    pub(crate) fn named(text: &str) -> Self {
        let rest = text.strip_prefix(ROOT).unwrap_or_default();
        let (page, query) = rest.split_once('?').unwrap_or((rest, ""));
        let is_page = !page.is_empty() && page.bytes().all(|byte| byte.is_ascii_lowercase());
        if is_page { Self::read(page, query.as_bytes()) } else { Self::of("overview") }
    }

    pub(crate) fn customer(id: &str) -> Self {
        Self::of("customer").with("id", id)
    }

    pub(crate) fn conversation(customer: &str) -> Self {
        Self::of("conversations").with("customer", customer)
    }

    pub(crate) fn message(customer: &str, id: &str) -> Self {
        Self::of("message").with("customer", customer).with("id", id)
    }

    pub(crate) fn journey(id: &str) -> Self {
        Self::of("journey").with("id", id)
    }

    pub(crate) fn document(kind: &str, id: &str) -> Self {
        Self::of("publish").with("kind", kind).with("id", id)
    }

    pub(crate) fn contact(customer: &str) -> Self {
        Self::of("contact").with("id", customer)
    }

    pub(crate) fn editor(kind: &str, id: &str) -> Self {
        Self::of("edit").with("draft", &format!("{kind}/{id}"))
    }

    /// The main page of a published document.
    pub(crate) fn published(kind: &str, id: &str) -> Self {
        if kind == "Journey" { Self::journey(id) } else { Self::editor(kind, id) }
    }

    /// An empty value takes the field away.
    pub(crate) fn with(mut self, name: &str, value: &str) -> Self {
        if value.is_empty() {
            self.fields.remove(name);
        } else {
            self.fields.insert(name.to_owned(), value.to_owned());
        }
        self
    }

    /// Empty if there is no such field.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    /// 0 if there is no such field, or it is no number.
    pub(crate) fn number<N: std::str::FromStr + Default>(&self, name: &str) -> N {
        self.get(name).parse().unwrap_or_default()
    }

    pub(crate) fn owned(&self, name: &str) -> String {
        self.get(name).to_owned()
    }

    pub(crate) fn fields(&self) -> impl Iterator<Item = (&String, &String)> {
        self.fields.iter()
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.fields).finish();
        write!(f, "{ROOT}{}{}{query}", self.page, if query.is_empty() { "" } else { "?" })
    }
}

impl Render for Address {
    fn render_to(&self, buffer: &mut String) {
        // Writing to a text cannot fail.
        let _ = fmt::Write::write_str(&mut Escaper::new(buffer), &self.to_string());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_id_comes_back_from_its_address() {
        for id in ["..", "a/b?c=d&e#f", " +%20 ", "<é>\""] {
            assert_eq!(Address::named(&Address::customer(id).to_string()).get("id"), id);
        }
    }

    #[test]
    fn nobody_is_sent_elsewhere() {
        for text in [
            "",
            "https://shop.example/console/",
            "//shop.example",
            "/console/../metrics",
            "/console/\\a",
            "/console/a\r\nb",
        ] {
            assert_eq!(Address::named(text).to_string(), "/console/overview", "{text}");
        }
    }
}
