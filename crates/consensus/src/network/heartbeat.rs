//! The answer to a heartbeat, which no slow disk delays.
//!
//! openraft answers an append once all that it has accepted is durable, entries of other requests too. A leader would therefore hear nothing
//! while its voters sync, and could neither read nor write: its lease rests on what they say. But a heartbeat asks only whether a replica
//! follows, and has the log up to an entry that it has acknowledged before. So it is answered as soon as that is certain.

use std::time::Duration;

use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use tokio::time::timeout;

use crate::group::Raft;
use crate::type_config::{LogId, TypeConfig, Vote};

/// How long openraft gets to answer by itself, as it does on a disk that is not busy. Short beside the lease for which a leader reads.
const SOON: Duration = Duration::from_millis(10);

/// Hands a request to openraft, and returns what came of it. A heartbeat is one without entries.
pub(super) async fn append(
    raft: &Raft,
    request: AppendEntriesRequest<TypeConfig>,
) -> Result<AppendEntriesResponse<TypeConfig>, RaftError<TypeConfig>> {
    let leader = request.vote;
    let matched = request.prev_log_id;
    let is_heartbeat = request.entries.is_empty();
    let mut answer = Box::pin(raft.append_entries(request));
    if !is_heartbeat {
        return answer.await;
    }
    match timeout(SOON, &mut answer).await {
        Ok(answer) => answer,
        Err(_) if follows(raft, leader, matched).await => Ok(AppendEntriesResponse::Success),
        Err(_) => answer.await,
    }
}

/// Whether this replica has heard the heartbeat of that leader, follows it, and has its log up to that entry on the disk.
async fn follows(raft: &Raft, leader: Vote, matched: Option<LogId>) -> bool {
    // openraft takes requests in order, so it has taken the heartbeat when it says whom it follows.
    let follows = raft.with_raft_state(move |state| *state.vote_ref() == leader).await.unwrap_or(false);
    // What was written under this leader agrees with its log.
    let durable = raft.watch_log_progress().get();
    follows && durable.is_some_and(|durable| durable.vote == leader && durable.last_log_id >= matched)
}
