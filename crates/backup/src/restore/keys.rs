//! The API keys and browser keys of a restore: those that no copy shows to be revoked or rotated.

use baton_model::access::Keyring;
use baton_storage::chunk::RowChunk;
use baton_storage::records::{keyring_in, keyring_write};
use bytes::Bytes;
use futures::TryStreamExt;
use jiff::Timestamp;

use super::RestoreInput;
use crate::BackupError;
use crate::archive::rows::{decode_error, from_pieces};

impl RestoreInput {
    /// Returns the piece with the keys, or `None` if no copy has a file of keys.
    pub async fn keys(&self) -> Result<Option<Bytes>, BackupError> {
        let mut keyrings = Vec::new();
        for copy in [&self.base].into_iter().chain(&self.supplement).chain(&self.copies) {
            let Some(part) = &copy.manifest().keys else { continue };
            let rows: Vec<_> = from_pieces(copy.pieces(part)).try_collect().await?;
            keyrings.push((copy.keys_time(), keyring_in(&rows).map_err(decode_error)?));
        }
        let piece = |keyring| RowChunk::from_writes(0, true, &[keyring_write(&keyring)]).into_compressed_bytes();
        Ok((!keyrings.is_empty()).then(|| piece(without_revoked(keyrings))))
    }
}

/// Joins keyrings, each with the time of its copy. A secret is revoked if a copy from after its creation lacks it.
fn without_revoked(mut keyrings: Vec<(Timestamp, Keyring)>) -> Keyring {
    keyrings.sort_by_key(|(time, _)| *time);
    let mut joined = Keyring::default();
    for (index, (_, keyring)) in keyrings.iter().enumerate() {
        for (name, key) in &keyring.keys {
            let is_in = |other: &Keyring| other.keys.values().any(|known| known.hash == key.hash);
            let mut since =
                keyrings[..index].iter().filter(|(time, _)| *time > key.issued_at).chain(&keyrings[index..]);
            if since.all(|(_, other)| is_in(other)) {
                // A restore may have renamed the key.
                joined.keys.retain(|_, known| known.hash != key.hash);
                joined.keys.insert(name.clone(), key.clone());
            }
        }
    }
    joined
}

#[cfg(test)]
mod tests {
    use baton_model::access::{ApiKey, KeyHash};
    use baton_model::time::from_millis;

    use super::*;

    /// Each copy is its time and its keys. A key is its name and the time at which its secret was issued.
    fn check(copies: &[(i64, &[(&str, u8)])], expected: &[(&str, u8)]) {
        let keyring = |keys: &[(&str, u8)]| {
            let key = |(name, issued): &(&str, u8)| ApiKey {
                name: name.parse().unwrap(),
                roles: Vec::new(),
                hash: KeyHash(vec![*issued]),
                previous: None,
                issued_at: from_millis((*issued).into()),
                expires_at: None,
                rate: None,
                last_used: None,
                browser: None,
            };
            let keys = keys.iter().map(key).map(|key| (key.name.clone(), key.into())).collect();
            Keyring { keys, ..Keyring::default() }
        };
        let joined = without_revoked(copies.iter().map(|(time, keys)| (from_millis(*time), keyring(keys))).collect());
        assert_eq!(joined, keyring(expected), "{copies:?}");
    }

    #[test]
    fn a_key_works_unless_a_copy_from_after_its_creation_lacks_it() {
        check(&[(10, &[("shop", 1)]), (20, &[("shop", 1), ("app", 15)])], &[("shop", 1), ("app", 15)]);
        check(&[(20, &[]), (10, &[("shop", 1)])], &[]);
        check(&[(10, &[("shop", 1)]), (20, &[("shop", 15)])], &[("shop", 15)]);
        // The newest copy is of a cluster on an old snapshot of its disks.
        check(&[(10, &[("app", 2)]), (20, &[("shop", 1), ("app", 2)])], &[("app", 2)]);
        check(&[(10, &[("admin", 1)]), (20, &[("admin", 15), ("old", 1)])], &[("admin", 15), ("old", 1)]);
    }
}
