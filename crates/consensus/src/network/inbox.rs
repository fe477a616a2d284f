//! Dispatches Raft requests from peers to the replicas of this node.
//!
//! A *lane* is a numbered stream of pipelined appends to one group, which are processed and acknowledged in order. All
//! other requests have lane 0 and run independently. A request for an unknown replica is refused, and never creates the
//! replica.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use baton_model::ids::ReplicaId;
use baton_wire::pb::peer::v1::raft_message::Body;
use baton_wire::pb::peer::v1::refusal::Code;
use baton_wire::pb::peer::v1::snapshot_answer::Result as SnapshotResult;
use baton_wire::pb::peer::v1::{RaftFrame, RaftMessage, Refusal, SnapshotAnswer, SnapshotPart};
use bytes::Bytes;
use futures::future::{BoxFuture, FutureExt};
use futures::stream::{BoxStream, StreamExt, unfold};
use openraft::alias::SnapshotOf;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult, TransferLeaderRequest, VoteRequest, VoteResponse};
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::append::{Appended, IN_FLIGHT_MAX};
use super::incoming_snapshot::{IncomingSnapshot, ReceiveStatus};
use super::link::estimated_size;
use super::peer::LeaderTransferBody;
use super::transport::{RaftInbox, TransportError};
use super::{heartbeat, unnamed_transfer};
use crate::codec;
use crate::group::GroupHandle;
use crate::group::freshness::CommitNotice;
use crate::group::groups::RaftGroups;
use crate::snapshot::{SnapshotData, SnapshotMeta};
use crate::state_machine::generations::GroupId;
use crate::type_config::{TypeConfig, Vote};

/// The capacity of the response queue of one peer. When it is full, that peer's requests stall until it reads.
const QUEUED_RESPONSES_MAX: usize = 1024;
/// The size at which a frame of responses is closed.
const FRAME_BYTES_MAX: usize = 1 << 20;
/// The most concurrent requests of one peer outside lanes: enough for the heartbeats and votes of every group. Further
/// requests are refused.
const CALLS_MAX: usize = 4096;

/// Handles the requests of peers to the Raft groups of this node.
#[derive(Clone)]
pub struct GroupsInbox {
    groups: RaftGroups,
    /// Holds snapshots while they are being received.
    snapshot_directory: PathBuf,
}

impl GroupsInbox {
    pub(crate) fn new(groups: RaftGroups, snapshot_directory: PathBuf) -> Self {
        Self { groups, snapshot_directory }
    }

    fn replica(&self, group: u32, replica: u64) -> Option<GroupHandle> {
        let group = self.groups.group(GroupId(group)).filter(|group| group.replica_id() == ReplicaId(replica))?;
        (!self.groups.is_fenced(group.id(), group.replica_id())).then_some(group)
    }
}

impl RaftInbox for GroupsInbox {
    fn accept(&self, incoming: BoxStream<'static, Result<RaftFrame, TransportError>>) -> BoxStream<'static, RaftFrame> {
        let (responses, waiting) = mpsc::channel(QUEUED_RESPONSES_MAX);
        let mut reader = JoinSet::new();
        reader.spawn(PeerSession::new(self.clone(), responses).run(incoming));
        // The response stream owns the reader task, which is therefore aborted when the peer stops reading.
        unfold((waiting, reader), |(mut waiting, reader)| async move {
            let first = waiting.recv().await?;
            Some((collect_frame(first, &mut waiting), (waiting, reader)))
        })
        .boxed()
    }

    fn put_snapshot(&self, part: SnapshotPart) -> BoxFuture<'static, SnapshotAnswer> {
        let inbox = self.clone();
        let put = async move {
            let Some(group) = inbox.replica(part.group, part.to) else {
                return SnapshotResult::Refusal(unknown_replica(part.group, part.to));
            };
            let status = receive_snapshot_part(&group, inbox.snapshot_directory, part).await;
            status.unwrap_or_else(|reason| SnapshotResult::Refusal(failed(&reason)))
        };
        put.map(|result| SnapshotAnswer { result: Some(result) }).boxed()
    }
}

