//! Counts a customer's entries (*runs*) per journey and correlation key.
//!
//! A customer who orders often has hundreds of counts, and each decision about an enrolment copies them. In memory they
//! are therefore encoded, at about 25 bytes each instead of 90. Stored rows list them individually.
//!
//! A count outlives the enrolment even if no rule needs it, because the next version of the journey may have
//! `reentry: never`.

use std::fmt;

use baton_model::encoding::{
    ByteReader, MalformedDataError, put_i64, put_text, put_u64, splice, timestamp_from_millis,
};
use baton_model::ids::Run;
use baton_model::small_map::{SmallMap, insert_exact};
use baton_model::text_id::{CorrelationKey, JourneyId};

use super::enrolments::{LastRun, RunKey};

/// The entries so far, by journey and key.
#[derive(Clone, PartialEq, Default)]
pub struct RunCounts {
    /// Encoded counts, sorted by key. Each has the key (empty if none), the last run number, and the time of that
    /// entry.
    by_journey: SmallMap<JourneyId, Vec<u8>>,
    len: usize,
}

/// One decoded count.
struct RunCountEntry<'a> {
    /// Empty if the journey has no key. Real keys are never empty.
    key: &'a str,
    runs: LastRun,
}

impl RunCounts {
    /// Returns the number of (journey, key) pairs.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the customer never entered.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the last run for a journey and key.
    pub fn get(&self, journey: &JourneyId, key: Option<&CorrelationKey>) -> Option<LastRun> {
        let key = key.map_or("", CorrelationKey::as_str);
        let (_, entry) = decode_entries(self.by_journey.get(journey)?).find(|(_, entry)| entry.key == key)?;
        Some(entry.runs)
    }

    /// Whether there was an entry of a journey, with any key.
    pub fn contains_journey(&self, journey: &JourneyId) -> bool {
        self.by_journey.contains_key(journey)
    }

    /// Iterates over the counts, ordered by journey and key.
    pub fn iter(&self) -> impl Iterator<Item = (&JourneyId, Option<&str>, LastRun)> {
        self.by_journey.iter().flat_map(|(journey, bytes)| {
            decode_entries(bytes)
                .map(move |(_, entry)| (journey, Some(entry.key).filter(|key| !key.is_empty()), entry.runs))
        })
    }

    /// Sets the last run for a journey and key.
    pub fn insert(&mut self, journey: &JourneyId, key: Option<&CorrelationKey>, runs: LastRun) {
        let key = key.map_or("", CorrelationKey::as_str);
        if !self.contains_journey(journey) {
            insert_exact(&mut self.by_journey, journey.clone(), Vec::new());
        }
        let bytes = &mut self.by_journey[journey];
        let (start, end) = byte_range(bytes, key);
        splice(bytes, start..end, &encode_entry(key, runs));
        self.len += usize::from(start == end);
    }

    /// Removes the count for a journey and key.
    pub fn remove(&mut self, journey: &JourneyId, key: Option<&str>) {
        let Some(bytes) = self.by_journey.get_mut(journey) else { return };
        let (start, end) = byte_range(bytes, key.unwrap_or_default());
        bytes.drain(start..end);
        self.len -= usize::from(start < end);
        if bytes.is_empty() {
            self.by_journey.remove(journey);
        }
    }
}

impl From<SmallMap<RunKey, LastRun>> for RunCounts {
    fn from(runs: SmallMap<RunKey, LastRun>) -> Self {
        let mut all = Self { by_journey: SmallMap::new(), len: runs.len() };
        for (RunKey { journey, key }, runs) in runs {
            let key = key.as_ref().map_or("", CorrelationKey::as_str);
            all.by_journey.entry(journey).or_default().extend(encode_entry(key, runs));
        }
        all.by_journey.iter_mut().for_each(|(_, bytes)| bytes.shrink_to_fit());
        all
    }
}

impl fmt::Debug for RunCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

/// Returns the start and end of a key's count, or an empty range where it would be inserted.
fn byte_range(bytes: &[u8], key: &str) -> (usize, usize) {
    let mut start = 0;
    for (end, entry) in decode_entries(bytes) {
        if entry.key >= key {
            return (start, if entry.key == key { end } else { start });
        }
        start = end;
    }
    (start, start)
}

fn encode_entry(key: &str, runs: LastRun) -> Vec<u8> {
    // Two varints of up to ten bytes, and the key's length.
    let mut bytes = Vec::with_capacity(key.len() + 22);
    put_text(key, &mut bytes);
    put_u64(runs.last.0.into(), &mut bytes);
    put_i64(runs.last_entry.as_millisecond(), &mut bytes);
    bytes
}

/// Decodes one journey's counts, each with its end offset.
fn decode_entries(bytes: &[u8]) -> impl Iterator<Item = (usize, RunCountEntry<'_>)> {
    let mut input = ByteReader::new(bytes);
    std::iter::from_fn(move || {
        let entry = decode_entry(&mut input).ok()?;
        Some((bytes.len() - input.rest().len(), entry))
    })
}

fn decode_entry<'a>(input: &mut ByteReader<'a>) -> Result<RunCountEntry<'a>, MalformedDataError> {
    let key = input.text()?;
    let last = u32::try_from(input.u64()?).map_err(|_| MalformedDataError::NumberTooLong)?;
    Ok(RunCountEntry { key, runs: LastRun { last: Run(last), last_entry: timestamp_from_millis(input.i64()?)? } })
}

#[cfg(test)]
mod tests {
    use baton_model::time::from_millis;

    use super::*;

    fn runs(last: u32) -> LastRun {
        LastRun { last: Run(last), last_entry: from_millis(1_700_000_000_000 + i64::from(last)) }
    }

    fn key(text: &str) -> Option<CorrelationKey> {
        (!text.is_empty()).then(|| CorrelationKey::new(text).unwrap())
    }

    #[test]
    fn behaves_like_a_map_by_journey_and_key() {
        let journeys = ["order", "cart"].map(|id| JourneyId::new(id).unwrap());
        let mut counts = RunCounts::default();
        let mut map = SmallMap::new();
        // Keys arrive unsorted, and are overwritten with higher run numbers.
        for number in 0..600_u32 {
            let journey = &journeys[number as usize % 2];
            let key = key(["", "b", "a", "ab", "ä", "0"][number as usize * 7 % 6]);
            counts.insert(journey, key.as_ref(), runs(number));
            map.insert(RunKey { journey: journey.clone(), key }, runs(number));
        }
        assert_eq!(counts, RunCounts::from(map.clone()));
        while let Some((RunKey { journey, key }, runs)) = map.first().map(|(key, runs)| (key.clone(), *runs)) {
            assert_eq!(counts.len(), map.len());
            assert_eq!(counts.get(&journey, key.as_ref()), Some(runs));
            let actual = counts.iter().map(|(journey, key, runs)| (journey.as_str(), key, runs));
            let expected =
                map.iter().map(|(at, runs)| (at.journey.as_str(), at.key.as_ref().map(CorrelationKey::as_str), *runs));
            assert!(actual.eq(expected));
            counts.remove(&journey, key.as_ref().map(CorrelationKey::as_str));
            map.remove(&RunKey { journey: journey.clone(), key: key.clone() });
            assert_eq!(counts.get(&journey, key.as_ref()), None);
            assert_eq!(counts.contains_journey(&journey), map.keys().any(|left| left.journey == journey));
        }
        assert!(counts.is_empty());
    }
}
