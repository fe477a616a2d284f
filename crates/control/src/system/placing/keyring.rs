//! Changes of who may call.

use baton_model::access::{KeyError, Keyring};
use baton_model::format::Format;
use baton_ports::errors::ClusterError;
use baton_storage::records::keyring_write;

use super::{Placing, refused};

impl Placing {
    /// Changes the keyring, once all nodes read one.
    pub fn change_keyring<T>(
        &mut self,
        change: impl FnOnce(&mut Keyring) -> Result<T, KeyError>,
    ) -> Result<T, ClusterError> {
        match self.topology.format() {
            None => return Err(ClusterError::Unavailable { reason: "the cluster is being founded".to_owned() }),
            Some(format) if format < Format::KEYS => {
                return Err(refused(format!(
                    "the cluster has format {format}, which has no keys: upgrade every node, and leave cluster.format_max out"
                )));
            }
            Some(_) => {}
        }
        let changed = change(&mut self.topology.keyring).map_err(|error| refused(error.to_string()))?;
        self.writes.push(keyring_write(&self.topology.keyring));
        Ok(changed)
    }
}
