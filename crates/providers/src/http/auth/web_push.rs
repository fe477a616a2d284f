//! Web Push: signs VAPID tokens (RFC 8292), and encrypts the body for the browser (RFC 8291, RFC 8188).

use std::sync::Arc;

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_model::value::{Fields, Value};
use baton_ports::channel::ProviderOutcome;
use baton_provider_recipe::AccountError;
use jiff::{SignedDuration, Timestamp};
use reqwest::Request;
use reqwest::header::{CONTENT_ENCODING, CONTENT_TYPE, HeaderValue};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::agreement::{ECDH_P256, EphemeralPrivateKey, UnparsedPublicKey, agree_ephemeral};
use ring::hmac;
use ring::rand::{SystemRandom, generate};
use serde_json::json;

use super::AccountSettings;
use crate::http::permanent_failure;
use crate::jwt::{JwtCache, JwtSigner};

/// A token may be valid for up to a day, and Apple allows at most one renewal an hour.
const TOKEN_LIFETIME: SignedDuration = SignedDuration::from_hours(12);
const TOKEN_CACHE_TTL: SignedDuration = SignedDuration::from_hours(6);

/// The record size that every push service accepts. It leaves `PLAIN_BYTES_MAX` for the message.
const RECORD_BYTES: u32 = 4_096;
const PLAIN_BYTES_MAX: usize = 3_993;

pub(in crate::http) struct VapidSigner {
    public_key: String,
    subject: String,
    tokens: JwtCache,
}

impl VapidSigner {
    pub(super) fn new(
        keys: AccountSettings<'_>,
        [public_key, private_key, subject]: [&String; 3],
    ) -> Result<Self, AccountError> {
        let pair = decode(keys.get(private_key)?).zip(decode(keys.get(public_key)?));
        let signer = pair.and_then(|(private, public)| Some((JwtSigner::from_key_pair(&private, &public)?, public)));
        let wrong = || {
            AccountError::new(
                private_key,
                format!("is not the private key for `{public_key}`: expected a matching pair in base64url"),
            )
        };
        let (signer, public) = signer.ok_or_else(wrong)?;
        let contact = keys.get(subject)?;
        if !contact.starts_with("mailto:") && !contact.starts_with("https://") {
            return Err(AccountError::new(
                subject,
                format!("is `{contact}`: expected a `mailto:` address or an `https://` URL"),
            ));
        }
        Ok(Self {
            public_key: BASE64_URL_SAFE_NO_PAD.encode(public),
            subject: contact.to_owned(),
            tokens: JwtCache::new(signer, TOKEN_CACHE_TTL),
        })
    }

    /// Encrypts the body for the message's device. Returns the token and the `authorization` header value.
    pub(super) fn seal(
        &self,
        request: &mut Request,
        message: &Fields,
        now: Timestamp,
    ) -> Result<(Arc<str>, String), ProviderOutcome> {
        let plain = request.body().and_then(reqwest::Body::as_bytes).unwrap_or_default();
        if plain.len() > PLAIN_BYTES_MAX {
            return Err(permanent_failure(format!(
                "the message is {} bytes, but Web Push allows at most {PLAIN_BYTES_MAX}",
                plain.len()
            )));
        }
        let key = |name| message.get("device")?.at(["keys", name]).and_then(Value::as_str).and_then(decode);
        let sealed = key("p256dh")
            .zip(key("auth"))
            .and_then(|(public, auth)| encrypt(plain, &SubscriptionKeys { public, auth }));
        let sealed = sealed
            .ok_or_else(|| permanent_failure("the device has no valid `keys.p256dh` and `keys.auth`".to_owned()))?;
        *request.body_mut() = Some(sealed.into());
        request.headers_mut().insert(CONTENT_ENCODING, HeaderValue::from_static("aes128gcm"));
        request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        let audience = request.url().origin().ascii_serialization();
        let claims =
            || json!({"aud": audience, "exp": now.as_second() + TOKEN_LIFETIME.as_secs(), "sub": self.subject});
        let token = self.tokens.get(&audience, now, claims)?;
        let text = format!("vapid t={token}, k={}", self.public_key);
        Ok((token, text))
    }
}

