//! Verifies the signature of a request: an HMAC or Ed25519 over its raw bytes, and a timestamp against replays.

mod over;

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use baton_model::span::CalendarSpan;
use baton_model::value::Value;
use jiff::{SignedDuration, Timestamp};
use ring::signature::{ED25519, ED25519_PUBLIC_KEY_LEN, UnparsedPublicKey};
use ring::{digest, hmac};

use crate::document::SchemeDocument;
use crate::line::instant;
use over::Piece;
pub use over::header_name;

/// What Stripe and Standard Webhooks allow between a timestamp and our clock.
pub(crate) const TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

/// What is signed if a custom scheme does not specify it.
pub(crate) const OVER_DEFAULT: &str = "{body}";

/// The most signatures of one header that are tried.
const SIGNATURES_MAX: usize = 16;

/// Names of the timestamp where it stands beside the signatures.
const TIMESTAMP_NAMES: [&str; 2] = ["t=", "ts="];

/// How a sender signs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scheme {
    /// The hash of an HMAC; `None` for Ed25519, where the secret is the sender's public key.
    hash: Option<Hash>,
    over: Vec<Piece>,
    header: String,
    prefix: String,
    encoding: Encoding,
    /// The header with the timestamp; without one it stands beside the signatures.
    timestamp: Option<String>,
    tolerance: SignedDuration,
    /// The key is what the secret says in base64, behind `whsec_`.
    is_secret_encoded: bool,
}

/// The hash function of an HMAC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "HashFunction")]
pub(crate) enum Hash {
    Sha1,
    Sha256,
    Sha384,
    Sha512,
}

/// The encoding of a signature.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "SignatureEncoding")]
pub(crate) enum Encoding {
    /// Hexadecimal.
    #[default]
    Hex,
    /// Base64, in the standard or the URL-safe alphabet.
    Base64,
}

/// An Ed25519 signature as a recipe describes it. All fields but `signature` are those of [`SchemeDocument`].
#[derive(Debug, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ed25519Document {
    #[serde(rename = "signature")]
    _algorithm: Asymmetric,
    header: String,
    over: Option<String>,
    #[serde(default)]
    prefix: String,
    #[serde(default)]
    encoding: Encoding,
    timestamp: Option<String>,
    tolerance: Option<CalendarSpan>,
}

#[derive(Debug, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
enum Asymmetric {
    Ed25519,
}

/// What verifies a signature.
enum Key {
    Hmac(Box<hmac::Key>),
    Ed25519(Vec<u8>),
}

/// What of a request may be signed.
#[derive(Clone, Copy)]
pub struct Signed<'a> {
    /// As the sender has it.
    pub url: &'a str,
    /// By their names in lower case.
    pub headers: &'a BTreeMap<String, String>,
    /// As it came.
    pub body: &'a [u8],
}

/// Why a request is not believed. It tells nothing of the secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// It is not signed, or not so.
    #[error("the header `{0}` is missing: this source only accepts signed requests")]
    Missing(String),
    /// Its time cannot be read.
    #[error("the header `{0}` has no valid timestamp")]
    NoTimestamp(String),
    /// With another secret, or over other bytes.
    #[error("the signature in the header `{0}` does not match this request and the secret configured on this node")]
    Wrong(String),
    /// It is old, or a clock is wrong.
    #[error(
        "the request was signed at {signed}, which is more than {tolerance:#} from the current time: either it is a \
         replay or a clock is wrong"
    )]
    Stale {
        /// As it says.
        signed: Timestamp,
        /// What is allowed.
        tolerance: SignedDuration,
    },
}

