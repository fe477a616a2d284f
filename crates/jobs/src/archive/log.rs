//! A node's part in a round: it writes the new entries of its groups to one file.

use std::sync::PoisonError;
use std::time::Duration;

use baton_backup::archive::{ArchiveRound, ArchivedGroup, ArchivedPosition, LogPiece, PIECE_BYTES, RoundReport};
use baton_backup::{AgeRecipients, PartWriter};
use baton_consensus::group::GroupHandle;
use baton_consensus::state_machine::rows::AppliedState;
use baton_journey::affected_customers::AffectedCustomers;
use baton_model::ids::{DefinitionsVersion, Epoch, Seq};
use baton_placement::observed::RaftGroup;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_shard_protocol::gate::EpochGate;
use baton_storage::records::kinds::RowKind;
use baton_storage::records::{adoption, archive, offset_rows};
use baton_wire::pb::peer::v1 as peer;
use futures::future::join_all;
use tokio::time::Instant;

use super::{Archiver, Result};
use crate::blocking;

/// After this long, the rest of a backlog is left for the next round, so that the other groups do not wait for it.
const READING_MAX: Duration = Duration::from_secs(2);

/// The log of one group in one round.
struct LogTail {
    group: GroupHandle,
    state: ArchivedGroup,
    /// The last applied entry.
    end: ArchivedPosition,
    adopted_version: u64,
    offsets: Vec<RowWrite>,
}

impl Archiver {
    /// Archives or probes the shards that this node leads, as the controller has requested.
    pub async fn handle_round(&self, request: &peer::ArchiveRound) -> Result<String> {
        let round = ArchiveRound::from_text(&request.manifest)?;
        Ok(serde_json::to_string(&self.report_on_shards(&round, request.is_probe).await?)?)
    }

    pub(super) async fn report_on_shards(&self, round: &ArchiveRound, is_probe: bool) -> Result<RoundReport> {
        let shards = self.led_shards();
        if is_probe { self.probe(round, shards).await } else { self.write_log(round, shards).await }
    }

    /// Writes nothing, and reports the groups that are unchanged since the last round.
    pub(super) async fn probe(&self, round: &ArchiveRound, groups: Vec<GroupHandle>) -> Result<RoundReport> {
        let mut report = RoundReport::default();
        for tail in join_all(groups.into_iter().map(|group| self.tail(round, group))).await {
            let Some(mut tail) = tail? else { continue };
            let number = tail.group.id().0;
            // The archive's own status is in the system group, whose log therefore always grows.
            let has_rows = number == RaftGroup::System.number()
                && tail.has_more()
                && !self.read_more(&mut tail, round).await?.is_empty();
            if !has_rows && !tail.has_more() && tail.state.base_after.is_some() {
                report.groups.insert(number, tail.state);
            }
        }
        Ok(report)
    }

    pub(super) async fn write_log(&self, round: &ArchiveRound, groups: Vec<GroupHandle>) -> Result<RoundReport> {
        // Take the bases before reading the groups, so that the logs reach at least as far as the bases.
        let bases = self.bases.lock().unwrap_or_else(PoisonError::into_inner).clone().into_values();
        let bases = bases.filter(|(archive, base)| {
            *archive == round.archive
                && round
                    .groups
                    .get(&base.group)
                    .is_some_and(|state| round.needs_base(state) && round.accepts_base(state, base.after_round))
        });
        let mut report = RoundReport { bases: bases.map(|(_, base)| base).collect(), ..RoundReport::default() };

        let tails = join_all(groups.into_iter().map(|group| self.tail(round, group))).await;
        let mut tails: Vec<LogTail> = tails.into_iter().filter_map(Result::transpose).collect::<Result<_>>()?;
        let mut file =
            self.open(&round.archive).await?.log_writer(round.number, &AgeRecipients::parse(&round.recipients)?);
        let until = Instant::now() + READING_MAX;
        while tails.iter().any(LogTail::has_more) && Instant::now() < until {
            for tail in tails.iter_mut().filter(|tail| tail.has_more()) {
                let rows = self.read_more(tail, round).await?;
                push(&mut file, &mut report, LogPiece { group: tail.group.id().0, is_offsets: false, rows }).await?;
            }
        }
        for LogTail { group, mut state, end, adopted_version, offsets } in tails {
            if state.position == end {
                state.complete = (round.number, round.time);
                state.adopted_version = adopted_version;
            }
            report.groups.insert(group.id().0, ArchivedGroup { round: round.number, ..state });
            push(&mut file, &mut report, LogPiece { group: group.id().0, is_offsets: true, rows: offsets }).await?;
        }
        report.log.files = file.finish().await?;
        Ok(report)
    }

