//! The `Steer` call between nodes. It has a shard's leader perform one step of a Raft membership change, such as adding
//! a learner. Any node responds with the state of its replica.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, NodeId, ReplicaId, ShardId};
use baton_placement::operation::{GroupView, MembershipStep, ReplicaLocation, SnapshotProgress};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::peer::v1::steer_request::Step as PbStep;
use tokio::time::timeout;

use super::channels::PeerChannels;
use super::describe_status;

/// A node's report on its replica of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ShardReplicaReport {
    /// The replica's id. `None` if the node has no replica of the shard.
    pub replica: Option<ReplicaId>,
    /// The version of the published documents (journeys, policies and so on) under which the replica's newest log entry
    /// was decided.
    pub definitions_version: DefinitionsVersion,
    /// The number of active customers that the replica has yet to load into its warm standby.
    pub customers_to_read: u64,
    /// The number of customers in the warm standby, a cache that the replica keeps in case it becomes the leader.
    pub standby_customers: u64,
    /// The state of the Raft group, if this replica leads it.
    pub group: Option<GroupView>,
    /// Whether the shard is one of the two children into which a parent shard is being split, and this replica has all
    /// but the newest writes of the parent shard.
    pub is_copied: bool,
    /// Whether the shard is the parent of a split, and has stopped accepting writes.
    pub is_sealed: bool,
}

/// A step failed, or its outcome is unknown. Steps are safe to retry.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{address}: {reason}")]
pub struct MembershipStepError {
    address: String,
    reason: String,
}

/// Requests `step` from the node at `address`. `time_limit` includes connecting.
pub async fn request_step(
    peers: &PeerChannels,
    address: &str,
    shard: ShardId,
    step: MembershipStep,
    time_limit: Duration,
) -> Result<ShardReplicaReport, MembershipStepError> {
    let failed = |reason: String| MembershipStepError { address: address.to_owned(), reason };
    let channel = peers.channel(address).map_err(|error| failed(error.to_string()))?;
    let mut request = peers.request(to_pb(shard, step));
    request.set_timeout(time_limit);
    let result = timeout(time_limit, async { PeerServiceClient::new(channel).steer(request).await }).await;
    let response = result.map_err(|_| failed(format!("no response within {time_limit:?}")))?;
    Ok(report_from_pb(response.map_err(|status| failed(describe_status(&status)))?.into_inner()))
}

fn to_pb(shard: ShardId, step: MembershipStep) -> pb::SteerRequest {
    let step = match step {
        MembershipStep::Inspect => None,
        MembershipStep::AddLearner(location) => {
            Some(PbStep::Add(pb::Seat { replica: location.replica.0, node: location.node.0 }))
        }
        MembershipStep::SetVoters(voters) => Some(PbStep::Vote(pb::Voters { replicas: replica_ids_to_pb(voters) })),
        MembershipStep::TransferLeadership => Some(PbStep::HandOver(pb::HandOver {})),
        MembershipStep::Remove(replica) => Some(PbStep::Remove(replica.0)),
    };
    pb::SteerRequest { shard: shard.0, step }
}

/// Converts a request from protobuf.
pub fn from_pb(request: pb::SteerRequest) -> (ShardId, MembershipStep) {
    let step = match request.step {
        None => MembershipStep::Inspect,
        Some(PbStep::Add(location)) => MembershipStep::AddLearner(ReplicaLocation {
            replica: ReplicaId(location.replica),
            node: NodeId(location.node),
        }),
        Some(PbStep::Vote(voters)) => MembershipStep::SetVoters(replica_ids_from_pb(voters.replicas)),
        Some(PbStep::HandOver(pb::HandOver {})) => MembershipStep::TransferLeadership,
        Some(PbStep::Remove(replica)) => MembershipStep::Remove(ReplicaId(replica)),
    };
    (ShardId(request.shard), step)
}

