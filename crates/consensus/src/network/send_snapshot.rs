//! Sends a snapshot to a member, a chunk at a time, at a bounded rate, and resumes after an interruption.
//!
//! The rows are read as they are sent, on a storage thread, from a view that stands still: nothing else waits for it. One
//! group at a time sends to a peer.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_wire::pb::peer::v1::snapshot_answer::Result as Answer;
use baton_wire::pb::peer::v1::{SnapshotAnswer, SnapshotPart};
use bytes::Bytes;
use openraft::alias::SnapshotOf;
use openraft::raft::SnapshotResponse;

use super::peer::{CallError, Peer, decode, encode};
use crate::snapshot::SnapshotData;
use crate::type_config::{TypeConfig, Vote};
use baton_storage::chunk::Chunk;

/// How often one part is sent before the transfer is given up. openraft then begins another.
const TRIES_MAX: u32 = 5;
/// How long to wait before a part is sent again.
const TRY_AGAIN_AFTER: Duration = Duration::from_millis(500);
/// How long a part may take. The last one is answered when all of them are installed, and has a time of its own.
const PART_MAX: Duration = Duration::from_mins(1);

/// The slowest installation that is waited for, in bytes as they travel.
const INSTALL_BYTES_PER_SECOND_MIN: u64 = 2 << 20;

/// How all groups of a node send snapshots. A change holds from the next part on.
#[derive(Debug, Clone)]
pub(crate) struct Sending(Arc<Rules>);

#[derive(Debug)]
struct Rules {
    /// What one transfer takes of the network.
    bytes_per_second: AtomicU64,
    /// Every peer reads compressed rows.
    compressed: AtomicBool,
}

impl Sending {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self(Arc::new(Rules { bytes_per_second: bytes_per_second.into(), compressed: false.into() }))
    }

    pub(crate) fn set(&self, bytes_per_second: u64, compressed: bool) {
        self.0.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
        self.0.compressed.store(compressed, Ordering::Relaxed);
    }

    /// How long a part of so many bytes takes of the network.
    pub(crate) fn time_of(&self, bytes: usize) -> Duration {
        Duration::from_micros(bytes as u64 * 1_000_000 / self.0.bytes_per_second.load(Ordering::Relaxed).max(1))
    }

    /// A chunk as peers read it.
    fn readable(&self, chunk: Chunk) -> Chunk {
        if self.0.compressed.load(Ordering::Relaxed) { chunk.packed() } else { chunk }
    }
}

/// Sends all of it and returns when the member has installed it, which may take `install_max` and more for its size.
pub(super) async fn send(
    peer: &mut Peer,
    vote: Vote,
    mut snapshot: SnapshotOf<TypeConfig, SnapshotData>,
    install_max: Duration,
) -> Result<SnapshotResponse<TypeConfig>, CallError> {
    let Some(_turn) = peer.turn.take().or_else(|| peer.link.try_turn()) else {
        // By then these rows are old, and the log above them would have been kept for nothing. openraft tries again with newer
        // ones.
        drop(snapshot);
        peer.turn = Some(peer.link.turn().await);
        return Err(CallError::other("the snapshot had to wait for those of other groups"));
    };
    let lent = snapshot.snapshot.lent.take();
    let vote = encode(&vote)?;
    let meta = encode(&snapshot.meta)?;
    let mut chunks = snapshot.snapshot.into_chunks();
    let member = ReplicaId(peer.target);
    let mut due = 0;
    let mut sent = 0;
    loop {
        let sending = peer.peers.sending.clone();
        let pulled = peer.peers.readers.run(move || {
            let chunk = chunks.next().map(|chunk| chunk.map(|chunk| sending.readable(chunk)));
            (chunks, chunk)
        });
        let (rest, chunk) = pulled.await.map_err(|lost| CallError::Other(lost.to_string()))?;
        chunks = rest;
        let Some(chunk) = chunk else { return Err(CallError::other("the snapshot ends before its last chunk")) };
        let chunk = chunk.map_err(|error| CallError::Other(error.to_string()))?;
        sent += chunk.size() as u64;
        // The member kept these from a transfer that was interrupted.
        if chunk.number < due {
            continue;
        }
        let number = chunk.number;
        let time_max = if chunk.last { install_time(install_max, sent) } else { PART_MAX };
        let part = SnapshotPart {
            group: peer.peers.group.0,
            from: peer.peers.replica.0,
            to: peer.target,
            vote: vote.clone(),
            meta: meta.clone(),
            number,
            chunk: Bytes::from(chunk.encode().concat()),
        };
        let pause = peer.peers.sending.time_of(part.chunk.len());
        let answer = put(peer, part, time_max).await?;
        match (&answer, &lent) {
            (Answer::Installed(_), Some(lent)) => lent.installed(member),
            (Answer::Next(_), Some(lent)) => lent.took(member, sent),
            _ => {}
        }
        match answer {
            Answer::Installed(vote) => return Ok(SnapshotResponse::new(decode::<Vote>(&vote)?)),
            Answer::Next(next) if next > number => due = next,
            Answer::Next(_) => return Err(CallError::other("the receiving replica restarted the snapshot transfer")),
            Answer::Refusal(refusal) => return Err(CallError::Refused { detail: refusal.detail }),
        }
        tokio::time::sleep(pause).await;
    }
}

async fn put(peer: &Peer, part: SnapshotPart, time_max: Duration) -> Result<Answer, CallError> {
    let mut tries = 0;
    loop {
        let sending = peer.peers.links.transport().put_snapshot(&peer.member, part.clone());
        let failure = match tokio::time::timeout(time_max, sending).await {
            Ok(Ok(SnapshotAnswer { result: Some(answer) })) => return Ok(answer),
            Ok(Ok(SnapshotAnswer { result: None })) => CallError::other("the response is empty"),
            Ok(Err(error)) => error.into(),
            Err(_) => CallError::Other(format!("no response within {time_max:?}")),
        };
        tries += 1;
        if tries == TRIES_MAX {
            return Err(failure);
        }
        tokio::time::sleep(TRY_AGAIN_AFTER).await;
    }
}

fn install_time(base: Duration, bytes: u64) -> Duration {
    base + Duration::from_secs(bytes / INSTALL_BYTES_PER_SECOND_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_snapshot_may_be_installed_on_a_slow_disk() {
        let bytes = 200 << 30;
        assert!(install_time(Duration::from_mins(10), bytes).as_secs() > bytes / (20 << 20));
    }
}
