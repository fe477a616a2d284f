//! Adds UTM parameters to the links of an email.

use baton_ports::channel::EmailHtml;
use baton_ports::public_paths::{CONFIRM, SURVEY};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::tracking::add_tracking;

/// All but the unreserved characters of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Percent-encodes a string as one path segment or query value.
pub(crate) fn url_component(text: &str) -> String {
    utf8_percent_encode(text, ESCAPED).to_string()
}

/// The rendered UTM parameters, and the domains whose links get them.
pub(crate) struct UtmParameters<'a> {
    /// Each name, such as `utm_source=`, with its encoded value.
    parameters: Vec<(String, String)>,
    domains: &'a [String],
}

impl<'a> UtmParameters<'a> {
    /// The names of the `parameters` lack `utm_`. Without `domains`, all links get them.
    pub(crate) fn new(parameters: &[(&str, String)], domains: &'a [String]) -> Self {
        let encoded = parameters.iter().map(|(name, value)| (format!("utm_{name}="), url_component(value)));
        Self { parameters: encoded.collect(), domains }
    }

    pub(crate) fn in_html(&self, mut html: EmailHtml) -> EmailHtml {
        if !self.parameters.is_empty() {
            add_tracking(&mut html, &|url| self.tagged(url), None);
        }
        html
    }

    pub(crate) fn in_text(&self, text: String) -> String {
        if self.parameters.is_empty() {
            return text;
        }
        let word = |word: &str| {
            let (before, rest) = word.split_at(word.find("](http").map(|at| at + 2).or(word.find("http"))?);
            let url = rest
                .split(|letter: char| letter.is_whitespace() || "<>\"“”«»。、，！？）」".contains(letter))
                .next()?;
            // Punctuation after a link belongs to the sentence.
            let url =
                url.trim_end_matches(|letter| ".,;:!?]'*…".contains(letter) || (letter == ')' && !url.contains('(')));
            Some([before, &self.tagged(url)?, &rest[url.len()..]].concat())
        };
        let mut tagged = String::with_capacity(2 * text.len());
        let mut rest = text.as_str();
        while let Some(at) = rest.find("http") {
            let start = rest[..at].trim_end_matches(|char: char| !char.is_whitespace()).len();
            let end = rest[at..].find(char::is_whitespace).map_or(rest.len(), |length| at + length);
            let original = &rest[start..end];
            tagged.extend([&rest[..start], word(original).as_deref().unwrap_or(original)]);
            rest = &rest[end..];
        }
        tagged + rest
    }

    /// The URL with the parameters that it lacks; `None` if it is to stay as it is.
    fn tagged(&self, url: &str) -> Option<String> {
        let lower = url.to_lowercase();
        let rest = lower.strip_prefix("https://").or(lower.strip_prefix("http://"))?;
        let host = rest.split(['/', '?', '#', ':']).next()?;
        let is_listed = |domain: &String| {
            host.strip_suffix(&domain.to_lowercase()).is_some_and(|before| before.is_empty() || before.ends_with('.'))
        };
        let is_form = ["unsubscribe", SURVEY, CONFIRM].iter().any(|part| lower.contains(part));
        if is_form || !(self.domains.is_empty() || self.domains.iter().any(is_listed)) {
            return None;
        }
        let (page, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
        let query = page.split_once('?').map(|(_, query)| query);
        let mut separator = if query.is_some() { "&" } else { "?" };
        let mut parts = Vec::with_capacity(2 + 3 * self.parameters.len());
        parts.push(page);
        for (name, value) in &self.parameters {
            if !query.is_some_and(|query| query.split(['?', '&']).any(|pair| pair.starts_with(name))) {
                parts.extend([std::mem::replace(&mut separator, "&"), name, value]);
            }
        }
        parts.push(fragment);
        Some(parts.concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_links_get_missing_parameters() {
        let domains = ["shop.example".to_owned()];
        let tags = UtmParameters::new(&[("term", "a&b c".to_owned())], &domains);
        for (text, expected) in [
            ("See (https://shop.example/a).\n", "See (https://shop.example/a?utm_term=a%26b%20c).\n"),
            (
                "[https://shop.example](https://shop.example)。次",
                "[https://shop.example](https://shop.example?utm_term=a%26b%20c)。次",
            ),
            ("<http://www.shop.example?b=1#top>", "<http://www.shop.example?b=1&utm_term=a%26b%20c#top>"),
        ] {
            assert_eq!(tags.in_text(text.to_owned()), expected);
        }
        let unchanged =
            "https://shop.example?utm_term=own https://myshop.example https://shop.example/unsubscribe/a httpd";
        assert_eq!(tags.in_text(unchanged.to_owned()), unchanged);
    }
}
