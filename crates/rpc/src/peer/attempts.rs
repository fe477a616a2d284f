//! What another node knows of attempts at messages of a shard, asked by its new leader.

use std::time::Duration;

use baton_model::ids::{Epoch, SendId, ShardId};
use baton_model::text_id::CustomerId;
use baton_ports::attempts::{HeldAttempt, HeldEnd};
use baton_wire::pb::peer::v1 as pb;
use baton_wire::pb::peer::v1::peer_service_client::PeerServiceClient;
use tokio::time::timeout;
use tonic::Code;

use super::channels::PeerChannels;

/// Asks the node at `address` for the attempts that it holds; `None` if it does not answer within `max`.
pub async fn held_attempts(
    peers: &PeerChannels,
    address: &str,
    (shard, epoch): (ShardId, Epoch),
    max: Duration,
) -> Option<Vec<HeldAttempt>> {
    let channel = peers.to(address).ok()?;
    let mut request = peers.request(pb::HeldAttemptsRequest { shard: shard.0, epoch: epoch.0 });
    request.set_timeout(max);
    match timeout(max, async { PeerServiceClient::new(channel).held_attempts(request).await }).await {
        Ok(Ok(answer)) => Some(answer.into_inner().attempts.into_iter().filter_map(from_pb).collect()),
        // A node of the release before holds none.
        Ok(Err(status)) if status.code() == Code::Unimplemented => Some(Vec::new()),
        Ok(Err(_)) | Err(_) => None,
    }
}

/// The answer to another node.
pub fn to_pb(attempt: HeldAttempt) -> pb::HeldAttempt {
    let end = attempt.end.map(|end| pb::HeldEnd {
        customer_id: end.customer.as_str().to_owned(),
        epoch: end.epoch.0,
        number: end.number,
        failed: end.failed,
        outcome: end.outcome,
        provider: end.provider,
        answer: end.answer,
    });
    pb::HeldAttempt { send: attempt.send.0.to_be_bytes().to_vec().into(), end }
}

/// `None` for what no node says.
fn from_pb(attempt: pb::HeldAttempt) -> Option<HeldAttempt> {
    let send = SendId(u128::from_be_bytes(attempt.send.as_ref().try_into().ok()?));
    let end = match attempt.end {
        Some(end) => Some(HeldEnd {
            customer: CustomerId::new(&end.customer_id).ok()?,
            epoch: Epoch(end.epoch),
            number: end.number,
            failed: end.failed,
            outcome: end.outcome,
            provider: end.provider,
            answer: end.answer,
        }),
        None => None,
    };
    Some(HeldAttempt { send, end })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_arrive_as_they_were_sent() {
        let customer = CustomerId::new("ana").unwrap();
        let provider = "relay".to_owned();
        let answer = "250 OK".to_owned();
        let outcome = vec![1, 2].into();
        let end = HeldEnd { customer, epoch: Epoch(9), number: 3, failed: 1, outcome, provider, answer };
        for end in [None, Some(end)] {
            let held = HeldAttempt { send: SendId(u128::MAX - 7), end };
            assert_eq!(from_pb(to_pb(held.clone())), Some(held));
        }
    }
}
