//! Rotates the secret token that a node needs to join the cluster.

use baton_ports::errors::ClusterError;
use baton_rpc::peer::join::JoinToken;
use baton_storage::records::{JoinTokenRecord, cluster_write, join_token_write};

use super::{TopologyUpdate, refused};
use crate::membership::join_secrets::hash;

impl TopologyUpdate {
    /// Replaces the join token, which invalidates the previous one.
    pub fn renew_join_token(&mut self, token: &JoinToken) -> Result<(), ClusterError> {
        let Some(cluster) = &mut self.topology.cluster else {
            return Err(refused("the cluster is still being initialised".to_owned()));
        };
        cluster.token_hash = hash(token);
        self.writes.push(cluster_write(cluster));
        self.writes.push(join_token_write(&JoinTokenRecord { token: token.0.clone() }));
        Ok(())
    }
}
