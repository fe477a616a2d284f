//! Responds to heartbeats without waiting for a slow disk.
//!
//! openraft responds to an append only when all accepted entries are durable, including those of other requests. While
//! its voters sync, a leader could therefore lose its lease, and neither read nor write. But a heartbeat only checks
//! that the replica follows the leader and has an entry that it acknowledged earlier, so this module responds as soon
//! as both are certain.

use std::time::Duration;

use openraft::errors::RaftError;
use openraft::raft::AppendEntriesRequest;
use tokio::time::timeout;

use super::append::Appended;
use crate::group::RaftHandle;
use crate::type_config::{LogId, TypeConfig, Vote};

/// How long to wait for openraft's own response, which is prompt on an idle disk. Much shorter than the leader's read
/// lease.
const OPENRAFT_WAIT_MAX: Duration = Duration::from_millis(10);

/// Passes an append request to openraft and returns the response. A request without entries is a heartbeat, and may be
/// acknowledged early.
pub(super) async fn append(
    raft: &RaftHandle,
    request: AppendEntriesRequest<TypeConfig>,
) -> Result<Appended, RaftError<TypeConfig>> {
    let leader = request.vote;
    let matched = request.prev_log_id;
    let is_heartbeat = request.entries.is_empty();
    let mut response = Box::pin(raft.append_entries(request));
    if !is_heartbeat {
        return response.await;
    }
    match timeout(OPENRAFT_WAIT_MAX, &mut response).await {
        Ok(response) => response,
        Err(_) if can_acknowledge(raft, leader, matched).await => Ok(Ok(matched)),
        Err(_) => response.await,
    }
}

/// Returns whether this replica has processed the heartbeat, follows `leader`, and has a durable log through `matched`.
async fn can_acknowledge(raft: &RaftHandle, leader: Vote, matched: Option<LogId>) -> bool {
    // openraft handles requests in order, so it has processed the heartbeat by the time this closure runs.
    let follows = raft.with_raft_state(move |state| *state.vote_ref() == leader).await.unwrap_or(false);
    // A log that was last written under this leader's vote matches the leader's log.
    let durable = raft.watch_log_progress().get();
    follows && durable.is_some_and(|durable| durable.vote == leader && durable.last_log_id >= matched)
}
