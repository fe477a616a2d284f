//! The API keys of a cluster, and whether the cluster is secured. Only the hash of a key's secret is stored.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};

use super::{AccessError, BrowserKeySettings, Role, SigningSecret};
use crate::text_id::KeyName;
use crate::time::saturating_add;

/// The prefix of every secret, by which people and secret scanners recognise it.
pub const KEY_PREFIX: &str = "baton_";

/// Limits the number of keys, because they are stored in one row and each call searches them linearly.
const KEYS_MAX: usize = 1_000;

/// A restored key that has to be renamed keeps this much of its name, so that the suffix fits.
const RENAMED_STEM_BYTES_MAX: usize = 50;

/// The SHA-256 hash of a secret. A secret is 256 random bits, so it needs no salt, and comparing hashes leaks nothing
/// about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyHash(pub Vec<u8>);

/// An API key as the cluster stores it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ApiKey {
    /// Identifies the key in records and in the audit log.
    pub name: KeyName,
    /// The key's roles, sorted and without duplicates.
    pub roles: Vec<Role>,
    /// The hash of the current secret.
    pub hash: KeyHash,
    /// The hash of the secret before the last rotation, and when that secret expires.
    pub previous: Option<(KeyHash, Timestamp)>,
    /// When the current secret was generated.
    pub issued_at: Timestamp,
    /// When the key expires; `None` means never.
    pub expires_at: Option<Timestamp>,
    /// The rate limit, in requests per second and node.
    pub rate: Option<u32>,
    /// The last recorded time at which a call with this key was admitted.
    pub last_used: Option<Timestamp>,
    /// Set for a browser key, which is public, has no role and can only send events.
    pub browser: Option<BrowserKeySettings>,
}

/// All API keys of a cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Keyring {
    /// Incremented by every change that affects access.
    pub version: u64,
    /// Whether calls need TLS and a key, and nodes need a certificate. It is never reset.
    pub is_secured: bool,
    /// The keys by name.
    pub keys: BTreeMap<KeyName, Arc<ApiKey>>,
}

/// Why a change to the keyring was rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyringError {
    /// The name is taken.
    #[error("API key `{0}` already exists: choose another name, or give it a new secret with `baton key rotate`")]
    Exists(KeyName),
    /// No key has that name.
    #[error("API key `{0}` does not exist: `baton key list` shows all API keys")]
    Unknown(KeyName),
    /// The keyring is full.
    #[error("a cluster can have at most {KEYS_MAX} API keys: revoke unused ones")]
    TooMany,
}

impl ApiKey {
    /// Begins the name of a key from a node's configuration. The name of a stored key has no colon, so the two never
    /// collide.
    pub const CONFIGURED_PREFIX: &str = "config:";

    /// Returns the name of the key that a node's configuration lists under `name`, if that is valid. Environment
    /// variables spell a hyphen as `_`.
    pub fn configured_name(name: &str) -> Option<KeyName> {
        let name = name.replace('_', "-");
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        format!("{}{name}", Self::CONFIGURED_PREFIX).parse().ok().filter(|_| is_plain)
    }

    /// Returns whether one of the key's roles includes `role`.
    pub fn has_role(&self, role: Role) -> bool {
        self.roles.iter().any(|own| own.includes(role))
    }

    /// Returns whether the key has expired at `now`.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= now)
    }

    /// Checks that a web page with this `Origin` header may use the key.
    pub fn check_origin(&self, origin: &str) -> Result<(), AccessError> {
        match &self.browser {
            Some(browser) if browser.allows(origin) => Ok(()),
            Some(_) => Err(AccessError::Origin(self.name.clone())),
            None => Err(AccessError::SecretInPage(self.name.clone())),
        }
    }

    /// Returns the secrets with which a site may currently sign customer ids. Only browser keys have any.
    pub fn signing_secrets(&self, now: Timestamp) -> impl Iterator<Item = &SigningSecret> {
        let overlaps = self.previous.as_ref().is_some_and(|(_, until)| now < *until);
        self.browser.iter().flat_map(move |browser| {
            std::iter::once(&browser.signing).chain(browser.previous_signing.as_ref().filter(|_| overlaps))
        })
    }
}

impl Keyring {
    /// Adds a key.
    pub fn create(&mut self, mut key: ApiKey) -> Result<ApiKey, KeyringError> {
        if self.keys.contains_key(&key.name) {
            return Err(KeyringError::Exists(key.name));
        }
        if self.keys.len() >= KEYS_MAX {
            return Err(KeyringError::TooMany);
        }
        key.roles.sort_unstable();
        key.roles.dedup();
        self.keys.insert(key.name.clone(), Arc::new(key.clone()));
        self.version += 1;
        Ok(key)
    }

