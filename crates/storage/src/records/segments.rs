//! The segments section of a customer's state: their memberships, and when the passing of time can next change (*flip*)
//! them.
//!
//! Section 3, layout version 1. Version 2 is written if a segment is *undecided*, because its rule
//! could not be evaluated.

use baton_customer::SegmentMemberships;
use bytes::Bytes;

use super::layout::{Layout, MalformedDataError, decode_row, encode_row, encode_row_with, layout_struct};

/// The section's number in a customer's state.
pub(crate) const SECTION: u8 = 3;

const FIRST_VERSION: u8 = 1;
const VERSION: u8 = 2;

layout_struct!(SegmentMemberships { members, flips, undecided });

pub(crate) fn write(segments: &SegmentMemberships) -> Bytes {
    if !segments.undecided.is_empty() {
        return encode_row(VERSION, segments);
    }
    encode_row_with(FIRST_VERSION, |out| {
        segments.members.put(out);
        segments.flips.put(out);
    })
}

pub(crate) fn read(bytes: &[u8]) -> Result<SegmentMemberships, MalformedDataError> {
    if bytes.first() != Some(&FIRST_VERSION) {
        return decode_row(VERSION, bytes);
    }
    let (members, flips) = decode_row(FIRST_VERSION, bytes)?;
    Ok(SegmentMemberships { members, flips, undecided: Vec::new() })
}