impl Scheme {
    /// That of a sender whom Baton knows.
    pub fn named(name: &str) -> Result<Self, String> {
        use Encoding::{Base64, Hex};
        use Hash::{Sha1, Sha256};
        #[rustfmt::skip]
        const KNOWN: [(&str, Hash, &str, &str, &str, Encoding, &str); 7] = [
            ("stripe",            Sha256, "{timestamp}.{body}",                      "stripe-signature",            "v1=",   Hex,    ""),
            ("shopify",           Sha256, "{body}",                                  "x-shopify-hmac-sha256",       "",      Base64, ""),
            ("zendesk",           Sha256, "{timestamp}{body}",                       "x-zendesk-webhook-signature", "",      Base64, "x-zendesk-webhook-signature-timestamp"),
            ("intercom",          Sha1,   "{body}",                                  "x-hub-signature",             "sha1=", Hex,    ""),
            ("meta",              Sha256, "{body}",                                  "x-hub-signature-256",         "sha256=", Hex,  ""),
            ("svix",              Sha256, "{headers.svix-id}.{timestamp}.{body}",    "svix-signature",              "v1,",   Base64, "svix-timestamp"),
            ("standard_webhooks", Sha256, "{headers.webhook-id}.{timestamp}.{body}", "webhook-signature",           "v1,",   Base64, "webhook-timestamp"),
        ];
        let plain = name.to_lowercase().replace(['-', ' '], "_");
        let Some((name, hash, over, header, prefix, encoding, timestamp)) =
            KNOWN.into_iter().find(|known| known.0 == plain)
        else {
            let names = KNOWN.map(|known| known.0).join("`, `");
            return Err(format!(
                "unknown signature scheme `{name}`: expected one of `{names}`, or a custom scheme such as \
                 `{{hmac: sha256, header: ...}}`"
            ));
        };
        Ok(Self {
            hash: Some(hash),
            over: over::parse(over)?,
            header: header.to_owned(),
            prefix: prefix.to_owned(),
            encoding,
            timestamp: (!timestamp.is_empty()).then(|| timestamp.to_owned()),
            tolerance: TOLERANCE,
            is_secret_encoded: matches!(name, "svix" | "standard_webhooks"),
        })
    }

    /// One that a document describes; the error names its field.
    pub fn of(document: &SchemeDocument) -> Result<Self, (&'static str, String)> {
        let SchemeDocument { hmac, header, over, prefix, encoding, timestamp, tolerance } = document;
        let over = over::parse(over.as_deref().unwrap_or(OVER_DEFAULT)).map_err(|message| ("over", message))?;
        if (tolerance.is_some() || timestamp.is_some()) && !over.contains(&Piece::Timestamp) {
            let message = "`over` must contain `{timestamp}`, because an unsigned timestamp proves nothing: add it, or \
                           remove `timestamp` and `tolerance`";
            return Err(("over", message.to_owned()));
        }
        if tolerance.as_ref().is_some_and(|span| !span.is_exact() || !span.is_positive()) {
            return Err((
                "tolerance",
                "invalid tolerance: expected a positive duration in minutes or hours, such as `5m`".to_owned(),
            ));
        }
        Ok(Self {
            hash: Some(*hmac),
            over,
            header: header_name(header).map_err(|message| ("header", message))?,
            prefix: prefix.clone(),
            encoding: *encoding,
            timestamp: timestamp.as_deref().map(header_name).transpose().map_err(|message| ("timestamp", message))?,
            tolerance: tolerance.as_ref().map_or(TOLERANCE, CalendarSpan::clock),
            is_secret_encoded: false,
        })
    }

    /// An Ed25519 scheme that a recipe describes; the error names its field.
    pub fn of_ed25519(document: Ed25519Document) -> Result<Self, (&'static str, String)> {
        let Ed25519Document { header, over, prefix, encoding, timestamp, tolerance, .. } = document;
        let as_hmac = SchemeDocument { hmac: Hash::Sha512, header, over, prefix, encoding, timestamp, tolerance };
        Ok(Self { hash: None, ..Self::of(&as_hmac)? })
    }

    /// Whether one of the secrets has signed the request, and not long from `now`. It takes the same time wherever a signature differs.
    pub fn verify(&self, request: Signed<'_>, secrets: &[&str], now: Timestamp) -> Result<(), SignatureError> {
        let header = |name: &String| request.headers.get(name).ok_or_else(|| SignatureError::Missing(name.clone()));
        let signatures = header(&self.header)?;
        let timestamp = self.over.contains(&Piece::Timestamp).then(|| self.timestamp(request)).transpose()?;
        let mut message = Vec::with_capacity(request.body.len());
        for piece in &self.over {
            message.extend_from_slice(match piece {
                Piece::Text(text) => text.as_bytes(),
                Piece::Body => request.body,
                Piece::Url => request.url.as_bytes(),
                Piece::Header(name) => header(name)?.as_bytes(),
                Piece::Timestamp => timestamp.map_or("", |(text, _)| text).as_bytes(),
            });
        }
        let tags = elements(signatures).filter_map(|element| self.encoding.decode(element.strip_prefix(&self.prefix)?));
        let tags: Vec<Vec<u8>> = tags.take(SIGNATURES_MAX).collect();
        let has_signed = |key| match key {
            Key::Hmac(key) => {
                // Signed once, whatever the number of tags; a second HMAC compares in constant time.
                let expected = hmac::sign(&key, hmac::sign(&key, &message).as_ref());
                tags.iter().any(|tag| hmac::verify(&key, tag, expected.as_ref()).is_ok())
            }
            Key::Ed25519(key) => {
                tags.iter().any(|tag| UnparsedPublicKey::new(&ED25519, &key).verify(&message, tag).is_ok())
            }
        };
        if !secrets.iter().filter_map(|secret| self.key(secret)).any(has_signed) {
            return Err(SignatureError::Wrong(self.header.clone()));
        }
        match timestamp {
            Some((_, signed)) if now.duration_since(signed).abs() > self.tolerance => {
                Err(SignatureError::Stale { signed, tolerance: self.tolerance })
            }
            _ => Ok(()),
        }
    }

