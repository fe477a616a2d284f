//! The sections `tls`, `keys` and `limits`: how a node's ports authenticate, and how much they accept.

use std::collections::BTreeMap;
use std::path::PathBuf;

use baton_model::access::{ApiKey, KEY_PREFIX, Role};
use baton_providers::Secret;
use serde::{Deserialize, Serialize};

use super::delivery::{masked, masked_if_set};
use super::error::NodeConfigError;

/// Secrets are hashed without a salt, so one that an operator chooses must be too long to guess.
pub(super) const SECRET_CHARS_MIN: usize = 32;

/// The `tls` section: all three files, or none.
#[derive(Debug, Clone, PartialEq, Default, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct TlsConfig {
    /// The node's certificate, followed by intermediate ones.
    pub certificate: Option<PathBuf>,
    /// Its private key.
    pub key: Option<PathBuf>,
    /// The certificate authorities (CAs) that sign the certificates of nodes.
    #[serde(rename = "ca")]
    pub authority: Option<PathBuf>,
}

impl TlsConfig {
    /// Whether the node has a certificate.
    pub fn is_on(&self) -> bool {
        self.certificate.is_some()
    }

    /// Returns a missing key if only some of the three files are configured.
    pub(super) fn missing_key(&self) -> Option<&'static str> {
        let keys = [("tls.certificate", &self.certificate), ("tls.key", &self.key), ("tls.ca", &self.authority)];
        let (missing, _) = keys.iter().find(|(_, file)| file.is_none())?;
        keys.iter().any(|(_, file)| file.is_some()).then_some(missing)
    }
}

/// An entry of the `keys` section.
#[derive(Debug, Clone, Deserialize, Serialize)]
#[serde(deny_unknown_fields)]
pub struct KeyConfig {
    /// The key's roles. Without any, it can only read metrics.
    pub roles: Vec<String>,
    /// The secret that callers send.
    #[serde(serialize_with = "masked")]
    pub secret: Secret,
    /// A second valid secret, during a rotation.
    #[serde(default, serialize_with = "masked_if_set", deserialize_with = "super::non_empty_secret")]
    pub previous: Option<Secret>,
}

pub(super) fn check_keys(keys: &BTreeMap<String, KeyConfig>) -> Result<(), NodeConfigError> {
    let mut owners = BTreeMap::new();
    for (name, key) in keys {
        let refuse = |field: &str, message: String| Err(NodeConfigError::new(format!("keys.{name}{field}"), message));
        if ApiKey::configured_name(name).is_none() {
            return refuse("", "has an invalid name: expected up to 57 ASCII letters, digits, `-` or `_`".to_owned());
        }
        if let Some(error) = key.roles.iter().find_map(|role| role.parse::<Role>().err()) {
            return refuse(".roles", format!("has an {error}"));
        }
        for (field, secret) in [(".secret", Some(&key.secret)), (".previous", key.previous.as_ref())] {
            let Some(secret) = secret.map(Secret::expose) else { continue };
            let random = secret.strip_prefix(KEY_PREFIX).unwrap_or_default();
            let is_plain = random.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
            if random.len() < SECRET_CHARS_MIN || !is_plain {
                let expected = format!("`{KEY_PREFIX}` and at least {SECRET_CHARS_MIN} random letters or digits");
                return refuse(field, format!("must be {expected}, as from `echo baton_$(openssl rand -hex 32)`"));
            }
            if let Some(other) = owners.insert(secret, name).filter(|other| *other != name) {
                return refuse(field, format!("is also a secret of keys.{other}: give each API key its own"));
            }
        }
    }
    Ok(())
}

/// The `limits` section.
#[derive(Debug, Clone, PartialEq, Deserialize, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct LimitsConfig {
    /// The most connections to `node.grpc`.
    pub connections_max: usize,
    /// The most open streams on `node.grpc`.
    pub streams_max: usize,
    /// How long a handshake may take, and how long the request of a unary call may take to arrive.
    pub request_seconds: u64,
}

impl Default for LimitsConfig {
    fn default() -> Self {
        Self { connections_max: 20_000, streams_max: 20_000, request_seconds: 60 }
    }
}
