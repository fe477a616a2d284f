//! Browser keys: API keys that are embedded in web pages and apps, and are therefore public. They can only send events.
//! Such an event is trusted to be from the customer only if the site's server has signed the customer id.

use std::fmt;
use std::str::FromStr;

/// The additional settings of an API key that is a browser key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrowserKeySettings {
    /// The origins of the pages that may use the key. Native apps send no origin.
    pub origins: Vec<WebOrigin>,
    /// The secret with which the site's server signs customer ids.
    pub signing: SigningSecret,
    /// The signing secret before the last rotation. It expires together with the key's [previous
    /// secret](super::ApiKey::previous).
    pub previous_signing: Option<SigningSecret>,
}

/// An HMAC key. It is stored unhashed, because nodes need it to verify signatures.
#[derive(Clone, PartialEq, Eq)]
pub struct SigningSecret(pub String);

/// An origin as browsers send it (RFC 6454), such as `https://shop.example`, or a wildcard for subdomains, such as
/// `https://*.shop.example`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WebOrigin(String);

/// A string is not a valid [`WebOrigin`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid origin `{text}`: {advice}")]
pub struct ParseOriginError {
    text: String,
    advice: &'static str,
}

impl BrowserKeySettings {
    /// Returns whether a page with this `Origin` header may use the key.
    pub fn allows(&self, origin: &str) -> bool {
        self.origins.iter().any(|allowed| allowed.matches(origin))
    }
}

impl WebOrigin {
    /// Enough for a scheme, the longest host name and a port.
    const BYTES_MAX: usize = 300;

    /// Returns the origin in lower case, without the default port.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn matches(&self, origin: &str) -> bool {
        let Some((scheme, domain)) = self.0.split_once('*') else { return self.0 == origin };
        let subdomain = origin.strip_prefix(scheme).and_then(|rest| rest.strip_suffix(domain));
        subdomain.is_some_and(is_name)
    }
}

impl FromStr for WebOrigin {
    type Err = ParseOriginError;

    fn from_str(text: &str) -> Result<Self, ParseOriginError> {
        let refuse = |advice| Err(ParseOriginError { text: text.to_owned(), advice });
        let lower = text.trim().to_ascii_lowercase();
        let Some((scheme, authority)) = lower.split_once("://").filter(|(scheme, _)| is_name(scheme)) else {
            return refuse("include the scheme, as in `https://shop.example`");
        };
        let authority = authority.trim_end_matches('/');
        if authority.contains(['/', '?', '#']) {
            return refuse("omit the path, as in `https://shop.example`");
        }
        let (host, port) = authority.rsplit_once(':').filter(|_| !authority.ends_with(']')).unzip();
        let host = host.unwrap_or(authority);
        let is_host = host == "[::1]" || is_name(host.strip_prefix("*.").unwrap_or(host));
        if !is_host || lower.len() > Self::BYTES_MAX {
            return refuse(
                "expected an ASCII host name such as `shop.example`, `xn--mnchen-3ya.example` or `*.shop.example`",
            );
        }
        match (scheme, port.map(str::parse::<u16>)) {
            (_, None) | ("http", Some(Ok(80))) | ("https", Some(Ok(443))) => Ok(Self(format!("{scheme}://{host}"))),
            (_, Some(Ok(port))) => Ok(Self(format!("{scheme}://{host}:{port}"))),
            (_, Some(Err(_))) => refuse("expected a port number, as in `http://localhost:3000`"),
        }
    }
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
}

impl fmt::Display for WebOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for SigningSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("…")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn origins_are_validated_and_normalised() {
        for (typed, expected) in [
            (" HTTPS://Shop.Example/ ", Ok("https://shop.example")),
            ("https://shop.example:443", Ok("https://shop.example")),
            ("http://localhost:3000", Ok("http://localhost:3000")),
            ("http://[::1]", Ok("http://[::1]")),
            ("http://[::1]:3000", Ok("http://[::1]:3000")),
            ("capacitor://localhost", Ok("capacitor://localhost")),
            ("https://*.shop.example", Ok("https://*.shop.example")),
            ("shop.example", Err("include the scheme")),
            ("*", Err("include the scheme")),
            ("https://*", Err("host name")),
            ("https://*shop.example", Err("host name")),
            ("https://münchen.example", Err("an ASCII host")),
            ("https://shop.example/cart", Err("omit the path")),
            ("https://shop.example:web", Err("a port number")),
        ] {
            match (typed.parse::<WebOrigin>(), expected) {
                (Ok(origin), Ok(expected)) => assert_eq!(origin.as_str(), expected),
                (Err(error), Err(advice)) => assert!(error.advice.contains(advice), "{error}"),
                (found, _) => panic!("{typed}: {found:?}"),
            }
        }
    }

    #[test]
    fn wildcard_matches_only_subdomains() {
        for (allowed, origin, expected) in [
            ("https://shop.example", "https://shop.example", true),
            ("https://shop.example", "http://shop.example", false),
            ("https://shop.example", "https://shop.example:8443", false),
            ("https://shop.example", "https://www.shop.example", false),
            ("https://shop.example", "null", false),
            ("https://*.shop.example", "https://a.b.shop.example", true),
            ("https://*.shop.example", "https://shop.example", false),
            ("https://*.shop.example", "https://myshop.example", false),
            ("https://*.shop.example", "https://a.shop.example.org", false),
        ] {
            assert_eq!(allowed.parse::<WebOrigin>().unwrap().matches(origin), expected, "{origin} by {allowed}");
        }
    }
}
