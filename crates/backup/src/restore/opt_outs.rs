//! The opt-outs that other copies add to a restore: their suppression lists, and what only their customers have.
//!
//! Before data format 11, an opt-out by event was stored in the profile alone. In any format, that is also true of a
//! removed device and of a consent that was undone with its import.

use std::collections::BTreeSet;
use std::future::ready;

use baton_model::format::DataFormat;
use baton_model::text_id::CustomerId;
use baton_model::time::{CLOCK_SKEW_MAX, saturating_add};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::ReadRowError;
use baton_storage::records::supplement::OptOutReplay;
use baton_storage::records::suppression_list::row_to_join;
use baton_wire::pb::admin::v1::PieceOrigin;
use futures::stream::{self, StreamExt, TryStreamExt};

use super::{DataCopy, RestoreInput};
use crate::archive::rows::{decode_error, from_pieces, from_vec, to_pieces};
use crate::{BackupError, PieceStream};

/// The opt-outs that customers have made after the base, according to the shards of later copies.
#[derive(Default)]
pub struct LaterOptOuts {
    replay: OptOutReplay,
    /// The shards to read, each with the index of its copy. `None` stands for the copy's suppression list.
    parts: Vec<(usize, Option<u32>)>,
}

impl LaterOptOuts {
    /// Reads the shards of each cluster's last copy. `copies` are ordered by time.
    pub(super) async fn compare(
        base: &DataCopy,
        supplement: Option<&DataCopy>,
        copies: &[DataCopy],
        unreadable: &mut Vec<String>,
    ) -> Result<Self, BackupError> {
        let base_shards = base.manifest().parts.iter().filter(|part| part.shard.is_some());
        let Some(since) = base_shards.map(|part| part.at).min() else { return Ok(Self::default()) };
        let mut later = Self { replay: OptOutReplay::new(saturating_add(since, -CLOCK_SKEW_MAX)), parts: Vec::new() };
        for (index, copy) in copies.iter().enumerate().filter(|(_, copy)| copy.time() > base.time()) {
            let covers = |other: &DataCopy| {
                !other.is_supplement
                    && other.unreleased_since().is_none()
                    && other.manifest().cluster == copy.manifest().cluster
            };
            if copies[index + 1..].iter().any(covers) {
                continue;
            }
            for shard in copy.manifest().shards() {
                match visit(pieces(copy, Some(shard)), |row| later.replay.note_newer(row)).await {
                    Ok(()) => later.parts.push((index, Some(shard))),
                    Err(error) if DataFormat(copy.manifest().rows_format) < DataFormat::LISTED_OPT_OUTS => {
                        unreadable.push(error.message);
                    }
                    // Damage is the usual reason to restore an older base, and the copy's list has its opt-outs.
                    Err(_) => {}
                }
            }
        }
        if later.replay.has_merges() {
            for copy in [base].into_iter().chain(supplement) {
                for shard in copy.manifest().shards() {
                    visit(pieces(copy, Some(shard)), |row| later.replay.note_older(row)).await?;
                }
            }
            for (index, shard) in &later.parts {
                let note = |row: &RowWrite| {
                    later.replay.note_address(row);
                    Ok(())
                };
                visit(pieces(&copies[*index], *shard), note).await?;
            }
            visit(base.pieces_of(None), |row| later.replay.note_older_entries(row)).await?;
            let lists: BTreeSet<_> = later.parts.iter().map(|(index, _)| (*index, None)).collect();
            later.parts.extend(lists);
        }
        Ok(later)
    }

    /// The pairs of ids that were merged after the base, and that the restore separates again.
    pub fn undone_merges(&self) -> impl ExactSizeIterator<Item = &[CustomerId; 2]> {
        self.replay.undone_merges().iter()
    }
}

impl RestoreInput {
    /// The stored events that repeat the [later opt-outs](LaterOptOuts), by the shard that has them. Opt-ins and merges
    /// are left out, because they may be the mistake that restoring an older base is meant to undo.
    pub fn later_opt_outs(&self) -> impl Iterator<Item = (PieceOrigin, PieceStream<'_>)> {
        self.later.parts.iter().map(|&(index, shard)| {
            let copy = &self.copies[index];
            let manifest = copy.manifest();
            let position =
                (0..).zip(manifest.shards()).find(|(_, id)| Some(*id) == shard).map_or(0, |(position, _)| position);
            let replay = |row: Result<RowWrite, BackupError>| {
                self.later.replay.rows_for(&row?).map(from_vec).map_err(decode_error)
            };
            let rows = from_pieces(pieces(copy, shard)).map(replay).try_flatten();
            (PieceOrigin { shard: position, shard_count: manifest.shard_count }, to_pieces(rows.boxed_local()))
        })
    }

    /// The suppression list of another copy, without the readable addresses of erased customers.
    pub(super) fn suppression_list_of<'a>(&'a self, copy: &'a DataCopy) -> PieceStream<'a> {
        let format = DataFormat(copy.manifest().rows_format);
        let is_later = copy.time() > self.base.time();
        let to_join = move |row| row_to_join(row, format, is_later, &self.erasures.list_keys).map_err(decode_error);
        to_pieces(from_pieces(copy.pieces_of(None)).try_filter_map(move |row| ready(to_join(row))).boxed_local())
    }
}

fn pieces(copy: &DataCopy, shard: Option<u32>) -> PieceStream<'_> {
    copy.pieces_of(shard).chain(stream::iter(shard).flat_map(|shard| copy.late_statements(shard))).boxed_local()
}

async fn visit(
    pieces: PieceStream<'_>,
    mut visit: impl FnMut(&RowWrite) -> Result<(), ReadRowError>,
) -> Result<(), BackupError> {
    from_pieces(pieces).try_for_each(|row| ready(visit(&row).map_err(decode_error))).await
}