/// Serves one peer's stream of requests.
struct PeerSession {
    inbox: GroupsInbox,
    responses: mpsc::Sender<RaftMessage>,
    lanes: BTreeMap<u32, AppendLane>,
    /// The requests in flight, which are aborted when the stream ends.
    tasks: JoinSet<()>,
}

/// The current lane of one group. It queues (request id, leader's commit index, request).
struct AppendLane {
    number: u64,
    requests: mpsc::Sender<(u64, Option<CommitNotice>, AppendEntriesRequest<TypeConfig>)>,
}

impl PeerSession {
    fn new(inbox: GroupsInbox, responses: mpsc::Sender<RaftMessage>) -> Self {
        Self { inbox, responses, lanes: BTreeMap::new(), tasks: JoinSet::new() }
    }

    async fn run(mut self, mut incoming: BoxStream<'static, Result<RaftFrame, TransportError>>) {
        while let Some(Ok(frame)) = incoming.next().await {
            while self.tasks.try_join_next().is_some() {}
            for message in frame.messages {
                let header = MessageHeader::from_message(&message);
                if let Err(refusal) = self.dispatch(&header, message) {
                    // Fails if the response stream was dropped, which also ends this task.
                    let _ = self.responses.send(header.response(Body::Refusal(refusal))).await;
                }
            }
        }
    }

    fn dispatch(&mut self, header: &MessageHeader, message: RaftMessage) -> Result<(), Refusal> {
        let group =
            self.inbox.replica(header.group, header.to).ok_or_else(|| unknown_replica(header.group, header.to))?;
        match message.body {
            Some(Body::Append(bytes)) if header.lane > 0 => self.append_in_order(header, &group, decode(&bytes)?),
            Some(body) => {
                if self.tasks.len() >= CALLS_MAX {
                    return Err(refusal(Code::Busy, "too many requests from this node are in flight"));
                }
                let header = header.clone();
                let responses = self.responses.clone();
                self.tasks.spawn(async move {
                    let response = serve(&group, body).await.unwrap_or_else(Body::Refusal);
                    // Fails only if the response stream was dropped.
                    let _ = responses.send(header.response(response)).await;
                });
                Ok(())
            }
            None => Err(failed("the request is empty, or its type is unknown to this node")),
        }
    }

    fn append_in_order(
        &mut self,
        header: &MessageHeader,
        group: &GroupHandle,
        request: AppendEntriesRequest<TypeConfig>,
    ) -> Result<(), Refusal> {
        if self.lanes.get(&header.group).is_none_or(|lane| lane.number < header.lane) {
            let (requests, waiting) = mpsc::channel(IN_FLIGHT_MAX);
            self.tasks.spawn(serve_lane(group.clone(), header.clone(), waiting, self.responses.clone()));
            self.lanes.insert(header.group, AppendLane { number: header.lane, requests });
        }
        let lane = self.lanes.get(&header.group).filter(|lane| lane.number == header.lane);
        let lane = lane.ok_or_else(|| failed("a newer stream has started for this group"))?;
        let notice = CommitNotice::from_request(&request);
        lane.requests.try_send((header.id, notice, request)).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => refusal(Code::Busy, "too many appends are in flight for this group"),
            mpsc::error::TrySendError::Closed(_) => failed("this append stream has failed"),
        })
    }
}

/// An append that is waiting for openraft's result.
struct PendingAppend {
    id: u64,
    notice: Option<CommitNotice>,
}

