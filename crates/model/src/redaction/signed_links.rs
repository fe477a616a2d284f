//! Hides the cluster's signed links, such as unsubscribe links, where a reply, a provider's response or a report quotes
//! them.
//!
//! Such a link lets its holder act as the customer. Links are recognised by their URL and not by their signature, so
//! that truncated and wrapped links are found too.

use std::sync::Arc;

use memchr::memmem::Finder;

/// Replaces the token of a link.
const HIDDEN_TOKEN: &str = "hidden";

/// The token of a link in a test or a preview, which changes nothing.
const TEST_TOKEN: &str = "test";

/// The length of the shortest signature, 16 bytes, in base64url.
const TOKEN_CHARS_MIN: usize = 22;

/// How a slash and a colon are written in plain text, in JSON, in HTML, and in the query of another URL.
const ESCAPES: [(&str, &str); 5] = [("/", ":"), ("\\/", ":"), ("&#x2F;", ":"), ("%2F", "%3A"), ("%2f", "%3a")];

/// Finds and disables signed links. The default finds none.
#[derive(Debug, Clone, Default)]
pub struct SignedLinks {
    /// Finds the host name, which escaping does not change.
    host: Option<Arc<Finder<'static>>>,
    /// The URL prefixes that precede a token, in each escaped form.
    prefixes: Arc<[String]>,
}

impl SignedLinks {
    /// Creates a matcher for links that consist of `url`, one of `routes` and a token.
    pub fn new(url: &str, routes: &[&str]) -> Self {
        let base = url.split_once("://").map_or(url, |(_, rest)| rest);
        let spellings = |route| {
            let prefix = format!("{base}{route}");
            ESCAPES.map(|(slash, colon)| prefix.replace(':', colon).replace('/', slash))
        };
        let host = base.split([':', '/']).next().unwrap_or_default();
        let host = (!host.is_empty()).then(|| Arc::new(Finder::new(host).into_owned()));
        Self { host, prefixes: routes.iter().flat_map(spellings).collect() }
    }

    /// Returns whether these bytes can contain a link. It is much cheaper than decoding them.
    pub fn may_be_in(&self, bytes: &[u8]) -> bool {
        self.host.as_ref().is_some_and(|host| host.find(bytes).is_some())
    }

    /// Replaces the token of each link in `text`.
    pub fn hide(&self, text: &mut String) {
        for prefix in &*self.prefixes {
            let mut start = 0;
            while let Some(found) = text[start..].find(prefix) {
                start += found + prefix.len();
                let mut length = token_length(&text[start..]);
                if length == 0 || [HIDDEN_TOKEN, TEST_TOKEN].contains(&&text[start..start + length]) {
                    continue;
                }
                // An email client may wrap a quoted link. If the line breaks near the start of the token, most of the
                // secret is on the next line, so hide that part too.
                let next_line = text[start + length..].trim_start_matches(['=', '\r', '\n', '>', ' ']);
                let rest = text.len() - next_line.len();
                if length < TOKEN_CHARS_MIN && text[start + length..rest].contains('\n') {
                    length = rest - start + token_length(next_line);
                }
                text.replace_range(start..start + length, HIDDEN_TOKEN);
            }
        }
    }
}

fn token_length(text: &str) -> usize {
    text.bytes().take_while(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(byte)).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_tokens_of_own_links_are_hidden() {
        let links = SignedLinks::new("https://shop.example:8443/m", &["/unsubscribe/", "/track/"]);
        for (text, is_hidden) in [
            ("> é <https://shop.example:8443/m/unsubscribe/TOKEN>, shop.example:8443/m/track/TOKEN", true),
            (r#"{"url": "https:\/\/shop.example:8443\/m\/unsubscribe\/TOKEN"}"#, true),
            ("https://click.example/?u=https%3A%2F%2Fshop.example%3A8443%2Fm%2Funsubscribe%2FTOKEN&a=1", true),
            ("https://shop.example:8443/m/unsubscribe/test", false),
            ("https://parcels.example/m/track/TOKEN https://shop.example:8443/orders/TOKEN", false),
        ] {
            let original = text.replace("TOKEN", "X5U3Uv9V4wEN1E7Je3TInHDe9jB7tsv84qiH7i8I-_");
            let mut shown = original.clone();
            assert!(links.may_be_in(shown.as_bytes()));
            links.hide(&mut shown);
            assert_eq!(shown, if is_hidden { text.replace("TOKEN", "hidden") } else { original });
        }
        let mut wrapped = "> shop.example:8443/m/unsubscribe/X5U3Uv\r\n> 9V4wEN1E7Je3TInHDe9jB7 Thanks".to_owned();
        links.hide(&mut wrapped);
        assert_eq!(wrapped, "> shop.example:8443/m/unsubscribe/hidden Thanks");
    }
}
