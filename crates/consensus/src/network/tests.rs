//! Golden bytes of Raft messages. They must never change, because nodes of different releases exchange them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use baton_model::ids::NodeId;
use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, StreamAppendError, StreamAppendResult, TransferLeaderError, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, Membership, StoredMembership};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::peer::LeaderTransferBody;
use super::unnamed_transfer;
use crate::codec::{decode, encode};
use crate::snapshot::SnapshotMeta;
use crate::type_config::{LogId, MemberLocation, RaftLogEntry, RaftPayload, TypeConfig, Vote};

/// The replica id of the leader of term 4.
const LEADER: u64 = 11;
/// The replica id of a candidate in term 5.
const CANDIDATE: u64 = 12;

fn id(term: u64, index: u64) -> LogId {
    LogId::new_term_index(term, index)
}

/// Checks that `value` encodes to the hex string `expected`, and decodes back.
#[track_caller]
fn check<T: Serialize + DeserializeOwned + Debug>(value: &T, expected: &str) {
    assert_eq!(hex::encode(encode(value).unwrap()), expected, "{value:?}");
    let read: T = decode(&hex::decode(expected).unwrap()).unwrap();
    assert_eq!(format!("{read:?}"), format!("{value:?}"));
}

#[test]
fn golden_bytes_of_appends_votes_and_transfers() {
    let vote = Vote::new_committed(4, LEADER);
    let entry =
        RaftLogEntry { log_id: id(4, 300), payload: EntryPayload::Normal(RaftPayload(Bytes::from_static(b"batch"))) };
    let prev_log_id = Some(id(3, 299));
    let leader_commit = Some(id(3, 290));
    let append = AppendEntriesRequest::<TypeConfig> { vote, prev_log_id, entries: vec![entry], leader_commit };
    check(&append, "0104010b010103ab020104ac02010562617463680103a202");
    let heartbeat =
        AppendEntriesRequest::<TypeConfig> { vote, prev_log_id: None, entries: vec![], leader_commit: None };
    check(&heartbeat, "0104010b01000000");
    let voted =
        VoteResponse::<TypeConfig> { vote: Vote::new(5, CANDIDATE), vote_granted: true, last_log_id: prev_log_id };
    check(&voted, "0105010c00010103ab02");
    let transfer: LeaderTransferBody = (vote, CANDIDATE, prev_log_id);
    check(&transfer, "0104010b010c0103ab02");
    check::<TransferLeaderResponse<TypeConfig>>(&Ok(()), "0100");
    let changed = TransferLeaderError::VoteChanged { expected: vote, actual: Vote::new(5, CANDIDATE) };
    check::<TransferLeaderResponse<TypeConfig>>(&Err(changed), "01010004010b0105010c00");
    let behind = TransferLeaderError::LogNotFlushed { expected: prev_log_id, actual: None };
    check::<TransferLeaderResponse<TypeConfig>>(&Err(behind), "0101010103ab0200");
}

#[test]
fn golden_bytes_of_snapshot_metadata() {
    let member =
        |node, zone: &str| MemberLocation { node: NodeId(node), address: format!("n{node}:7"), zone: zone.to_owned() };
    let members = BTreeMap::from([(LEADER, member(1, "a")), (CANDIDATE, member(2, "b"))]);
    let membership = Membership::new(vec![BTreeSet::from([LEADER])], members).unwrap();
    let last_membership = StoredMembership::new(Some(id(1, 2)), membership);
    check(
        &SnapshotMeta { last_log_id: Some(id(4, 300)), last_membership },
        "010104ac0201010201010b020b01046e313a3701610c02046e323a37016200",
    );
    check(&SnapshotMeta::default(), "010000000000");
}

#[test]
fn golden_bytes_of_append_results() {
    let check = check::<StreamAppendResult<TypeConfig>>;
    check(&Ok(Some(id(4, 300))), "01000104ac02");
    check(&Ok(None), "010000");
    check(&Err(StreamAppendError::Conflict(id(3, 299))), "01010003ab02");
    check(&Err(StreamAppendError::HigherVote(Vote::new(5, CANDIDATE))), "01010105010c00");
}

#[test]
fn golden_bytes_of_vote_requests() {
    let mut request = VoteRequest::<TypeConfig>::new(Vote::new(5, CANDIDATE), Some(id(4, 300)));
    check(&request, "0105010c000104ac0200");
    // An election that a leadership transfer has triggered.
    let leader = Vote::new_committed(4, LEADER);
    request.leadership_transfer_from = Some(leader);
    check(&request, "0105010c000104ac020104010b01");

    let of_last_release = hex::decode("0105010c000104ac0201").unwrap();
    assert_eq!(unnamed_transfer::decode(&of_last_release, leader), Some(request));
    let under_newer_leader = unnamed_transfer::decode(&of_last_release, Vote::new_committed(5, LEADER)).unwrap();
    assert_eq!(under_newer_leader.leadership_transfer_from, None);
}
