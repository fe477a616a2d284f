//! Restores the rows of a backed-up shard into a cluster with a different number of shards. The backup arrives in
//! numbered *pieces*.
//!
//! | rows | destination |
//! |---|---|
//! | a customer's rows, including timers, the outbox, indexes and tombstones | the customer's shard |
//! | the offset of a broker partition | the shard that reads the partition |
//! | statistics, tallies and event names | one shard, where they are added up; queries sum all shards |
//! | segment sizes | none: they are counted from the members that arrive |
//!
//! Adding is not idempotent, so a marker row records each piece whose totals were added. Key: kind 0x38, the backup's
//! shard (u32) and the piece's number (u32). The value is unused. There is about one marker per MiB of statistics, and
//! backups omit them.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::decision::JourneyCounts;
use baton_model::ids::{SendId, ShardId, Slot, WorkspaceId};
use baton_model::source::PartitionId;
use baton_model::text_id::{CustomerId, SegmentId};
use baton_ports::record_store::{Records, Row};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::key::{self, MalformedKeyError, RowKind};
use super::kinds::{OwnerField, SplitInheritance};
use super::layout::decode_row;
use super::statistics::merge_statistics;
use super::{ReadRowError, cluster, event_names, outbox, segment_size_write, segment_sizes, tallies, tally_write};

/// The shard of the backup from which a piece was read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PieceOrigin {
    /// The shard.
    pub shard: ShardId,
    /// How many shards the backup has.
    pub shard_count: u32,
}

/// The length of kind and workspace, with which every key begins.
const PREFIX_BYTES: usize = 1 + size_of::<WorkspaceId>();

/// The rows of one piece that belong to one shard of this cluster.
#[derive(Debug)]
pub struct PieceShare {
    /// The other shards that need the piece.
    pub other_shards: BTreeSet<ShardId>,
    rows: Vec<Row>,
    marker: Bytes,
}

impl PieceShare {
    /// Selects the rows of `shard`, which is one of `shard_count`, from the piece with that number.
    pub fn from_piece(
        origin: PieceOrigin,
        number: u32,
        piece: Vec<RowWrite>,
        shard: ShardId,
        shard_count: u32,
    ) -> Result<Self, ReadRowError> {
        let mut rows = Vec::new();
        let mut other_shards = BTreeSet::new();
        if number == 0 {
            // A shard that gets no row is still checked for customers, and marked as restored.
            let slots =
                (0..Slot::COUNT).map(Slot).filter(|slot| slot.initial_shard(origin.shard_count) == origin.shard);
            other_shards.extend(slots.map(|slot| slot.initial_shard(shard_count)));
        }
        for RowWrite { key, value } in piece {
            let row = Row { key, value: value.unwrap_or_default() };
            let to = match owner(&row)? {
                RowOwner::Customer(customer) => {
                    Slot::for_customer(WorkspaceId(0), &customer).initial_shard(shard_count)
                }
                RowOwner::Slot(slot) => slot.initial_shard(shard_count),
                RowOwner::Partition(partition) => partition.initial_shard(shard_count),
                RowOwner::Totals => ShardId(origin.shard.0 * shard_count / origin.shard_count),
                RowOwner::Recounted => continue,
            };
            other_shards.insert(to);
            rows.extend((to == shard).then_some(row));
        }
        other_shards.remove(&shard);
        let marker =
            [&key::prefix(RowKind::Restored)[..], &origin.shard.0.to_be_bytes(), &number.to_be_bytes()].concat();
        Ok(Self { other_shards, rows, marker: marker.into() })
    }

    /// Returns the writes that add these rows to the shard. They must be applied as one batch, before any other write.
    /// Adding the same share again changes nothing.
    pub fn writes(self, records: &dyn Records) -> Result<Vec<RowWrite>, ReadRowError> {
        let Self { mut rows, marker, .. } = self;
        let tallies: Vec<Row> = rows.extract_if(.., |row| has_kind(row, RowKind::Tally)).collect();
        let statistics: Vec<Row> = rows.extract_if(.., |row| has_kind(row, RowKind::Statistics)).collect();
        let names: BTreeMap<Bytes, Bytes> =
            rows.extract_if(.., |row| has_kind(row, RowKind::EventNames)).map(|row| (row.key, row.value)).collect();
        let mut writes: Vec<_> =
            rows.into_iter().map(|Row { key, value }| RowWrite { key, value: Some(value) }).collect();
        writes.extend(count_members(records, &writes)?);
        if !(tallies.is_empty() && statistics.is_empty() && names.is_empty()) && records.get(&marker)?.is_none() {
            writes.extend(merge_tallies(records, &tallies)?);
            writes.extend(merge_statistics(records, &statistics)?);
            if !names.is_empty() {
                let mut sum = event_names::read(records)?;
                sum.merge(event_names::read(&names)?);
                sum.trim(Timestamp::MIN);
                writes.push(event_names::write(&sum));
            }
            writes.push(RowWrite { key: marker, value: Some(Bytes::from_static(&[1])) });
        }

        Ok(writes)
    }
}

