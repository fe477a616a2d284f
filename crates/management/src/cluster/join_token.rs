//! Shows and renews the join token, which a node with an empty disk needs to join the cluster.

use baton_control::membership::join_secrets::{expired_at, generate_token, generate_token_until, shown_token};
use baton_control::system::audit::AuditedCall;
use baton_model::time::saturating_add;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::peer::join::JoinToken;
use baton_rpc::status::RpcError;
use baton_storage::records::join_token;
use baton_wire::pb::admin::v1 as pb;
use jiff::SignedDuration;

use super::ClusterService;

impl ClusterService {
    pub(super) async fn join_token(&self) -> Result<pb::JoinToken, RpcError> {
        // Acquiring the writer ensures that this node has applied all earlier writes.
        self.system.writer().await.map_err(ClusterError::unavailable)?;
        // The `Init` call returns before the first rows are written, and the token is one of them.
        let topology = self.system.read_topology().await.map_err(ClusterError::unavailable)?;
        topology.cluster.ok_or_else(|| ClusterError::unavailable("the cluster is still being initialised"))?;
        let read = self.system.read(join_token).await.map_err(ClusterError::unavailable)?;
        let reason = "the cluster stores only a hash of its join token, because it was initialised by an earlier \
                      release: create a new token with `baton cluster token --renew`";
        let token = JoinToken(read.ok_or_else(|| ClusterError::refused(reason))?.token);
        if let Some(end) = expired_at(&token, self.clock.wall_now()) {
            let reason =
                format!("the join token expired at {end}: create a new one with `baton cluster token --renew`");
            return Err(ClusterError::refused(reason).into());
        }
        Ok(self.join_token_response(token.0))
    }

    pub(super) async fn renew_token(&self, lifetime_ms: u64, by: &AuditActor) -> Result<pb::JoinToken, RpcError> {
        let call = AuditedCall::new("token --renew", by);
        let token = match i64::try_from(lifetime_ms).unwrap_or(i64::MAX) {
            0 => generate_token(),
            ms => generate_token_until(saturating_add(self.clock.wall_now(), SignedDuration::from_millis(ms))),
        };
        self.system.administer(call, |placing| placing.renew_join_token(&token)).await?;
        Ok(self.join_token_response(token.0))
    }

    fn join_token_response(&self, secret: String) -> pb::JoinToken {
        let cluster = self.customers.cluster;
        let seeds: Vec<_> = self.system.topology().nodes.values().map(|node| node.peer_address.clone()).collect();
        let join_token = shown_token(secret, cluster, self.guard.cluster_ca(), &seeds);
        pb::JoinToken { cluster_id: cluster.to_string(), join_token, seeds }
    }
}
