//! Lets a shard's new leader fetch the delivery attempts that another node started, but whose outcome that node could
//! not record.

use std::time::Duration;

use baton_model::ids::{Epoch, SendId, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::attempts::{UnsettledAttempt, UnsettledOutcome};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;

use super::channels::PeerChannels;

/// Fetches the unrecorded attempts for `shard` from the node at `address`. `epoch` identifies the caller's period of
/// leadership. Returns `None` if the call fails or times out.
pub async fn fetch_unrecorded_attempts(
    peers: &PeerChannels,
    address: &str,
    shard: ShardId,
    epoch: Epoch,
    time_limit: Duration,
) -> Option<Vec<UnsettledAttempt>> {
    let channel = peers.channel(address).ok()?;
    let mut request = peers.request(pb::HeldAttemptsRequest { shard: shard.0, epoch: epoch.0 });
    request.set_timeout(time_limit);
    match timeout(time_limit, async { PeerServiceClient::new(channel).held_attempts(request).await }).await {
        Ok(Ok(response)) => Some(response.into_inner().attempts.into_iter().filter_map(from_pb).collect()),
        Ok(Err(_)) | Err(_) => None,
    }
}

/// Converts an attempt to protobuf, for the response to the new leader.
pub fn to_pb(attempt: UnsettledAttempt) -> pb::HeldAttempt {
    let end = attempt.end.map(|end| pb::HeldEnd {
        customer_id: end.customer.as_str().to_owned(),
        epoch: end.epoch.0,
        number: end.number,
        failed: end.failed,
        outcome: end.outcome,
        provider: end.provider,
        answer: end.response,
        extra_parts: end.extra_parts,
    });
    pb::HeldAttempt { send: attempt.send.0.to_be_bytes().to_vec().into(), end }
}

/// Returns `None` if the send id or customer id is malformed.
fn from_pb(attempt: pb::HeldAttempt) -> Option<UnsettledAttempt> {
    let send = SendId(u128::from_be_bytes(attempt.send.as_ref().try_into().ok()?));
    let end = match attempt.end {
        Some(end) => Some(UnsettledOutcome {
            customer: CustomerId::new(&end.customer_id).ok()?,
            epoch: Epoch(end.epoch),
            number: end.number,
            failed: end.failed,
            outcome: end.outcome,
            provider: end.provider,
            response: end.answer,
            extra_parts: end.extra_parts,
        }),
        None => None,
    };
    Some(UnsettledAttempt { send, end })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_round_trip_through_protobuf() {
        let customer = CustomerId::new("ana").unwrap();
        let provider = "relay".to_owned();
        let response = "250 OK".to_owned();
        let outcome = vec![1, 2].into();
        let end = UnsettledOutcome {
            customer,
            epoch: Epoch(9),
            number: 3,
            failed: 1,
            outcome,
            provider,
            response,
            extra_parts: 2,
        };
        for end in [None, Some(end)] {
            let attempt = UnsettledAttempt { send: SendId(u128::MAX - 7), end };
            assert_eq!(from_pb(to_pb(attempt.clone())), Some(attempt));
        }
    }
}
