//! Advances the test clock, which provides customer time (the time of rules and timers) in development.

use std::time::Duration;

use baton_control::clock::TestClock;
use baton_ports::errors::ClusterError;
use baton_rpc::audit_actor::AuditActor;
use baton_rpc::deadline::SCAN_TIMEOUT_MAX;
use baton_rpc::forward::PeerError;
use baton_rpc::forward::fan_out::NodeResponse;
use baton_rpc::method;
use baton_rpc::request::{self, invalid_field};
use baton_rpc::status::RpcError;
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use baton_wire::pb::admin::v1::cluster_service_client::ClusterServiceClient;
use futures::future::join_all;
use jiff::Timestamp;
use tonic::Request;

use super::ClusterService;

/// The wait before checking again whether the clock's row has been replicated to this node.
const COMMIT_RETRY_AFTER: Duration = Duration::from_millis(50);

impl ClusterService {
    pub(super) async fn advance_all(
        &self,
        request: Request<pb::AdvanceClockRequest>,
        by: &AuditActor,
    ) -> Result<pb::AdvanceClockResponse, RpcError> {
        let deadline = self.forwarder.deadline_as_leader(request.metadata(), SCAN_TIMEOUT_MAX)?;
        let to = request::parse_optional_timestamp("to", request.get_ref().to)?;
        let to = to.ok_or_else(|| invalid_field("to", "is required: specify the time to advance the clock to"))?;
        let step = |to, settle| async move {
            let stepped = async { if settle { self.commit_time(to, by).await } else { self.advance(to).await } };
            deadline.run(stepped).await??;
            Ok(pb::AdvanceClockResponse {})
        };
        if !self.forwarder.may_forward() {
            return step(to, request.get_ref().settle).await;
        }
        let there = method!(ClusterServiceClient::advance_clock);
        let request_for =
            |to, settle| pb::AdvanceClockRequest { to: Some(instant::to_pb(to)), settle, by: by.to_string() };
        let advance_shards = async |to| {
            let done = |_| Ok(pb::AdvanceClockResponse {});
            self.forwarder.query_all_leaders(deadline, &request_for(to, false), step(to, false), there, done).await
        };
        // Merges end before time moves on either shard. One that waits for an attempt needs the second round.
        let now = self.clock.now().min(to);
        advance_shards(now).await?;
        advance_shards(now).await?;
        // Advance all shards before setting the clock. A shard whose leader changes in between then starts from the
        // same time as the others did.
        advance_shards(to).await?;
        // An unreachable node learns the new time when it returns.
        let parts = self.forwarder.query_all_nodes(deadline, &request_for(to, true), step(to, true), there).await;
        check_responses(parts)
    }

    /// Runs, in order, everything that is due until `to` in the shards that this node leads.
    async fn advance(&self, to: Timestamp) -> Result<(), ClusterError> {
        self.test_clock()?;
        let _stepping = self.stepping.lock().await;
        let led = self.customers.led();
        let advances = led.iter().map(|served| served.handle.advance_clock(to));
        if join_all(advances).await.into_iter().all(|arrived| arrived) {
            return Ok(());
        }
        let reason =
            "a shard did not reach the requested time; the shards that reached it stay at that time".to_owned();
        Err(ClusterError::Unavailable { reason })
    }

    /// Durably sets this node's customer time to `to`. Every shard of the cluster must have reached that time.
    async fn commit_time(&self, to: Timestamp, by: &AuditActor) -> Result<(), ClusterError> {
        let clock = self.test_clock()?;
        let mut topology = self.system.watch_topology();
        loop {
            if topology.borrow_and_update().test_clock().is_some_and(|at| at >= to) {
                clock.step_to(to);
                return Ok(());
            }
            // The leader of the system group writes it; all others wait for the row.
            if let Err(error) = self.system.write_test_clock(to, by).await {
                tracing::debug!(%error, "waiting for another node to record the test clock");
            }
            let _ = tokio::time::timeout(COMMIT_RETRY_AFTER, topology.changed()).await;
        }
    }

    fn test_clock(&self) -> Result<&TestClock, ClusterError> {
        let reason = "this cluster has no test clock: start it with `clock.test_start` (for development only)";
        self.test_clock.as_deref().ok_or_else(|| ClusterError::Refused { reason: reason.to_owned() })
    }
}

/// Fails if a node refused to set its clock. Unreachable nodes are ignored, because the time is stored and they learn
/// it when they return.
pub fn check_responses(
    parts: Vec<NodeResponse<pb::AdvanceClockResponse>>,
) -> Result<pb::AdvanceClockResponse, RpcError> {
    for NodeResponse { result, .. } in parts {
        match result {
            Ok(_) | Err(RpcError::Peer(PeerError::Unreachable { .. } | PeerError::OutcomeUnknown { .. })) => {}
            Err(refused) => return Err(refused),
        }
    }
    Ok(pb::AdvanceClockResponse {})
}
