//! Rebuilds a shard from its surviving replica, and releases it.

use baton_control::system::audit::AuditedCall;
use baton_control::system::update::rebuilding::RebuildPlan;
use baton_jobs::rebuilds::is_replay_pending;
use baton_model::catch_up::CatchUpFinish;
use baton_model::ids::ShardId;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::request;
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;

use super::ClusterService;

impl ClusterService {
    pub(super) async fn rebuild_here(
        &self,
        request: pb::RebuildShardRequest,
        by: &AuditActor,
    ) -> Result<pb::ShardRebuild, RpcError> {
        let shard = ShardId(request.shard);
        let started = !request.confirmation.is_empty();
        self.system.poll_peers().await;
        let plan = if started {
            let call = AuditedCall::new(format!("rebuild {shard}"), by);
            self.system
                .administer(call, |placing| {
                    placing.rebuild(shard, &request.confirmation, self.clock.now(), by.as_str())
                })
                .await?
        } else {
            self.system.update_topology(|placing| placing.plan_rebuild(shard)).await?
        };
        Ok(pb::ShardRebuild {
            survivor: plan.survivor.node.0,
            lost_nodes: plan.lost.iter().map(|node| node.0).collect(),
            complete_time: Some(instant::to_pb(plan.complete_at)),
            warning: warning(shard, &plan),
            confirmation: plan.confirmation(),
            started,
        })
    }

    pub(super) async fn release_here(
        &self,
        request: pb::ReleaseShardRequest,
        by: &AuditActor,
    ) -> Result<pb::ReleaseShardResponse, RpcError> {
        let shard = ShardId(request.shard);
        let finish = CatchUpFinish {
            at: self.clock.now(),
            drop_before: request::parse_optional_timestamp("drop_before", request.drop_before)?,
        };
        if is_replay_pending(&self.system.topology(), shard) {
            let reason = format!("shard {shard} is still applying the known erasures: see `baton cluster jobs`");
            return Err(ClusterError::unavailable(reason).into());
        }
        self.system
            .administer(AuditedCall::new(format!("release {shard}"), by), |placing| placing.release(shard, finish))
            .await?;
        Ok(pb::ReleaseShardResponse {})
    }
}

fn warning(shard: ShardId, RebuildPlan { survivor, complete_at, .. }: &RebuildPlan) -> String {
    format!(
        "Node {} has the writes of shard {shard} up to {complete_at}. Later ones may be lost: events, including consent and \
         subscription changes, support actions, merges, and the record of sent messages. Erasures and the suppression list are kept.",
        survivor.node
    )
}
