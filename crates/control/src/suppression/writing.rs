//! Changes go to the leader of the list, which applies all that wait as one batch.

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
use super::{ListError, SuppressionList};
use crate::sole_writer::SoleWriter;

/// For how long a write is repeated. It outlives an election.
const WRITE_MAX: Duration = Duration::from_secs(5);

/// How long one leader may take. One that is paused or cut off has been replaced by then.
const TRY_MAX: Duration = Duration::from_secs(2);

const TRY_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// A batch takes no further write once it has so many changes, so that an opt-out waits for little during an import.
const BATCH_CHANGES_MAX: usize = 1_000;

/// Changes that wait for the next batch.
pub(super) struct Write {
    changes: Vec<SuppressionChange>,
    done: oneshot::Sender<Result<Vec<SuppressionEffect>, ListError>>,
}

/// Where the leader of a group is.
pub(crate) enum Leader {
    Here,
    At(String),
    Unknown,
}

impl Leader {
    pub(crate) fn of(group: &GroupHandle) -> Self {
        let node = match &*group.leadership().borrow() {
            GroupLeadership::Leading { .. } => return Self::Here,
            GroupLeadership::Following { leader: Some(leader) } => leader.member.clone(),
            GroupLeadership::Following { leader: None } | GroupLeadership::Stopped => None,
        };
        node.map_or(Self::Unknown, |member| Self::At(member.address))
    }
}

impl SuppressionList {
    /// Makes statements durable. Tells for each whether it turned an entry on or off.
    pub async fn state(&self, statements: Vec<SuppressionStatement>) -> Result<Vec<bool>, ListError> {
        let hasher = self.hasher()?;
        let effects = self.write(statements.into_iter().map(|statement| hasher.change(statement)).collect()).await?;
        Ok(effects.into_iter().map(|effect| effect == SuppressionEffect::Toggled).collect())
    }

    /// Makes changes durable, and returns the effect of each.
    pub async fn write(&self, changes: Vec<SuppressionChange>) -> Result<Vec<SuppressionEffect>, ListError> {
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let end = Instant::now() + WRITE_MAX;
        let group = self.running().await?;
        loop {
            let tried = timeout_at(end.min(Instant::now() + TRY_MAX), self.try_write(&group, &changes)).await;
            match tried.unwrap_or_else(|_| Err(ListError::of("its leader is not responding"))) {
                Err(_) if Instant::now() + TRY_AGAIN_AFTER < end => sleep(TRY_AGAIN_AFTER).await,
                written => return written,
            }
        }
    }

    /// Applies another node's changes, if this node leads.
    pub async fn write_encoded(&self, changes: &[u8]) -> Result<Bytes, ListError> {
        let changes = rows::decode_changes(changes).map_err(ListError::of)?;
        Ok(rows::encode_effects(&self.write_here(changes).await?))
    }

    /// Writes the batches of this node, until it stops.
    pub async fn keep_writing(self: Arc<Self>) {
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
                // A caller that has given up repeats its write elsewhere, maybe after newer ones.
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
    ) -> Result<Vec<SuppressionEffect>, ListError> {
        match Leader::of(group) {
            Leader::Here => self.write_here(changes.clone()).await,
            Leader::At(address) => {
                let effects = change_suppressions(&self.peers, &address, rows::encode_changes(changes)).await;
                rows::decode_effects(&effects.map_err(ListError::of)?).map_err(ListError::of)
            }
            Leader::Unknown => Err(ListError::of("it has no leader")),
        }
    }

    /// Like [`write`](Self::write), but fails unless this node leads, and is not repeated.
    pub async fn write_here(&self, changes: Vec<SuppressionChange>) -> Result<Vec<SuppressionEffect>, ListError> {
        if !self.group().is_some_and(|group| leads(&group)) {
            return Err(ListError::of("this node is not its leader"));
        }
        let (done, effects) = oneshot::channel();
        self.writes.sender.send(Write { changes, done }).await.map_err(ListError::of)?;
        effects.await.map_err(ListError::of)?
    }

    async fn write_batch(
        &self,
        writer: &SoleWriter,
        changes: Vec<SuppressionChange>,
    ) -> Result<Vec<SuppressionEffect>, ListError> {
        let mut writer = writer.lock().await.map_err(ListError::of)?;
        let now = self.clock.now();
        let format = self.system.format();
        let position = writer.feed_position();
        let wall_now = self.clock.wall_now();
        let applied = self.read(move |records, _| {
            let (mut writes, effects) = rows::apply(records, changes, now, format)?;
            let entries = rows::feed::entries_of(records, &writes, now)?;
            writes.extend(rows::feed::batch_write(position, wall_now, entries));
            Ok((writes, effects))
        });
        let (writes, effects) = applied.await?;
        // Also without rows: only a committed batch proves that the rows which were read are the newest.
        writer.write(writes, writer.version()).await.map_err(ListError::of)?;
        Ok(effects)
    }
}
