//! What memory holds of the events whose contents are only on disk: some fifteen bytes for each, as a busy customer has thousands.
//!
//! They lie in chunks of one size. As a vector that grows they would pass through all sizes of which an allocator keeps pages, and
//! leave nearly empty ones behind: in a node with many customers these took as much as the events.

use std::collections::VecDeque;

use baton_model::encoding::{ByteReader, MalformedDataError, put_i64, put_u64};
use baton_model::history::InputNumber;
use baton_model::time::from_millis;
use jiff::Timestamp;

use super::at_rest::{EventAtRest, EventSource};
use super::summary::EventSummary;

/// Events by their numbers, without their contents.
#[derive(Debug, Clone, Default)]
pub struct EventsOnDisk {
    /// None is empty.
    chunks: VecDeque<Box<Chunk>>,
    /// So many of the first chunk were removed.
    removed: usize,
    len: usize,
    weight: usize,
    newest: Place,
}

/// A few events, in 256 bytes.
#[derive(Debug, Clone)]
struct Chunk {
    /// The event before the first of them.
    before: Place,
    /// The hashes of their message ids: close together, so that thousands are compared in no time.
    hashes: [u64; EVENTS_MAX],
    /// How far the number and the time of each are from those of the one before, and what it weighs.
    deltas: [u8; DELTAS_MAX],
    len: u8,
    deltas_len: u8,
}

/// The most events of a chunk.
const EVENTS_MAX: usize = 17;

/// The bytes that the deltas of most of them fit in. With longer distances a chunk has fewer.
const DELTAS_MAX: usize = 102;

/// The bytes of the longest delta, about.
const DELTA_GUESS: usize = 24;

/// Where an event lies: its number, and when it was taken, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, Default)]
struct Place {
    number: u64,
    received_at: i64,
}

impl EventsOnDisk {
    /// How many there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// What is held of them in memory, in bytes.
    pub fn memory(&self) -> usize {
        self.chunks.len() * size_of::<Chunk>() + self.chunks.capacity() * size_of::<Box<Chunk>>()
    }

    /// What they would weigh in memory.
    pub(super) fn weight(&self) -> usize {
        self.weight
    }

    /// Whether the message id of one of them has that hash.
    pub(super) fn has(&self, hash: u64) -> bool {
        let mut removed = self.removed;
        self.chunks.iter().any(|chunk| chunk.hashes()[std::mem::take(&mut removed)..].contains(&hash))
    }

    /// Adds one that is newer than all.
    pub fn push(&mut self, event: &EventAtRest) {
        self.push_with(event, &mut Vec::with_capacity(DELTA_GUESS));
    }

    /// Adds events that are newer than all, in order.
    pub fn extend(&mut self, events: impl Iterator<Item = EventAtRest>) {
        let mut delta = Vec::new();
        events.for_each(|event| self.push_with(&event, &mut delta));
    }

    fn push_with(&mut self, event: &EventAtRest, delta: &mut Vec<u8>) {
        delta.clear();
        put_delta(event, self.newest, delta);
        if !self.chunks.back_mut().is_some_and(|chunk| chunk.push(event.message, delta)) {
            let mut chunk = Box::new(Chunk::behind(self.newest));
            chunk.push(event.message, delta);
            self.chunks.push_back(chunk);
        }
        self.newest = Place::of(event);
        self.len += 1;
        self.weight += EventSummary::from(event).weight();
    }

    /// Writes them as they lie in memory, so that [`EventsOnDisk::append`] need not decode each. None may have been removed.
    pub fn put(&self, out: &mut Vec<u8>) {
        debug_assert_eq!(self.removed, 0);
        put_u64(self.weight as u64, out);
        self.newest.put(out);
        put_u64(self.chunks.len() as u64, out);
        for chunk in &self.chunks {
            chunk.before.put(out);
            out.extend([chunk.len, chunk.deltas_len]);
            out.extend(chunk.hashes().iter().flat_map(|hash| hash.to_le_bytes()));
            out.extend_from_slice(&chunk.deltas[..usize::from(chunk.deltas_len)]);
        }
    }

