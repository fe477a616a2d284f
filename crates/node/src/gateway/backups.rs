//! Backups: the rows of a part at one instant, and back into a cluster that has none.
//!
//! A shard is restored under an activation of its own, so its actor writes nothing in between. Its rows name the documents they
//! were decided under, and no shard decides before it has those: restored last, they wake all shards at once.

mod keys;

use std::sync::Arc;
use std::time::Duration;

use baton_consensus::snapshot::chunk::Chunk;
use baton_consensus::snapshot::{Chunks, SnapshotData};
use baton_consensus::state_machine::rows::{AppliedState, RowError};
use baton_model::format::Format;
use baton_model::ids::{DefinitionsVersion, Seq, ShardId};
use baton_model::kill_switch::KillSwitches;
use baton_model::suppression::{self, Action, Record, Statement};
use baton_ports::gateway::{Backups, ClusterError, Part, PartRows, Piece, RestoredPiece};
use baton_ports::record_store::{Records, Rows};
use baton_ports::replica::{Replica, read_rows};
use baton_shard::entry::{Activate, Applied, Batch, Entry, RowWrite};
use baton_shard::gate::Gate;
use baton_storage::priority::at_low_priority;
use baton_storage::records::resharding::Share;
use baton_storage::records::suppression_list::{self, backed_up_rows};
use baton_storage::records::take_restoration;
use baton_storage::records::{
    LinkKey, ReadError, counting_write, has_customers, indexed_write, keyring_rows, offset_rows, restored,
    restored_write, shard_rows, shared_rows, take_kill_switches, take_link_key, take_opt_outs,
};
use bytes::Bytes;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt, stream};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::Gateway;
use crate::suppression::{Hasher, statement_of_opt_out};
use crate::system::audit::Call;
use crate::system::placing::Placing;

/// How long a quorum may take to say that this node leads: many heartbeats.
const CONFIRM_WAIT_MAX: Duration = Duration::from_secs(2);

/// The opt-outs of an older backup that are written to the suppression list in one batch.
const OPT_OUTS_AT_ONCE: usize = 2_000;

/// The most rows that the suppression list may have before a restore.
const REKEYED_MAX: usize = 10_000;

impl Backups for Gateway {
    fn read_part(&self, part: Part, survivors: bool) -> BoxFuture<'_, Result<PartRows, ClusterError>> {
        let read = async move {
            let (replica, ranges) = match part {
                Part::Documents => (self.system.replica(), shared_rows().to_vec()),
                Part::Shard(shard) => (self.replica(shard)?, vec![shard_rows()]),
                Part::Offsets(shard) => (self.replica(shard)?, vec![offset_rows()]),
                Part::Keys => (self.system.replica(), vec![keyring_rows()]),
            };
            let confirmed = timeout(CONFIRM_WAIT_MAX, replica.confirm_leadership()).await.map_err(unavailable);
            let confirmed = confirmed.and_then(|confirmed| confirmed.map_err(unavailable));
            if !survivors {
                confirmed.clone()?;
            }
            let of_list = if part == Part::Documents { self.rows_of_list(survivors).await? } else { None };
            let read = read_rows(replica, move |records| {
                let gate = AppliedState::read(records)?.gate;
                let mut runs: Vec<Rows> = ranges.into_iter().map(|range| records.range(range)).collect();
                // After the key that its hashes are made with, and before the documents: those count with the last piece.
                runs.splice(1..1, of_list);
                let chunks = SnapshotData::of_rows(runs).into_chunks();
                let packed: Chunks = Box::new(chunks.map(|chunk| chunk.map(Chunk::packed)));
                Ok::<_, RowError>((gate, packed))
            });
            let (as_of, chunks) = read.await.map_err(unavailable)?.map_err(unavailable)?;
            Ok(PartRows { as_of, confirmed: confirmed.is_ok(), pieces: pieces(chunks) })
        };
        read.boxed()
    }

    fn restore_piece(&self, piece: Piece) -> BoxFuture<'_, Result<RestoredPiece, ClusterError>> {
        let restore = async move {
            let damaged = |error| refused(format!("the piece is damaged: {error}"));
            let chunk = Chunk::of_bytes(piece.rows.clone()).map_err(damaged)?;
            let mut rows = chunk.rows().map_err(damaged)?;
            if piece.part == Part::Keys {
                return self.restore_keys(&piece, &rows).await;
            }
            let ranges =
                if piece.part == Part::Documents { shared_rows().to_vec() } else { vec![shard_rows(), offset_rows()] };
            let of_list: Vec<RowWrite> = rows
                .extract_if(.., |row| piece.part == Part::Documents && backed_up_rows().contains(&row.key))
                .collect();
            rows.retain(|row| ranges.iter().any(|range| range.contains(&row.key)));
            let damaged = |error| refused(format!("the piece is damaged: {error}"));
            let link_key = take_link_key(&mut rows).map_err(damaged)?;
            let switches = take_kill_switches(&mut rows).map_err(damaged)?;
            let restoration = take_restoration(&mut rows).map_err(damaged)?;
            let opt_outs = if self.list.exists() { take_opt_outs(&mut rows).map_err(damaged)? } else { Vec::new() };
            let version = self.definitions.version();
            if version > DefinitionsVersion(0) {
                if piece.part == Part::Documents && self.has_documents(rows).await? {
                    return Ok(RestoredPiece::default());
                }
                return Err(refused(format!(
                    "the cluster has documents already, version {version}: restore into one that was founded for it"
                )));
            }
            match piece.part {
                Part::Documents | Part::Keys => {
                    if let Some(link_key) = link_key {
                        self.restore_link_key(&piece, link_key).await?;
                    }
                    self.inherit_restoration(&piece, restoration).await?;
                    self.list.write(of_list.into_iter().map(Into::into).collect()).await?;
                    for some in opt_outs.chunks(OPT_OUTS_AT_ONCE) {
                        self.list
                            .state(
                                some.iter().map(|(number, said)| statement_of_opt_out(number, said.clone())).collect(),
                            )
                            .await?;
                    }
                    self.restore_documents(&piece, rows, chunk.last.then_some(switches)).await?;
                    Ok(RestoredPiece::default())
                }
                Part::Shard(shard) | Part::Offsets(shard) => {
                    self.restore_share(shard, &piece, chunk.number, rows).await
                }
            }
        };
        restore.boxed()
    }
}