/// The keys of a browser's push subscription.
struct SubscriptionKeys {
    public: Vec<u8>,
    auth: Vec<u8>,
}

/// Encrypts with a fresh key pair and salt. Returns `None` if the browser's key is not on the curve.
fn encrypt(plain: &[u8], browser: &SubscriptionKeys) -> Option<Vec<u8>> {
    let random = SystemRandom::new();
    let private = EphemeralPrivateKey::generate(&ECDH_P256, &random).ok()?;
    let public = private.compute_public_key().ok()?;
    let salt = generate(&random).ok()?.expose();
    let theirs = UnparsedPublicKey::new(&ECDH_P256, &browser.public);
    agree_ephemeral(private, &theirs, |shared| record(plain, browser, shared, public.as_ref(), salt)).ok()?
}

/// Builds the encrypted body: a header and a single record (RFC 8291 §3.4).
fn record(plain: &[u8], browser: &SubscriptionKeys, shared: &[u8], public: &[u8], salt: [u8; 16]) -> Option<Vec<u8>> {
    let mac = |key: &[u8], parts: &[&[u8]]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), &parts.concat());
    let derive = |salt: &[u8], secret: &[u8], info: &[u8]| mac(mac(salt, &[secret]).as_ref(), &[info, &[1]]);
    let material = derive(&browser.auth, shared, &[b"WebPush: info\0", &*browser.public, public].concat());
    let key = derive(&salt, material.as_ref(), b"Content-Encoding: aes128gcm\0");
    let nonce = derive(&salt, material.as_ref(), b"Content-Encoding: nonce\0");
    let key = LessSafeKey::new(UnboundKey::new(&AES_128_GCM, &key.as_ref()[..AES_128_GCM.key_len()]).ok()?);
    let nonce = Nonce::try_assume_unique_for_key(&nonce.as_ref()[..NONCE_LEN]).ok()?;
    // The delimiter byte 2 marks the last record.
    let mut sealed = [plain, &[2]].concat();
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut sealed).ok()?;
    Some([&salt[..], &RECORD_BYTES.to_be_bytes(), &[u8::try_from(public.len()).ok()?], public, &sealed].concat())
}

/// Decodes standard or URL-safe base64, with or without padding.
fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64_URL_SAFE_NO_PAD.decode(text.trim_end_matches('=').replace('+', "-").replace('/', "_")).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn encryption_matches_the_example_of_rfc_8291() {
        let bytes = |text| decode(text).unwrap();
        let browser = SubscriptionKeys {
            public: bytes("BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4"),
            auth: bytes("BTBZMqHH6r4Tts7J_aSIgg"),
        };
        let public = bytes("BP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInmYWAmS6TlzAC8wEqKK6PBru3jl7A8");
        let shared = bytes("kyrL1jIIOHEzg3sM2ZWRHDRB62YACZhhSlknJ672kSs");
        let salt = bytes("DGv6ra1nlYgDCS1FRnbzlw");
        let sealed =
            record(b"When I grow up, I want to be a watermelon", &browser, &shared, &public, salt.try_into().unwrap());
        let printed = "DGv6ra1nlYgDCS1FRnbzlwAAEABBBP4z9KsN6nGRTbVYI_c7VJSPQTBtkgcy27mlmlMoZIIgDll6e3vCYLocInm\
            YWAmS6TlzAC8wEqKK6PBru3jl7A_yl95bQpu6cVPTpK4Mqgkf1CXztLVBSt2Ks3oZwbuwXPXLWyouBWLVWGNWQexSgSxsj_Qulcy4a-fN";
        assert_eq!(sealed, Some(bytes(printed)));
        assert_eq!(encrypt(&[0; PLAIN_BYTES_MAX], &browser).unwrap().len(), RECORD_BYTES as usize);
    }
}
