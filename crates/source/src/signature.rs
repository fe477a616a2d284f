//! Verifies the signature of a request: an HMAC or Ed25519 over its raw bytes, and a timestamp against replays.

mod signed_content;

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD_NO_PAD;
use baton_model::span::CalendarSpan;
use baton_model::value::Value;
use jiff::{SignedDuration, Timestamp};
use ring::signature::{ED25519, ED25519_PUBLIC_KEY_LEN, UnparsedPublicKey};
use ring::{digest, hmac};

use crate::document::SchemeDocument;
use crate::event_mapping::parse_timestamp;
use signed_content::SignedPart;
pub use signed_content::{InvalidHeaderName, header_name};

/// The difference between a signed timestamp and our clock that Stripe and Standard Webhooks allow.
pub(crate) const TOLERANCE: SignedDuration = SignedDuration::from_mins(5);

/// What is signed if a custom scheme does not specify it.
pub(crate) const OVER_DEFAULT: &str = "{body}";

/// The most signatures of one header that are tried.
const SIGNATURES_MAX: usize = 16;

/// The prefixes of a timestamp inside the signature header.
const TIMESTAMP_NAMES: [&str; 2] = ["t=", "ts="];

/// Describes how a sender signs its requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignatureScheme {
    /// The hash of an HMAC; `None` for Ed25519, where the secret is the sender's public key.
    hash: Option<HashFunction>,
    signed_parts: Vec<SignedPart>,
    header: String,
    prefix: String,
    encoding: SignatureEncoding,
    /// The header with the timestamp. If `None`, the timestamp is read from the signature header.
    timestamp: Option<String>,
    tolerance: SignedDuration,
    /// Whether the secret is `whsec_` followed by the key in base64.
    is_secret_encoded: bool,
}

/// The hash function of an HMAC.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "HashFunction")]
pub(crate) enum HashFunction {
    Sha1,
    Sha256,
    Sha384,
    Sha512,
}

/// The encoding of a signature.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Deserialize, serde::Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
#[schemars(rename = "SignatureEncoding")]
pub(crate) enum SignatureEncoding {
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
    encoding: SignatureEncoding,
    timestamp: Option<String>,
    tolerance: Option<CalendarSpan>,
}

#[derive(Debug, serde::Deserialize)]
#[serde(rename_all = "lowercase")]
enum Asymmetric {
    Ed25519,
}

enum VerificationKey {
    Hmac(Box<hmac::Key>),
    Ed25519(Vec<u8>),
}

/// The parts of a request that a signature may cover.
#[derive(Clone, Copy)]
pub struct SignedRequest<'a> {
    /// The URL as the sender called it.
    pub url: &'a str,
    /// The headers, by lower-case name.
    pub headers: &'a BTreeMap<String, String>,
    /// The raw body.
    pub body: &'a [u8],
}

/// Why a signature is rejected. The error reveals nothing about the secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SignatureError {
    /// This header, which the scheme requires, is missing.
    #[error("the header `{0}` is missing: this source only accepts signed requests")]
    Missing(String),
    /// This header has no valid timestamp.
    #[error("the header `{0}` has no valid timestamp")]
    NoTimestamp(String),
    /// The signature was made with another secret, or over other bytes.
    #[error("the signature in the header `{0}` does not match this request and the secret configured on this node")]
    Mismatch(String),
    /// The request is old, or a clock is wrong.
    #[error(
        "the request was signed at {signed}, which is more than {tolerance:#} from the current time: either it is a \
         replay or a clock is wrong"
    )]
    Stale {
        /// The signed timestamp.
        signed: Timestamp,
        /// The allowed difference from the current time.
        tolerance: SignedDuration,
    },
}

/// No built-in signature scheme has a name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "unknown signature scheme `{name}`: expected one of `{}`, or a custom scheme such as \
     `{{hmac: sha256, header: ...}}`",
    known.join("`, `")
)]
pub struct UnknownScheme {
    name: String,
    known: Vec<&'static str>,
}

