//! The keys of a cluster, and whether it is closed. Of the secret that a caller shows only the hash is kept.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};

use super::{Browser, Refusal, Role, SigningSecret};
use crate::text_id::KeyName;
use crate::time::saturating_add;

/// What every secret begins with, so that people and scanners know one when they see it.
pub const KEY_PREFIX: &str = "baton_";

/// The most keys: all are one row, and each call looks through them. A further one is refused.
const KEYS_MAX: usize = 1_000;

/// How much of its name a renamed key keeps, so that the suffix fits.
const RENAMED_STEM_BYTES_MAX: usize = 50;

/// The SHA-256 of a secret. A secret is 256 random bits, so it needs no salt, and comparing hashes tells nobody anything.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyHash(pub Vec<u8>);

/// One key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Key {
    /// What records and the audit log call it.
    pub name: KeyName,
    /// In order, each once.
    pub roles: Vec<Role>,
    /// Of its secret.
    pub hash: KeyHash,
    /// Of the secret before the last rotation, and until when that one works.
    pub previous: Option<(KeyHash, Timestamp)>,
    /// When its secret was drawn.
    pub issued_at: Timestamp,
    /// From when on it is refused.
    pub expires_at: Option<Timestamp>,
    /// The most requests a second at one node.
    pub rate: Option<u32>,
    /// When a call with it was last admitted, as far as that was noted.
    pub last_used: Option<Timestamp>,
    /// Set if it is a browser key. Then it has no role.
    pub browser: Option<Browser>,
}

/// All keys.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Keyring {
    /// Grows with each change of who may do what.
    pub version: u64,
    /// Calls need TLS and a key, nodes a certificate. Never taken back.
    pub is_closed: bool,
    /// By name.
    pub keys: BTreeMap<KeyName, Arc<Key>>,
}

/// Why keys stay as they are.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// The name is taken.
    #[error("API key `{0}` already exists: choose another name, or give it a new secret with `baton key rotate`")]
    Exists(KeyName),
    /// No key has that name.
    #[error("API key `{0}` does not exist: `baton key list` shows all API keys")]
    Unknown(KeyName),
    /// There is no room.
    #[error("a cluster can have at most {KEYS_MAX} API keys: revoke unused ones")]
    TooMany,
}

impl Key {
    /// Begins the name of a key from a node's configuration. The name of a stored key has no colon, so the two never collide.
    pub const CONFIGURED: &str = "config:";

    /// The name of the key that a node's configuration lists under `name`, if that is valid. Environment variables spell a hyphen as `_`.
    pub fn configured_name(name: &str) -> Option<KeyName> {
        let name = name.replace('_', "-");
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        format!("{}{name}", Self::CONFIGURED).parse().ok().filter(|_| is_plain)
    }

    /// Whether one of its roles includes that one.
    pub fn has(&self, role: Role) -> bool {
        self.roles.iter().any(|own| own.includes(role))
    }

    /// Whether it is refused by now.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires_at.is_some_and(|end| end <= now)
    }

    /// Decides about a request that a page of that origin has made.
    pub fn admit_page(&self, origin: &str) -> Result<(), Refusal> {
        match &self.browser {
            Some(browser) if browser.allows(origin) => Ok(()),
            Some(_) => Err(Refusal::Origin(self.name.clone())),
            None => Err(Refusal::SecretInPage(self.name.clone())),
        }
    }

    /// What the site may sign with now; nothing unless it is a browser key.
    pub fn signing_secrets(&self, now: Timestamp) -> impl Iterator<Item = &SigningSecret> {
        let overlaps = self.previous.as_ref().is_some_and(|(_, until)| now < *until);
        self.browser.iter().flat_map(move |browser| {
            std::iter::once(&browser.signing).chain(browser.previous_signing.as_ref().filter(|_| overlaps))
        })
    }
}

