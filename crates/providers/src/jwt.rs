//! Signs JSON Web Tokens (RFC 7519). The existing crates would add a second cryptography library beside the one that
//! TLS uses.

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

const CACHED_AUDIENCES_MAX: usize = 64;

/// A private key, and the header of its tokens.
pub(crate) struct JwtSigner {
    key: SigningKey,
    header: Json,
}

enum SigningKey {
    Es256(EcdsaKeyPair),
    Rs256(RsaKeyPair),
}

impl JwtSigner {
    /// Creates a signer from a P-256 key in PEM.
    pub(crate) fn from_p8(pem: &str, id: &str) -> Option<Self> {
        let key = EcdsaKeyPair::from_pkcs8(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            pkcs8(pem)?.secret_pkcs8_der(),
            &SystemRandom::new(),
        );
        Some(Self { key: SigningKey::Es256(key.ok()?), header: json!({"alg": "ES256", "kid": id}) })
    }

    /// Creates a signer from the private scalar and public point of a P-256 key.
    pub(crate) fn from_key_pair(private: &[u8], public: &[u8]) -> Option<Self> {
        let key = EcdsaKeyPair::from_private_key_and_public_key(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            private,
            public,
            &SystemRandom::new(),
        );
        Some(Self { key: SigningKey::Es256(key.ok()?), header: json!({"alg": "ES256", "typ": "JWT"}) })
    }

    /// Creates a signer from an RSA key in PEM.
    pub(crate) fn from_rsa(pem: &str, id: &str) -> Option<Self> {
        let key = RsaKeyPair::from_pkcs8(pkcs8(pem)?.secret_pkcs8_der()).ok()?;
        Some(Self { key: SigningKey::Rs256(key), header: json!({"alg": "RS256", "typ": "JWT", "kid": id}) })
    }

    /// Returns a token with these claims. The error is the attempt's outcome.
    pub(crate) fn sign(&self, claims: &Json) -> Result<String, ProviderOutcome> {
        let signed = [&self.header, claims].map(|part| BASE64_URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = match &self.key {
            SigningKey::Es256(key) => {
                key.sign(&SystemRandom::new(), signed.as_bytes()).map(|signature| signature.as_ref().to_vec())
            }
            SigningKey::Rs256(key) => {
                let mut signature = vec![0; key.public().modulus_len()];
                key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), signed.as_bytes(), &mut signature).map(|()| signature)
            }
        };
        let signature = signature
            .map_err(|_| ProviderOutcome::AccountProblem { reason: "cannot sign with the private key".to_owned() })?;
        Ok(format!("{signed}.{}", BASE64_URL_SAFE_NO_PAD.encode(signature)))
    }
}

/// Parses a PEM key. Escaped line breaks are accepted, because environment variables often contain them.
fn pkcs8(pem: &str) -> Option<PrivatePkcs8KeyDer<'static>> {
    PrivatePkcs8KeyDer::from_pem_slice(pem.replace("\\n", "\n").as_bytes()).ok()
}

/// Caches signed tokens by audience, because providers require them to be reused.
pub(crate) struct JwtCache {
    signer: JwtSigner,
    ttl: SignedDuration,
    by_audience: Mutex<BTreeMap<String, (Arc<str>, Timestamp)>>,
}

impl JwtCache {
    pub(crate) fn new(signer: JwtSigner, ttl: SignedDuration) -> Self {
        Self { signer, ttl, by_audience: Mutex::default() }
    }

    /// Returns the cached token for `audience`, or signs a new one with `claims`.
    pub(crate) fn get(
        &self,
        audience: &str,
        now: Timestamp,
        claims: impl FnOnce() -> Json,
    ) -> Result<Arc<str>, ProviderOutcome> {
        let mut cached = self.by_audience.lock().unwrap_or_else(PoisonError::into_inner);
        // A clock may have been set back.
        if let Some((token, _)) = cached.get(audience).filter(|(_, made)| now.duration_since(*made).abs() < self.ttl) {
            return Ok(Arc::clone(token));
        }
        if cached.len() >= CACHED_AUDIENCES_MAX {
            cached.clear();
        }
        let token: Arc<str> = self.signer.sign(&claims())?.into();
        cached.insert(audience.to_owned(), (Arc::clone(&token), now));
        Ok(token)
    }
}