impl SignatureScheme {
    /// Returns a built-in scheme, such as `stripe`.
    pub fn from_name(name: &str) -> Result<Self, UnknownScheme> {
        use HashFunction::{Sha1, Sha256};
        use SignatureEncoding::{Base64, Hex};
        #[rustfmt::skip]
        const KNOWN: [(&str, HashFunction, &str, &str, &str, SignatureEncoding, &str); 7] = [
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
            return Err(UnknownScheme { name: name.to_owned(), known: KNOWN.map(|known| known.0).into() });
        };
        Ok(Self {
            hash: Some(hash),
            signed_parts: signed_content::parse(over).expect("the built-in schemes are valid"),
            header: header.to_owned(),
            prefix: prefix.to_owned(),
            encoding,
            timestamp: (!timestamp.is_empty()).then(|| timestamp.to_owned()),
            tolerance: TOLERANCE,
            is_secret_encoded: matches!(name, "svix" | "standard_webhooks"),
        })
    }

    /// Compiles a custom scheme. The error is a field name and a message.
    pub fn from_document(document: &SchemeDocument) -> Result<Self, (&'static str, String)> {
        let SchemeDocument { hmac, header, over, prefix, encoding, timestamp, tolerance } = document;
        let over =
            signed_content::parse(over.as_deref().unwrap_or(OVER_DEFAULT)).map_err(|message| ("over", message))?;
        if (tolerance.is_some() || timestamp.is_some()) && !over.contains(&SignedPart::Timestamp) {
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
            signed_parts: over,
            header: header_name(header).map_err(|error| ("header", error.to_string()))?,
            prefix: prefix.clone(),
            encoding: *encoding,
            timestamp: timestamp
                .as_deref()
                .map(header_name)
                .transpose()
                .map_err(|error| ("timestamp", error.to_string()))?,
            tolerance: tolerance.as_ref().map_or(TOLERANCE, CalendarSpan::clock),
            is_secret_encoded: false,
        })
    }

    /// An Ed25519 scheme that a recipe describes; the error names its field.
    pub fn from_ed25519(document: Ed25519Document) -> Result<Self, (&'static str, String)> {
        let Ed25519Document { header, over, prefix, encoding, timestamp, tolerance, .. } = document;
        let as_hmac =
            SchemeDocument { hmac: HashFunction::Sha512, header, over, prefix, encoding, timestamp, tolerance };
        Ok(Self { hash: None, ..Self::from_document(&as_hmac)? })
    }

    /// Checks that one of `secrets` signed the request, and that any signed timestamp is close to `now`. Signatures are
    /// compared in constant time.
    pub fn verify(&self, request: SignedRequest<'_>, secrets: &[&str], now: Timestamp) -> Result<(), SignatureError> {
        let header = |name: &String| request.headers.get(name).ok_or_else(|| SignatureError::Missing(name.clone()));
        let signatures = header(&self.header)?;
        let timestamp =
            self.signed_parts.contains(&SignedPart::Timestamp).then(|| self.timestamp(request)).transpose()?;
        let mut message = Vec::with_capacity(request.body.len());
        for piece in &self.signed_parts {
            message.extend_from_slice(match piece {
                SignedPart::Text(text) => text.as_bytes(),
                SignedPart::Body => request.body,
                SignedPart::Url => request.url.as_bytes(),
                SignedPart::Header(name) => header(name)?.as_bytes(),
                SignedPart::Timestamp => timestamp.map_or("", |(text, _)| text).as_bytes(),
            });
        }
        let tags = signature_candidates(signatures)
            .filter_map(|element| self.encoding.decode(element.strip_prefix(&self.prefix)?));
        let tags: Vec<Vec<u8>> = tags.take(SIGNATURES_MAX).collect();
        let has_signed = |key| match key {
            VerificationKey::Hmac(key) => {
                // Signed once, whatever the number of tags; a second HMAC compares in constant time.
                let expected = hmac::sign(&key, hmac::sign(&key, &message).as_ref());
                tags.iter().any(|tag| hmac::verify(&key, tag, expected.as_ref()).is_ok())
            }
            VerificationKey::Ed25519(key) => {
                tags.iter().any(|tag| UnparsedPublicKey::new(&ED25519, &key).verify(&message, tag).is_ok())
            }
        };
        if !secrets.iter().filter_map(|secret| self.key(secret)).any(has_signed) {
            return Err(SignatureError::Mismatch(self.header.clone()));
        }
        match timestamp {
            Some((_, signed)) if now.duration_since(signed).abs() > self.tolerance => {
                Err(SignatureError::Stale { signed, tolerance: self.tolerance })
            }
            _ => Ok(()),
        }
    }

    /// Whether `secret` is a usable key for this scheme.
    pub fn is_valid_secret(&self, secret: &str) -> bool {
        self.key(secret).is_some()
    }

    /// Whether its secret is an Ed25519 public key.
    pub fn is_ed25519(&self) -> bool {
        self.hash.is_none()
    }

    /// Returns an identifier of a request that is stable across retries: a hash of its body and authenticated headers.
    /// Those are the signed headers, or `Idempotency-Key` if the sender uses an API key instead of a `scheme`.
    pub fn request_fingerprint(scheme: Option<&Self>, request: SignedRequest<'_>) -> String {
        let mut hash = digest::Context::new(&digest::SHA256);
        for text in Self::authenticated_headers(scheme).filter_map(|name| request.headers.get(name)) {
            hash.update(text.as_bytes());
            hash.update(b"\n");
        }
        hash.update(request.body);
        let first = hash.finish().as_ref().iter().take(16).fold(0_u128, |number, byte| number << 8 | u128::from(*byte));
        format!("{first:032x}")
    }

    /// Whether an authenticated header, such as `webhook-id`, carries the sender's id of the request.
    pub fn has_request_id(scheme: Option<&Self>, headers: &BTreeMap<String, String>) -> bool {
        const IDS: [&str; 3] = ["idempotency-key", "webhook-id", "svix-id"];
        Self::authenticated_headers(scheme).any(|name| IDS.contains(&name) && headers.contains_key(name))
    }

    fn authenticated_headers(scheme: Option<&Self>) -> impl Iterator<Item = &str> {
        let signed = scheme.into_iter().flat_map(|scheme| &scheme.signed_parts).filter_map(|piece| match piece {
            SignedPart::Header(name) => Some(name.as_str()),
            _ => None,
        });
        signed.chain(scheme.is_none().then_some("idempotency-key"))
    }

    /// Returns the timestamp as it was signed, and its parsed value.
    fn timestamp<'a>(&self, request: SignedRequest<'a>) -> Result<(&'a str, Timestamp), SignatureError> {
        let name = self.timestamp.as_ref().unwrap_or(&self.header);
        let header = request.headers.get(name).ok_or_else(|| SignatureError::Missing(name.clone()))?;
        let named = |element: &'a str| TIMESTAMP_NAMES.iter().find_map(|name| element.strip_prefix(name));
        let text = if self.timestamp.is_some() {
            Some(header.as_str())
        } else {
            header.split([',', ';', ' ']).find_map(named)
        };
        text.and_then(|text| Some((text, parse_timestamp(&Value::from(text))?)))
            .ok_or_else(|| SignatureError::NoTimestamp(name.clone()))
    }

    fn key(&self, secret: &str) -> Option<VerificationKey> {
        let Some(hash) = self.hash else {
            let mut decoded = [SignatureEncoding::Hex, SignatureEncoding::Base64]
                .into_iter()
                .filter_map(|form| form.decode(secret.trim()));
            return decoded.find(|key| key.len() == ED25519_PUBLIC_KEY_LEN).map(VerificationKey::Ed25519);
        };
        let algorithm = match hash {
            HashFunction::Sha1 => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
            HashFunction::Sha256 => hmac::HMAC_SHA256,
            HashFunction::Sha384 => hmac::HMAC_SHA384,
            HashFunction::Sha512 => hmac::HMAC_SHA512,
        };
        let encoded = || SignatureEncoding::Base64.decode(secret.strip_prefix("whsec_").unwrap_or(secret));
        let bytes = if self.is_secret_encoded { encoded()? } else { secret.as_bytes().to_vec() };
        (!bytes.is_empty()).then(|| VerificationKey::Hmac(Box::new(hmac::Key::new(algorithm, &bytes))))
    }
}

/// Returns every part of a header that could be a prefixed signature. Senders separate signatures with spaces, commas
/// or semicolons, which a prefix may contain too.
fn signature_candidates(header: &str) -> impl Iterator<Item = &str> {
    let parts = |word| str::split(word, [',', ';']).filter(move |part| *part != word);
    let words = header.split(' ').filter(move |word| *word != header);
    [header].into_iter().chain(words).chain(header.split(' ').flat_map(parts))
}

impl SignatureEncoding {
    fn decode(self, text: &str) -> Option<Vec<u8>> {
        match self {
            Self::Hex => hex::decode(text).ok(),
            Self::Base64 => {
                BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('=').replace('-', "+").replace('_', "/")).ok()
            }
        }
    }
}

#[cfg(test)]
mod tests;