impl Gateway {
    fn replica(&self, shard: ShardId) -> Result<Arc<dyn Replica>, ClusterError> {
        let served = self.shards.get(shard).ok_or_else(|| unavailable(format!("shard {shard} is not on this node")))?;
        Ok(Arc::clone(&served.replica))
    }

    fn activate(&self, piece: &Piece) -> Activate {
        Activate { node: self.here.node, at: self.clock.now(), above: piece.as_of.epoch }
    }

    /// Writes the rows of a piece that belong to a shard: all of them, unless the backup has a different number of shards.
    async fn restore_share(
        &self,
        shard: ShardId,
        piece: &Piece,
        number: u32,
        rows: Vec<RowWrite>,
    ) -> Result<RestoredPiece, ClusterError> {
        let (replica, activate) = (self.replica(shard)?, self.activate(piece));
        let Some(origin) = piece.origin else {
            return restore_shard(replica, activate, piece, |_| Ok(rows)).await.map(|()| RestoredPiece::default());
        };
        self.check_format(Format::PORTABLE_BACKUPS).map_err(|error| refused(error.to_string()))?;
        let share = Share::of(origin, number, rows, shard, self.shard_count);
        let share = share.map_err(|error| refused(format!("the piece is damaged: {error}")))?;
        let other_shards = share.other_shards.clone();
        restore_shard(replica, activate, piece, |records| share.writes(records)).await?;
        Ok(RestoredPiece { other_shards, ..RestoredPiece::default() })
    }

    /// Whether these very rows are there: the answer to the first request was lost.
    async fn has_documents(&self, rows: Vec<RowWrite>) -> Result<bool, ClusterError> {
        let has = move |records: &dyn Records| {
            let mut all = true;
            for row in &rows {
                all &= records.get(&row.key)? == row.value;
            }
            Ok(all)
        };
        self.system.read(has).await.map_err(unavailable)
    }

    /// Links in messages that the cluster of the backup has sent are to work here. This one has no documents, so it has sent none.
    async fn restore_link_key(&self, piece: &Piece, link_key: LinkKey) -> Result<(), ClusterError> {
        if self.list.exists() && self.system.topology().link_key.as_ref() != Some(&link_key) {
            self.rekey_list(Hasher::new(&link_key)).await?;
        }
        let restore = |placing: &mut Placing| {
            placing.restore_link_key(link_key);
            Ok(())
        };
        self.system.administer(Call::new(format!("restore {}", piece.backup), &piece.by), restore).await
    }

    /// The rows of the suppression list at one instant; `None` if the cluster has none.
    async fn rows_of_list(&self, survivors: bool) -> Result<Option<Rows>, ClusterError> {
        if !self.list.exists() {
            return Ok(None);
        }
        self.list.catch_up().await.or_else(|error| if survivors { Ok(()) } else { Err(error) })?;
        Ok(Some(self.list.read(|records, _| Ok(records.range(backed_up_rows()))).await?))
    }

    /// Moves the entries that were added before the restore, such as a STOP, to the keys that they have under the backup's secret.
    async fn rekey_list(&self, hasher: Hasher) -> Result<(), ClusterError> {
        self.list.catch_up().await?;
        let read = self.list.read(|records, _| {
            let rows = records.range(backed_up_rows()).take(REKEYED_MAX + 1).collect::<Result<Vec<_>, _>>()?;
            Ok((rows, suppression_list::records(records, None).take(REKEYED_MAX).collect::<Result<Vec<_>, _>>()?))
        });
        let (rows, records) = read.await?;
        if rows.len() > REKEYED_MAX {
            return Err(refused(
                "the suppression list is large already: restore into a new cluster, and import afterwards".to_owned(),
            ));
        }
        let mut changes: Vec<_> = rows.into_iter().map(|row| RowWrite { key: row.key, value: None }.into()).collect();
        for (_, Record { address, entries, .. }) in records {
            for (address, suppression::Entry { cause, scope, is_active, at, id, by, detail }) in
                address.into_iter().cycle().zip(entries)
            {
                let action =
                    if is_active { Action::Suppress(cause, scope) } else { Action::Lift(vec![cause], Some(scope)) };
                changes.push(hasher.change(Statement { address, action, at: Some(at), id, by, detail }));
            }
        }
        Ok(self.list.write(changes).await.map(drop)?)
    }

