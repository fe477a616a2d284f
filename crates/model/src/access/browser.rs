//! Browser keys. They stand in pages and apps, so everybody has them: they send events and do nothing else, and an event counts as the
//! customer's own only if the site's server has signed the customer's id.

use std::fmt;
use std::str::FromStr;

/// What a browser key has beside what every key has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Browser {
    /// The pages that may use it. Apps name no origin.
    pub origins: Vec<WebOrigin>,
    /// With this the site's server signs the ids of customers.
    pub signing: SigningSecret,
    /// The one before the last rotation. It ends with [`Key::previous`](super::Key::previous).
    pub previous_signing: Option<SigningSecret>,
}

/// The key of an HMAC, as its text. Nodes need it whole to check a signature.
#[derive(Clone, PartialEq, Eq)]
pub struct SigningSecret(pub String);

/// An origin as browsers send it (RFC 6454), such as `https://shop.example`; or all below a domain: `https://*.shop.example`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WebOrigin(String);

/// A text that is no origin.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid origin `{text}`: {advice}")]
pub struct NoOrigin {
    text: String,
    advice: &'static str,
}

impl Browser {
    /// Whether a page with this header `Origin` may use the key.
    pub fn allows(&self, origin: &str) -> bool {
        self.origins.iter().any(|allowed| allowed.matches(origin))
    }
}

impl WebOrigin {
    /// The longest: a scheme, the longest host name, and a port.
    const BYTES_MAX: usize = 300;

    /// In small letters, without the default port.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    fn matches(&self, origin: &str) -> bool {
        let Some((scheme, domain)) = self.0.split_once('*') else { return self.0 == origin };
        let below = origin.strip_prefix(scheme).and_then(|rest| rest.strip_suffix(domain));
        below.is_some_and(is_name)
    }
}

impl FromStr for WebOrigin {
    type Err = NoOrigin;

    fn from_str(text: &str) -> Result<Self, NoOrigin> {
        let refuse = |advice| Err(NoOrigin { text: text.to_owned(), advice });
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
    fn an_origin_is_kept_as_browsers_send_it() {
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
    fn a_star_stands_for_subdomains_and_nothing_else() {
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
