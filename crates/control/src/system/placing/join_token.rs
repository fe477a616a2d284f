//! The token that lets a node join.

use baton_model::format::DataFormat;
use baton_ports::errors::ClusterError;
use baton_rpc::peer::join::JoinToken;
use baton_storage::records::{JoinTokenRecord, cluster_write, join_token_write};

use super::{Placing, refused};
use crate::membership::join_secrets::hash;

impl Placing {
    /// Puts a token that was drawn in the place of the one before, which lets nobody join any more.
    pub fn renew_join_token(&mut self, drawn: &JoinToken) -> Result<(), ClusterError> {
        let is_kept = self.topology.format() >= Some(DataFormat::JOIN_TOKEN);
        let Some(cluster) = &mut self.topology.cluster else {
            return Err(refused("the cluster is still being initialised".to_owned()));
        };
        cluster.token_hash = hash(drawn);
        self.writes.push(cluster_write(cluster));
        if is_kept {
            self.writes.push(join_token_write(&JoinTokenRecord { token: drawn.0.clone() }));
        }
        Ok(())
    }
}
