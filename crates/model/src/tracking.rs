//! What is noted of how a mail is read.

use crate::identity::VISITOR_PREFIX;
use crate::text_id::{CustomerId, PurposeId};

/// Open and click tracking for an email. Enable at least one of `opens` and `clicks`.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Tracking {
    /// If `true`, opens are tracked with a one-pixel image.
    #[serde(default)]
    pub opens: bool,
    /// If `true`, clicks are tracked by redirecting links through Baton.
    #[serde(default)]
    pub clicks: bool,
    /// The purpose that the customer must have consented to, both when the email is sent and when it is read.
    pub consent: PurposeId,
}

/// The most characters of a link in the statistics.
const LINK_CHARS_MAX: usize = 200;

/// A part of a path with so many digits is taken for the number of an order, an account or a token.
const IDENTIFYING_DIGITS: usize = 6;

/// So is one of this length with a capital letter.
const TOKEN_BYTES: usize = 24;

/// The name under which clicks on `url` are counted; `None` if it is no web address. Statistics outlive an erasure, so the name lacks
/// the query, and has `*` for each part of the path that may identify the customer, who has these `ids`.
pub fn link_name(url: &str, ids: &[&CustomerId]) -> Option<String> {
    let (scheme, rest) = url.split_once("://").filter(|(scheme, _)| ["http", "https"].contains(scheme))?;
    let identifies = |part: &str| {
        let digits = part.bytes().filter(u8::is_ascii_digit).count();
        let is_token = part.len() >= TOKEN_BYTES && part.contains(char::is_uppercase);
        is_token
            || ids.iter().any(|id| has_word(part, id.as_str().trim_start_matches(VISITOR_PREFIX)))
            || part.contains('@')
            || part.contains("%40")
            || digits >= IDENTIFYING_DIGITS
    };
    let mut parts = rest.split(['?', '#', ' ']).next()?.split('/');
    let host = parts.next()?.rsplit('@').next()?;
    let path = parts.flat_map(|part| ["/", if identifies(part) { "*" } else { part }]);
    Some([scheme, "://", host].into_iter().chain(path).flat_map(str::chars).take(LINK_CHARS_MAX).collect())
}

/// Whether `text` has `word` without a letter or digit beside it.
fn has_word(text: &str, word: &str) -> bool {
    text.match_indices(word).any(|(at, _)| {
        !text[..at].ends_with(char::is_alphanumeric) && !text[at + word.len()..].starts_with(char::is_alphanumeric)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_link_does_not_identify_its_recipient() {
        let ids: [CustomerId; 2] = ["ada", "anonymous:v7"].map(|id| id.parse().unwrap());
        let check = |url, name| assert_eq!(link_name(url, &ids.each_ref()).as_deref(), name, "{url}");
        check("https://shop.example/sale/2026?to=ada@example.org#top", Some("https://shop.example/sale/2026"));
        check("https://shop.example/users/ada/orders/1234567/", Some("https://shop.example/users/*/orders/*/"));
        check("http://ada:secret@shop.example/u/ada%40example.org", Some("http://shop.example/u/*"));
        check("https://shop.example/in/X5U3Uv9VwENEJeTInHDejBtsv", Some("https://shop.example/in/*"));
        check("https://shop.example/canada/v7/ada.pdf", Some("https://shop.example/canada/*/*"));
        check("clicked on a phone", None);
    }
}