    /// `None` if the group has no quorum, or another node leads it by now.
    async fn tail(&self, round: &ArchiveRound, group: GroupHandle) -> Result<Option<LogTail>> {
        if self.confirm(&group).await.is_err() {
            return Ok(None);
        }
        let shard = RaftGroup::from_number(group.id().0).shard();
        let rebuild = shard.and_then(|shard| Some(self.customers.system.topology().rebuilds.get(&shard)?.replica.0));
        let library = self.customers.definitions.newest();
        let read = move |records: &dyn Records| -> Result<_> {
            let mut adopted = adoption(records)?.adopted_by_all;
            if shard.is_some()
                && adopted < library.current().version
                && library.affected_since(adopted) == AffectedCustomers::None
            {
                adopted = library.current().version;
            }
            Ok((AppliedState::read(records)?, adopted.0))
        };
        // A split may not have copied the source offsets to this child yet, and a restore of the next round takes them
        // from this round.
        let parent = shard.and_then(|shard| {
            self.customers.shards.group(self.customers.system.topology().split_creating(shard)?.shard)
        });
        let offsets = parent
            .as_ref()
            .unwrap_or(&group)
            .read(|records| {
                records
                    .range(offset_rows())
                    .map(|row| row.map(|row| RowWrite { key: row.key, value: Some(row.value) }))
                    .collect()
            })
            .await?;
        let (applied, adopted_version) = group.read(move |records| Ok(read(records))).await??;
        let end = position(rebuild.unwrap_or(0), applied.position.map_or(0, |entry| entry.index), applied.gate);
        let known = round.groups.get(&group.id().0).copied();
        let mut tail = LogTail { group, state: known.unwrap_or_default(), end, adopted_version, offsets };
        if known.is_none()
            || tail.state.position.rebuild != end.rebuild
            || (!tail.has_more() && tail.state.position != end)
        {
            tail.restart(round);
        }
        Ok(Some(tail))
    }

    async fn read_more(&self, tail: &mut LogTail, round: &ArchiveRound) -> Result<Vec<RowWrite>> {
        let ArchivedPosition { rebuild, index, epoch, seq, definitions_version, at } = tail.state.position;
        let gate = EpochGate {
            epoch: Epoch(epoch),
            seq: Seq(seq),
            definitions_version: DefinitionsVersion(definitions_version),
            at,
        };
        let groups = &self.customers.system.local().groups;
        let Some(mut changes) = groups.read_changes(tail.group.id(), index, gate, tail.end.index, PIECE_BYTES).await?
        else {
            tracing::warn!(group = %tail.group.id(), "the log was purged before it was archived; writing a new base");
            tail.restart(round);
            return Ok(Vec::new());
        };
        tail.state.position = position(rebuild, changes.index, changes.gate);
        changes.rows.retain(|row| RowKind::from_key(&row.key).is_some_and(archive::is_archived));
        Ok(changes.rows)
    }
}

impl LogTail {
    fn has_more(&self) -> bool {
        self.state.position.index < self.end.index
    }

    /// Continues after a gap. The log is archived while the new base is written, however long that takes.
    fn restart(&mut self, round: &ArchiveRound) {
        self.state = ArchivedGroup { position: self.end, log_start: round.number, ..ArchivedGroup::default() };
    }
}

async fn push(file: &mut PartWriter, report: &mut RoundReport, piece: LogPiece) -> Result<()> {
    if !piece.rows.is_empty() {
        report.log.groups.insert(piece.group);
        for encoded in blocking(move || piece.encode()).await? {
            file.push(encoded).await?;
        }
    }
    Ok(())
}

fn position(
    rebuild: u64,
    index: u64,
    EpochGate { epoch, seq, definitions_version, at }: EpochGate,
) -> ArchivedPosition {
    ArchivedPosition { rebuild, index, epoch: epoch.0, seq: seq.0, definitions_version: definitions_version.0, at }
}
