//! The incremental state of a customer's rules. A *track* caches the events that match one event selector, so that
//! rules need not read the history.
//!
//! Section 16 has the tracks, and the number of the newest event that they include. If later events do not change the
//! tracks, only that number is written, as section 17. They are written only every few events, so a customer with a
//! very short history has neither. Layout version 1, from data format 8.

use std::collections::VecDeque;
use std::sync::Arc;

use baton_customer::{EventFields, EventTrack, StoredRuleState, TrackedEvent};
use baton_model::encoding::timestamp_from_millis;
use baton_model::history::InputNumber;
use bytes::Bytes;

use super::layout::{ByteReader, Layout, MalformedDataError, decode_row, decode_row_with, encode_row, encode_row_with};

/// The numbers of the two sections in a customer's state.
pub(crate) const SECTION: u8 = 16;
pub(crate) const POSITION_SECTION: u8 = 17;

/// The layout version that this release writes.
const VERSION: u8 = 1;

/// The most bytes of tracks that are stored. The largest tracks are left out, and are built again from the history
/// after each load.
const BYTES_MAX: usize = 256 * 1024;

/// Flags for the optional parts of a match.
const HAS_ID: u8 = 1;
const HAS_VALUE: u8 = 1 << 1;
const HAS_FIELDS: u8 = 1 << 2;
const IS_UNKNOWN: u8 = 1 << 3;

pub(crate) fn write(rules: &StoredRuleState) -> Bytes {
    let encode = |(key, track): &(u64, Arc<EventTrack>)| {
        let mut out = key.to_be_bytes().to_vec();
        put_track(track, &mut out);
        out
    };
    let mut tracks: Vec<_> = rules.tracks.iter().map(encode).collect();
    tracks.sort_by_key(Vec::len);
    let mut bytes = 0;
    tracks.retain(|track| {
        bytes += track.len();
        bytes <= BYTES_MAX
    });
    encode_row_with(VERSION, |out| {
        (rules.through, rules.is_unsaved).put(out);
        (rules.untouched.len() as u64).put(out);
        out.extend(rules.untouched.iter().flat_map(|key| key.to_be_bytes()));
        (tracks.len() as u64).put(out);
        out.extend_from_slice(&tracks.concat());
    })
}

pub(crate) fn read(bytes: &[u8]) -> Result<StoredRuleState, MalformedDataError> {
    let key = |input: &mut ByteReader<'_>| input.array().map(u64::from_be_bytes);
    decode_row_with(VERSION, bytes, |input| {
        let (through, is_unsaved) = Layout::take(input)?;
        let untouched = (0..input.count()?).map(|_| key(input)).collect::<Result<_, _>>()?;
        let tracks = (0..input.count()?).map(|_| Ok((key(input)?, Arc::new(take_track(input)?))));
        Ok(StoredRuleState {
            through,
            is_unsaved,
            untouched,
            tracks: tracks.collect::<Result<_, MalformedDataError>>()?,
        })
    })
}

pub(crate) fn write_position(rules: &StoredRuleState) -> Bytes {
    encode_row(VERSION, &rules.through)
}

/// Applies section 17 to `rules`. The stored number describes the stored tracks, so it is ignored for unsaved ones,
/// which a leader has passed from memory to its standby cache.
pub(crate) fn read_position(bytes: &[u8], rules: &mut StoredRuleState) -> Result<(), MalformedDataError> {
    let through: InputNumber = decode_row(VERSION, bytes)?;
    if !rules.is_unsaved {
        rules.through = rules.through.max(through);
    }
    Ok(())
}

pub(super) fn put_track(track: &EventTrack, out: &mut Vec<u8>) {
    track.floor().put(out);
    track.last_rejected().is_some().put(out);
    (track.matches().len() as u64).put(out);
    let mut previous = (0, 0);
    for matched in track.matches().iter().chain(track.last_rejected()) {
        put_match(matched, &mut previous, out);
    }
}

pub(super) fn take_track(input: &mut ByteReader<'_>) -> Result<EventTrack, MalformedDataError> {
    let (floor, has_rejected) = Layout::take(input)?;
    let mut previous = (0, 0);
    let matches = (0..input.count()?).map(|_| take_match(input, &mut previous)).collect::<Result<VecDeque<_>, _>>()?;
    let rejected = if has_rejected { Some(take_match(input, &mut previous)?) } else { None };
    Ok(EventTrack::new(floor, matches, rejected))
}

/// Encodes a match. Its time and number are stored as differences from `previous`, which is then updated.
fn put_match(matched: &TrackedEvent, previous: &mut (i64, i64), out: &mut Vec<u8>) {
    let TrackedEvent { at, number, id, value, fields, is_unknown } = matched;
    let position = (at.as_millisecond(), number.0.cast_signed());
    (position.0.wrapping_sub(previous.0), position.1.wrapping_sub(previous.1)).put(out);
    *previous = position;
    let bits = [
        (id.is_some(), HAS_ID),
        (value.is_some(), HAS_VALUE),
        (fields.is_some(), HAS_FIELDS),
        (*is_unknown, IS_UNKNOWN),
    ];
    out.push(bits.into_iter().filter(|(is_set, _)| *is_set).map(|(_, bit)| bit).sum());
    if let Some(id) = id {
        id.put(out);
    }
    if let Some(value) = value {
        value.put(out);
    }
    if let Some(fields) = fields {
        fields.properties.put(out);
        fields.context.put(out);
    }
}

fn take_match(input: &mut ByteReader<'_>, previous: &mut (i64, i64)) -> Result<TrackedEvent, MalformedDataError> {
    *previous = (previous.0.wrapping_add(input.i64()?), previous.1.wrapping_add(input.i64()?));
    let bits = input.byte()?;
    if bits >= IS_UNKNOWN << 1 {
        return Err(MalformedDataError::UnknownTag { kind: "match", tag: bits });
    }
    let id = (bits & HAS_ID != 0).then(|| Layout::take(input)).transpose()?;
    let value = (bits & HAS_VALUE != 0).then(|| Layout::take(input)).transpose()?;
    let fields = (bits & HAS_FIELDS != 0).then(|| Layout::take(input)).transpose()?;
    Ok(TrackedEvent {
        at: timestamp_from_millis(previous.0)?,
        number: InputNumber(previous.1.cast_unsigned()),
        id,
        value,
        fields: fields.map(|(properties, context)| Box::new(EventFields { properties, context })),
        is_unknown: bits & IS_UNKNOWN != 0,
    })
}
