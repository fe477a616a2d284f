//! Verifies that a webhook request comes from the provider.

use base64::prelude::{BASE64_STANDARD, Engine};
use baton_model::value::Value;
use baton_source::{InvalidBody, SignatureScheme, SignedRequest, media_type, read_body};
use jiff::Timestamp;
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use ring::{digest, hmac};

use crate::account::{AccountError, ProviderAccount};
use crate::expression::text;

/// The account setting that Twilio signs with.
pub(crate) const TOKEN: &str = "token";
/// The account setting with the signing secret or public key of other providers.
const SECRET: &str = "webhook_secret";
/// The account setting with a password that the operator has chosen.
const PASSWORD: &str = "webhook_password";

/// Twilio signs its fields in sorted order, so they are collected before the sender is known. It sends some dozens; a
/// request with more than these is refused.
const TWILIO_FIELDS_MAX: usize = 1_000;

/// The bytes of a P-256 key as `SubjectPublicKeyInfo`, and of the point at its end.
const PUBLIC_KEY_BYTES: usize = 91;
const POINT_BYTES: usize = 65;

/// A request to a provider's webhook URL. It does not implement `Debug`, because its content is sensitive.
pub struct ProviderWebhook<'a> {
    /// The parts that a signature may cover.
    pub signed: SignedRequest<'a>,
    /// The `ref` at the end of its path, if this cluster made it.
    pub reference: Option<&'a str>,
    /// The password of basic authentication, or a bearer token.
    pub password: Option<&'a str>,
}

/// Why a webhook request is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerificationError {
    /// The recipe defines no webhook.
    #[error("this provider has no webhook")]
    NoWebhook,
    /// The webhook takes only a password, and the request has none. Amazon SNS begins each notification like that.
    #[error("the password is missing")]
    NoPassword,
    /// No verification method accepted the request.
    #[error("{0}")]
    Unauthenticated(String),
    /// The request is authentic, but cannot be parsed.
    #[error("{0}")]
    Malformed(String),
}

/// A method of authenticating webhook requests.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum VerificationMethod {
    /// HMAC-SHA-1 of the URL and the fields of the form.
    Twilio,
    /// ECDSA over a timestamp and the body.
    Sendgrid,
    /// HMAC-SHA-256 of two fields of the body.
    Mailgun,
    /// HMAC-SHA-256 of the fields, sent as another field.
    Vonage,
    /// A signature as in [`VerificationMethod::Signature`], and the password in a handshake.
    Meta(SignatureScheme),
    /// An HMAC or Ed25519 signature in a header.
    Signature(SignatureScheme),
    /// A password, sent by basic authentication, as a bearer token, or as `password` in the query.
    Password,
    /// The request came to a callback URL that is unique to one message.
    Callback,
}

/// Whether a verified request may report anything on the provider's behalf, or only on one message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WebhookTrust {
    Provider,
    OneMessage,
}

impl VerificationMethod {
    pub(crate) fn from_name(name: &str) -> Result<Self, String> {
        Ok(match name {
            "twilio" => Self::Twilio,
            "sendgrid" => Self::Sendgrid,
            "mailgun" => Self::Mailgun,
            "vonage" => Self::Vonage,
            "meta" => Self::Meta(SignatureScheme::from_name(name).map_err(|error| error.to_string())?),
            "svix" | "standard_webhooks" => {
                Self::Signature(SignatureScheme::from_name(name).map_err(|error| error.to_string())?)
            }
            "password" | "bearer" => Self::Password,
            "callback" => Self::Callback,
            _ => {
                let known = "`bearer`, `callback`, `password`, `mailgun`, `meta`, `sendgrid`, `standard_webhooks`, \
                    `svix`, `twilio`, `vonage`";
                return Err(format!(
                    "unknown verification method `{name}`: expected one of {known}, `{{hmac: sha256, header: ..}}` or \
                     `{{signature: ed25519, header: ..}}`"
                ));
            }
        })
    }

    /// Returns the account settings that this method needs. The first is the secret that it verifies with.
    pub(crate) fn keys(&self) -> &'static [&'static str] {
        match self {
            Self::Twilio => &[TOKEN],
            Self::Sendgrid | Self::Mailgun | Self::Vonage | Self::Signature(_) => &[SECRET],
            Self::Meta(_) => &[SECRET, PASSWORD],
            Self::Password => &[PASSWORD],
            Self::Callback => &[],
        }
    }

    /// Verifies a request. The error is the reason for rejecting it.
    fn check(&self, webhook: &ProviderWebhook<'_>, secret: &str, now: Timestamp) -> Result<WebhookTrust, String> {
        let unless = |holds: bool, what: &str| {
            if holds { Ok(WebhookTrust::Provider) } else { Err(format!("{what} is missing or wrong")) }
        };
        match self {
            Self::Twilio => unless(verify_twilio(webhook, secret).is_some(), "the signature of this URL and form"),
            Self::Sendgrid => unless(verify_sendgrid(webhook, secret).is_some(), "the signature"),
            Self::Mailgun => unless(verify_mailgun(webhook, secret).is_some(), "the signature"),
            Self::Vonage => unless(verify_vonage(webhook, secret).is_some(), "the signature"),
            Self::Meta(scheme) | Self::Signature(scheme) => scheme
                .verify(webhook.signed, &[secret], now)
                .map(|()| WebhookTrust::Provider)
                .map_err(|error| error.to_string()),
            Self::Password => unless(webhook.has_password(secret), "the password"),
            Self::Callback => unless(webhook.reference.is_some(), "the token at the end of the callback URL")
                .map(|_| WebhookTrust::OneMessage),
        }
    }
}

