//! Whether a webhook is the provider's.

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::value::Value;
use baton_source::{Scheme, Signed, media_type, read_body};
use jiff::Timestamp;
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use ring::{digest, hmac};

use crate::account::{Account, AccountError};
use crate::expression::text;

/// The key that Twilio signs with.
pub(crate) const TOKEN: &str = "token";
/// The key with what all others sign with, or with their public key.
const SECRET: &str = "webhook_secret";
/// The key with a password that the operator has chosen.
const PASSWORD: &str = "webhook_password";

/// Twilio signs its fields in sorted order, so they are collected before the sender is known. It sends some dozens; a request with more
/// than these is refused.
const TWILIO_FIELDS_MAX: usize = 1_000;

/// The bytes of a P-256 key as `SubjectPublicKeyInfo`, and of the point at its end.
const PUBLIC_KEY_BYTES: usize = 91;
const POINT_BYTES: usize = 65;

/// A request to the address of a provider. It has no `Debug`, for the sake of what it says.
pub struct Webhook<'a> {
    /// What of it may be signed.
    pub signed: Signed<'a>,
    /// The `ref` at the end of its path, if this cluster made it.
    pub reference: Option<&'a str>,
    /// The password of basic authentication, or a bearer token.
    pub password: Option<&'a str>,
}

/// Why a webhook is not taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Disbelief {
    /// The recipe has none.
    #[error("this provider has no webhook")]
    NoWebhook,
    /// It does not prove who sent it.
    #[error("{0}")]
    Unproven(String),
    /// It is the provider's, and cannot be read.
    #[error("{0}")]
    Unreadable(String),
}

/// One way to prove it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Proof {
    /// HMAC-SHA-1 of the URL and the fields of the form.
    Twilio,
    /// ECDSA over a timestamp and the body.
    Sendgrid,
    /// HMAC-SHA-256 of two fields of the body.
    Mailgun,
    /// HMAC-SHA-256 of the fields, among them.
    Vonage,
    /// A signature as [`Proof::Signature`], and the password in a handshake.
    Meta(Scheme),
    /// An HMAC or Ed25519 signature in a header.
    Signature(Scheme),
    /// By basic authentication, as a bearer token, or as `password` in the query.
    Password,
    /// It came to the address that only this message was given.
    Callback,
}

/// What a webhook may speak of.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trust {
    Provider,
    OneMessage,
}

impl Proof {
    pub(crate) fn named(name: &str) -> Result<Self, String> {
        Ok(match name {
            "twilio" => Self::Twilio,
            "sendgrid" => Self::Sendgrid,
            "mailgun" => Self::Mailgun,
            "vonage" => Self::Vonage,
            "meta" => Self::Meta(Scheme::named(name)?),
            "svix" | "standard_webhooks" => Self::Signature(Scheme::named(name)?),
            "password" | "bearer" => Self::Password,
            "callback" => Self::Callback,
            _ => {
                let known = "`bearer`, `callback`, `password`, `mailgun`, `meta`, `sendgrid`, `standard_webhooks`, `svix`, `twilio`, `vonage`";
                return Err(format!(
                    "unknown verification method `{name}`: expected one of {known}, `{{hmac: sha256, header: ..}}` or \
                     `{{signature: ed25519, header: ..}}`"
                ));
            }
        })
    }

    /// The keys that it takes; it verifies with the first.
    pub(crate) fn keys(&self) -> &'static [&'static str] {
        match self {
            Self::Twilio => &[TOKEN],
            Self::Sendgrid | Self::Mailgun | Self::Vonage | Self::Signature(_) => &[SECRET],
            Self::Meta(_) => &[SECRET, PASSWORD],
            Self::Password => &[PASSWORD],
            Self::Callback => &[],
        }
    }

    /// The error says why not.
    fn check(&self, webhook: &Webhook<'_>, secret: &str, now: Timestamp) -> Result<Trust, String> {
        let unless = |holds: bool, what: &str| {
            if holds { Ok(Trust::Provider) } else { Err(format!("{what} is missing or wrong")) }
        };
        match self {
            Self::Twilio => unless(twilio(webhook, secret).is_some(), "the signature of this URL and form"),
            Self::Sendgrid => unless(sendgrid(webhook, secret).is_some(), "the signature"),
            Self::Mailgun => unless(mailgun(webhook, secret).is_some(), "the signature"),
            Self::Vonage => unless(vonage(webhook, secret).is_some(), "the signature"),
            Self::Meta(scheme) | Self::Signature(scheme) => scheme
                .verify(webhook.signed, &[secret], now)
                .map(|()| Trust::Provider)
                .map_err(|error| error.to_string()),
            Self::Password => {
                // A proxy may add an `Authorization` header of its own.
                let given = [webhook.password.map(str::to_owned), webhook.parameter("password")];
                unless(given.iter().flatten().any(|given| is_same(given, secret)), "the password")
            }
            Self::Callback => unless(webhook.reference.is_some(), "the token at the end of the callback URL")
                .map(|_| Trust::OneMessage),
        }
    }
}

impl Account {
    /// What to answer a provider that asks whether its address is served.
    pub fn challenge(&self, webhook: &Webhook<'_>) -> Option<String> {
        let is_meta = self.proofs().any(|proof| matches!(proof, Proof::Meta(_)));
        let is_known = is_same(&webhook.parameter("hub.verify_token")?, self.value(PASSWORD)?);
        webhook.parameter("hub.challenge").filter(|_| is_meta && is_known)
    }