/// Determines the destination of a row. See the table in the module documentation.
enum RowOwner {
    Customer(CustomerId),
    Slot(Slot),
    Partition(PartitionId),
    Totals,
    Recounted,
}

/// Returns whether a shard's row belongs to `customer`.
pub(super) fn belongs_to(row: &Row, customer: &CustomerId) -> bool {
    matches!(owner(row), Ok(RowOwner::Customer(owner)) if owner == *customer)
}

fn owner(row: &Row) -> Result<RowOwner, ReadRowError> {
    let Row { key, value } = row;
    let malformed = || MalformedKeyError::new("restored", key);
    let rest = key.get(PREFIX_BYTES..).ok_or_else(malformed)?;
    let kind = RowKind::from_key(key).ok_or_else(malformed)?;
    let field = match (kind.inheritance(), kind) {
        (SplitInheritance::Owner(field), _) => field,
        (_, RowKind::Progress) => return Ok(RowOwner::Partition(partition(rest).ok_or_else(malformed)?)),
        (_, RowKind::Tally | RowKind::Statistics | RowKind::EventNames) => return Ok(RowOwner::Totals),
        (_, RowKind::SegmentSize) => return Ok(RowOwner::Recounted),
        _ => return Err(malformed().into()),
    };
    Ok(RowOwner::Customer(match field {
        OwnerField::KeyStart => key::customer_of(key)?.0,
        OwnerField::KeyEnd => {
            let last = rest.rsplit(|byte| *byte == 0).next().unwrap_or_default();
            key::read_member(key, key.len() - last.len())?
        }
        OwnerField::KeySlot if kind == RowKind::Receipt => {
            return Ok(RowOwner::Slot(super::receipts::slot(key).ok_or_else(malformed)?));
        }
        OwnerField::KeySlot => {
            return Ok(RowOwner::Slot(Slot(u16::from_be_bytes(*rest.first_chunk().ok_or_else(malformed)?))));
        }
        OwnerField::TimerKey => key::read_timer(key)?.1,
        OwnerField::OutboxValue => outbox::read(value).map_err(|cause| ReadRowError::row("outbox", key, cause))?.0,
        OwnerField::SendValue => {
            let send = decode_row::<(CustomerId, SendId)>(cluster::VERSION, value);
            send.map_err(|cause| ReadRowError::row("provider id", key, cause))?.0
        }
    }))
}

/// Returns the hash slot of the row's customer, if it has one.
pub(super) fn slot_of(row: &Row) -> Result<Option<Slot>, ReadRowError> {
    Ok(match owner(row)? {
        RowOwner::Customer(customer) => Some(Slot::for_customer(WorkspaceId(0), &customer)),
        RowOwner::Slot(slot) => Some(slot),
        RowOwner::Partition(_) | RowOwner::Totals | RowOwner::Recounted => None,
    })
}

fn has_kind(row: &Row, kind: RowKind) -> bool {
    row.key.first() == Some(&(kind as u8))
}

/// Splits `bytes` into the string before the first 0x00 and the bytes after it.
fn take_text(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let end = bytes.iter().position(|byte| *byte == 0)?;
    Some((str::from_utf8(&bytes[..end]).ok()?, &bytes[end + 1..]))
}

fn partition(rest: &[u8]) -> Option<PartitionId> {
    let (source, rest) = take_text(rest)?;
    let (topic, number) = take_text(rest)?;
    let number = u32::from_be_bytes(number.try_into().ok()?);
    Some(PartitionId { source: source.parse().ok()?, topic: topic.to_owned(), number })
}

