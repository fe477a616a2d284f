//! Writes the initial state of a new cluster to the system group (the Raft group for cluster-wide state): its settings,
//! its secrets and its first node.

use std::sync::Arc;
use std::time::Duration;

use baton_config::ClusterConfig;
use baton_model::access::Keyring;
use baton_model::audit::AuditChange;
use baton_model::identity::MergeSettings;
use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use baton_storage::records::merges;
use baton_storage::records::{
    ClusterRecord, JoinTokenRecord, NodeRecord, audit_write, cluster_write, join_token_write, keyring_write,
    link_key_write, node_write,
};

use super::audit::AuditedCall;
use super::{GroupWriteError, SystemGroup, SystemReadError};
use crate::membership::identity::InitSettings;
use crate::system::update::link_key;

/// The id of the node that initialises the cluster.
pub const FIRST_NODE: NodeId = NodeId(1);
/// The id of the first node's replica of the system group.
pub const FIRST_REPLICA: ReplicaId = ReplicaId(1);

/// The delay between attempts to write the initial state.
const RETRY_DELAY: Duration = Duration::from_millis(10);

impl SystemGroup {
    /// Writes the initial state as soon as this node leads. Only the cluster's first node calls this.
    pub async fn initialise_when_leader(
        self: Arc<Self>,
        cluster: ClusterId,
        shard_count: u32,
        init: InitSettings,
        first: NodeRecord,
        settings: ClusterConfig,
    ) {
        while self.topology().cluster.is_none() {
            if let Err(error) = self.initialise(cluster, shard_count, &init, first.clone(), &settings).await {
                tracing::debug!(%error, "failed to write the initial cluster state; will retry");
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Writes the initial state, unless it exists.
    async fn initialise(
        &self,
        cluster: ClusterId,
        shard_count: u32,
        init: &InitSettings,
        first: NodeRecord,
        settings: &ClusterConfig,
    ) -> Result<(), GroupWriteError> {
        let mut writer = self.writer().await?;
        let read_failed = |error: SystemReadError| GroupWriteError::OutcomeUnknown { reason: error.to_string() };
        let known = self.read_topology().await.map_err(read_failed)?;
        if known.cluster.is_some() {
            return Ok(());
        }
        let record = ClusterRecord {
            cluster,
            shard_count,
            nodes_wanted: init.nodes,
            token_hash: init.token_hash.clone(),
            next_node: FIRST_NODE.0 + 1,
            next_replica: FIRST_REPLICA.0 + 1,
            fallback_zone: settings.fallback_zone.clone(),
            trigger_max_age_hours: settings.trigger_max_age_hours,
            dedup_days: settings.dedup_days,
            history_days: settings.history_days,
            records_days: settings.records_days,
            test_clock: None,
            format: settings.format_max,
        };
        let changes = [("cluster", cluster.to_string()), ("node 1", first.grpc_address.clone())];
        let changes = changes.map(|(what, after)| AuditChange { what: what.to_owned(), before: String::new(), after });
        let entry = self
            .next_audit_entry(AuditedCall { action: "init".to_owned(), by: init.by.clone() }, changes.into())
            .await
            .map_err(read_failed)?;
        let token = init.token.clone().map(|token| join_token_write(&JoinTokenRecord { token: token.0 }));
        let secured_keyring = init.closed.then(|| keyring_write(&Keyring { is_secured: true, ..Keyring::default() }));
        let merge = MergeSettings { mode: settings.merge, was_never_off: true, ..MergeSettings::default() };
        let rows = [
            cluster_write(&record),
            node_write(&first),
            link_key_write(&link_key::generate()),
            merges::settings_write(&merge),
        ]
        .into_iter()
        .chain(token)
        .chain(secured_keyring)
        .chain([audit_write(&entry)]);
        let version = writer.version();
        writer.write(rows.collect(), version).await
    }
}