impl ProviderAccount {
    /// Returns the challenge to echo, if the request is a valid Meta handshake.
    pub fn challenge(&self, webhook: &ProviderWebhook<'_>) -> Option<String> {
        let is_meta = self.verification_methods().any(|method| matches!(method, VerificationMethod::Meta(_)));
        let is_known = timing_safe_eq(&webhook.parameter("hub.verify_token")?, self.value(PASSWORD)?);
        webhook.parameter("hub.challenge").filter(|_| is_meta && is_known)
    }

    /// Returns the trust granted by the first method that succeeds. A method whose secret is not configured always
    /// fails.
    pub(crate) fn verify_webhook(
        &self,
        methods: &[VerificationMethod],
        webhook: &ProviderWebhook<'_>,
        now: Timestamp,
    ) -> Result<WebhookTrust, VerificationError> {
        if methods == [VerificationMethod::Password]
            && self.value(PASSWORD).is_some()
            && webhook.passwords().next().is_none()
        {
            return Err(VerificationError::NoPassword);
        }
        let mut reasons = Vec::new();
        for method in methods {
            let secret = method
                .keys()
                .first()
                .map_or(Ok(""), |key| self.value(key).ok_or_else(|| format!("`{key}` is not configured")));
            match secret.and_then(|secret| method.check(webhook, secret, now)) {
                Ok(trust) => return Ok(trust),
                Err(reason) => reasons.push(reason),
            }
        }
        Err(VerificationError::Unauthenticated(reasons.join("; ")))
    }

    /// Refuses a secret that could never verify.
    pub(crate) fn check_webhook_secrets(&self) -> Result<(), AccountError> {
        let Some(secret) = self.value(SECRET) else { return Ok(()) };
        self.verification_methods().try_for_each(|method| match method {
            VerificationMethod::Sendgrid if public_point(secret).is_none() => Err(AccountError::new(
                SECRET,
                "is not a public key: expected the verification key of the signed webhook",
            )),
            VerificationMethod::Signature(scheme) if scheme.is_ed25519() && !scheme.is_valid_secret(secret) => {
                Err(AccountError::new(SECRET, "is not an Ed25519 public key: expected 32 bytes in base64 or hex"))
            }
            VerificationMethod::Signature(scheme) if !scheme.is_valid_secret(secret) => {
                Err(AccountError::new(SECRET, "must be `whsec_` followed by base64"))
            }
            _ => Ok(()),
        })
    }

    fn verification_methods(&self) -> impl Iterator<Item = &VerificationMethod> {
        self.recipe.outcomes.iter().flat_map(|outcomes| &outcomes.verification_methods)
    }
}

impl ProviderWebhook<'_> {
    /// Whether the request has this password, in its `Authorization` header or its query.
    pub fn has_password(&self, secret: &str) -> bool {
        self.passwords().any(|given| timing_safe_eq(&given, secret))
    }

    /// Returns up to two, because a proxy may add an `Authorization` header of its own.
    fn passwords(&self) -> impl Iterator<Item = String> {
        self.password.map(str::to_owned).into_iter().chain(self.parameter("password"))
    }

    /// Parses the body as JSON or as a form, and falls back to the query parameters.
    pub(crate) fn body(&self) -> Result<Value, InvalidBody> {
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

fn verify_twilio(webhook: &ProviderWebhook<'_>, token: &str) -> Option<()> {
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

fn verify_sendgrid(webhook: &ProviderWebhook<'_>, public_key: &str) -> Option<()> {
    let timestamp = webhook.signed.headers.get("x-twilio-email-event-webhook-timestamp")?;
    let signature = webhook.base64("x-twilio-email-event-webhook-signature")?;
    let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, public_point(public_key)?);
    key.verify(&[timestamp.as_bytes(), webhook.signed.body].concat(), &signature).ok()
}

fn public_point(public_key: &str) -> Option<Vec<u8>> {
    let mut der = BASE64_STANDARD.decode(public_key.trim()).ok().filter(|der| der.len() == PUBLIC_KEY_BYTES)?;
    Some(der.split_off(PUBLIC_KEY_BYTES - POINT_BYTES))
}

/// Mailgun nests its three signature fields in an object for events, and puts them at the top level for inbound emails.
fn verify_mailgun(webhook: &ProviderWebhook<'_>, key: &str) -> Option<()> {
    let body = webhook.body().ok()?;
    let fields = body.at(["signature"]).filter(|inner| matches!(inner, Value::Map(_))).unwrap_or(&body);
    let field = |name| fields.at([name]).map(text);
    verify_hex_hmac(key, &[field("timestamp")?, field("token")?].concat(), &field("signature")?)
}

fn verify_vonage(webhook: &ProviderWebhook<'_>, key: &str) -> Option<()> {
    let Value::Map(mut fields) = webhook.body().ok()? else { return None };
    let signature = fields.remove("sig")?;
    let field =
        |signed, (name, value): (&String, &Value)| format!("{signed}&{name}={}", text(value).replace(['&', '='], "_"));
    verify_hex_hmac(key, &fields.iter().fold(String::new(), field), signature.as_str()?)
}

/// Checks that `signature` is the hexadecimal HMAC-SHA-256 of `signed`.
fn verify_hex_hmac(key: &str, signed: &str, signature: &str) -> Option<()> {
    let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes()), signed.as_bytes());
    timing_safe_eq(&signature.to_ascii_lowercase(), &hex::encode(tag)).then_some(())
}

/// Compares hashes, so that the timing does not reveal where the strings differ.
fn timing_safe_eq(given: &str, secret: &str) -> bool {
    let hash = |text: &str| digest::digest(&digest::SHA256, text.as_bytes());
    hash(given).as_ref() == hash(secret).as_ref()
}
