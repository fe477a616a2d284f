//! Steps towards other members of a shard: asked of the node that leads it, and the messages of them.

use std::collections::BTreeSet;
use std::time::Duration;

use baton_model::ids::{DefinitionsVersion, NodeId, ReplicaId, ShardId};
use baton_placement::operation::{Seat, Seen, Sending, Step};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use baton_wire::pb::peer::v1::steer_request::Step as PbStep;
use tokio::time::timeout;

use super::channels::PeerChannels;
use super::reason;

/// What a node has of a shard.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Steered {
    /// Its replica, if it has one.
    pub replica: Option<ReplicaId>,
    /// The documents under which its newest entry was decided.
    pub definitions_version: DefinitionsVersion,
    /// Active customers whom it is still to read into its warm standby.
    pub customers_to_read: u64,
    /// Customers in its warm standby: in memory, in case it leads next.
    pub standby_customers: u64,
    /// What it sees of the group, if it leads it.
    pub seen: Option<Seen>,
    /// The shard is the child of a split, and this replica lacks at most the newest writes of its parent.
    pub is_copied: bool,
    /// The shard was sealed by a split.
    pub is_sealed: bool,
}

/// A node did not make a step, or it is not known whether it did. It may be asked again.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{address}: {reason}")]
pub struct SteerError {
    address: String,
    reason: String,
}

/// Asks the peer that advertises `address` for a step, within `max`, with the connection that it may need.
pub async fn steer(
    peers: &PeerChannels,
    address: &str,
    shard: ShardId,
    step: Step,
    max: Duration,
) -> Result<Steered, SteerError> {
    let failed = |reason: String| SteerError { address: address.to_owned(), reason };
    let channel = peers.to(address).map_err(|error| failed(error.to_string()))?;
    let mut request = peers.request(to_pb(shard, step));
    request.set_timeout(max);
    let asked = timeout(max, async { PeerServiceClient::new(channel).steer(request).await }).await;
    let answer = asked.map_err(|_| failed(format!("no response within {max:?}")))?;
    Ok(steered_from_pb(answer.map_err(|status| failed(reason(&status)))?.into_inner()))
}

fn to_pb(shard: ShardId, step: Step) -> pb::SteerRequest {
    let step = match step {
        Step::Look => None,
        Step::Add(seat) => Some(PbStep::Add(pb::Seat { replica: seat.replica.0, node: seat.node.0 })),
        Step::Vote(voters) => Some(PbStep::Vote(pb::Voters { replicas: numbers(voters) })),
        Step::TransferLeadership => Some(PbStep::HandOver(pb::HandOver {})),
        Step::Remove(replica) => Some(PbStep::Remove(replica.0)),
    };
    pb::SteerRequest { shard: shard.0, step }
}

/// The request of another node.
pub fn from_pb(request: pb::SteerRequest) -> (ShardId, Step) {
    let step = match request.step {
        None => Step::Look,
        Some(PbStep::Add(seat)) => Step::Add(Seat { replica: ReplicaId(seat.replica), node: NodeId(seat.node) }),
        Some(PbStep::Vote(voters)) => Step::Vote(replicas(voters.replicas)),
        Some(PbStep::HandOver(pb::HandOver {})) => Step::TransferLeadership,
        Some(PbStep::Remove(replica)) => Step::Remove(ReplicaId(replica)),
    };
    (ShardId(request.shard), step)
}

/// The answer to another node.
pub fn steered_to_pb(steered: Steered) -> pb::SteerResponse {
    let group = steered.seen.map(|seen| {
        let Seen { leader, term, members, voters, joint, last_index, matched, sending } = seen;
        let matched = matched.into_iter().map(|(replica, index)| (replica.0, index)).collect();
        let members = numbers(members);
        let voters = numbers(voters);
        let sending =
            sending.into_iter().map(|(replica, Sending { sent, total })| (replica.0, pb::Sending { sent, total }));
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
    let replica = steered.replica.map_or(0, |replica| replica.0);
    let Steered { definitions_version, customers_to_read, standby_customers, is_copied, is_sealed, .. } = steered;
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

fn steered_from_pb(response: pb::SteerResponse) -> Steered {
    let seen = response.group.map(|group| {
        let pb::GroupView { leader, term, members, voters, joint, last_index, matched, sending } = group;
        let matched = matched.into_iter().map(|(replica, index)| (ReplicaId(replica), index)).collect();
        let members = replicas(members);
        let voters = replicas(voters);
        let sending = sending.into_iter();
        let sending =
            sending.map(|(replica, pb::Sending { sent, total })| (ReplicaId(replica), Sending { sent, total }));
        Seen { leader: NodeId(leader), term, members, voters, joint, last_index, matched, sending: sending.collect() }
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
    Steered { replica, definitions_version, customers_to_read, standby_customers, seen, is_copied, is_sealed }
}

fn numbers(replicas: BTreeSet<ReplicaId>) -> Vec<u64> {
    replicas.into_iter().map(|replica| replica.0).collect()
}

fn replicas(numbers: Vec<u64>) -> BTreeSet<ReplicaId> {
    numbers.into_iter().map(ReplicaId).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_and_what_is_seen_arrive_as_they_were_sent() {
        let seat = Seat { replica: ReplicaId(9), node: NodeId(4) };
        let voters = BTreeSet::from([ReplicaId(1), ReplicaId(9)]);
        for step in [
            Step::Look,
            Step::Add(seat),
            Step::Vote(voters.clone()),
            Step::TransferLeadership,
            Step::Remove(ReplicaId(3)),
        ] {
            assert_eq!(from_pb(to_pb(ShardId(7), step.clone())), (ShardId(7), step));
        }
        let matched = [(ReplicaId(1), 12), (ReplicaId(9), 0)].into();
        let members = voters.clone();
        let sending = [(ReplicaId(9), Sending { sent: 5, total: 80 })].into();
        let seen = Seen { leader: NodeId(1), term: 6, members, voters, joint: true, last_index: 12, matched, sending };
        let replica = Some(ReplicaId(1));
        let definitions_version = DefinitionsVersion(3);
        let customers_to_read = 8_000;
        let standby_customers = 12;
        let seen = Some(seen);
        let all = Steered {
            replica,
            definitions_version,
            customers_to_read,
            standby_customers,
            seen,
            is_copied: true,
            is_sealed: true,
        };
        for steered in [Steered::default(), all] {
            assert_eq!(steered_from_pb(steered_to_pb(steered.clone())), steered);
        }
    }
}
