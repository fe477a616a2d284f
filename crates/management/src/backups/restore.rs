//! Restores the pieces of a backup into a cluster that has no data.
//!
//! A shard is restored in an epoch (a leader activation) of its own, so its actor writes nothing in between. Its rows
//! name the version of the documents that decided them, and a shard makes no decision until it has that version. The
//! documents are restored last, which starts all shards at once.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_control::suppression::{ListHasher, statement_from_opt_out};
use baton_control::system::audit::AuditedCall;
use baton_control::system::update::TopologyUpdate;
use baton_model::catch_up::RestoreState;
use baton_model::ids::{DefinitionsVersion, Seq, ShardId};
use baton_model::kill_switch::KillSwitches;
use baton_model::suppression::{SuppressionAction, SuppressionEntry, SuppressionRecord, SuppressionStatement};
use baton_model::text_id::KeyName;
use baton_model::time::{CLOCK_SKEW_MAX, saturating_add};
use baton_ports::errors::ClusterError;
use baton_ports::record_store::Records;
use baton_ports::replica::read_rows;
use baton_shard_protocol::entry::{Activate, ApplyOutcome, GroupEntry, RowBatch, RowWrite};
use baton_shard_protocol::gate::EpochGate;
use baton_storage::chunk::RowChunk;
use baton_storage::records::resharding::PieceShare;
use baton_storage::records::suppression_list::{self, ListKey, SuppressionChange};
use baton_storage::records::{
    LinkKey, ReadRowError, address_index_progress_write, event_name_rows, feed, gauge_coverage_write, has_customers,
    keyring_in, merges, offset_rows, restored_backup_id, restored_write, shard_rows, supplement, system_group_rows,
    take_kill_switches, take_link_key, take_opt_outs, take_restoration,
};
use baton_wire::pb::admin::v1 as pb;

use super::{BackupPart, BackupPiece, BackupService, Stage};

/// The opt-outs that are written to the suppression list in one batch.
const OPT_OUTS_AT_ONCE: usize = 2_000;

pub(super) const HAS_CUSTOMERS: &str =
    "the cluster already contains customers: restore into a newly initialised cluster";

impl BackupService {
    /// Writes one piece into a cluster without customers and documents. Repeating a piece changes nothing.
    pub(super) async fn restore_here(&self, piece: BackupPiece) -> Result<pb::RestorePieceResponse, ClusterError> {
        let chunk = RowChunk::from_bytes(piece.rows.clone()).map_err(corrupt_piece)?;
        let mut rows = chunk.rows().map_err(corrupt_piece)?;
        if piece.part == BackupPart::Keys {
            return self.restore_keys(&piece, &rows).await;
        }
        let ranges = if piece.part == BackupPart::Documents {
            system_group_rows()
        } else {
            vec![shard_rows(), offset_rows(), event_name_rows()]
        };
        let list_ranges = suppression_list::backed_up_group_rows();
        let of_list: Vec<RowWrite> = rows
            .extract_if(.., |row| {
                piece.part == BackupPart::Documents && list_ranges.iter().any(|range| range.contains(&row.key))
            })
            .collect();
        rows.retain(|row| ranges.iter().any(|range| range.contains(&row.key)));
        let link_key = take_link_key(&mut rows).map_err(corrupt_piece)?;
        let switches = take_kill_switches(&mut rows).map_err(corrupt_piece)?;
        let restoration = take_restoration(&mut rows).map_err(corrupt_piece)?;
        let opt_outs = take_opt_outs(&mut rows).map_err(corrupt_piece)?;
        let version = self.definitions.version();
        if version > DefinitionsVersion(0) {
            if piece.part == BackupPart::Documents && self.has_documents(rows).await? {
                return Ok(pb::RestorePieceResponse::default());
            }
            return Err(already_published(version));
        }
        match piece.part {
            BackupPart::Documents if piece.stage == Stage::Publish => {
                self.restore_documents(&piece, rows, chunk.last.then_some(switches)).await?;
                Ok(pb::RestorePieceResponse::default())
            }
            BackupPart::Documents | BackupPart::Keys => {
                if let Some(link_key) = link_key {
                    self.restore_link_key(&piece, link_key).await?;
                }
                self.inherit_restoration(&piece, restoration).await?;
                self.list.write(of_list.into_iter().map(Into::into).collect()).await?;
                for some in opt_outs.chunks(OPT_OUTS_AT_ONCE) {
                    self.list
                        .write_statements(
                            some.iter()
                                .map(|(number, opt_out)| statement_from_opt_out(number, opt_out.clone()))
                                .collect(),
                        )
                        .await?;
                }
                if piece.stage != Stage::Data {
                    self.restore_documents(&piece, rows, chunk.last.then_some(switches)).await?;
                    return Ok(pb::RestorePieceResponse::default());
                }
                self.restore_documents(&piece, rows, None).await?;
                Ok(pb::RestorePieceResponse { secret_id: self.list.hasher()?.secret_id(), ..Default::default() })
            }
            BackupPart::Shard(shard) | BackupPart::Offsets(shard) => {
                self.restore_shard_rows(shard, &piece, chunk.number, rows).await
            }
        }
    }

