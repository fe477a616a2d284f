//! The key that signs links in messages, such as unsubscribe links. It is generated once, or restored from a backup
//! before any message is sent.

use baton_storage::records::{LinkKey, link_key_write};
use ring::rand::{SecureRandom, SystemRandom};
use sha2::{Digest, Sha256};

use super::TopologyUpdate;

const SECRET_BYTES: usize = 32;

impl TopologyUpdate {
    /// Stores `generated` as the cluster's key, if it has none.
    pub(crate) fn ensure_link_key(&mut self, generated: LinkKey) {
        if self.topology.link_key.is_none() {
            self.put_link_key(generated);
        }
    }

    /// Adopts a backup's key, so that links in the old cluster's messages keep working. Only call this on a cluster
    /// without documents, which cannot have sent links signed with its own key.
    pub fn restore_link_key(&mut self, backed_up: LinkKey) {
        if self.topology.link_key.as_ref() != Some(&backed_up) {
            self.put_link_key(backed_up);
        }
    }

    fn put_link_key(&mut self, link_key: LinkKey) {
        self.writes.push(link_key_write(&link_key));
        self.topology.link_key = Some(link_key);
    }
}

/// Generates a random key.
pub(crate) fn generate() -> LinkKey {
    let mut secret = vec![0; SECRET_BYTES];
    SystemRandom::new().fill(&mut secret).expect("the operating system should provide random bytes");
    LinkKey { secret }
}

/// Returns a short hash that identifies a key without revealing it.
pub(crate) fn fingerprint(key: &LinkKey) -> String {
    let digest = Sha256::digest(&key.secret);
    hex::encode(&digest[..4])
}
