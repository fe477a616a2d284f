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
#[derive(Default)]
pub(crate) struct UtmParameters<'a> {
    /// By their names without `utm_`.
    pub(crate) parameters: Vec<(&'static str, String)>,
    pub(crate) domains: &'a [String],
}

impl UtmParameters<'_> {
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
        text.split_inclusive(char::is_whitespace).map(|text| word(text).unwrap_or_else(|| text.to_owned())).collect()
    }

    /// The URL with the parameters that it lacks; `None` if it is to stay as it is.
    fn tagged(&self, url: &str) -> Option<String> {
        let lower = url.to_lowercase();
        let rest = lower.strip_prefix("https://").or(lower.strip_prefix("http://"))?;
        let host = format!(".{}", rest.split(['/', '?', '#', ':']).next()?);
        let is_listed = |domain: &String| host.ends_with(&format!(".{}", domain.to_lowercase()));
        let is_form = ["unsubscribe", SURVEY, CONFIRM].iter().any(|part| lower.contains(part));
        if is_form || !(self.domains.is_empty() || self.domains.iter().any(is_listed)) {
            return None;
        }
        let (page, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
        let mut tagged = page.to_owned();
        for (name, value) in &self.parameters {
            let name = format!("utm_{name}=");
            if !page.split(['?', '&']).any(|pair| pair.starts_with(&name)) {
                let separator = if tagged.contains('?') { "&" } else { "?" };
                tagged.extend([separator, &name, &url_component(value)]);
            }
        }
        Some(tagged + fragment)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plain_text_links_get_missing_parameters() {
        let tags =
            UtmParameters { parameters: vec![("term", "a&b c".to_owned())], domains: &["shop.example".to_owned()] };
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