    /// Writes the rows of a piece that belong to a shard: all of them, unless the backup has a different number of
    /// shards.
    async fn restore_shard_rows(
        &self,
        shard: ShardId,
        piece: &BackupPiece,
        number: u32,
        mut rows: Vec<RowWrite>,
    ) -> Result<pb::RestorePieceResponse, ClusterError> {
        let requests = merges::repairs_after_restore(&rows, saturating_add(piece.began_at, -CLOCK_SKEW_MAX))
            .map_err(corrupt_piece)?;
        let append = if piece.is_supplement { supplement::renumber_events } else { |_: &dyn Records, rows| Ok(rows) };
        let Some(origin) = piece.origin else {
            let mut other_shards = BTreeSet::new();
            rows.retain(|_| !piece.is_foreign);
            for request in requests {
                match self.customers.shard_of(&request.customer) {
                    home if home == shard => rows.push(merges::request_write(&request)),
                    home => drop(other_shards.insert(home.0)),
                }
            }
            self.restore_shard(shard, &piece.backup, piece.as_of, move |records| append(records, rows)).await?;
            return Ok(pb::RestorePieceResponse {
                other_shards: other_shards.into_iter().collect(),
                ..Default::default()
            });
        };
        rows.extend(requests.iter().map(merges::request_write));
        // A cluster without documents has not been split.
        let share = PieceShare::from_piece(origin, number, rows, shard, self.system.topology().slots.count());
        let share = share.map_err(corrupt_piece)?;
        let other_shards = share.other_shards.iter().map(|shard| shard.0).collect();
        self.restore_shard(shard, &piece.backup, piece.as_of, move |records| append(records, share.writes(records)?))
            .await?;
        Ok(pb::RestorePieceResponse { other_shards, ..pb::RestorePieceResponse::default() })
    }

    /// Returns whether exactly these rows are already stored, as they are when the client retries after a lost
    /// response.
    async fn has_documents(&self, rows: Vec<RowWrite>) -> Result<bool, ClusterError> {
        let has = move |records: &dyn Records| {
            let mut all = true;
            for row in &rows {
                all &= records.get(&row.key)? == row.value;
            }
            Ok(all)
        };
        self.system.read(has).await.map_err(ClusterError::unavailable)
    }

    /// Restores the key for links, so that links sent by the backed-up cluster keep working. This cluster has no
    /// documents, so it has sent no links with its own key.
    async fn restore_link_key(&self, piece: &BackupPiece, link_key: LinkKey) -> Result<(), ClusterError> {
        if self.system.topology().link_key.as_ref() != Some(&link_key) {
            self.rekey_list(ListHasher::new(&link_key)).await?;
        }
        let restore = |placing: &mut TopologyUpdate| {
            placing.restore_link_key(link_key);
            Ok(())
        };
        self.system.administer(AuditedCall::new(format!("restore {}", piece.backup), &piece.by), restore).await
    }

