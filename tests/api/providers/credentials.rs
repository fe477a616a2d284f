//! Keys for the fake provider accounts, and the checks that providers make on signed requests.

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use ring::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::agreement::{self, ECDH_P256, EphemeralPrivateKey};
use ring::rand::SystemRandom;
use ring::signature::{self, EcdsaKeyPair, KeyPair, RsaKeyPair, UnparsedPublicKey, VerificationAlgorithm};
use ring::{digest, hkdf, hmac};
use serde_json::{Value, json};
use tests::fake_http::RecordedRequest;

/// A key pair whose public half checks tokens.
pub(super) struct TestKeyPair {
    pub(super) pkcs8: Vec<u8>,
    pub(super) public: Vec<u8>,
    algorithm: &'static dyn VerificationAlgorithm,
}

impl TestKeyPair {
    pub(super) fn p256() -> Self {
        let algorithm = &signature::ECDSA_P256_SHA256_FIXED_SIGNING;
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap().as_ref().to_vec();
        let public = EcdsaKeyPair::from_pkcs8(algorithm, &pkcs8, &random).unwrap().public_key().as_ref().to_vec();
        Self { pkcs8, public, algorithm: &signature::ECDSA_P256_SHA256_FIXED }
    }

    /// A fixed key that protects nothing, because ring cannot generate RSA keys.
    pub(super) fn rsa() -> Self {
        let pkcs8 = include_bytes!("test-only-rsa.pk8").to_vec();
        let public = RsaKeyPair::from_pkcs8(&pkcs8).unwrap().public_key().as_ref().to_vec();
        Self { pkcs8, public, algorithm: &signature::RSA_PKCS1_2048_8192_SHA256 }
    }

    pub(super) fn pem(&self) -> String {
        let edge = |word| format!("-----{word} PRIVATE KEY-----");
        format!("{}\n{}\n{}\n", edge("BEGIN"), BASE64_STANDARD.encode(&self.pkcs8), edge("END"))
    }

    /// Returns the private scalar of a P-256 key, which is at a fixed offset.
    pub(super) fn scalar(&self) -> &[u8] {
        &self.pkcs8[36..68]
    }

    /// The header and the claims of a token that this key has signed.
    pub(super) fn verified(&self, token: &str) -> [Value; 2] {
        let (signed, signature) = token.rsplit_once('.').unwrap();
        let signature = BASE64_URL_SAFE_NO_PAD.decode(signature).unwrap();
        UnparsedPublicKey::new(self.algorithm, &self.public).verify(signed.as_bytes(), &signature).unwrap();
        <[&str; 2]>::from(signed.split_once('.').unwrap())
            .map(|part| serde_json::from_slice(&BASE64_URL_SAFE_NO_PAD.decode(part).unwrap()).unwrap())
    }
}

/// A browser that can decrypt one web push message.
pub(super) struct FakeBrowser {
    private: EphemeralPrivateKey,
    public: Vec<u8>,
}

const AUTH_SECRET: &[u8] = b"sixteen bytes ..";

impl FakeBrowser {
    pub(super) fn new() -> Self {
        let private = EphemeralPrivateKey::generate(&ECDH_P256, &SystemRandom::new()).unwrap();
        Self { public: private.compute_public_key().unwrap().as_ref().to_vec(), private }
    }

    /// As `PushSubscription.toJSON()` gives it.
    pub(super) fn subscription(&self, endpoint: &str) -> Value {
        let keys = json!({
            "p256dh": BASE64_URL_SAFE_NO_PAD.encode(&self.public),
            "auth": BASE64_URL_SAFE_NO_PAD.encode(AUTH_SECRET),
        });
        json!({"endpoint": endpoint, "expirationTime": null, "keys": keys})
    }

    pub(super) fn read(self, body: &[u8]) -> Value {
        let salt = &body[..16];
        let theirs = &body[21..86];
        let mut sealed = body[86..].to_vec();
        let derive = |salt, secret: &[u8], info: &[&[u8]]| {
            let mut derived = [0; 32];
            hkdf::Salt::new(hkdf::HKDF_SHA256, salt)
                .extract(secret)
                .expand(info, hkdf::HKDF_SHA256)
                .unwrap()
                .fill(&mut derived)
                .unwrap();
            derived
        };
        let shared = agreement::agree_ephemeral(
            self.private,
            &agreement::UnparsedPublicKey::new(&ECDH_P256, theirs),
            <[u8]>::to_vec,
        );
        let material = derive(AUTH_SECRET, &shared.unwrap(), &[b"WebPush: info\0", &self.public, theirs]);
        let key = UnboundKey::new(&AES_128_GCM, &derive(salt, &material, &[b"Content-Encoding: aes128gcm\0"])[..16]);
        let nonce = Nonce::try_assume_unique_for_key(&derive(salt, &material, &[b"Content-Encoding: nonce\0"])[..12]);
        let plain = LessSafeKey::new(key.unwrap()).open_in_place(nonce.unwrap(), Aad::empty(), &mut sealed).unwrap();
        serde_json::from_slice(plain.strip_suffix(&[2]).unwrap()).unwrap()
    }
}

/// Computes the expected AWS Signature Version 4 header for a request without a query.
pub(super) fn aws_authorization(received: &RecordedRequest, id: &str, secret: &str, region: &str) -> String {
    let hash = |bytes: &[u8]| hex::encode(digest::digest(&digest::SHA256, bytes));
    let names = ["content-type", "host", "x-amz-content-sha256", "x-amz-date"];
    let time = &received.headers["x-amz-date"];
    let headers = names.map(|name| format!("{name}:{}\n", received.headers[name])).concat();
    let canonical =
        format!("{}\n\n{headers}\n{}\n{}", received.line.replace(' ', "\n"), names.join(";"), hash(&received.body));
    let scope = format!("{}/{region}/ses/aws4_request", &time[..8]);
    let signed = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", hash(canonical.as_bytes()));
    let signature = scope
        .split('/')
        .chain([signed.as_str()])
        .fold(format!("AWS4{secret}").into_bytes(), |key, part| hmac_sha256(&key, part));
    format!(
        "AWS4-HMAC-SHA256 Credential={id}/{scope}, SignedHeaders={}, Signature={}",
        names.join(";"),
        hex::encode(signature)
    )
}

/// HMAC-SHA-256.
pub(super) fn hmac_sha256(key: &[u8], text: &str) -> Vec<u8> {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes()).as_ref().to_vec()
}
