//! A compact in-memory index of the events whose contents are only on disk. It uses about 15 bytes per event, because a
//! busy customer has thousands.
//!
//! Entries are stored in fixed-size chunks. Growing vectors would pass through every size class of the allocator, and
//! leave nearly empty pages behind that cost as much memory as the entries.

use std::collections::VecDeque;

use baton_model::encoding::{ByteReader, MalformedDataError, put_i64, put_u64};
use baton_model::history::InputNumber;
use baton_model::time::from_millis;
use jiff::Timestamp;

use super::entry::{EventContent, EventEntry};
use super::summary::EventSummary;

/// The metadata of evicted events, in the order of their input numbers.
#[derive(Debug, Clone, Default)]
pub struct EventsOnDisk {
    /// No chunk is empty.
    chunks: VecDeque<Box<Chunk>>,
    /// How many events at the start of the first chunk have been removed.
    removed: usize,
    len: usize,
    weight: usize,
    newest: EventPosition,
}

/// A few events, in 256 bytes.
#[derive(Debug, Clone)]
struct Chunk {
    /// The position of the preceding event, which is the base of the first delta.
    before: EventPosition,
    /// The hashes of the message ids, stored contiguously for fast scans.
    hashes: [u64; EVENTS_MAX],
    /// Varints for each event: its number and time relative to the previous event, and its size.
    deltas: [u8; DELTA_BYTES_MAX],
    len: u8,
    deltas_len: u8,
}

/// The most events of a chunk.
const EVENTS_MAX: usize = 17;

/// The space for deltas in a chunk. With unusually large deltas, a chunk has fewer than `EVENTS_MAX` events.
const DELTA_BYTES_MAX: usize = 102;

/// The approximate size of the longest delta.
const DELTA_BYTES_ESTIMATE: usize = 24;

/// An event's input number, and its receive time in Unix milliseconds.
#[derive(Debug, Clone, Copy, Default)]
struct EventPosition {
    number: u64,
    received_at: i64,
}

impl EventsOnDisk {
    /// Returns the number of events.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there are no events.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the memory use of this index in bytes.
    pub fn memory(&self) -> usize {
        self.chunks.len() * size_of::<Chunk>() + self.chunks.capacity() * size_of::<Box<Chunk>>()
    }

    /// Returns the approximate bytes that the events would need if they were loaded.
    pub(super) fn weight(&self) -> usize {
        self.weight
    }

    /// Whether any event's message id has this hash.
    pub(super) fn contains_hash(&self, hash: u64) -> bool {
        let mut removed = self.removed;
        self.chunks.iter().any(|chunk| chunk.hashes()[std::mem::take(&mut removed)..].contains(&hash))
    }

    /// Appends an event, which must be newer than all others.
    pub fn push(&mut self, event: &EventEntry) {
        self.push_with(event, &mut Vec::with_capacity(DELTA_BYTES_ESTIMATE));
    }

    /// Appends newer events, in order.
    pub fn extend(&mut self, events: impl Iterator<Item = EventEntry>) {
        let mut delta = Vec::new();
        events.for_each(|event| self.push_with(&event, &mut delta));
    }

    fn push_with(&mut self, event: &EventEntry, delta: &mut Vec<u8>) {
        delta.clear();
        encode_delta(event, self.newest, delta);
        if !self.chunks.back_mut().is_some_and(|chunk| chunk.push(event.message_id_hash, delta)) {
            let mut chunk = Box::new(Chunk::starting_after(self.newest));
            chunk.push(event.message_id_hash, delta);
            self.chunks.push_back(chunk);
        }
        self.newest = EventPosition::from_entry(event);
        self.len += 1;
        self.weight += EventSummary::from(event).weight();
    }

    /// Writes the chunks in their in-memory form, so that [`EventsOnDisk::append`] need not decode each event. No event
    /// may have been removed.
    pub fn encode(&self, out: &mut Vec<u8>) {
        debug_assert_eq!(self.removed, 0);
        put_u64(self.weight as u64, out);
        self.newest.encode(out);
        put_u64(self.chunks.len() as u64, out);
        for chunk in &self.chunks {
            chunk.before.encode(out);
            out.extend([chunk.len, chunk.deltas_len]);
            out.extend(chunk.hashes().iter().flat_map(|hash| hash.to_le_bytes()));
            out.extend_from_slice(&chunk.deltas[..usize::from(chunk.deltas_len)]);
        }
    }

