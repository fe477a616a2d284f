//! The `public` section: the address and the URL of the public listener, which serves recipient pages and the Segment
//! API.

use std::net::SocketAddr;

use serde::de::Deserializer;
use serde::{Deserialize, Serialize};

use super::address::listen_address;
use super::parse_with::ParseWith;

/// The longest URL. With a link's path appended, it must fit into one line of an email, which has 998 characters (RFC
/// 5322).
const URL_BYTES_MAX: usize = 200;

/// The `public` section.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, Serialize, Default)]
#[serde(default, deny_unknown_fields)]
pub struct PublicConfig {
    /// The listen address, or `None` for no public listener. Port 0 picks a free port. Any address is allowed, because
    /// the routes need a link or a key. It belongs behind a proxy that terminates TLS.
    #[serde(deserialize_with = "listen")]
    pub listen: Option<SocketAddr>,
    /// The URL under which customers reach the pages of the nodes; without it messages have no links.
    #[serde(deserialize_with = "url")]
    pub url: Option<String>,
}

impl PublicConfig {
    /// The path of the URL, such as `/mail`; empty if it has none.
    pub fn path(&self) -> &str {
        let rest = self.url.as_deref().and_then(|url| url.split_once("://")).map_or("", |(_, rest)| rest);
        rest.find('/').map_or("", |at| &rest[at..])
    }

    /// Returns whether links use plain HTTP to a host other than this machine. Email clients do not unsubscribe through
    /// such links.
    pub(super) fn is_plaintext(&self) -> bool {
        let host = self.url.as_deref().and_then(|url| url.strip_prefix("http://"));
        let is_here = |host: &str| ["localhost", "127.", "[::1]"].iter().any(|here| host.starts_with(here));
        host.is_some_and(|host| !is_here(host))
    }
}

fn listen<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<SocketAddr>, D::Error> {
    // Compose files omit a value by setting its variable to the empty string.
    let parse = |text: &str| if text.is_empty() { Ok(None) } else { listen_address(text).map(Some) };
    deserializer.deserialize_str(ParseWith(parse))
}

pub(super) fn url<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<String>, D::Error> {
    deserializer.deserialize_str(ParseWith(parse_url))
}

/// Parses a base URL to which paths can be appended, and removes a trailing slash.
fn parse_url(text: &str) -> Result<Option<String>, String> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(None);
    }
    if text.contains('@') {
        return Err("contains credentials: expected a host and an optional path".to_owned());
    }
    let refuse = |advice: &str| Err(format!("is `{text}`: {advice}"));
    let Some((scheme, rest)) = text.split_once("://") else {
        return refuse(&format!("add a scheme, as in `https://{text}`"));
    };
    let scheme = scheme.to_ascii_lowercase();
    if !["https", "http"].contains(&scheme.as_str()) {
        return refuse("expected a URL that begins with `https://`");
    }
    let rest = rest.trim_end_matches('/');
    let (host, path) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    if host.is_empty() {
        return refuse("expected a host and an optional path, such as `https://news.shop.example/mail`");
    }
    if !host.is_ascii() {
        return refuse("the host must be ASCII; use its Punycode form, which begins with `xn--`");
    }
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~%:[]/".contains(&byte);
    if !host.bytes().chain(path.bytes()).all(is_plain) {
        return refuse("use only letters, digits, `-`, `.`, `_`, `~` and `%`, because paths are appended to this URL");
    }
    let url = format!("{scheme}://{}{path}", host.to_ascii_lowercase());
    if url.len() > URL_BYTES_MAX {
        return Err(format!(
            "has {} characters: expected at most {URL_BYTES_MAX}, so that a link fits on one line of an email",
            url.len()
        ));
    }
    Ok(Some(url))
}

#[cfg(test)]
mod tests {
    //! Tests the parsing of the public URL.

    use super::*;

    #[test]
    fn a_url_must_be_a_valid_base_for_links() {
        let right = [
            ("https://news.shop.example", "https://news.shop.example", ""),
            ("HTTPS://News.Shop.Example/Mail/ ", "https://news.shop.example/Mail", "/Mail"),
            ("http://127.0.0.1:7403/", "http://127.0.0.1:7403", ""),
            ("http://[::1]:7403/a/b", "http://[::1]:7403/a/b", "/a/b"),
        ];
        for (text, url, path) in right {
            let config = PublicConfig { listen: None, url: parse_url(text).unwrap() };
            assert_eq!((config.url.as_deref(), config.path()), (Some(url), path), "{text}");
        }
        assert_eq!(parse_url(" "), Ok(None));
        let long = format!("https://news.shop.example/{}", "a".repeat(200));
        let wrong = [
            ("news.shop.example", "as in `https://news.shop.example`"),
            ("ftp://news.shop.example", "begins with `https://`"),
            ("https://", "expected a host"),
            ("https://ada:secret@news.shop.example", "expected a host"),
            ("https://münchen.example", "`xn--`"),
            ("https://news.shop.example/?a=", "paths are appended"),
            ("https://news.shop.example/{link}", "paths are appended"),
            ("https://news.shop.example/a b", "paths are appended"),
            (&long, "expected at most 200"),
        ];
        for (text, expected) in wrong {
            let error = parse_url(text).unwrap_err();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
