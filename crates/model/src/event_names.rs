//! The names of the events, properties and traits that have arrived, with their types and counts. No value is kept.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use jiff::Timestamp;

use crate::value::{EncodedFields, ValueKind};

/// The maximum number of event, property and trait names together.
pub const NAMES_MAX: usize = 5_000;

/// Longer names of properties and traits are not counted.
pub const NAME_BYTES_MAX: usize = 128;

/// A name that has recurred counts as a week more recent, so that a flood of ids used as names does not displace it.
const RECURRING_BONUS_SECONDS: i64 = 7 * 86_400;

/// The JSON types, in the order of their bits in [`NameUsage::types`].
const TYPES: [(ValueKind, &str); 6] = [
    (ValueKind::Text, "string"),
    (ValueKind::Number, "number"),
    (ValueKind::Bool, "boolean"),
    (ValueKind::List, "array"),
    (ValueKind::Map, "object"),
    (ValueKind::Null, "null"),
];

/// How a name has been used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NameUsage {
    /// The number of events that had the name.
    pub count: u64,
    /// When the last of them arrived.
    pub last_at: Timestamp,
    /// A bit for each type of value.
    pub types: u8,
}

impl NameUsage {
    /// Returns the JSON types of the values that the name has had.
    pub fn type_names(self) -> impl Iterator<Item = &'static str> {
        TYPES.iter().enumerate().filter(move |(bit, _)| self.types >> bit & 1 == 1).map(|(_, (_, name))| *name)
    }

    /// Returns the bit of the type with that name.
    pub fn type_bit(name: &str) -> u8 {
        TYPES.iter().position(|(_, known)| *known == name).map_or(0, |bit| 1 << bit)
    }

    fn add(&mut self, other: Self) {
        self.count = self.count.saturating_add(other.count);
        self.last_at = self.last_at.max(other.last_at);
        self.types |= other.types;
    }
}

/// A set of counted names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventNames {
    /// Keyed by event name, then by property name. The property name `""` counts the event itself, and the event name
    /// `""` contains the traits.
    pub usage: BTreeMap<String, BTreeMap<String, NameUsage>>,
    /// When counting began.
    pub started_at: Option<Timestamp>,
    /// The last arrival of any name that was dropped.
    pub dropped_at: Option<Timestamp>,
}

impl EventNames {
    /// Counts one event, and returns how many of its names are new.
    pub fn count(&mut self, event: &str, properties: &EncodedFields, traits: &EncodedFields, at: Timestamp) -> usize {
        self.started_at.get_or_insert(at);
        let mut new = 0;
        for (event, fields) in [(event, properties), ("", traits)] {
            if event.is_empty() && fields.is_empty() {
                continue;
            }
            let known = match self.usage.get_mut(event) {
                Some(known) => known,
                None => self.usage.entry(event.to_owned()).or_default(),
            };
            let bit = |kind| TYPES.iter().position(|(known, _)| *known == kind).map_or(0, |bit| 1 << bit);
            let fields = fields.kinds().filter(|(name, _)| (1..=NAME_BYTES_MAX).contains(&name.len()));
            for (name, types) in
                fields.map(|(name, kind)| (name, bit(kind))).chain((!event.is_empty()).then_some(("", 0)))
            {
                let usage = NameUsage { count: 1, last_at: at, types };
                if let Some(known) = known.get_mut(name) {
                    known.add(usage);
                } else {
                    known.insert(name.to_owned(), usage);
                    new += 1;
                }
            }
        }
        new
    }

    /// Adds the counts of another set.
    pub fn merge(&mut self, other: Self) {
        self.started_at = self.started_at.into_iter().chain(other.started_at).min();
        self.dropped_at = self.dropped_at.max(other.dropped_at);
        for (event, fields) in other.usage {
            let known = self.usage.entry(event).or_default();
            for (name, usage) in fields {
                known.entry(name).or_default().add(usage);
            }
        }
    }

    /// Drops the names that last arrived before `oldest`, and the least recent beyond [`NAMES_MAX`].
    pub fn trim(&mut self, oldest: Timestamp) {
        let all =
            self.usage.iter().flat_map(|(event, fields)| fields.iter().map(move |(name, usage)| (event, name, usage)));
        let mut all: Vec<_> = all.collect();
        let recency =
            |usage: &NameUsage| usage.last_at.as_second() + if usage.count > 1 { RECURRING_BONUS_SECONDS } else { 0 };
        all.sort_by_key(|(.., usage)| Reverse((usage.last_at >= oldest, recency(usage))));
        let kept = all.partition_point(|(.., usage)| usage.last_at >= oldest).min(NAMES_MAX);
        let dropped: Vec<_> = all.drain(kept..).map(|(event, name, _)| (event.clone(), name.clone())).collect();
        for (event, name) in dropped {
            let usage = self.usage.get_mut(&event).and_then(|fields| fields.remove(&name));
            self.dropped_at = self.dropped_at.max(usage.map(|usage| usage.last_at));
        }
        self.usage.retain(|_, fields| !fields.is_empty());
    }

    /// Every name that has arrived after this instant is in the set. `None` if nothing has arrived.
    pub fn complete_since(&self) -> Option<Timestamp> {
        self.started_at.max(self.dropped_at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::value::Value;

    #[test]
    fn a_flood_of_unique_names_keeps_the_set_bounded_and_spares_recurring_names() {
        let mut names = EventNames::default();
        let at = |second| Timestamp::from_second(second).unwrap();
        for total in [Value::Int(7), Value::from("7")] {
            names.count(
                "Paid",
                &EncodedFields::from_iter([("total".to_owned(), total)]),
                &EncodedFields::default(),
                at(1),
            );
        }
        for number in 0..2 * NAMES_MAX {
            names.count(&format!("Viewed {number}"), &EncodedFields::default(), &EncodedFields::default(), at(2));
        }
        names.trim(at(0));
        assert_eq!(names.usage.values().map(BTreeMap::len).sum::<usize>(), NAMES_MAX);
        assert!(names.usage["Paid"]["total"].type_names().eq(["string", "number"]));
        assert_eq!(names.complete_since(), Some(at(2)));
        names.trim(at(2));
        assert!(!names.usage.contains_key("Paid"));
    }
}