    /// Replaces a key's secret with a new one of the same lifetime. The old secret stays valid for `overlap`, but not
    /// beyond its expiry, and any earlier secret stops working. A browser key's signing secret is rotated to `signing`
    /// in the same way.
    pub fn rotate(
        &mut self,
        name: &KeyName,
        hash: KeyHash,
        signing: SigningSecret,
        overlap: SignedDuration,
        now: Timestamp,
    ) -> Result<ApiKey, KeyringError> {
        let key = Arc::make_mut(self.keys.get_mut(name).ok_or_else(|| KeyringError::Unknown(name.clone()))?);
        let until = saturating_add(now, overlap).min(key.expires_at.unwrap_or(Timestamp::MAX));
        let old = std::mem::replace(&mut key.hash, hash);
        // Without an overlap, drop the old secret, so that a node whose clock is behind does not accept it.
        key.previous = (until > now).then_some((old, until));
        if let Some(browser) = &mut key.browser {
            browser.previous_signing = (until > now).then_some(std::mem::replace(&mut browser.signing, signing));
        }
        key.expires_at = key.expires_at.map(|end| saturating_add(now, end.duration_since(key.issued_at)));
        key.issued_at = now;
        self.version += 1;
        Ok(key.clone())
    }

    /// Deletes a key with all its secrets.
    pub fn revoke(&mut self, name: &KeyName) -> Result<(), KeyringError> {
        self.keys.remove(name).ok_or_else(|| KeyringError::Unknown(name.clone()))?;
        self.version += 1;
        Ok(())
    }

    /// Adds the keys of a backup, and returns the name that each has here. A key whose secret is already known is left
    /// as it is.
    ///
    /// If another key has its name, both keep working, and the restored one is named `NAME-restored`: the existing one
    /// is typically the admin key that runs the restore.
    pub fn restore(&mut self, backup: &Self) -> Result<BTreeMap<KeyName, KeyName>, KeyringError> {
        let mut names = BTreeMap::new();
        for (name, key) in &backup.keys {
            let local_name = match self.find(&key.hash) {
                Some((known, _)) => known.name.clone(),
                None => {
                    self.create(ApiKey { name: self.free_name(name, backup), last_used: None, ..ApiKey::clone(key) })?
                        .name
                }
            };
            names.insert(name.clone(), local_name);
        }
        Ok(names)
    }

    /// Marks the cluster as secured.
    pub fn secure(&mut self) {
        self.version += u64::from(!self.is_secured);
        self.is_secured = true;
    }

    /// Updates a key's `last_used`. A use from before the secret was issued is ignored, because it may belong to an
    /// earlier key of that name.
    pub fn record_use(&mut self, name: &KeyName, at: Timestamp) {
        if let Some(key) = self.keys.get_mut(name).filter(|key| key.issued_at <= at && key.last_used < Some(at)) {
            Arc::make_mut(key).last_used = Some(at);
        }
    }

    /// Returns whether any browser key allows pages of this origin.
    pub fn allows_origin(&self, origin: &str) -> bool {
        self.keys.values().any(|key| key.check_origin(origin).is_ok())
    }

    /// Returns the name itself if it is free, or else a variant that neither keyring has.
    fn free_name(&self, name: &KeyName, backup: &Self) -> KeyName {
        if !self.keys.contains_key(name) {
            return name.clone();
        }
        let stem = &name.as_str()[..name.as_str().floor_char_boundary(RENAMED_STEM_BYTES_MAX)];
        let numbered = (2..=2 * KEYS_MAX).map(|number| format!("{stem}-restored-{number}"));
        std::iter::once(format!("{stem}-restored"))
            .chain(numbered)
            .filter_map(|text| text.parse().ok())
            .find(|free| !self.keys.contains_key(free) && !backup.keys.contains_key(free))
            .unwrap_or_else(|| name.clone())
    }

    /// Looks up a key by the hash of its current or previous secret. Also returns when that secret expires.
    pub fn find(&self, hash: &KeyHash) -> Option<(&Arc<ApiKey>, Option<Timestamp>)> {
        self.keys.values().find_map(|key| match &key.previous {
            _ if key.hash == *hash => Some((key, key.expires_at)),
            Some((previous, until)) if previous == hash => Some((key, Some(*until))),
            _ => None,
        })
    }
}
