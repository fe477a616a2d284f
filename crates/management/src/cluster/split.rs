//! Starts splits of shards, or shows what they would copy.

use std::collections::BTreeMap;

use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_control::system::update::splitting::SplitTarget;
use baton_model::ids::{DefinitionsVersion, ShardId};
use baton_placement::split::SplitState;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request::invalid_field;
use baton_rpc::status::RpcError;
use baton_storage::records::splits::SplitRecord;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::split_shards_request::Target;

use super::ClusterService;

impl ClusterService {
    pub(super) async fn split_here(
        &self,
        request: pb::SplitShardsRequest,
        by: &AuditActor,
    ) -> Result<pb::Operations, RpcError> {
        let target = match request
            .target
            .ok_or_else(|| invalid_field("shard", "is required: specify a shard, or `shard_count`"))?
        {
            Target::Shard(shard) => SplitTarget::Shard(ShardId(shard)),
            Target::ShardCount(count) => SplitTarget::Count(count),
        };
        let decide = |placing: &mut TopologyUpdate| {
            if self.system.group().gate().definitions_version == DefinitionsVersion(0) {
                return Err(ClusterError::refused(
                    "a cluster without documents may be waiting for a restore: publish or restore first",
                ));
            }
            placing.request_splits(target, by.as_str())
        };
        let operations = if request.dry_run {
            self.estimate(
                &self.system.update_topology(|placing| decide(placing).inspect(|_| placing.discard_writes())).await?,
            )
        } else {
            self.system.administer(AuditedCall::new("split", by), decide).await?.iter().map(split_to_pb).collect()
        };
        Ok(pb::Operations { operations })
    }

    fn estimate(&self, splits: &[SplitRecord]) -> Vec<pb::Operation> {
        let observed = self.system.observed(&self.system.topology());
        let mut child_bytes = BTreeMap::new();
        let estimate = |split: &SplitRecord| {
            let total_bytes = child_bytes.remove(&split.shard).unwrap_or_else(|| observed.shard_bytes(split.shard));
            child_bytes.extend(split.child_ids().map(|child| (child, total_bytes / 2)));
            let transfer = pb::Transfer { sent_bytes: 0, total_bytes, bytes_per_second: self.transfer_rate() };
            pb::Operation { transfer: Some(transfer), ..split_to_pb(split) }
        };
        splits.iter().map(estimate).collect()
    }

    /// The limit of one move or split, in bytes per second.
    pub(super) fn transfer_rate(&self) -> u64 {
        self.system
            .topology()
            .balancer
            .snapshot_mib_per_second
            .map_or(self.config.raft.snapshot_mib_per_second, u64::from)
            << 20
    }
}

pub(super) fn split_to_pb(split: &SplitRecord) -> pb::Operation {
    pb::Operation {
        id: split.id.0,
        shard: split.shard.0,
        children: split.child_ids().map(|child| child.0).into(),
        state: split.state.as_str().to_owned(),
        state_code: state_to_pb(split.state).into(),
        by: split.by.clone(),
        begun_at: Some(instant::to_pb(split.begun_at)),
        changed_at: Some(instant::to_pb(split.changed_at)),
        ..Default::default()
    }
}

fn state_to_pb(state: SplitState) -> pb::OperationState {
    match state {
        SplitState::Pending => pb::OperationState::Pending,
        SplitState::Copying => pb::OperationState::Copying,
        SplitState::Sealing => pb::OperationState::Sealing,
        SplitState::Done => pb::OperationState::Done,
        SplitState::Failed => pb::OperationState::Failed,
        SplitState::Cancelled => pb::OperationState::Cancelled,
    }
}