impl Keyring {
    /// Adds a key.
    pub fn create(&mut self, mut key: Key) -> Result<Key, KeyError> {
        if self.keys.contains_key(&key.name) {
            return Err(KeyError::Exists(key.name));
        }
        if self.keys.len() >= KEYS_MAX {
            return Err(KeyError::TooMany);
        }
        key.roles.sort_unstable();
        key.roles.dedup();
        self.keys.insert(key.name.clone(), Arc::new(key.clone()));
        self.version += 1;
        Ok(key)
    }

    /// Gives a key another secret, which lasts as long as the old one was to. The old one works for `overlap` more, but not beyond its
    /// expiry; the one before it ends now. A browser key gets `signing` with it, in the same way.
    pub fn rotate(
        &mut self,
        name: &KeyName,
        hash: KeyHash,
        signing: SigningSecret,
        overlap: SignedDuration,
        now: Timestamp,
    ) -> Result<Key, KeyError> {
        let key = Arc::make_mut(self.keys.get_mut(name).ok_or_else(|| KeyError::Unknown(name.clone()))?);
        let until = saturating_add(now, overlap).min(key.expires_at.unwrap_or(Timestamp::MAX));
        let old = std::mem::replace(&mut key.hash, hash);
        // Without an overlap it is forgotten, so that it does not go on at a node whose clock is behind.
        key.previous = (until > now).then_some((old, until));
        if let Some(browser) = &mut key.browser {
            browser.previous_signing = Some(std::mem::replace(&mut browser.signing, signing)).filter(|_| until > now);
        }
        key.expires_at = key.expires_at.map(|end| saturating_add(now, end.duration_since(key.issued_at)));
        key.issued_at = now;
        self.version += 1;
        Ok(key.clone())
    }

    /// Forgets a key with all its secrets.
    pub fn revoke(&mut self, name: &KeyName) -> Result<(), KeyError> {
        self.keys.remove(name).ok_or_else(|| KeyError::Unknown(name.clone()))?;
        self.version += 1;
        Ok(())
    }

    /// Adds the keys of a backup, and returns the name that each has here. A key whose secret is already known is left as it is.
    ///
    /// If another key has its name, both keep working, and the restored one is named `NAME-restored`: the existing one is typically the
    /// admin key that runs the restore.
    pub fn restore(&mut self, backup: &Self) -> Result<BTreeMap<KeyName, KeyName>, KeyError> {
        let mut names = BTreeMap::new();
        for (name, key) in &backup.keys {
            let here = match self.find(&key.hash) {
                Some((known, _)) => known.name.clone(),
                None => {
                    self.create(Key { name: self.free_name(name, backup), last_used: None, ..Key::clone(key) })?.name
                }
            };
            names.insert(name.clone(), here);
        }
        Ok(names)
    }

    /// Closes the cluster.
    pub fn close(&mut self) {
        self.version += u64::from(!self.is_closed);
        self.is_closed = true;
    }

    /// Notes a use of a key. One from before its secret was drawn may be of another key of that name.
    pub fn note_use(&mut self, name: &KeyName, at: Timestamp) {
        if let Some(key) = self.keys.get_mut(name).filter(|key| key.issued_at <= at && key.last_used < Some(at)) {
            Arc::make_mut(key).last_used = Some(at);
        }
    }

    /// Whether a browser key is for pages of that origin.
    pub fn knows_origin(&self, origin: &str) -> bool {
        self.keys.values().any(|key| key.admit_page(origin).is_ok())
    }

    /// The name itself if it is free, or else a variant that neither keyring has.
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

    /// The key of a secret, and when that secret ends.
    pub fn find(&self, hash: &KeyHash) -> Option<(&Arc<Key>, Option<Timestamp>)> {
        self.keys.values().find_map(|key| match &key.previous {
            _ if key.hash == *hash => Some((key, key.expires_at)),
            Some((previous, until)) if previous == hash => Some((key, Some(*until))),
            _ => None,
        })
    }
}