    /// Adds the events that [`EventsOnDisk::put`] wrote, which are newer than all.
    ///
    /// # Errors
    ///
    /// If the bytes are malformed.
    pub fn append(&mut self, input: &mut ByteReader<'_>) -> Result<(), MalformedDataError> {
        let weight = usize::try_from(input.u64()?).map_err(|_| MalformedDataError::NumberTooLong)?;
        let newest = Place::take(input)?;
        for _ in 0..input.count()? {
            let mut chunk = Box::new(Chunk::behind(Place::take(input)?));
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

    /// All of them, the oldest first.
    pub fn iter(&self) -> impl Iterator<Item = EventAtRest> {
        self.chunks.iter().flat_map(|chunk| chunk.iter()).skip(self.removed)
    }

    /// Those from the chunk on that has input `number`.
    pub(super) fn iter_from(&self, number: u64) -> impl Iterator<Item = EventAtRest> {
        let begins_earlier = |chunk: &Chunk| chunk.iter().next().is_some_and(|first| first.number.0 <= number);
        let first = self.chunks.partition_point(|chunk| begins_earlier(chunk)).saturating_sub(1);
        self.chunks.range(first..).flat_map(|chunk| chunk.iter()).skip(if first == 0 { self.removed } else { 0 })
    }

    /// The number of the newest.
    pub fn newest(&self) -> InputNumber {
        InputNumber(self.newest.number)
    }

    /// When the newest was taken; `None` if there is none.
    pub(super) fn newest_received_at(&self) -> Option<Timestamp> {
        (!self.is_empty()).then(|| from_millis(self.newest.received_at))
    }

    /// Removes those below `number`.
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

impl Place {
    fn put(self, out: &mut Vec<u8>) {
        put_u64(self.number, out);
        put_i64(self.received_at, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self { number: input.u64()?, received_at: input.i64()? })
    }

    fn of(event: &EventAtRest) -> Self {
        Self { number: event.number.0, received_at: event.received_at.as_millisecond() }
    }
}

impl Chunk {
    /// An empty one, for events behind that place.
    fn behind(before: Place) -> Self {
        Self { before, hashes: [0; EVENTS_MAX], deltas: [0; DELTAS_MAX], len: 0, deltas_len: 0 }
    }

    fn hashes(&self) -> &[u64] {
        &self.hashes[..usize::from(self.len)]
    }

    /// Adds an event, if there is room.
    fn push(&mut self, hash: u64, delta: &[u8]) -> bool {
        let len = usize::from(self.len);
        let start = usize::from(self.deltas_len);
        let end = start + delta.len();
        let (Some(place), Some(room)) = (self.hashes.get_mut(len), self.deltas.get_mut(start..end)) else {
            return false;
        };
        *place = hash;
        room.copy_from_slice(delta);
        self.len += 1;
        self.deltas_len = u8::try_from(end).unwrap_or(u8::MAX);
        true
    }

    fn iter(&self) -> impl Iterator<Item = EventAtRest> {
        let mut input = ByteReader::new(&self.deltas);
        let mut place = self.before;
        self.hashes().iter().map_while(move |hash| take_delta(*hash, &mut input, &mut place).ok())
    }
}

/// Writes how far an event is from the one at `before`, and what it weighs.
fn put_delta(event: &EventAtRest, before: Place, out: &mut Vec<u8>) {
    let Place { number, received_at } = Place::of(event);
    let summary = EventSummary::from(event);
    put_u64(number.wrapping_sub(before.number), out);
    put_i64(received_at.wrapping_sub(before.received_at), out);
    put_u64(u64::from(summary.fields_weight) << 1 | u64::from(summary.counts), out);
}

/// Reads what [`put_delta`] writes, and moves `place` to the event.
fn take_delta(message: u64, input: &mut ByteReader<'_>, place: &mut Place) -> Result<EventAtRest, MalformedDataError> {
    place.number = place.number.wrapping_add(input.u64()?);
    place.received_at = place.received_at.wrapping_add(input.i64()?);
    let fields = input.u64()?;
    Ok(EventAtRest {
        number: InputNumber(place.number),
        message,
        received_at: from_millis(place.received_at),
        fields_weight: usize::try_from(fields >> 1).unwrap_or(usize::MAX),
        counts: fields & 1 == 1,
        event: EventSource::OnDisk,
    })
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::{any, proptest};

    use super::*;

    fn known<'e>(events: impl IntoIterator<Item = &'e EventAtRest>) -> Vec<(EventSummary, u64)> {
        events.into_iter().map(|event| (EventSummary::from(event), event.message)).collect()
    }

    #[test]
    fn a_chunk_fills_one_size_of_allocators() {
        assert_eq!(size_of::<Chunk>(), 256);
    }

    proptest! {
        #[test]
        fn they_are_what_was_pushed(events in vec((1..u64::from(u32::MAX), any::<i32>(), any::<u32>(), any::<bool>()), 0..80), shift in 0..16u32, until in 0..100usize) {
            let (mut on_disk, mut number) = (EventsOnDisk::default(), 0);
            let mut expected = Vec::new();
            for (distance, received_at, fields_weight, counts) in events {
                number += (distance >> shift).max(1);
                let event = EventAtRest {
                    number: InputNumber(number),
                    message: number.reverse_bits(),
                    received_at: from_millis(i64::from(received_at) << shift),
                    fields_weight: fields_weight as usize,
                    counts,
                    event: EventSource::OnDisk,
                };
                on_disk.push(&event);
                expected.push(event);
            }
            assert_eq!(known(&on_disk.iter().collect::<Vec<_>>()), known(&expected));
            on_disk = EventsOnDisk::default();
            for events in expected.chunks(32).chain([&[][..]]) {
                let (mut page, mut bytes) = (EventsOnDisk::default(), Vec::new());
                for event in events {
                    page.push(event);
                }
                page.put(&mut bytes);
                on_disk.append(&mut ByteReader::new(&bytes)).unwrap();
            }
            assert_eq!(on_disk.newest().0, number);
            let until = expected.get(until).map_or(InputNumber(u64::MAX), |event| event.number);
            expected.retain(|event| event.number >= until);
            on_disk.remove_before(until);
            assert_eq!(known(&on_disk.iter().collect::<Vec<_>>()), known(&expected));
            let weight = expected.iter().map(|event| EventSummary::from(event).weight()).sum();
            assert_eq!((on_disk.len(), on_disk.weight()), (expected.len(), weight));
            assert!(expected.iter().all(|event| on_disk.has(event.message)) && !on_disk.has(0));
            assert_eq!(on_disk.chunks.is_empty(), expected.is_empty());
        }
    }
}
