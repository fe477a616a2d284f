//! JSON Web Tokens (RFC 7519) that we sign. The crates for them bring a second library of cryptography beside that of TLS.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use baton_ports::channel::ProviderOutcome;
use jiff::{SignedDuration, Timestamp};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, RSA_PKCS1_SHA256, RsaKeyPair};
use rustls::pki_types::PrivatePkcs8KeyDer;
use rustls::pki_types::pem::PemObject;
use serde_json::{Value as Json, json};

/// The most audiences whose tokens are kept.
const KEPT_MAX: usize = 64;

/// A private key, and the header of its tokens.
pub(super) struct Signer {
    key: Key,
    header: Json,
}

enum Key {
    Es256(EcdsaKeyPair),
    Rs256(RsaKeyPair),
}

impl Signer {
    /// Of a P-256 key in PEM.
    pub(super) fn of_p8(pem: &str, id: &str) -> Option<Self> {
        let key = EcdsaKeyPair::from_pkcs8(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            pkcs8(pem)?.secret_pkcs8_der(),
            &SystemRandom::new(),
        );
        Some(Self { key: Key::Es256(key.ok()?), header: json!({"alg": "ES256", "kid": id}) })
    }

    /// Of a P-256 key as its scalar and its point.
    pub(super) fn of_pair(private: &[u8], public: &[u8]) -> Option<Self> {
        let key = EcdsaKeyPair::from_private_key_and_public_key(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            private,
            public,
            &SystemRandom::new(),
        );
        Some(Self { key: Key::Es256(key.ok()?), header: json!({"alg": "ES256", "typ": "JWT"}) })
    }

    /// Of an RSA key in PEM.
    pub(super) fn of_rsa(pem: &str, id: &str) -> Option<Self> {
        let key = RsaKeyPair::from_pkcs8(pkcs8(pem)?.secret_pkcs8_der()).ok()?;
        Some(Self { key: Key::Rs256(key), header: json!({"alg": "RS256", "typ": "JWT", "kid": id}) })
    }

    /// A token; the error is how an attempt without one ends.
    pub(super) fn sign(&self, claims: &Json) -> Result<String, ProviderOutcome> {
        let signed = [&self.header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = match &self.key {
            Key::Es256(key) => {
                key.sign(&SystemRandom::new(), signed.as_bytes()).map(|signature| signature.as_ref().to_vec())
            }
            Key::Rs256(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), signed.as_bytes(), &mut signature).map(|()| signature)
            }
        };
        let signature = signature
            .map_err(|_| ProviderOutcome::AccountProblem { reason: "cannot sign with the private key".to_owned() })?;
        Ok(format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)))
    }
}

/// A variable of the environment often has `\n` for its line breaks.
fn pkcs8(pem: &str) -> Option<PrivatePkcs8KeyDer<'static>> {
    PrivatePkcs8KeyDer::from_pem_slice(pem.replace("\\n", "\n").as_bytes()).ok()
}

/// Tokens that are used again, as providers ask.
pub(in crate::http) struct Tokens {
    signer: Signer,
    kept_for: SignedDuration,
    by_audience: Mutex<BTreeMap<String, (Arc<str>, Timestamp)>>,
}

impl Tokens {
    pub(super) fn new(signer: Signer, kept_for: SignedDuration) -> Self {
        Self { signer, kept_for, by_audience: Mutex::default() }
    }

    /// The token for an audience; a new one has these claims.
    pub(super) fn get(
        &self,
        audience: &str,
        now: Timestamp,
        claims: impl FnOnce() -> Json,
    ) -> Result<Arc<str>, ProviderOutcome> {
        let mut kept = self.by_audience.lock().unwrap_or_else(PoisonError::into_inner);
        // A clock may have been set back.
        if let Some((token, _)) = kept.get(audience).filter(|(_, made)| now.duration_since(*made).abs() < self.kept_for)
        {
            return Ok(Arc::clone(token));
        }
        if kept.len() >= KEPT_MAX {
            kept.clear();
        }
        let token: Arc<str> = self.signer.sign(&claims())?.into();
        kept.insert(audience.to_owned(), (Arc::clone(&token), now));
        Ok(token)
    }
}
