//! The first rows of a cluster: itself and its first node.

use std::sync::Arc;
use std::time::Duration;

use baton_config::ClusterConfig;
use baton_model::access::Keyring;
use baton_model::audit::AuditChange;
use baton_model::format::DataFormat;
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::{ClusterId, NodeId, ReplicaId};
use baton_storage::records::merges;
use baton_storage::records::{
    ClusterRecord, JoinTokenRecord, NodeRecord, audit_write, cluster_write, join_token_write, keyring_write,
    link_key_write, node_write,
};

use super::audit::Call;
use super::{SystemGroup, SystemRowsError, WriteError};
use crate::membership::identity::Founding;
use crate::system::placing::link_key;

/// The first node's number.
pub const FIRST_NODE: NodeId = NodeId(1);
/// The id of the first node's replica of the system group.
pub const FIRST_REPLICA: ReplicaId = ReplicaId(1);

/// How often the node that founded the cluster tries to write the first rows.
const TRY_EVERY: Duration = Duration::from_millis(10);

impl SystemGroup {
    /// On the node that founded the cluster, writes the first rows as soon as it leads.
    pub async fn found_once_leading(
        self: Arc<Self>,
        cluster: ClusterId,
        shard_count: u32,
        founding: Founding,
        first: NodeRecord,
        settings: ClusterConfig,
    ) {
        while self.topology().cluster.is_none() {
            if let Err(error) = self.found(cluster, shard_count, &founding, first.clone(), &settings).await {
                tracing::debug!(%error, "failed to write the initial cluster state; will retry");
            }
            tokio::time::sleep(TRY_EVERY).await;
        }
    }

    /// Writes the first rows, unless they are there. Only the node that founded the cluster does.
    async fn found(
        &self,
        cluster: ClusterId,
        shard_count: u32,
        founding: &Founding,
        first: NodeRecord,
        settings: &ClusterConfig,
    ) -> Result<(), WriteError> {
        let mut writer = self.writer().await?;
        let unread = |error: SystemRowsError| WriteError::Unknown { reason: error.to_string() };
        let known = self.read_topology().await.map_err(unread)?;
        if known.cluster.is_some() {
            return Ok(());
        }
        let record = ClusterRecord {
            cluster,
            shard_count,
            nodes_wanted: founding.nodes,
            token_hash: founding.token_hash.clone(),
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
            .entry(Call { action: "init".to_owned(), by: founding.by.clone() }, changes.into())
            .await
            .map_err(unread)?;
        let link_key = (settings.format_max >= DataFormat::LINK_KEY.0).then(|| link_key_write(&link_key::draw()));
        let token = founding.token.clone().map(|token| join_token_write(&JoinTokenRecord { token: token.0 }));
        let closed = founding.closed.then(|| keyring_write(&Keyring { is_secured: true, ..Keyring::default() }));
        let merge = MergeSettings {
            mode: settings.merge,
            was_never_off: settings.format_max >= DataFormat::PERSONAL_OPT_OUTS.0,
            ..MergeSettings::default()
        };
        let merge = (merge.mode != MergeMode::Off).then(|| merges::settings_write(&merge));
        let secrets = link_key.into_iter().chain(token).chain(closed);
        let rows = [cluster_write(&record), node_write(&first)]
            .into_iter()
            .chain(secrets)
            .chain(merge)
            .chain([audit_write(&entry)]);
        let version = writer.version();
        writer.write(rows.collect(), version).await
    }
}
