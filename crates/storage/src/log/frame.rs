//! A frame is one batch of writes in a segment file of the Raft log:
//! `magic | length | payload checksum | header checksum | payload`, little endian.
//!
//! Both checksums also cover the segment number and the frame's offset, so a frame is valid only where it was written.
//! Stale bytes in a reused file, or a copy of a frame inside a payload, are therefore never mistaken for a frame. Each
//! frame is written and synced before the next one starts.

/// The length of the header that precedes the payload.
pub(super) const FRAME_HEADER_LEN: usize = 16;

/// The first bytes of each frame. They are a cheap filter for [`find_frame`], while the checksums determine validity.
const MAGIC: [u8; 4] = *b"BtnF";

/// The block size in which [`find_frame`] skips the long, empty, preallocated end of a segment.
const SEARCH_STRIDE: usize = 4096;

/// Resets `buffer` to a blank header. The caller then appends the payload.
pub(super) fn begin(buffer: &mut Vec<u8>) {
    buffer.clear();
    buffer.resize(FRAME_HEADER_LEN, 0);
}

/// Completes a frame from [`begin`] by filling in the header for the position where it will be written.
pub(super) fn seal(buffer: &mut [u8], segment: u64, offset: u64) {
    let (header, payload) = buffer.split_at_mut(FRAME_HEADER_LEN);
    let length = u32::try_from(payload.len()).expect("batches are limited to far less than 4 GiB");
    header[..4].copy_from_slice(&MAGIC);
    header[4..8].copy_from_slice(&length.to_le_bytes());
    header[8..12].copy_from_slice(&checksum(segment, offset, payload).to_le_bytes());
    let header_checksum = checksum(segment, offset, &header[..12]);
    header[12..].copy_from_slice(&header_checksum.to_le_bytes());
}

/// Returns the payload of the frame at `offset` in a segment's `bytes`, or `None` if no valid frame starts there.
pub(super) fn payload_at(bytes: &[u8], segment: u64, offset: usize) -> Option<&[u8]> {
    let rest = bytes.get(offset..)?;
    let (header, rest) = rest.split_at_checked(FRAME_HEADER_LEN)?;
    if header[..4] != MAGIC {
        return None;
    }
    let word = |at: usize| u32::from_le_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]]);
    let position = offset as u64;
    if word(12) != checksum(segment, position, &header[..12]) {
        return None;
    }
    let payload = rest.get(..word(4) as usize)?;
    (word(8) == checksum(segment, position, payload)).then_some(payload)
}

/// Returns the offset of the first valid frame at or after `from`.
pub(super) fn find_frame(bytes: &[u8], segment: u64, from: usize) -> Option<usize> {
    let mut start = from;
    while start < bytes.len() {
        let end = bytes.len().min(start + SEARCH_STRIDE);
        let may_begin = bytes[start..end].contains(&MAGIC[0]);
        let found = if may_begin { (start..end).find(|at| payload_at(bytes, segment, *at).is_some()) } else { None };
        if found.is_some() {
            return found;
        }
        start = end;
    }
    None
}

fn checksum(segment: u64, offset: u64, bytes: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&segment.to_le_bytes());
    hasher.update(&offset.to_le_bytes());
    hasher.update(bytes);
    hasher.finalize()
}