    /// Moves the entries that were added before the restore, such as a STOP, to the keys that they have under the
    /// backup's secret. Each batch moves whole records, so a repeated call continues where this one was interrupted.
    async fn rekey_list(&self, hasher: ListHasher) -> Result<(), ClusterError> {
        self.list.catch_up().await?;
        let mut after = None;
        loop {
            let page = self.list.read(move |records, _| {
                suppression_list::records(records, after).take(OPT_OUTS_AT_ONCE).collect::<Result<Vec<_>, _>>()
            });
            let page = page.await?;
            let Some((last, _)) = page.last() else { break };
            after = Some(*last);
            self.list.write(page.into_iter().flat_map(|(key, record)| rekeyed(key, record, &hasher)).collect()).await?;
        }
        let deletions = self.list.read(|records, _| suppression_list::deletions_after_rekeying(records)).await?;
        for some in deletions.chunks(OPT_OUTS_AT_ONCE) {
            self.list.write(some.iter().cloned().map(Into::into).collect()).await?;
        }
        Ok(())
    }

    /// Writes a piece of the documents. Only the last piece counts as a publish, so no node reads the documents before
    /// it.
    ///
    /// For the last piece, `last` has the kill switches, which must be in effect before any decision.
    async fn restore_documents(
        &self,
        piece: &BackupPiece,
        rows: Vec<RowWrite>,
        last: Option<KillSwitches>,
    ) -> Result<(), ClusterError> {
        let version = if last.is_some() { piece.as_of.definitions_version } else { DefinitionsVersion(0) };
        if let Some(switches) = last {
            self.list.write(vec![feed::restored_write().into()]).await?;
            let now = self.clock.now();
            let call = AuditedCall::new(format!("restore {}", piece.backup), &piece.by);
            let restore = |placing: &mut TopologyUpdate| {
                placing.begin_catch_up(piece.cluster, piece.backup_at, now);
                placing.restore_kill_switches(switches, now);
                placing.note_profiles_of(piece.format);
                Ok(())
            };
            self.system.administer(call, restore).await?;
            if version == DefinitionsVersion(0) {
                self.system.record_use_without_documents().await?;
            }
        }
        let mut writer = self.system.writer().await.map_err(ClusterError::unavailable)?;
        if writer.version() > DefinitionsVersion(0) {
            if self.has_documents(rows).await? {
                return Ok(());
            }
            return Err(ClusterError::refused(
                "documents were published during the restore: initialise a new cluster and restore into it",
            ));
        }
        writer.write(rows, version).await.map_err(ClusterError::unavailable)
    }

    /// Takes over the restore state of the backed-up cluster, if the piece contains one.
    async fn inherit_restoration(
        &self,
        piece: &BackupPiece,
        backed_up: Option<RestoreState>,
    ) -> Result<(), ClusterError> {
        let Some(backed_up) = backed_up else { return Ok(()) };
        let inherit = |placing: &mut TopologyUpdate| {
            placing.inherit_restoration(backed_up, piece.as_of.definitions_version);
            Ok(())
        };
        self.system.administer(AuditedCall::new(format!("restore {}", piece.backup), &piece.by), inherit).await
    }

    /// Restores API keys and browser keys. The cluster keeps its own keys, and whether it is secured does not change.
    async fn restore_keys(
        &self,
        piece: &BackupPiece,
        rows: &[RowWrite],
    ) -> Result<pb::RestorePieceResponse, ClusterError> {
        let mut backup = keyring_in(rows).map_err(corrupt_piece)?;
        // A typo must not bring a leaked key back.
        let names: Vec<&str> = backup.keys.keys().map(KeyName::as_str).collect();
        if let Some(unknown) = piece.excluded_keys.iter().find(|name| !names.contains(&name.as_str())) {
            let names = names.join(", ");
            return Err(ClusterError::refused(format!(
                "cannot exclude `{unknown}`: the backup has no API key with that name; its API keys are: {names}"
            )));
        }
        backup.keys.retain(|name, _| piece.excluded_keys.iter().all(|excluded| excluded != name.as_str()));
        let call = AuditedCall::new(format!("restore keys {}", piece.backup), &piece.by);
        let keys = self.keys.change(call, |here| here.restore(&backup)).await?;
        let keys = keys.into_iter().map(|(old, new)| (old.to_string(), new.to_string())).collect();
        Ok(pb::RestorePieceResponse { keys, ..pb::RestorePieceResponse::default() })
    }