    /// Only the last piece counts as a publish: until then no node reads any of them. With it come the kill switches, which hold
    /// before anything is decided.
    async fn restore_documents(
        &self,
        piece: &Piece,
        rows: Vec<RowWrite>,
        last: Option<KillSwitches>,
    ) -> Result<(), ClusterError> {
        let version = if last.is_some() { piece.as_of.definitions_version } else { DefinitionsVersion(0) };
        if let Some(switches) = last {
            let now = self.clock.now();
            let call = Call::new(format!("restore {}", piece.backup), &piece.by);
            let restore = |placing: &mut Placing| {
                placing.end_restore(piece, &switches, now);
                placing.restore_kill_switches(switches, now);
                Ok(())
            };
            self.system.administer(call, restore).await?;
        }
        let mut writer = self.system.writer().await.map_err(unavailable)?;
        if writer.version() > DefinitionsVersion(0) {
            if self.has_documents(rows).await? {
                return Ok(());
            }
            return Err(refused("somebody has published documents meanwhile: found another cluster".to_owned()));
        }
        writer.write(rows, version).await.map_err(unavailable)
    }
}

/// Writes rows of a shard that knows of no customer, or of those of the same backup only. `writes` reads the shard under the new
/// activation, so its batch is refused if anything else was written in between.
async fn restore_shard(
    replica: Arc<dyn Replica>,
    activate: Activate,
    piece: &Piece,
    writes: impl FnOnce(&dyn Records) -> Result<Vec<RowWrite>, ReadError> + Send + 'static,
) -> Result<(), ClusterError> {
    let epoch = match replica.propose(Entry::Activate(activate)).await.map_err(unavailable)? {
        Applied::Activated(epoch) => epoch,
        other => return Err(unavailable(format!("the shard could not be activated: {other:?}"))),
    };
    let read = read_rows(Arc::clone(&replica), |records| Ok::<_, ReadError>((whose(records)?, writes(records)?)));
    let (known, mut writes) = read.await.map_err(unavailable)?.map_err(unavailable)?;
    match known {
        Whose::Nobody => writes.push(restored_write(&piece.backup)),
        Whose::Backup(id) if id == piece.backup => {}
        Whose::Backup(id) => {
            return Err(refused(format!("the shard has rows of backup {id}: found another cluster for this one")));
        }
        Whose::Customers => {
            let reason = "the shard knows of customers already: restore into a cluster that was founded for it";
            return Err(refused(reason.to_owned()));
        }
    }
    // The backup may be from before the index and the figures, or from the midst of their making.
    writes.extend([indexed_write(None), counting_write(None)]);
    let Gate { definitions_version, at, .. } = piece.as_of;
    match replica.propose(Entry::Batch(Batch { epoch, seq: Seq(1), definitions_version, at, writes })).await {
        Ok(Applied::Taken) => Ok(()),
        Ok(_) => Err(unavailable("the shard was activated by somebody else in between")),
        Err(error) => Err(unavailable(error)),
    }
}

/// Of whom a shard knows.
enum Whose {
    Nobody,
    Customers,
    Backup(String),
}

fn whose(records: &dyn Records) -> Result<Whose, ReadError> {
    if let Some(backup) = restored(records)? {
        return Ok(Whose::Backup(backup));
    }
    Ok(if has_customers(records)? { Whose::Customers } else { Whose::Nobody })
}

/// Chunks as bytes. Each is read and packed when it is pulled, on a thread of low priority.
fn pieces(chunks: Chunks) -> BoxStream<'static, Result<Bytes, ClusterError>> {
    let pieces = stream::unfold(Some(chunks), |chunks| async {
        let mut chunks = chunks?;
        match spawn_blocking(move || at_low_priority(|| (chunks.next(), chunks))).await {
            Ok((None, _)) => None,
            Ok((Some(Ok(chunk)), chunks)) => Some((Ok(chunk.encode().concat().into()), Some(chunks))),
            Ok((Some(Err(error)), _)) => Some((Err(unavailable(error)), None)),
            Err(error) => Some((Err(unavailable(error)), None)),
        }
    });
    pieces.boxed()
}

fn refused(reason: String) -> ClusterError {
    ClusterError::Refused { reason }
}

#[expect(clippy::needless_pass_by_value, reason = "errors come as `map_err` gives them")]
fn unavailable(reason: impl ToString) -> ClusterError {
    ClusterError::Unavailable { reason: reason.to_string() }
}
