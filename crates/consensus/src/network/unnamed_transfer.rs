//! Reads the vote request with which a node of 0.4.0 takes over leadership, so that it need not wait for a lease to
//! expire. Only a cluster that is being upgraded from that release needs this.
//!
//! The request has a flag where today's names the leader that has transferred. The flag has the same byte as the tag of
//! an `Option`, and a node of 0.4.0 ignores what follows it, so the other direction needs no conversion.

use openraft::raft::VoteRequest;

use crate::codec;
use crate::type_config::{LogId, TypeConfig, Vote};

/// Decodes such a request. A transfer starts the next term, so it overrides only a vote of the term before.
pub(super) fn decode(bytes: &[u8], own_vote: Vote) -> Option<VoteRequest<TypeConfig>> {
    let (vote, last_log_id, is_transfer): (Vote, Option<LogId>, bool) = codec::decode(bytes).ok()?;
    let follows_own_vote = own_vote.leader_id.term + 1 == vote.leader_id.term;
    Some(VoteRequest {
        vote,
        last_log_id,
        leadership_transfer_from: (is_transfer && follows_own_vote).then_some(own_vote),
    })
}
