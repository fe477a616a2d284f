//! The settings that are equal on every node.

use std::sync::Arc;

use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_control::system::update::requests::SettingsChange;
use baton_model::identity::MergeMode;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;

const HOUR_MS: i64 = 3_600_000;

/// Every `identify` that starts a merge is compared with the blocked ids.
const BLOCKED_IDS_BYTES_MAX: usize = 4_096;

impl ClusterService {
    pub(super) fn settings(&self) -> Result<pb::Settings, RpcError> {
        let topology = self.system.topology();
        let unknown = || ClusterError::unavailable("this node has not received the cluster settings yet");
        let cluster = topology.cluster.as_ref().ok_or_else(unknown)?;
        Ok(pb::Settings {
            shard_count: topology.slots.count(),
            fallback_zone: cluster.fallback_zone.clone(),
            trigger_max_age_ms: i64::from(cluster.trigger_max_age_hours) * HOUR_MS,
            dedup_retention_ms: i64::from(cluster.dedup_days) * 24 * HOUR_MS,
            history_retention_ms: i64::from(cluster.history_days) * 24 * HOUR_MS,
            records_retention_ms: i64::from(cluster.records_days) * 24 * HOUR_MS,
            erase_deadline_ms: i64::from(topology.scrubs.erase_days) * 24 * HOUR_MS,
            visitor_retention_ms: i64::from(topology.retention.visitor_days) * 24 * HOUR_MS,
            silent_retention_ms: i64::from(topology.retention.silent_days) * 24 * HOUR_MS,
            merge: topology.merge.mode.to_string(),
            merge_blocked_ids: topology.merge.blocked_ids.clone(),
            test_clock: self.test_clock.is_some(),
            format: self.system.format().0,
        })
    }

    pub(super) async fn change_settings(
        &self,
        request: pb::SetSettingsRequest,
        by: &AuditActor,
    ) -> Result<pb::Settings, RpcError> {
        let pb::SetSettingsRequest {
            fallback_zone,
            trigger_max_age_hours,
            dedup_days,
            history_days,
            records_days,
            erase_days,
            visitor_days,
            silent_days,
            merge,
            merge_blocked_ids,
            ..
        } = request;
        let merge =
            merge.map(|mode| mode.parse::<MergeMode>().map_err(|error| invalid_field("merge", error))).transpose()?;

        if merge_blocked_ids.as_ref().is_some_and(|ids| ids.len() > BLOCKED_IDS_BYTES_MAX) {
            return Err(
                invalid_field("merge_blocked_ids", format!("must be at most {BLOCKED_IDS_BYTES_MAX} bytes")).into()
            );
        }
        let merge_blocked_ids = merge_blocked_ids
            .map(|ids| ids.split(',').map(str::trim).filter(|id| !id.is_empty()).map(str::to_owned).collect());
        let change = SettingsChange {
            fallback_zone,
            trigger_max_age_hours,
            dedup_days,
            history_days,
            records_days,
            erase_days,
            visitor_days,
            silent_days,
            merge,
            merge_blocked_ids,
        };
        if change == SettingsChange::default() {
            return Err(invalid_field("fallback_zone", "nothing to change: specify at least one setting").into());
        }
        let call = AuditedCall::new("settings", by);
        let definitions = &self.definitions;
        definitions.load().await.map_err(ClusterError::unavailable)?;
        let fits = |history| definitions.check_history(history);
        let is_new_zone = |zone: &String| self.settings().is_ok_and(|present| present.fallback_zone != *zone);
        // Until there is something to count, the zone also applies to the past, whose events may yet be imported.
        let set = Arc::clone(definitions.newest().current());
        let is_counting = !set.journeys.is_empty() || !set.measures.is_empty();
        let keeps_zone = change.fallback_zone.as_ref().is_some_and(is_new_zone) && is_counting;
        let now = self.clock.now();
        let update = |update: &mut TopologyUpdate| {
            if keeps_zone {
                update.keep_zone_until_midnight(now);
            }
            update.set_settings(change, fits)
        };
        self.system.administer(call, update).await?;
        self.settings()
    }
}