/// Returns the size updates for the segments that gain or lose members through `writes`, whose keys must be distinct.
pub(super) fn count_members(records: &dyn Records, writes: &[RowWrite]) -> Result<Vec<RowWrite>, ReadRowError> {
    let mut changes = BTreeMap::<SegmentId, i64>::new();
    for RowWrite { key, value } in writes.iter().filter(|row| RowKind::from_key(&row.key) == Some(RowKind::Member)) {
        if records.get(key)?.is_some() != value.is_some() {
            let segment = take_text(&key[PREFIX_BYTES..]).and_then(|(segment, _)| segment.parse().ok());
            *changes.entry(segment.ok_or_else(|| MalformedKeyError::new("member", key))?).or_default() +=
                if value.is_some() { 1 } else { -1 };
        }
    }
    let sizes = segment_sizes(records)?;
    let size = |segment| sizes.get(segment).copied().unwrap_or(0);
    Ok(changes
        .iter()
        .map(|(segment, change)| segment_size_write(segment, size(segment).saturating_add_signed(*change)))
        .collect())
}

fn merge_tallies(records: &dyn Records, rows: &[Row]) -> Result<Vec<RowWrite>, ReadRowError> {
    let merge = |Row { key, value }: &Row| {
        let read = |value: &[u8]| {
            decode_row::<JourneyCounts>(tallies::VERSION, value).map_err(|cause| ReadRowError::row("tally", key, cause))
        };
        let mut sum = records.get(key)?.map(|stored| read(&stored)).transpose()?.unwrap_or_default();
        sum += read(value)?;
        let (journey, version) = key::read_tally(key)?;
        Ok(tally_write(&journey, version, &sum))
    };
    rows.iter().map(merge).collect()
}

#[cfg(test)]
mod tests {
    use baton_model::erasure::{ErasureId, Tombstone};
    use baton_ports::record_store::{KeyRange, KeyspaceName, RecordStore};
    use jiff::Timestamp;

    use super::*;
    use crate::engine::fjall::FjallStore;
    use crate::records::erasures;
    use crate::records::layout::encode_row;
    use crate::records::tests::generator::{Choices, Generate};
    use crate::records::{attention_write, provider_id_write};

    /// Covers the kinds of rows that are missing from the backups in whole-node tests.
    #[test]
    fn a_row_goes_to_the_shard_that_reads_it() {
        let directory = tempfile::tempdir().unwrap();
        let store = FjallStore::open(directory.path(), 1 << 20).unwrap();
        let mut piece = Vec::new();
        let mut expected = BTreeMap::<ShardId, BTreeSet<Bytes>>::new();
        for number in 0..20 {
            let customer = CustomerId::new(&format!("c{number}")).unwrap();
            let send = SendId(number.into());
            let partition = PartitionId { source: "orders".parse().unwrap(), topic: "shop/orders".to_owned(), number };
            let home = Slot::for_customer(WorkspaceId(0), &customer).initial_shard(5);
            let backlog_key = [key::customer_prefix(RowKind::Backlog, &customer), vec![0; 8]].concat();
            let offset =
                [&key::prefix(RowKind::Progress)[..], b"orders\0shop/orders\0", &number.to_be_bytes()].concat();
            let id = ErasureId { slot: Slot::for_customer(WorkspaceId(0), &customer), hash: number.into() };
            let tombstone = Tombstone { id, ..Tombstone::generate(&mut Choices::new(&[])) };
            for (shard, write) in [
                (home, erasures::tombstone_write(&tombstone)),
                (home, crate::records::receipts::waiting_write(&tombstone)),
                (home, erasures::pending_write(&customer, &tombstone)),
                (home, RowWrite { key: key::outbox(send), value: Some(encode_row(1, &customer)) }),
                (home, RowWrite { key: backlog_key.into(), value: Some(Bytes::new()) }),
                (home, attention_write(&customer, true)),
                (home, provider_id_write("sms", &number.to_string(), Timestamp::UNIX_EPOCH, &(customer, send))),
                (partition.initial_shard(5), RowWrite { key: offset.into(), value: Some(Bytes::new()) }),
            ] {
                expected.entry(shard).or_default().insert(write.key.clone());
                piece.push(write);
            }
        }
        for (shard, keys) in &expected {
            let origin = PieceOrigin { shard: ShardId(0), shard_count: 1 };
            let share = PieceShare::from_piece(origin, 1, piece.clone(), *shard, 5).unwrap();
            assert!(share.other_shards.iter().eq(expected.keys().filter(|other| *other != shard)));
            let rows = store.open(&KeyspaceName::new(format!("s{shard}")).unwrap()).unwrap();
            rows.write(&share.writes(&*rows).unwrap()).unwrap();
            assert_eq!(&rows.range(KeyRange::all()).map(|row| row.unwrap().key).collect::<BTreeSet<_>>(), keys);
        }
    }
}