/// Passes a lane's appends to openraft and responds in order, until one fails.
async fn serve_lane(
    group: GroupHandle,
    header: MessageHeader,
    requests: mpsc::Receiver<(u64, Option<CommitNotice>, AppendEntriesRequest<TypeConfig>)>,
    responses: mpsc::Sender<RaftMessage>,
) {
    let in_flight: Arc<Mutex<VecDeque<PendingAppend>>> = Arc::default();
    let pending = in_flight.clone();
    let input = unfold(requests, move |mut requests| {
        let pending = pending.clone();
        async move {
            let (id, notice, request) = requests.recv().await?;
            pending.lock().unwrap_or_else(PoisonError::into_inner).push_back(PendingAppend { id, notice });
            Some((request, requests))
        }
    });
    // The peer's stream outlives a replica that is removed, and this task would keep the replica's files on disk.
    let mut results = Box::pin(group.inner().raft.stream_append(input.take_until(group.inner().until_released())));
    while let Some(result) = results.next().await {
        let completed = in_flight.lock().unwrap_or_else(PoisonError::into_inner).pop_front();
        let PendingAppend { id, notice } = completed.expect("each result has a pending request");
        if matches!(result, Ok(Ok(_))) {
            group.record_leader_contact(notice);
        }
        let body = match result {
            Ok(result) => append_response(result).unwrap_or_else(Body::Refusal),
            Err(fatal) => Body::Refusal(failed(&fatal.to_string())),
        };
        if responses.send(MessageHeader { id, ..header.clone() }.response(body)).await.is_err() {
            return;
        }
    }
}

/// Serves a request that is not part of a lane.
async fn serve(group: &GroupHandle, body: Body) -> Result<Body, Refusal> {
    let raft = &group.inner().raft;
    let stopped = |fatal: String| failed(&fatal);
    match body {
        Body::Append(bytes) => {
            let request: AppendEntriesRequest<TypeConfig> = decode(&bytes)?;
            let notice = CommitNotice::from_request(&request);
            let result = heartbeat::append(raft, request).await.map_err(|fatal| stopped(fatal.to_string()))?;
            if result.is_ok() {
                group.record_leader_contact(notice);
            }
            append_response(result)
        }
        Body::Vote(bytes) => {
            let request = vote_request(group, &bytes)?;
            let response = raft.vote(request).await.map_err(|fatal| stopped(fatal.to_string()))?;
            vote_response(group, &response)
        }
        Body::PreVote(bytes) => {
            let request = vote_request(group, &bytes)?;
            let response = raft.pre_vote(request).await.map_err(|fatal| stopped(fatal.to_string()))?;
            vote_response(group, &response)
        }
        Body::Transfer(bytes) => {
            let (from, to, last): LeaderTransferBody = decode(&bytes)?;
            if to == group.replica_id().0 && !group.inner().may_lead() {
                return Err(failed("this node cannot become leader right now"));
            }
            let request = TransferLeaderRequest::new(from, to, last);
            let response = raft.handle_transfer_leader(request).await.map_err(|fatal| stopped(fatal.to_string()))?;
            Ok(Body::Transferred(encode(&response)?))
        }
        _ => Err(failed("expected a request, but received a response")),
    }
}

fn append_response(result: Appended) -> Result<Body, Refusal> {
    let result: StreamAppendResult<TypeConfig> = result.map_err(Into::into);
    encode(&result).map(Body::Appended)
}

/// Encodes the response to a candidate. A replica that rejects the candidate stops delaying its own election.
fn vote_response(group: &GroupHandle, response: &VoteResponse<TypeConfig>) -> Result<Body, Refusal> {
    if !response.vote_granted {
        group.inner().leader_contact.record_rejected_candidate();
    }
    Ok(Body::Voted(encode(response)?))
}

/// Decodes a vote request. Refuses it right after a restart, when the replica has forgotten which leader it granted a
/// lease.
fn vote_request(group: &GroupHandle, bytes: &Bytes) -> Result<VoteRequest<TypeConfig>, Refusal> {
    let own_vote = || group.inner().raft.server_metrics().borrow_watched().vote;
    let request = decode(bytes).or_else(|refusal| unnamed_transfer::decode(bytes, own_vote()).ok_or(refusal))?;
    if request.leadership_transfer_from.is_none() && !group.inner().may_vote() {
        return Err(refusal(
            Code::NotVotingYet,
            "this replica started less than one lease period ago and cannot vote yet",
        ));
    }
    Ok(request)
}