/// Converts a report to its protobuf response.
pub fn report_to_pb(report: ShardReplicaReport) -> pb::SteerResponse {
    let group = report.group.map(|view| {
        let GroupView { leader, term, members, voters, joint, last_index, matched, snapshots: sending } = view;
        let matched = matched.into_iter().map(|(replica, index)| (replica.0, index)).collect();
        let members = replica_ids_to_pb(members);
        let voters = replica_ids_to_pb(voters);
        let sending = sending
            .into_iter()
            .map(|(replica, SnapshotProgress { sent, total })| (replica.0, pb::Sending { sent, total }));
        pb::GroupView {
            leader: leader.0,
            term,
            members,
            voters,
            joint,
            last_index,
            matched,
            sending: sending.collect(),
        }
    });
    let replica = report.replica.map_or(0, |replica| replica.0);
    let ShardReplicaReport { definitions_version, customers_to_read, standby_customers, is_copied, is_sealed, .. } =
        report;
    let definitions_version = definitions_version.0;
    let customers_at_hand = standby_customers;
    pb::SteerResponse {
        replica,
        group,
        definitions_version,
        customers_to_read,
        customers_at_hand,
        is_copied,
        is_sealed,
    }
}

fn report_from_pb(response: pb::SteerResponse) -> ShardReplicaReport {
    let view = response.group.map(|group| {
        let pb::GroupView { leader, term, members, voters, joint, last_index, matched, sending } = group;
        let matched = matched.into_iter().map(|(replica, index)| (ReplicaId(replica), index)).collect();
        let members = replica_ids_from_pb(members);
        let voters = replica_ids_from_pb(voters);
        let sending = sending.into_iter();
        let sending = sending
            .map(|(replica, pb::Sending { sent, total })| (ReplicaId(replica), SnapshotProgress { sent, total }));
        GroupView {
            leader: NodeId(leader),
            term,
            members,
            voters,
            joint,
            last_index,
            matched,
            snapshots: sending.collect(),
        }
    });
    let replica = (response.replica != 0).then_some(ReplicaId(response.replica));
    let pb::SteerResponse {
        definitions_version,
        customers_to_read,
        customers_at_hand: standby_customers,
        is_copied,
        is_sealed,
        ..
    } = response;
    let definitions_version = DefinitionsVersion(definitions_version);
    ShardReplicaReport {
        replica,
        definitions_version,
        customers_to_read,
        standby_customers,
        group: view,
        is_copied,
        is_sealed,
    }
}

fn replica_ids_to_pb(replicas: BTreeSet<ReplicaId>) -> Vec<u64> {
    replicas.into_iter().map(|replica| replica.0).collect()
}

fn replica_ids_from_pb(numbers: Vec<u64>) -> BTreeSet<ReplicaId> {
    numbers.into_iter().map(ReplicaId).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_and_reports_round_trip_through_protobuf() {
        let location = ReplicaLocation { replica: ReplicaId(9), node: NodeId(4) };
        let voters = BTreeSet::from([ReplicaId(1), ReplicaId(9)]);
        for step in [
            MembershipStep::Inspect,
            MembershipStep::AddLearner(location),
            MembershipStep::SetVoters(voters.clone()),
            MembershipStep::TransferLeadership,
            MembershipStep::Remove(ReplicaId(3)),
        ] {
            assert_eq!(from_pb(to_pb(ShardId(7), step.clone())), (ShardId(7), step));
        }
        let matched = [(ReplicaId(1), 12), (ReplicaId(9), 0)].into();
        let members = voters.clone();
        let sending = [(ReplicaId(9), SnapshotProgress { sent: 5, total: 80 })].into();
        let view = GroupView {
            leader: NodeId(1),
            term: 6,
            members,
            voters,
            joint: true,
            last_index: 12,
            matched,
            snapshots: sending,
        };
        let replica = Some(ReplicaId(1));
        let definitions_version = DefinitionsVersion(3);
        let customers_to_read = 8_000;
        let standby_customers = 12;
        let view = Some(view);
        let all = ShardReplicaReport {
            replica,
            definitions_version,
            customers_to_read,
            standby_customers,
            group: view,
            is_copied: true,
            is_sealed: true,
        };
        for report in [ShardReplicaReport::default(), all] {
            assert_eq!(report_from_pb(report_to_pb(report.clone())), report);
        }
    }
}
