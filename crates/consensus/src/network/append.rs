//! Pipelines append requests to one member of a group, and returns the responses in order.
//!
//! openraft opens one long stream for entries, and a short one for each heartbeat. Polling the responses drives the
//! sending, so dropping a stream cancels all its work.
//!
//! The requests of a stream share a *lane* number, within which the receiver preserves their order. Lane 0 is
//! unordered.

use std::time::Duration;

use baton_wire::pb::peer::v1::raft_message::Body;
use futures::future::BoxFuture;
use futures::stream::{BoxStream, FuturesOrdered, Stream, StreamExt, unfold};
use openraft::OptionalSend;
use openraft::errors::RPCError;
use openraft::raft::{AppendEntriesRequest, StreamAppendResult};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::peer::{RaftCallError, RaftPeerClient, decode, encode, unexpected};
use crate::type_config::TypeConfig;

/// Requests of one stream that may be in flight. Each carries at most about 1 MiB of entries.
pub(super) const IN_FLIGHT_MAX: usize = 16;
/// The timeout of one request: far above a slow sync, but below a user's patience. After it the stream is reopened and
/// the entries are resent, which only costs traffic.
const RESPONSE_WAIT_MAX: Duration = Duration::from_secs(5);
/// How long a new commit index may wait to be sent with further entries. Followers need it only to apply entries, which
/// no caller waits for, and heartbeats carry it too.
const COMMIT_LINGER: Duration = Duration::from_millis(50);

/// A member's response to an append request.
pub(super) type Appended = openraft::raft::AppendResult<TypeConfig>;
type AppendRequest = AppendEntriesRequest<TypeConfig>;
type AppendResult = Result<Appended, RPCError<TypeConfig>>;

/// Sends the requests of `input` and yields their responses in order, ending after the first failure. Entries that the
/// member is known to have are replaced by an empty request that checks for the last of them.
///
/// A heartbeat fails after `heartbeat_wait`, because openraft sends the next one only when its stream has ended.
pub(super) fn stream<S>(peer: &RaftPeerClient, input: S, heartbeat_wait: Duration) -> BoxStream<'_, AppendResult>
where
    S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
{
    let input = coalesce_commit_updates(input).boxed();
    let session = AppendSession {
        peer,
        input,
        lane: None,
        is_first_request: true,
        in_flight: FuturesOrdered::new(),
        exhausted: false,
        heartbeat_deadline: Instant::now() + heartbeat_wait,
    };
    unfold(Some(session), |session| async move {
        let mut session = session?;
        let response = session.next_response().await?;
        let succeeded = matches!(response, Ok(Ok(_)));
        Some((response, succeeded.then_some(session)))
    })
    .boxed()
}

/// Delays requests that only carry a commit index, so that the next request can replace them. The first request is
/// never delayed, because it may be a heartbeat.
fn coalesce_commit_updates<S: Stream<Item = AppendRequest> + Unpin>(input: S) -> impl Stream<Item = AppendRequest> {
    unfold((input.fuse(), true), |(mut input, first)| async move {
        let mut request = input.next().await?;
        let deadline = Instant::now() + COMMIT_LINGER;
        while !first && request.entries.is_empty() {
            match timeout_at(deadline, input.next()).await {
                Ok(Some(newer)) => request = newer,
                Ok(None) | Err(_) => break,
            }
        }
        Some((request, (input, false)))
    })
}

/// The state of one stream of append requests.
struct AppendSession<'s, S> {
    peer: &'s RaftPeerClient,
    input: S,
    /// Allocated by the first request that needs ordering.
    lane: Option<u64>,
    is_first_request: bool,
    in_flight: FuturesOrdered<BoxFuture<'static, AppendResult>>,
    exhausted: bool,
    heartbeat_deadline: Instant,
}

impl<S: Stream<Item = AppendRequest> + Unpin> AppendSession<'_, S> {
    /// Waits for the next response, and sends further requests meanwhile.
    async fn next_response(&mut self) -> Option<AppendResult> {
        loop {
            let has_room = !self.exhausted && self.in_flight.len() < IN_FLIGHT_MAX;
            let awaits_heartbeat = self.exhausted && self.lane.is_none() && !self.in_flight.is_empty();
            tokio::select! {
                biased;
                Some(response) = self.in_flight.next() => return Some(response),
                request = self.input.next(), if has_room => match request {
                    Some(request) => {
                        if let Err(error) = self.send(&request).await {
                            return Some(Err(error.into()));
                        }
                    }
                    None => self.exhausted = true,
                },
                () = sleep_until(self.heartbeat_deadline), if awaits_heartbeat => {
                    return Some(Err(RaftCallError::other("no response to a heartbeat").into()));
                }
                else => return None,
            }
        }
    }

    async fn send(&mut self, request: &AppendRequest) -> Result<(), RaftCallError> {
        let lane = self.lane_for(request);
        let last = request.entries.last().map(|entry| entry.log_id);
        let known = last
            .filter(|last| self.peer.factory.match_hints.has_entries_through(self.peer.target, &request.vote, *last));
        let request = match known {
            // The request is still sent, because the leader's read lease must rest on a real response, which also
            // verifies the hint.
            Some(_) => {
                let AppendRequest { vote, leader_commit, .. } = *request;
                encode(&AppendRequest { vote, prev_log_id: known, entries: Vec::new(), leader_commit })
            }
            None => encode(request),
        };
        let message = self.peer.message(lane, Body::Append(request?));
        let receiver = self.peer.link.send(message).await;
        self.in_flight.push_back(Box::pin(async move {
            let body = match tokio::time::timeout(RESPONSE_WAIT_MAX, receiver).await {
                Ok(Ok(response)) => response.map_err(RaftCallError::from)?,
                Ok(Err(_)) => return Err(RaftCallError::other("the connection to the peer has closed").into()),
                Err(_) => return Err(RaftCallError::Other(format!("no response within {RESPONSE_WAIT_MAX:?}")).into()),
            };
            Ok(decode_result(body)?)
        }));
        Ok(())
    }

    /// Returns the lane for a request. A heartbeat is empty and the only request of its stream, so it uses the
    /// unordered lane 0.
    fn lane_for(&mut self, request: &AppendRequest) -> u64 {
        if std::mem::take(&mut self.is_first_request) && request.entries.is_empty() {
            return 0;
        }
        *self.lane.get_or_insert_with(|| self.peer.link.next_id())
    }
}

/// Decodes the response to an append request.
pub(super) fn decode_result(response: Body) -> Result<Appended, RaftCallError> {
    let Body::Appended(bytes) = response else { return Err(unexpected(response)) };
    Ok(decode::<StreamAppendResult<TypeConfig>>(&bytes)?.map_err(Into::into))
}