    /// Whether a secret can sign at all.
    pub fn takes(&self, secret: &str) -> bool {
        self.key(secret).is_some()
    }

    /// Whether its secret is an Ed25519 public key.
    pub fn is_ed25519(&self) -> bool {
        self.hash.is_none()
    }

    /// What tells a request from every other one and stays when it is sent again: the hash of its body, and of the headers that its sender
    /// vouches for. Those are the signed ones, and `Idempotency-Key` for a sender with a key.
    pub fn name_of(scheme: Option<&Self>, request: Signed<'_>) -> String {
        let mut hash = digest::Context::new(&digest::SHA256);
        for text in Self::vouched_headers(scheme).filter_map(|name| request.headers.get(name)) {
            hash.update(text.as_bytes());
            hash.update(b"\n");
        }
        hash.update(request.body);
        let first = hash.finish().as_ref().iter().take(16).fold(0_u128, |number, byte| number << 8 | u128::from(*byte));
        format!("{first:032x}")
    }

    /// Whether one of those headers is an id that the sender gives each request, such as `webhook-id`.
    pub fn has_request_id(scheme: Option<&Self>, headers: &BTreeMap<String, String>) -> bool {
        const IDS: [&str; 3] = ["idempotency-key", "webhook-id", "svix-id"];
        Self::vouched_headers(scheme).any(|name| IDS.contains(&name) && headers.contains_key(name))
    }

    fn vouched_headers(scheme: Option<&Self>) -> impl Iterator<Item = &str> {
        let signed = scheme.into_iter().flat_map(|scheme| &scheme.over).filter_map(|piece| match piece {
            Piece::Header(name) => Some(name.as_str()),
            _ => None,
        });
        signed.chain(scheme.is_none().then_some("idempotency-key"))
    }

    /// The timestamp as it is signed, and what it says.
    fn timestamp<'a>(&self, request: Signed<'a>) -> Result<(&'a str, Timestamp), SignatureError> {
        let name = self.timestamp.as_ref().unwrap_or(&self.header);
        let header = request.headers.get(name).ok_or_else(|| SignatureError::Missing(name.clone()))?;
        let named = |element: &'a str| TIMESTAMP_NAMES.iter().find_map(|name| element.strip_prefix(name));
        let text = if self.timestamp.is_some() {
            Some(header.as_str())
        } else {
            header.split([',', ';', ' ']).find_map(named)
        };
        text.and_then(|text| Some((text, instant(&Value::from(text))?)))
            .ok_or_else(|| SignatureError::NoTimestamp(name.clone()))
    }

    fn key(&self, secret: &str) -> Option<Key> {
        let Some(hash) = self.hash else {
            let mut decoded =
                [Encoding::Hex, Encoding::Base64].into_iter().filter_map(|form| form.decode(secret.trim()));
            return decoded.find(|key| key.len() == ED25519_PUBLIC_KEY_LEN).map(Key::Ed25519);
        };
        let algorithm = match hash {
            Hash::Sha1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            Hash::Sha256 => hmac::HMAC_SHA256,
            Hash::Sha384 => hmac::HMAC_SHA384,
            Hash::Sha512 => hmac::HMAC_SHA512,
        };
        let encoded = || Encoding::Base64.decode(secret.strip_prefix("whsec_").unwrap_or(secret));
        let bytes = if self.is_secret_encoded { encoded()? } else { secret.as_bytes().to_vec() };
        (!bytes.is_empty()).then(|| Key::Hmac(Box::new(hmac::Key::new(algorithm, &bytes))))
    }
}

/// What may be a signature with its prefix: senders part them by spaces, commas or semicolons, and a prefix may have one of those in it.
fn elements(header: &str) -> impl Iterator<Item = &str> {
    let parts = |word| str::split(word, [',', ';']).filter(move |part| *part != word);
    let words = header.split(' ').filter(move |word| *word != header);
    [header].into_iter().chain(words).chain(header.split(' ').flat_map(parts))
}

impl Encoding {
    fn decode(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Self::Hex => {
                (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok()).collect()
            }
            Self::Base64 => {
                BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('=').replace('-', "+").replace('_', "/")).ok()
            }
        }
    }
}

#[cfg(test)]
mod tests;