    /// Appends the events that [`EventsOnDisk::encode`] wrote, which must be newer than all others.
    ///
    /// # Errors
    ///
    /// If the bytes are malformed.
    pub fn append(&mut self, input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
        let weight = usize::try_from(input.u64()?).map_err(|_| MalformedDataError::NumberTooLong)?;
        let newest = EventPosition::decode(input)?;
        for _ in 0..input.count()? {
            let mut chunk = Box::new(Chunk::starting_after(EventPosition::decode(input)?));
            [chunk.len, chunk.deltas_len] = input.array()?;
            let hashes = chunk.hashes.get_mut(..usize::from(chunk.len)).ok_or(MalformedDataError::NumberTooLong)?;
            let (bytes, _) = input.bytes(size_of_val(hashes))?.as_chunks();
            for (hash, bytes) in hashes.iter_mut().zip(bytes) {
                *hash = u64::from_le_bytes(*bytes);
            }
            let deltas =
                chunk.deltas.get_mut(..usize::from(chunk.deltas_len)).ok_or(MalformedDataError::NumberTooLong)?;
            deltas.copy_from_slice(input.bytes(deltas.len())?);
            self.len += usize::from(chunk.len);
            self.newest = newest;
            self.chunks.push_back(chunk);
        }
        self.weight = self.weight.saturating_add(weight);
        Ok(())
    }

    /// Iterates over the events, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = EventEntry> {
        self.chunks.iter().flat_map(|chunk| chunk.iter()).skip(self.removed)
    }

    /// Iterates from the start of the chunk that contains input `number`.
    pub(super) fn iter_from(&self, number: u64) -> impl Iterator<Item = EventEntry> {
        let first = self.chunk_index(number);
        self.chunks.range(first..).flat_map(|chunk| chunk.iter()).skip(if first == 0 { self.removed } else { 0 })
    }

    /// Removes the events that [`Self::iter_from`] returns for `number`.
    pub(super) fn remove_from(&mut self, number: u64) {
        let first = self.chunk_index(number);
        if first == 0 {
            *self = Self::default();
            return;
        }
        let (count, weight) = self
            .iter_from(number)
            .fold((0, 0), |(count, weight), event| (count + 1, weight + EventSummary::from(&event).weight()));
        self.len -= count;
        self.weight -= weight;
        self.chunks.truncate(first);
        self.newest = self.iter_from(u64::MAX).last().map_or_default(|last| EventPosition::from_entry(&last));
    }

    /// Returns the first input number of the fewest last chunks that have `count` events, or of all chunks.
    pub(super) fn start_of_newest(&self, count: usize) -> Option<InputNumber> {
        let mut found = 0;
        let has_enough = |chunk: &&Chunk| {
            found += chunk.hashes().len();
            found >= count
        };
        let chunks = || self.chunks.iter().map(|chunk| &**chunk);
        Some(chunks().rev().find(has_enough).or_else(|| chunks().next())?.iter().next()?.number)
    }

    /// Returns the index of the chunk that contains input `number`, or else of the nearest one before it.
    fn chunk_index(&self, number: u64) -> usize {
        let begins_earlier = |chunk: &Chunk| chunk.iter().next().is_some_and(|first| first.number.0 <= number);
        self.chunks.partition_point(|chunk| begins_earlier(chunk)).saturating_sub(1)
    }

    /// Returns the input number of the newest event.
    pub fn newest(&self) -> InputNumber {
        InputNumber(self.newest.number)
    }

    /// Returns when the newest event was received, if there is one.
    pub(super) fn newest_received_at(&self) -> Option<Timestamp> {
        (!self.is_empty()).then(|| from_millis(self.newest.received_at))
    }

    /// Removes the events below `number`.
    pub fn remove_before(&mut self, number: InputNumber) {
        while let Some(first) = self.chunks.front() {
            let before = first.iter().skip(self.removed).take_while(|event| event.number < number);
            let (count, weight) =
                before.fold((0, 0), |(count, weight), event| (count + 1, weight + EventSummary::from(&event).weight()));
            self.removed += count;
            self.len -= count;
            self.weight -= weight;
            if self.removed < first.hashes().len() {
                return;
            }
            self.chunks.pop_front();
            self.removed = 0;
        }
    }
}

impl EventPosition {
    fn encode(self, out: &mut Vec<u8>) {
        put_u64(self.number, out);
        put_i64(self.received_at, out);
    }

    fn decode(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self { number: input.u64()?, received_at: input.i64()? })
    }

    fn from_entry(event: &EventEntry) -> Self {
        Self { number: event.number.0, received_at: event.received_at.as_millisecond() }
    }
}

impl Chunk {
    /// Creates an empty chunk for the events after `before`.
    fn starting_after(before: EventPosition) -> Self {
        Self { before, hashes: [0; EVENTS_MAX], deltas: [0; DELTA_BYTES_MAX], len: 0, deltas_len: 0 }
    }

    fn hashes(&self) -> &[u64] {
        &self.hashes[..usize::from(self.len)]
    }

    /// Adds an event. Returns `false` if the chunk is full.
    fn push(&mut self, hash: u64, delta: &[u8]) -> bool {
        let len = usize::from(self.len);
        let start = usize::from(self.deltas_len);
        let end = start + delta.len();
        let (Some(hash_slot), Some(room)) = (self.hashes.get_mut(len), self.deltas.get_mut(start..end)) else {
            return false;
        };
        *hash_slot = hash;
        room.copy_from_slice(delta);
        self.len += 1;
        self.deltas_len = u8::try_from(end).unwrap_or(u8::MAX);
        true
    }

