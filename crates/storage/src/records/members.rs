//! The members and sizes of customer segments in a shard.
//!
//! Key of a member: kind 0x30, the segment, 0x00 and the customer. Its value is unused. Key of a size: kind 0x32 and
//! the segment. Its value, layout version 1, is the number of members in the shard.

use std::collections::BTreeMap;

use baton_model::text_id::{CustomerId, SegmentId};
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::layout::{decode_row, encode_row};
use super::{ReadRowError, key};

/// The layout version that this release writes.
const VERSION: u8 = 1;

/// Returns up to `max` members of a segment after `after`, ordered by id.
pub fn members(
    records: &dyn Records,
    segment: &SegmentId,
    after: Option<&CustomerId>,
    max: usize,
) -> Result<Vec<CustomerId>, ReadRowError> {
    let prefix = key::member_prefix(segment);
    let prefix_len = prefix.len();
    let all = KeyRange::prefix(prefix);
    let range = match after {
        Some(customer) => all.after(key::member(segment, customer)),
        None => all,
    };
    let rows = records.range(range).take(max);
    rows.map(|row| Ok(key::read_member(&row?.key, prefix_len)?)).collect()
}

/// Returns whether a customer is in a segment.
pub fn is_member(records: &dyn Records, segment: &SegmentId, customer: &CustomerId) -> Result<bool, ReadRowError> {
    Ok(records.get(&key::member(segment, customer))?.is_some())
}

/// Reads the member count of each segment. Segments that never had members are absent.
pub fn segment_sizes(records: &dyn Records) -> Result<BTreeMap<SegmentId, u64>, ReadRowError> {
    let rows = records.range(KeyRange::prefix(key::prefix(key::RowKind::SegmentSize)));
    rows.map(|row| {
        let row = row?;
        let size =
            decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row("segment size", &row.key, cause))?;
        Ok((key::read_segment_size(&row.key)?, size))
    })
    .collect()
}

/// Returns the write that stores a segment's member count.
pub fn segment_size_write(segment: &SegmentId, size: u64) -> RowWrite {
    RowWrite { key: key::segment_size(segment), value: Some(encode_row(VERSION, &size)) }
}
