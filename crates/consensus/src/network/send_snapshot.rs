//! Sends a snapshot to a member at a bounded rate, and resumes after an interruption. Each chunk of rows travels as one
//! *part*.
//!
//! Rows are read lazily from an immutable view on a storage thread, so the transfer does not block applying. Only one
//! group at a time sends to a given peer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use baton_model::ids::ReplicaId;
use baton_wire::pb::peer::v1::snapshot_answer::Result as SnapshotResult;
use baton_wire::pb::peer::v1::{SnapshotAnswer, SnapshotPart};
use bytes::Bytes;
use openraft::alias::SnapshotOf;
use openraft::raft::SnapshotResponse;

use super::peer::{RaftCallError, RaftPeerClient, decode, encode};
use crate::snapshot::SnapshotData;
use crate::type_config::{TypeConfig, Vote};
use baton_storage::chunk::RowChunk;

/// How often one part is sent before the transfer is given up. openraft then begins another.
const TRIES_MAX: u32 = 5;
/// How long to wait before a part is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(500);
/// The timeout of one part. The last part has a different timeout, because its response waits for the installation.
const PART_WAIT_MAX: Duration = Duration::from_mins(1);

/// The slowest installation that the timeout allows for, measured in transferred bytes.
const INSTALL_BYTES_PER_SECOND_MIN: u64 = 2 << 20;

/// The bandwidth limit of one snapshot transfer in bytes per second, shared by all groups of a node. A change applies
/// from the next part on.
#[derive(Debug, Clone)]
pub(crate) struct SnapshotSendSettings(Arc<AtomicU64>);

impl SnapshotSendSettings {
    pub(crate) fn new(bytes_per_second: u64) -> Self {
        Self(Arc::new(bytes_per_second.into()))
    }

    pub(crate) fn set(&self, bytes_per_second: u64) {
        self.0.store(bytes_per_second, Ordering::Relaxed);
    }

    /// Returns how long `bytes` take at the bandwidth limit.
    pub(crate) fn transfer_time(&self, bytes: usize) -> Duration {
        Duration::from_micros(bytes as u64 * 1_000_000 / self.0.load(Ordering::Relaxed).max(1))
    }
}

/// Sends a snapshot and waits until the member has installed it. The installation may take `install_max` plus an
/// allowance for its size.
pub(super) async fn send(
    peer: &mut RaftPeerClient,
    vote: Vote,
    mut snapshot: SnapshotOf<TypeConfig, SnapshotData>,
    install_max: Duration,
) -> Result<SnapshotResponse<TypeConfig>, RaftCallError> {
    let Some(_permit) = peer.snapshot_permit.take().or_else(|| peer.link.try_snapshot_permit()) else {
        // This snapshot would grow stale during the wait, and keep the log from being purged. So drop it, wait for the
        // permit, and fail, which makes openraft retry with a newer one.
        drop(snapshot);
        peer.snapshot_permit = Some(peer.link.snapshot_permit().await);
        return Err(RaftCallError::other("the snapshot had to wait for those of other groups"));
    };
    let pin = snapshot.snapshot.pin.take();
    let vote = encode(&vote)?;
    let meta = encode(&snapshot.meta)?;
    let mut chunks = snapshot.snapshot.into_chunks();
    let member = ReplicaId(peer.target);
    let mut next_needed = 0;
    let mut sent = 0;
    loop {
        let pulled = peer.factory.readers.run(move || {
            let chunk = chunks.next().map(|chunk| chunk.map(RowChunk::compressed));
            (chunks, chunk)
        });
        let (rest, chunk) = pulled.await.map_err(|error| RaftCallError::Other(error.to_string()))?;
        chunks = rest;
        let Some(chunk) = chunk else { return Err(RaftCallError::other("the snapshot ends before its last chunk")) };
        let chunk = chunk.map_err(|error| RaftCallError::Other(error.to_string()))?;
        sent += chunk.size() as u64;
        // The member already has this chunk from an interrupted transfer.
        if chunk.number < next_needed {
            continue;
        }
        let number = chunk.number;
        let time_max = if chunk.last { install_timeout(install_max, sent) } else { PART_WAIT_MAX };
        let part = SnapshotPart {
            group: peer.factory.group.0,
            from: peer.factory.replica.0,
            to: peer.target,
            vote: vote.clone(),
            meta: meta.clone(),
            number,
            chunk: Bytes::from(chunk.encode().concat()),
        };
        let pause = peer.factory.snapshot_settings.transfer_time(part.chunk.len());
        let response = send_part(peer, part, time_max).await?;
        match (&response, &pin) {
            (SnapshotResult::Installed(_), Some(pin)) => pin.record_installed(member),
            (SnapshotResult::Next(_), Some(pin)) => pin.record_progress(member, sent),
            _ => {}
        }
        match response {
            SnapshotResult::Installed(vote) => return Ok(SnapshotResponse::new(decode::<Vote>(&vote)?)),
            SnapshotResult::Next(next) if next > number => next_needed = next,
            SnapshotResult::Next(_) => {
                return Err(RaftCallError::other("the receiving replica restarted the snapshot transfer"));
            }
            SnapshotResult::Refusal(refusal) => return Err(RaftCallError::Refused { detail: refusal.detail }),
        }
        tokio::time::sleep(pause).await;
    }
}

async fn send_part(
    peer: &RaftPeerClient,
    part: SnapshotPart,
    time_max: Duration,
) -> Result<SnapshotResult, RaftCallError> {
    let mut tries = 0;
    loop {
        let sending = peer.factory.links.transport().put_snapshot(&peer.member, part.clone());
        let failure = match tokio::time::timeout(time_max, sending).await {
            Ok(Ok(SnapshotAnswer { result: Some(response) })) => return Ok(response),
            Ok(Ok(SnapshotAnswer { result: None })) => RaftCallError::other("the response is empty"),
            Ok(Err(error)) => error.into(),
            Err(_) => RaftCallError::Other(format!("no response within {time_max:?}")),
        };
        tries += 1;
        if tries == TRIES_MAX {
            return Err(failure);
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}

fn install_timeout(base: Duration, bytes: u64) -> Duration {
    base + Duration::from_secs(bytes / INSTALL_BYTES_PER_SECOND_MIN)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_snapshot_may_be_installed_on_a_slow_disk() {
        let bytes = 200 << 30;
        assert!(install_timeout(Duration::from_mins(10), bytes).as_secs() > bytes / (20 << 20));
    }
}