    /// Writes rows to a shard that is empty or has only data of the same backup. `writes` reads the shard in the new
    /// epoch, so its batch is rejected if anything else was written in between.
    pub(super) async fn restore_shard(
        &self,
        shard: ShardId,
        backup: &str,
        as_of: EpochGate,
        writes: impl FnOnce(&dyn Records) -> Result<Vec<RowWrite>, ReadRowError> + Send + 'static,
    ) -> Result<(), ClusterError> {
        let replica = self.replica(shard)?;
        let activate = Activate { node: self.system.node(), at: self.clock.now(), above: as_of.epoch };
        let epoch = match replica.propose(GroupEntry::Activate(activate)).await.map_err(ClusterError::unavailable)? {
            ApplyOutcome::Activated(epoch) => epoch,
            other => return Err(ClusterError::unavailable(format!("the shard could not be activated: {other:?}"))),
        };
        let read = read_rows(Arc::clone(&replica), |records| {
            Ok::<_, ReadRowError>((shard_contents(records)?, writes(records)?))
        });
        let (known, mut writes) = read.await.map_err(ClusterError::unavailable)?.map_err(ClusterError::unavailable)?;
        match known {
            ShardContents::Empty => {}
            ShardContents::Backup(id) if id == backup => {}
            ShardContents::Backup(id) => {
                return Err(ClusterError::refused(format!(
                    "the shard already contains data from backup {id}: restore this backup into a newly initialised cluster"
                )));
            }
            ShardContents::Customers => return Err(ClusterError::refused(HAS_CUSTOMERS)),
        }
        // In every batch, so that no warm standby caches a customer who is half restored.
        writes.push(restored_write(backup));
        // The backup may have been taken before or while the index and the statistics were built.
        writes.extend([address_index_progress_write(None), gauge_coverage_write(None)]);
        // The backup's consumers must get what happens before they are reset. Without any, the feed turns itself off.
        writes.push(feed::restored_write());
        // A piece of another shard may have come first.
        let definitions_version = as_of.definitions_version.max(replica.gate().definitions_version);
        let at = as_of.at;
        match replica.propose(GroupEntry::Batch(RowBatch { epoch, seq: Seq(1), definitions_version, at, writes })).await
        {
            Ok(ApplyOutcome::Accepted) => Ok(()),
            Ok(_) => Err(ClusterError::unavailable("another writer activated the shard during the restore")),
            Err(error) => Err(ClusterError::unavailable(error)),
        }
    }
}

/// Returns the changes that move a record of the suppression list to the key that `hasher` gives it.
fn rekeyed(key: ListKey, record: SuppressionRecord, hasher: &ListHasher) -> Vec<SuppressionChange> {
    let SuppressionRecord { address, entries, .. } = record;
    if address.as_ref().is_some_and(|address| hasher.address(address.kind, &address.text) == key) {
        return Vec::new();
    }
    let restate = |(address, SuppressionEntry { cause, scope, is_active, at, id, by, detail, author, .. })| {
        let action = match (is_active, author) {
            (true, Some(author)) => SuppressionAction::OptOut(scope, author),
            (true, None) => SuppressionAction::Suppress(cause, scope),
            (false, Some(author)) => SuppressionAction::TakeBack(scope, author),
            (false, None) => SuppressionAction::Lift(vec![cause], Some(scope)),
        };
        hasher.change(SuppressionStatement { address, action, at: Some(at), id, by, detail })
    };
    let statements = address.into_iter().cycle().zip(entries).map(restate);
    std::iter::once(suppression_list::record_deletion(key).into()).chain(statements).collect()
}

pub(super) fn already_published(version: DefinitionsVersion) -> ClusterError {
    ClusterError::refused(format!(
        "the cluster already has documents (version {version}): restore into a newly initialised cluster"
    ))
}

/// What a shard already contains: nothing, its own customers, or data restored from the backup with this id.
enum ShardContents {
    Empty,
    Customers,
    Backup(String),
}

fn shard_contents(records: &dyn Records) -> Result<ShardContents, ReadRowError> {
    if let Some(backup) = restored_backup_id(records)? {
        return Ok(ShardContents::Backup(backup));
    }
    Ok(if has_customers(records)? { ShardContents::Customers } else { ShardContents::Empty })
}

fn corrupt_piece(error: impl std::fmt::Display) -> ClusterError {
    ClusterError::refused(format!("the backup piece is corrupt: {error}"))
}
