//! How often a customer has entered which journey.
//!
//! A journey with a key counts for each key, so somebody who orders often has hundreds of counts, and each decision about an enrolment
//! copies them. In memory they are kept as bytes, some 25 for each instead of 90; rows have them one by one.
//!
//! A count outlives the enrolment's exit, even if no rule asks for it: the next version of the journey may say `reentry: never`.

use std::fmt;

use baton_model::encoding::{
    ByteReader, MalformedDataError, put_i64, put_text, put_u64, splice, timestamp_from_millis,
};
use baton_model::ids::Run;
use baton_model::small_map::{SmallMap, insert_exact};
use baton_model::text_id::{CorrelationKey, JourneyId};

use super::enrolments::{RunKey, Runs};

/// The entries so far, by journey and key.
#[derive(Clone, PartialEq, Default)]
pub struct RunCounts {
    /// By key: it, or an empty text if the journey has none, then the last run, then when that began.
    by_journey: SmallMap<JourneyId, Vec<u8>>,
    len: usize,
}

/// The entries of one journey with one key.
struct Counted<'a> {
    /// Empty if there is none: no key is.
    key: &'a str,
    runs: Runs,
}

impl RunCounts {
    /// Of how many journeys and keys there are entries.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether the customer never entered.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The entries of a journey with that key.
    pub fn get(&self, journey: &JourneyId, key: Option<&CorrelationKey>) -> Option<Runs> {
        let key = key.map_or("", CorrelationKey::as_str);
        let (_, counted) = counted(self.by_journey.get(journey)?).find(|(_, counted)| counted.key == key)?;
        Some(counted.runs)
    }

    /// Whether there was an entry of a journey, with any key.
    pub fn has(&self, journey: &JourneyId) -> bool {
        self.by_journey.contains_key(journey)
    }

    /// All of them, in the order of journeys and keys.
    pub fn iter(&self) -> impl Iterator<Item = (&JourneyId, Option<&str>, Runs)> {
        self.by_journey.iter().flat_map(|(journey, bytes)| {
            counted(bytes)
                .map(move |(_, counted)| (journey, Some(counted.key).filter(|key| !key.is_empty()), counted.runs))
        })
    }

    /// Adds the entries of a journey with that key, or replaces them.
    pub fn insert(&mut self, journey: &JourneyId, key: Option<&CorrelationKey>, runs: Runs) {
        let key = key.map_or("", CorrelationKey::as_str);
        if !self.has(journey) {
            insert_exact(&mut self.by_journey, journey.clone(), Vec::new());
        }
        let bytes = &mut self.by_journey[journey];
        let (start, end) = place_of(bytes, key);
        splice(bytes, start..end, &encoded(key, runs));
        self.len += usize::from(start == end);
    }

    /// Forgets the entries of a journey with that key.
    pub fn remove(&mut self, journey: &JourneyId, key: Option<&str>) {
        let Some(bytes) = self.by_journey.get_mut(journey) else { return };
        let (start, end) = place_of(bytes, key.unwrap_or_default());
        bytes.drain(start..end);
        self.len -= usize::from(start < end);
        if bytes.is_empty() {
            self.by_journey.remove(journey);
        }
    }
}

impl From<SmallMap<RunKey, Runs>> for RunCounts {
    fn from(runs: SmallMap<RunKey, Runs>) -> Self {
        let mut all = Self { by_journey: SmallMap::new(), len: runs.len() };
        for (RunKey { journey, key }, runs) in runs {
            let key = key.as_ref().map_or("", CorrelationKey::as_str);
            all.by_journey.entry(journey).or_default().extend(encoded(key, runs));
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

/// Where the entries with a key are, or would be.
fn place_of(bytes: &[u8], key: &str) -> (usize, usize) {
    let mut start = 0;
    for (end, counted) in counted(bytes) {
        if counted.key >= key {
            return (start, if counted.key == key { end } else { start });
        }
        start = end;
    }
    (start, start)
}

fn encoded(key: &str, runs: Runs) -> Vec<u8> {
    // Two numbers of up to ten bytes, and one that is small.
    let mut bytes = Vec::with_capacity(key.len() + 22);
    put_text(key, &mut bytes);
    put_u64(runs.last.0.into(), &mut bytes);
    put_i64(runs.last_entry.as_millisecond(), &mut bytes);
    bytes
}

/// The entries of one journey, each with where its bytes end.
fn counted(bytes: &[u8]) -> impl Iterator<Item = (usize, Counted<'_>)> {
    let mut input = ByteReader::new(bytes);
    std::iter::from_fn(move || {
        let counted = take(&mut input).ok()?;
        Some((bytes.len() - input.rest().len(), counted))
    })
}

fn take<'a>(input: &mut ByteReader<'a>) -> Result<Counted<'a>, MalformedDataError> {
    let key = input.text()?;
    let last = u32::try_from(input.u64()?).map_err(|_| MalformedDataError::NumberTooLong)?;
    Ok(Counted { key, runs: Runs { last: Run(last), last_entry: timestamp_from_millis(input.i64()?)? } })
}

#[cfg(test)]
mod tests {
    use baton_model::time::from_millis;

    use super::*;

    fn runs(last: u32) -> Runs {
        Runs { last: Run(last), last_entry: from_millis(1_700_000_000_000 + i64::from(last)) }
    }

    fn key(text: &str) -> Option<CorrelationKey> {
        (!text.is_empty()).then(|| CorrelationKey::new(text).unwrap())
    }

    #[test]
    fn counts_are_those_of_a_map_by_journey_and_key() {
        let journeys = ["order", "cart"].map(|id| JourneyId::new(id).unwrap());
        let mut counts = RunCounts::default();
        let mut map = SmallMap::new();
        // Each key comes again later, in another order, with more runs.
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
            let told = counts.iter().map(|(journey, key, runs)| (journey.as_str(), key, runs));
            let meant =
                map.iter().map(|(at, runs)| (at.journey.as_str(), at.key.as_ref().map(CorrelationKey::as_str), *runs));
            assert!(told.eq(meant));
            counts.remove(&journey, key.as_ref().map(CorrelationKey::as_str));
            map.remove(&RunKey { journey: journey.clone(), key: key.clone() });
            assert_eq!(counts.get(&journey, key.as_ref()), None);
            assert_eq!(counts.has(&journey), map.keys().any(|left| left.journey == journey));
        }
        assert!(counts.is_empty());
    }
}
