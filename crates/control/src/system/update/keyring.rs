//! Updates the keyring, which holds the cluster's API keys and whether they are required.

use baton_model::access::{Keyring, KeyringError};
use baton_ports::errors::ClusterError;
use baton_storage::records::keyring_write;

use super::{TopologyUpdate, refused};

impl TopologyUpdate {
    /// Applies `change` to the keyring. Refuses if the cluster's data format does not support API keys yet.
    pub fn change_keyring<T>(
        &mut self,
        change: impl FnOnce(&mut Keyring) -> Result<T, KeyringError>,
    ) -> Result<T, ClusterError> {
        if self.topology.cluster.is_none() {
            return Err(ClusterError::unavailable("the cluster is still being initialised"));
        }
        let changed = change(&mut self.topology.keyring).map_err(|error| refused(error.to_string()))?;
        self.writes.push(keyring_write(&self.topology.keyring));
        Ok(changed)
    }
}
