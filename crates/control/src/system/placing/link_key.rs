//! The key of links: made once, or taken from a backup before anything was sent.

use baton_model::format::DataFormat;
use baton_storage::records::{LinkKey, link_key_write};
use ring::rand::{SecureRandom, SystemRandom};
use sha2::{Digest, Sha256};

use super::Placing;

const SECRET_BYTES: usize = 32;

impl Placing {
    /// Gives the cluster its key if all nodes read one and there is none. `drawn` is random.
    pub(crate) fn make_link_key(&mut self, drawn: LinkKey) {
        if self.topology.format() >= Some(DataFormat::LINK_KEY) && self.topology.link_key.is_none() {
            self.put_link_key(drawn);
        }
    }

    /// Takes the key of a backup over, so that links of its messages work here. Only for a cluster without documents: it has sent nothing,
    /// so no link with its own key is out.
    pub fn restore_link_key(&mut self, backed_up: LinkKey) {
        if self.topology.format() >= Some(DataFormat::LINK_KEY) && self.topology.link_key.as_ref() != Some(&backed_up) {
            self.put_link_key(backed_up);
        }
    }

    fn put_link_key(&mut self, link_key: LinkKey) {
        self.writes.push(link_key_write(&link_key));
        self.topology.link_key = Some(link_key);
    }
}

/// Draws a key.
pub(crate) fn draw() -> LinkKey {
    let mut secret = vec![0; SECRET_BYTES];
    SystemRandom::new().fill(&mut secret).expect("the system has random numbers once it runs");
    LinkKey { secret }
}

/// What people may see of a key, to tell it from another one.
pub(crate) fn fingerprint(key: &LinkKey) -> String {
    let digest = Sha256::digest(&key.secret);
    digest.iter().take(4).fold(String::new(), |text, byte| format!("{text}{byte:02x}"))
}
