//! Writes to the suppression list, the Raft group with the addresses that must not get messages. Changes are forwarded
//! to the list's leader, which commits the queued ones as one batch.

use std::sync::Arc;
use std::time::Duration;

use baton_consensus::group::GroupHandle;
use baton_consensus::group::leadership::GroupLeadership;
use baton_model::suppression::SuppressionStatement;
use baton_rpc::peer::suppressions::change_suppressions;
use baton_storage::records::suppression_list::{self as rows, SuppressionChange, SuppressionEffect};
use bytes::Bytes;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep, timeout_at};

use super::group::leads;
use super::{SuppressionError, SuppressionList};
use crate::sole_writer::SoleWriter;

/// How long a write is retried. Longer than an election.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The timeout of one attempt. A leader that is paused or partitioned has been replaced by then.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);

const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A batch accepts no more writes once it has this many changes, so that an import delays opt-outs only briefly.
const BATCH_CHANGES_MAX: usize = 1_000;

/// Changes that wait for the next batch.
pub(super) struct QueuedWrite {
    changes: Vec<SuppressionChange>,
    done: oneshot::Sender<Result<Vec<SuppressionEffect>, SuppressionError>>,
}

/// Where the leader of a Raft group runs. `Remote` has its peer address.
pub(crate) enum LeaderLocation {
    Local,
    Remote(String),
    Unknown,
}

impl LeaderLocation {
    pub(crate) fn for_group(group: &GroupHandle) -> Self {
        let node = match &*group.leadership().borrow() {
            GroupLeadership::Leading { .. } => return Self::Local,
            GroupLeadership::Following { leader: Some(leader) } => leader.member.clone(),
            GroupLeadership::Following { leader: None } | GroupLeadership::Stopped => None,
        };
        node.map_or(Self::Unknown, |member| Self::Remote(member.address))
    }
}

impl SuppressionList {
    /// Commits statements, each of which suppresses an address or lifts a suppression. Returns for each whether it
    /// turned an entry on or off.
    pub async fn write_statements(&self, statements: Vec<SuppressionStatement>) -> Result<Vec<bool>, SuppressionError> {
        let hasher = self.hasher()?;
        let effects = self.write(statements.into_iter().map(|statement| hasher.change(statement)).collect()).await?;
        Ok(effects.into_iter().map(|effect| effect == SuppressionEffect::Toggled).collect())
    }

    /// Makes changes durable, and returns the effect of each.
    pub async fn write(&self, changes: Vec<SuppressionChange>) -> Result<Vec<SuppressionEffect>, SuppressionError> {
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let deadline = Instant::now() + WRITE_TIMEOUT;
        let group = self.wait_for_group().await?;
        loop {
            let tried =
                timeout_at(deadline.min(Instant::now() + ATTEMPT_TIMEOUT), self.try_write(&group, &changes)).await;
            match tried.unwrap_or_else(|_| Err(SuppressionError::new("its leader is not responding"))) {
                Err(_) if Instant::now() + RETRY_DELAY < deadline => sleep(RETRY_DELAY).await,
                written => return written,
            }
        }
    }

    /// Applies another node's changes, if this node leads.
    pub async fn write_encoded(&self, changes: &[u8]) -> Result<Bytes, SuppressionError> {
        let changes = rows::decode_changes(changes).map_err(SuppressionError::new)?;
        Ok(rows::encode_effects(&self.write_as_leader(changes).await?))
    }

    /// Commits queued writes in batches, until the node stops.
    pub async fn run_writer(self: Arc<Self>) {
        let mut waiting = self.writes.receiver.lock().await;
        let Ok(Some(group)) = self.group.subscribe().wait_for(Option::is_some).await.map(|group| group.clone()) else {
            return;
        };
        let writer = SoleWriter::new(
            Arc::new(group.clone()),
            Arc::clone(&self.clock),
            self.system.node(),
            "the suppression list",
        );
        while let Some(first) = waiting.recv().await {
            let mut changes = Vec::new();
            let mut callers = Vec::new();
            let mut next = Some(first);
            while let Some(write) = next.take() {
                // Skip the write of a caller that has timed out. It retries elsewhere, so this copy could follow newer
                // writes.
                if !write.done.is_closed() {
                    callers.push((write.changes.len(), write.done));
                    changes.extend(write.changes);
                }
                next = (changes.len() < BATCH_CHANGES_MAX).then(|| waiting.try_recv().ok()).flatten();
            }
            let mut effects = self.write_batch(&writer, changes).await.map(Vec::into_iter);
            for (count, done) in callers {
                // The caller may have given up by now.
                let _ = done.send(effects.as_mut().map(|all| all.take(count).collect()).map_err(|error| error.clone()));
            }
        }
    }

    async fn try_write(
        &self,
        group: &GroupHandle,
        changes: &Vec<SuppressionChange>,
    ) -> Result<Vec<SuppressionEffect>, SuppressionError> {
        match LeaderLocation::for_group(group) {
            LeaderLocation::Local => self.write_as_leader(changes.clone()).await,
            LeaderLocation::Remote(address) => {
                let effects = change_suppressions(&self.peers, &address, rows::encode_changes(changes)).await;
                rows::decode_effects(&effects.map_err(SuppressionError::new)?).map_err(SuppressionError::new)
            }
            LeaderLocation::Unknown => Err(SuppressionError::new("it has no leader")),
        }
    }

    /// Like [`write`](Self::write), but fails unless this node leads, and does not retry.
    pub async fn write_as_leader(
        &self,
        changes: Vec<SuppressionChange>,
    ) -> Result<Vec<SuppressionEffect>, SuppressionError> {
        if !self.group().is_some_and(|group| leads(&group)) {
            return Err(SuppressionError::new("this node is not its leader"));
        }
        let (done, effects) = oneshot::channel();
        self.writes.sender.send(QueuedWrite { changes, done }).await.map_err(SuppressionError::new)?;
        effects.await.map_err(SuppressionError::new)?
    }

    async fn write_batch(
        &self,
        writer: &SoleWriter,
        changes: Vec<SuppressionChange>,
    ) -> Result<Vec<SuppressionEffect>, SuppressionError> {
        let mut writer = writer.lock().await.map_err(SuppressionError::new)?;
        let now = self.clock.now();
        // The batch also appends to the change feed, which exports and syncs read. The feed expires by wall time, while
        // the changes carry customer time (`now`), which tests can advance.
        let position = writer.feed_position();
        let wall_now = self.clock.wall_now();
        let format = self.system.format();
        let applied = self.read(move |records, _| {
            let (mut writes, effects) = rows::apply(records, changes, now, format)?;
            let entries = rows::feed::entries_of(records, &writes, now)?;
            writes.extend(rows::feed::batch_write(position, wall_now, entries));
            Ok((writes, effects))
        });
        let (writes, effects) = applied.await?;
        // Commit even an empty batch, because only a commit proves that the rows which were read are the newest. Every
        // batch carries a version of the documents, which this one leaves unchanged.
        writer.write(writes, writer.version()).await.map_err(SuppressionError::new)?;
        Ok(effects)
    }
}
