//! The incremental state of a customer's rules.
//!
//! Sections 16 and 17. Only customers with a checkpoint have them. Layout version 1, from format 8.
//!
//! Section 16 has the tracks, and the number of the newest event that they account for. When later events do not change the tracks, only
//! that number is written, as section 17.

use std::collections::VecDeque;
use std::sync::Arc;

use baton_customer::{EventFields, Match, StoredRules, Track};
use baton_model::encoding::timestamp_from_millis;
use baton_model::history::InputNumber;
use bytes::Bytes;

use super::layout::{ByteReader, Layout, MalformedDataError, read_row, read_row_by, row, row_by};

/// The sections' numbers within the customer.
pub(crate) const SECTION: u8 = 16;
pub(crate) const POSITION_SECTION: u8 = 17;

/// The layout this version writes.
const VERSION: u8 = 1;

/// The most bytes of tracks that are stored. The largest tracks are left out, and are built again from the history after each load.
const BYTES_MAX: usize = 256 * 1024;

/// Bits that say which optional parts a match has.
const HAS_ID: u8 = 1;
const HAS_VALUE: u8 = 1 << 1;
const HAS_FIELDS: u8 = 1 << 2;
const IS_UNKNOWN: u8 = 1 << 3;

pub(crate) fn write(rules: &StoredRules) -> Bytes {
    let encode = |(key, track): &(u64, Arc<Track>)| {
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
    row_by(VERSION, |out| {
        (rules.through, rules.is_unsaved).put(out);
        (rules.untouched.len() as u64).put(out);
        out.extend(rules.untouched.iter().flat_map(|key| key.to_be_bytes()));
        (tracks.len() as u64).put(out);
        out.extend_from_slice(&tracks.concat());
    })
}

pub(crate) fn read(bytes: &[u8]) -> Result<StoredRules, MalformedDataError> {
    let key = |input: &mut ByteReader<'_>| input.array().map(u64::from_be_bytes);
    read_row_by(VERSION, bytes, |input| {
        let (through, is_unsaved) = Layout::take(input)?;
        let untouched = (0..input.count()?).map(|_| key(input)).collect::<Result<_, _>>()?;
        let tracks = (0..input.count()?).map(|_| Ok((key(input)?, Arc::new(take_track(input)?))));
        Ok(StoredRules { through, is_unsaved, untouched, tracks: tracks.collect::<Result<_, MalformedDataError>>()? })
    })
}

pub(crate) fn write_position(rules: &StoredRules) -> Bytes {
    row(VERSION, &rules.through)
}

/// Applies section 17. It says nothing about unsaved tracks, which a leader has handed to the warm standby.
pub(crate) fn read_position(bytes: &[u8], rules: &mut StoredRules) -> Result<(), MalformedDataError> {
    let through: InputNumber = read_row(VERSION, bytes)?;
    if !rules.is_unsaved {
        rules.through = rules.through.max(through);
    }
    Ok(())
}

fn put_track(track: &Track, out: &mut Vec<u8>) {
    track.floor().put(out);
    track.refused().is_some().put(out);
    (track.matches().len() as u64).put(out);
    let mut before = (0, 0);
    for known in track.matches().iter().chain(track.refused()) {
        put_match(known, &mut before, out);
    }
}

fn take_track(input: &mut ByteReader<'_>) -> Result<Track, MalformedDataError> {
    let (floor, has_refused) = Layout::take(input)?;
    let mut before = (0, 0);
    let matches = (0..input.count()?).map(|_| take_match(input, &mut before)).collect::<Result<VecDeque<_>, _>>()?;
    let refused = if has_refused { Some(take_match(input, &mut before)?) } else { None };
    Ok(Track::new(floor, matches, refused))
}

/// Writes the time and the number as differences from those of the match `before`.
fn put_match(known: &Match, before: &mut (i64, i64), out: &mut Vec<u8>) {
    let Match { at, number, id, value, fields, is_unknown } = known;
    let place = (at.as_millisecond(), number.0.cast_signed());
    (place.0.wrapping_sub(before.0), place.1.wrapping_sub(before.1)).put(out);
    *before = place;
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

fn take_match(input: &mut ByteReader<'_>, before: &mut (i64, i64)) -> Result<Match, MalformedDataError> {
    *before = (before.0.wrapping_add(input.i64()?), before.1.wrapping_add(input.i64()?));
    let bits = input.byte()?;
    if bits >= IS_UNKNOWN << 1 {
        return Err(MalformedDataError::UnknownTag { kind: "match", tag: bits });
    }
    let id = (bits & HAS_ID != 0).then(|| Layout::take(input)).transpose()?;
    let value = (bits & HAS_VALUE != 0).then(|| Layout::take(input)).transpose()?;
    let fields = (bits & HAS_FIELDS != 0).then(|| Layout::take(input)).transpose()?;
    Ok(Match {
        at: timestamp_from_millis(before.0)?,
        number: InputNumber(before.1.cast_unsigned()),
        id,
        value,
        fields: fields.map(|(properties, context)| Box::new(EventFields { properties, context })),
        is_unknown: bits & IS_UNKNOWN != 0,
    })
}