/// Stores one part of a snapshot, and installs the snapshot after its last part.
async fn receive_snapshot_part(
    group: &GroupHandle,
    snapshot_directory: PathBuf,
    part: SnapshotPart,
) -> Result<SnapshotResult, String> {
    let mut incoming = group.inner().incoming_snapshot.lock().await;
    let current = incoming.take().filter(|current| current.is_same_transfer(&part));
    let vote = part.vote.clone();
    let meta = part.meta.clone();
    let writing = group.inner().readers.run(move || {
        let mut current = match current {
            Some(current) => current,
            None => IncomingSnapshot::begin(&snapshot_directory, &part)?,
        };
        let status = current.write_part(&part)?;
        Ok::<_, crate::snapshot::SnapshotError>((current, status))
    });
    let (current, status) = writing.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
    match status {
        ReceiveStatus::NeedsPart(next) => {
            *incoming = Some(current);
            Ok(SnapshotResult::Next(next))
        }
        ReceiveStatus::Complete => {
            let vote = install(group, &current, &vote, &meta).await?;
            Ok(SnapshotResult::Installed(vote))
        }
    }
}

async fn install(group: &GroupHandle, snapshot: &IncomingSnapshot, vote: &[u8], meta: &[u8]) -> Result<Bytes, String> {
    let vote: Vote = codec::decode(vote).map_err(|error| error.to_string())?;
    let meta: SnapshotMeta = codec::decode(meta).map_err(|error| error.to_string())?;
    let snapshot = snapshot.read().map_err(|error| error.to_string())?;
    let snapshot = SnapshotOf::<TypeConfig, SnapshotData> { meta, snapshot };
    let installed = group.inner().raft.install_full_snapshot(vote, snapshot).await;
    let installed = installed.map_err(|fatal| fatal.to_string())?;
    codec::encode(&installed.vote).map_err(|error| error.to_string())
}

/// The fields of a request that are needed to address its response.
#[derive(Clone)]
struct MessageHeader {
    group: u32,
    from: u64,
    to: u64,
    id: u64,
    lane: u64,
}

impl MessageHeader {
    fn from_message(message: &RaftMessage) -> Self {
        Self { group: message.group, from: message.from, to: message.to, id: message.id, lane: message.lane }
    }

    fn response(&self, body: Body) -> RaftMessage {
        let Self { group, from, to, id, lane } = *self;
        RaftMessage { group, from: to, to: from, id, lane, body: Some(body) }
    }
}

/// Builds a frame from `first` and the responses that are already queued.
fn collect_frame(first: RaftMessage, waiting: &mut mpsc::Receiver<RaftMessage>) -> RaftFrame {
    let mut bytes = estimated_size(&first);
    let mut messages = vec![first];
    while bytes < FRAME_BYTES_MAX {
        let Ok(message) = waiting.try_recv() else { break };
        bytes += estimated_size(&message);
        messages.push(message);
    }
    RaftFrame { messages }
}

fn decode<T: serde::de::DeserializeOwned>(bytes: &[u8]) -> Result<T, Refusal> {
    codec::decode(bytes).map_err(|error| failed(&format!("cannot decode the request: {error}")))
}

fn encode<T: serde::Serialize>(value: &T) -> Result<Bytes, Refusal> {
    codec::encode(value).map_err(|error| failed(&format!("cannot encode the response: {error}")))
}

fn unknown_replica(group: u32, replica: u64) -> Refusal {
    refusal(Code::UnknownReplica, &format!("this node does not have replica {replica} of group {group}"))
}

fn failed(detail: &str) -> Refusal {
    refusal(Code::Failed, detail)
}

fn refusal(code: Code, detail: &str) -> Refusal {
    Refusal { code: code.into(), detail: detail.to_owned() }
}