    fn iter(&self) -> impl Iterator<Item = EventEntry> {
        let mut input = ByteReader::new(&self.deltas);
        let mut position = self.before;
        self.hashes().iter().map_while(move |hash| decode_delta(*hash, &mut input, &mut position).ok())
    }
}

/// Writes an event's position relative to `before`, its size, and whether rules see it.
fn encode_delta(event: &EventEntry, before: EventPosition, out: &mut Vec<u8>) {
    let EventPosition { number, received_at } = EventPosition::from_entry(event);
    let summary = EventSummary::from(event);
    put_u64(number.wrapping_sub(before.number), out);
    put_i64(received_at.wrapping_sub(before.received_at), out);
    put_u64(u64::from(summary.fields_weight) << 1 | u64::from(summary.is_visible_to_rules), out);
}

/// Reads what [`encode_delta`] writes, and advances `position` to the event.
fn decode_delta(
    message_id_hash: u64,
    input: &mut ByteReader<'_>,
    position: &mut EventPosition,
) -> Result<EventEntry, MalformedDataError> {
    position.number = position.number.wrapping_add(input.u64()?);
    position.received_at = position.received_at.wrapping_add(input.i64()?);
    let fields = input.u64()?;
    Ok(EventEntry {
        number: InputNumber(position.number),
        message_id_hash,
        received_at: from_millis(position.received_at),
        fields_weight: usize::try_from(fields >> 1).unwrap_or(usize::MAX),
        is_visible_to_rules: fields & 1 == 1,
        event: EventContent::OnDisk,
    })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::{any, proptest};

    use super::*;

    fn summaries<'e>(events: impl IntoIterator<Item = &'e EventEntry>) -> Vec<(EventSummary, u64)> {
        events.into_iter().map(|event| (EventSummary::from(event), event.message_id_hash)).collect()
    }

    #[test]
    fn chunk_fills_an_allocator_size_class() {
        assert_eq!(size_of::<Chunk>(), 256);
    }

    proptest! {
        #[test]
        fn entries_survive_encoding_and_removal(
            events in vec((1..u64::from(u32::MAX), any::<i32>(), any::<u32>(), any::<bool>()), 0..80),
            shift in 0..16u32,
            until in 0..100usize
        ) {
            let mut on_disk = EventsOnDisk::default();
            let mut number = 0;
            let mut expected = Vec::new();
            for (distance, received_at, fields_weight, is_visible_to_rules) in events {
                number += (distance >> shift).max(1);
                let event = EventEntry {
                    number: InputNumber(number),
                    message_id_hash: number.reverse_bits(),
                    received_at: from_millis(i64::from(received_at) << shift),
                    fields_weight: fields_weight as usize,
                    is_visible_to_rules,
                    event: EventContent::OnDisk,
                };
                on_disk.push(&event);
                expected.push(event);
            }
            assert_eq!(summaries(&on_disk.iter().collect::<Vec<_>>()), summaries(&expected));
            on_disk = EventsOnDisk::default();
            for events in expected.chunks(32).chain([&[][..]]) {
                let mut page = EventsOnDisk::default();
                let mut bytes = Vec::new();
                for event in events {
                    page.push(event);
                }
                page.encode(&mut bytes);
                on_disk.append(&mut ByteReader::new(&bytes)).unwrap();
            }
            assert_eq!(on_disk.newest().0, number);
            let until = expected.get(until).map_or(InputNumber(u64::MAX), |event| event.number);
            expected.retain(|event| event.number >= until);
            on_disk.remove_before(until);
            assert_eq!(summaries(&on_disk.iter().collect::<Vec<_>>()), summaries(&expected));
            let weight = expected.iter().map(|event| EventSummary::from(event).weight()).sum();
            assert_eq!((on_disk.len(), on_disk.weight()), (expected.len(), weight));
            assert!(
                expected.iter().all(|event| on_disk.contains_hash(event.message_id_hash)) && !on_disk.contains_hash(0)
            );
            assert_eq!(on_disk.chunks.is_empty(), expected.is_empty());

            let Some(first) = on_disk.start_of_newest(shift as usize * 3) else { return Ok(()) };
            let loaded = expected.split_off(expected.partition_point(|event| event.number < first));
            assert!(loaded.len() >= shift as usize * 3 || expected.is_empty());
            assert_eq!(summaries(&on_disk.iter_from(first.0).collect::<Vec<_>>()), summaries(&loaded));
            on_disk.remove_from(first.0);
            assert_eq!(on_disk.len(), expected.len());
            on_disk.extend(loaded.iter().cloned());
            assert_eq!(summaries(&on_disk.iter().collect::<Vec<_>>()), summaries(expected.iter().chain(&loaded)));
            assert_eq!(on_disk.weight(), weight);
        }
    }
}
