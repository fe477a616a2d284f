//! Each node's work between archive rounds: it retains the log entries that the archive lacks, and writes the bases
//! (full snapshots of a group) that the archive needs.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::Duration;

use baton_backup::AgeRecipients;
use baton_backup::archive::{ArchiveBase, ArchiveRound};
use baton_consensus::group::GroupHandle;
use baton_consensus::snapshot::{SnapshotChunks, SnapshotData};
use baton_consensus::state_machine::generations::GroupId;
use baton_placement::observed::RaftGroup;
use baton_ports::errors::ClusterError;
use baton_storage::chunk::RowChunk;
use baton_storage::priority::at_low_priority;
use baton_storage::records::archive::archived_rows;
use baton_worker::job_runner::{Job, JobRunner, JobScope};
use bytes::Bytes;
use futures::stream::{self, BoxStream, StreamExt, TryStreamExt};
use tokio::task::spawn_blocking;
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;

use super::{Archiver, Result};

/// The least time between two reads of the newest round.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(200);

/// A base that is being written, or waits for a round to list it.
struct PendingBase {
    archive: String,
    after_round: u64,
    _job: AbortOnDropHandle<()>,
}

impl Archiver {
    pub(super) async fn follow_rounds(self: Arc<Self>, runner: JobRunner) -> Result<()> {
        let system = &self.customers.system;
        let mut applied = system.group().applied();
        let mut started = BTreeMap::<u32, PendingBase>::new();
        loop {
            let round = Arc::new(self.stored_round().await?.unwrap_or_default());
            system.local().groups.set_archived(
                round.groups.iter().map(|(group, state)| (GroupId(*group), state.position.index)).collect(),
            );
            let mut before = std::mem::take(&mut started);
            let shared = system.leader_term().map_or_default(|_| self.shared_groups());
            for group in shared.into_iter().chain(self.led_shards()) {
                let number = group.id().0;
                let Some(state) = round
                    .groups
                    .get(&number)
                    .filter(|state| round.needs_base(state) && round.accepts_base(state, state.round))
                else {
                    continue;
                };
                let running = before
                    .remove(&number)
                    .filter(|base| base.archive == round.archive && round.accepts_base(state, base.after_round));
                started.insert(number, running.unwrap_or_else(|| self.start_base(&runner, &round, group)));
            }
            drop(before);
            sleep(POLL_INTERVAL_MIN).await;
            if applied.changed().await.is_err() {
                return Ok(());
            }
        }
    }

    fn start_base(self: &Arc<Self>, runner: &JobRunner, round: &Arc<ArchiveRound>, group: GroupHandle) -> PendingBase {
        let after_round = round.groups[&group.id().0].round;
        let (scope, instance) = match RaftGroup::from_number(group.id().0) {
            RaftGroup::Shard(shard) => (JobScope::ShardLeader, Job::shard_instance(shard)),
            RaftGroup::System => (JobScope::Controller, "system group".to_owned()),
            RaftGroup::SuppressionList => (JobScope::Controller, "suppression list".to_owned()),
        };
        let state = (Arc::clone(self), Arc::clone(round), group);
        let job = Job::continuous("archive-base", &state, |(this, round, group)| this.write_base(round, group))
            .instance(scope, instance);
        PendingBase {
            archive: round.archive.clone(),
            after_round,
            _job: AbortOnDropHandle::new(tokio::spawn(runner.supervise(job))),
        }
    }

    async fn write_base(self: Arc<Self>, round: Arc<ArchiveRound>, group: GroupHandle) -> Result<()> {
        let _slot = self.base_slots.acquire().await?;
        let number = group.id().0;
        let after_round = round.groups[&number].round;
        let mut file = self.open(&round.archive).await?.base_writer(
            number,
            after_round,
            &AgeRecipients::parse(&round.recipients)?,
        );
        self.confirm(&group).await?;
        let mut pieces =
            pieces(group.read(|records| Ok(SnapshotData::from_ranges(records, archived_rows()).into_chunks())).await?);
        let copied: Result<()> = async {
            while let Some(piece) = pieces.try_next().await? {
                file.push(piece).await?;
            }
            Ok(())
        }
        .await;
        drop(pieces);
        if copied.is_err() {
            file.abort().await;
            return copied;
        }
        let base = ArchiveBase { group: number, after_round, files: file.finish().await? };
        self.bases.lock().unwrap_or_else(PoisonError::into_inner).insert(number, (round.archive.clone(), base));
        Ok(())
    }
}

/// Streams chunks as bytes. Each is read and encoded on demand, on a low-priority thread.
pub fn pieces(chunks: SnapshotChunks) -> BoxStream<'static, Result<Bytes, ClusterError>> {
    let pieces = stream::unfold(Some(chunks), |chunks| async {
        let mut chunks = chunks?;
        match spawn_blocking(move || {
            at_low_priority(|| (chunks.next().map(|chunk| chunk.map(RowChunk::into_compressed_bytes)), chunks))
        })
        .await
        {
            Ok((None, _)) => None,
            Ok((Some(Ok(piece)), chunks)) => Some((Ok(piece), Some(chunks))),
            Ok((Some(Err(error)), _)) => Some((Err(ClusterError::unavailable(error)), None)),
            Err(error) => Some((Err(ClusterError::unavailable(error)), None)),
        }
    });
    pieces.boxed()
}
