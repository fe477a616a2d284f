//! Updates the keyring, which holds the cluster's API keys and whether they are required.

use baton_model::access::{Keyring, KeyringError};
use baton_model::format::DataFormat;
use baton_ports::errors::ClusterError;
use baton_storage::records::keyring_write;

use super::{TopologyUpdate, refused};

impl TopologyUpdate {
    /// Applies `change` to the keyring. Refuses if the cluster's data format does not support API keys yet.
    pub fn change_keyring<T>(
        &mut self,
        change: impl FnOnce(&mut Keyring) -> Result<T, KeyringError>,
    ) -> Result<T, ClusterError> {
        match self.topology.format() {
            None => return Err(ClusterError::unavailable("the cluster is still being initialised")),
            Some(format) if format < DataFormat::KEYS => {
                return Err(refused(format!(
                    "the cluster uses data format {format}, which does not support API keys: upgrade all nodes and \
                     remove `cluster.format_max`"
                )));
            }
            Some(_) => {}
        }
        let changed = change(&mut self.topology.keyring).map_err(|error| refused(error.to_string()))?;
        self.writes.push(keyring_write(&self.topology.keyring));
        Ok(changed)
    }
}
