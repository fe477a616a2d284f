//! Starts a scrub, which removes deleted rows from the files of every node, and shows the state of the latest one.

use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_rpc::audit_actor::AuditActor;

use baton_rpc::status::RpcError;
use baton_storage::records::scrubs::{ScrubSchedule, ScrubStage};
use baton_wire::instant;
use baton_wire::pb::admin::v1 as pb;
use jiff::Timestamp;

use super::ClusterService;

impl ClusterService {
    pub(super) async fn start_scrub_here(&self, by: &AuditActor) -> Result<pb::Scrub, RpcError> {
        let call = AuditedCall::new("scrub", by);
        let now = self.clock.now();
        let start = |placing: &mut TopologyUpdate| {
            placing.start_scrub(now);
            Ok(to_pb(&placing.topology.scrubs, now).unwrap_or_default())
        };
        Ok(self.system.administer(call, start).await?)
    }
}

/// `None` if there was no erasure and no scrub.
pub(super) fn to_pb(scrubs: &ScrubSchedule, now: Timestamp) -> Option<pb::Scrub> {
    let ScrubSchedule { oldest_erasure, last, .. } = scrubs;
    let finished_at =
        last.as_ref().and_then(|scrub| if let ScrubStage::Finished(at) = scrub.stage { Some(at) } else { None });
    (last.is_some() || oldest_erasure.is_some()).then(|| pb::Scrub {
        id: last.as_ref().map_or(0, |scrub| scrub.id.0),
        start_time: last.as_ref().map(|scrub| instant::to_pb(scrub.started_at)),
        finish_time: finished_at.map(instant::to_pb),
        waits_for: last.iter().flat_map(|scrub| scrub.waits_for.clone()).collect(),
        deadline_time: oldest_erasure.map(|at| instant::to_pb(scrubs.deadline(at))),
        overdue: scrubs.overdue(now).is_some(),
    })
}