    /// What the first proof that holds allows. One whose secret is not configured never holds.
    pub(crate) fn believe(&self, proofs: &[Proof], webhook: &Webhook<'_>, now: Timestamp) -> Result<Trust, Disbelief> {
        let mut reasons = Vec::new();
        for proof in proofs {
            let secret = proof
                .keys()
                .first()
                .map_or(Ok(""), |key| self.value(key).ok_or_else(|| format!("`{key}` is not configured")));
            match secret.and_then(|secret| proof.check(webhook, secret, now)) {
                Ok(trust) => return Ok(trust),
                Err(reason) => reasons.push(reason),
            }
        }
        Err(Disbelief::Unproven(reasons.join("; ")))
    }

    /// Refuses a secret that could never verify.
    pub(crate) fn check_proofs(&self) -> Result<(), AccountError> {
        let Some(secret) = self.value(SECRET) else { return Ok(()) };
        self.proofs().try_for_each(|proof| match proof {
            Proof::Sendgrid if public_point(secret).is_none() => Err(AccountError::new(
                SECRET,
                "is not a public key: expected the verification key of the signed webhook",
            )),
            Proof::Signature(scheme) if scheme.is_ed25519() && !scheme.takes(secret) => {
                Err(AccountError::new(SECRET, "is not an Ed25519 public key: expected 32 bytes in base64 or hex"))
            }
            Proof::Signature(scheme) if !scheme.takes(secret) => {
                Err(AccountError::new(SECRET, "must be `whsec_` followed by base64"))
            }
            _ => Ok(()),
        })
    }

    fn proofs(&self) -> impl Iterator<Item = &Proof> {
        self.recipe.outcomes.iter().flat_map(|outcomes| &outcomes.proofs)
    }
}

impl Webhook<'_> {
    /// JSON or a form; without either, the fields of the query.
    pub(crate) fn body(&self) -> Result<Value, String> {
        if self.signed.body.is_empty() {
            return read_body(self.query().as_bytes(), "application/x-www-form-urlencoded");
        }
        read_body(self.signed.body, &media_type(self.signed.headers.get("content-type")))
    }

    fn query(&self) -> &str {
        self.signed.url.split_once('?').map_or("", |(_, query)| query)
    }

    fn parameter(&self, name: &str) -> Option<String> {
        form_urlencoded::parse(self.query().as_bytes())
            .find(|(known, _)| known == name)
            .map(|(_, value)| value.into_owned())
    }

    fn base64(&self, header: &str) -> Option<Vec<u8>> {
        BASE64_STANDARD.decode(self.signed.headers.get(header)?).ok()
    }
}

fn twilio(webhook: &Webhook<'_>, token: &str) -> Option<()> {
    let signature = webhook.base64("x-twilio-signature")?;
    let mut fields: Vec<_> = form_urlencoded::parse(webhook.signed.body).take(TWILIO_FIELDS_MAX + 1).collect();
    if fields.len() > TWILIO_FIELDS_MAX {
        return None;
    }
    fields.sort();
    fields.dedup();
    let form = fields.iter().fold(String::new(), |signed, (name, value)| signed + name + value);
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, token.as_bytes());
    let signs_url = |url: &str| hmac::verify(&key, [url, &form].concat().as_bytes(), &signature).ok();
    // Twilio signs the URL sometimes with its port and sometimes without.
    signs_url(webhook.signed.url).or_else(|| signs_url(&with_port_toggled(webhook.signed.url)?))
}

/// The URL without its port, or with the default port of its scheme if it has none.
fn with_port_toggled(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    Some(match authority.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()) {
        Some((host, _)) => format!("{scheme}://{host}{path}"),
        None => format!("{scheme}://{authority}:{}{path}", if scheme == "https" { 443 } else { 80 }),
    })
}

fn sendgrid(webhook: &Webhook<'_>, public_key: &str) -> Option<()> {
    let timestamp = webhook.signed.headers.get("x-twilio-email-event-webhook-timestamp")?;
    let signature = webhook.base64("x-twilio-email-event-webhook-signature")?;
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, public_point(public_key)?);
    key.verify(&[timestamp.as_bytes(), webhook.signed.body].concat(), &signature).ok()
}

fn public_point(public_key: &str) -> Option<Vec<u8>> {
    let mut der = BASE64_STANDARD.decode(public_key.trim()).ok().filter(|der| der.len() == PUBLIC_KEY_BYTES)?;
    Some(der.split_off(PUBLIC_KEY_BYTES - POINT_BYTES))
}

/// Events have the three fields in an object, mails beside their own.
fn mailgun(webhook: &Webhook<'_>, key: &str) -> Option<()> {
    let body = webhook.body().ok()?;
    let fields = body.at(["signature"]).filter(|inner| matches!(inner, Value::Map(_))).unwrap_or(&body);
    let field = |name| fields.at([name]).map(text);
    signs(key, &[field("timestamp")?, field("token")?].concat(), &field("signature")?)
}

fn vonage(webhook: &Webhook<'_>, key: &str) -> Option<()> {
    let Value::Map(mut fields) = webhook.body().ok()? else { return None };
    let signature = fields.remove("sig")?;
    let field =
        |signed, (name, value): (&String, &Value)| format!("{signed}&{name}={}", text(value).replace(['&', '='], "_"));
    signs(key, &fields.iter().fold(String::new(), field), signature.as_str()?)
}

/// Whether a signature is HMAC-SHA-256 in hexadecimal digits.
fn signs(key: &str, signed: &str, signature: &str) -> Option<()> {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), signed.as_bytes());
    let hex = tag.as_ref().iter().fold(String::new(), |hex, byte| format!("{hex}{byte:02x}"));
    is_same(&signature.to_ascii_lowercase(), &hex).then_some(())
}

/// Its time says nothing of where they differ.
fn is_same(given: &str, secret: &str) -> bool {
    let hash = |text: &str| digest::digest(&digest::SHA256, text.as_bytes());
    hash(given).as_ref() == hash(secret).as_ref()
}
