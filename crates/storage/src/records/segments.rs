//! The segments section.
//!
//! Section 3. At most one per customer. Layout version 1; from format 8, version 2 if a segment has no value.

use baton_customer::SegmentMemberships;
use baton_model::format::DataFormat;
use bytes::Bytes;

use super::layout::{Layout, MalformedDataError, layout_struct, read_row, row, row_by};

/// The section's number within the customer.
pub(crate) const SECTION: u8 = 3;

const FIRST_VERSION: u8 = 1;
const VERSION: u8 = 2;

layout_struct!(SegmentMemberships { members, flips, undecided });

pub(crate) fn write(segments: &SegmentMemberships, format: DataFormat) -> Bytes {
    if format >= DataFormat::RULE_STATE && !segments.undecided.is_empty() {
        return row(VERSION, segments);
    }
    row_by(FIRST_VERSION, |out| {
        segments.members.put(out);
        segments.flips.put(out);
    })
}

pub(crate) fn read(bytes: &[u8]) -> Result<SegmentMemberships, MalformedDataError> {
    if bytes.first() != Some(&FIRST_VERSION) {
        return read_row(VERSION, bytes);
    }
    let (members, flips) = read_row(FIRST_VERSION, bytes)?;
    Ok(SegmentMemberships { members, flips, undecided: Vec::new() })
}
