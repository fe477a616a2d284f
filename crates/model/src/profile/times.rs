//! Records when each trait and support ticket last changed, so that an older update that arrives late does not
//! overwrite a newer one.
//!
//! Every customer has such timestamps, so they are kept encoded: each takes its name plus about eight bytes.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::{Profile, Subscription};
use crate::small_map::SmallMap;
use crate::text_id::TicketId;
use crate::time::from_millis;
use crate::value::{EncodedFields, Fields, FieldsEncoder, Value};

/// An encoded map from names to timestamps.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TimestampMap(EncodedFields);

/// Limits the timestamps of removed traits or closed tickets to about a hundred. The oldest are dropped first, so only
/// an even older update or an unsigned event could wrongly restore an entry.
const REMOVED_BYTES_MAX: usize = 2_048;

/// The approximate encoded size of an entry, without its name.
const TIMESTAMP_BYTES: usize = 8;

impl TimestampMap {
    /// Returns the timestamp for `name`.
    pub fn get(&self, name: &str) -> Option<Timestamp> {
        self.0.get(name).and_then(|value| instant(&value))
    }

    /// Decodes all entries.
    pub fn decode(&self) -> SmallMap<String, Timestamp> {
        if self.0.is_empty() {
            return SmallMap::new();
        }
        let fields = self.0.to_fields();
        fields.into_iter().filter_map(|(name, value)| Some((name, instant(&value)?))).collect()
    }

    /// Encodes `times`. Among the names for which `is_removed` is true, only the newest are kept.
    fn encode(mut times: SmallMap<String, Timestamp>, is_removed: impl Fn(&str) -> bool) -> Self {
        forget_oldest(&mut times, is_removed);
        let mut encoder = FieldsEncoder::new(times.len());
        for (name, at) in &times {
            encoder.name(name);
            encoder.value(&Value::Int(at.as_millisecond()));
        }
        Self(encoder.finish())
    }

    /// Returns the stored form.
    pub fn encoded(&self) -> &EncodedFields {
        &self.0
    }
}

impl From<EncodedFields> for TimestampMap {
    fn from(encoded: EncodedFields) -> Self {
        Self(encoded)
    }
}

/// Drops the oldest removed names until the remaining ones fit in [`REMOVED_BYTES_MAX`].
fn forget_oldest(times: &mut SmallMap<String, Timestamp>, is_removed: impl Fn(&str) -> bool) {
    let bytes = |name: &str| name.len() + TIMESTAMP_BYTES;
    let all = times.iter().filter(|(name, _)| is_removed(name));
    let mut remaining_bytes: usize = all.clone().map(|(name, _)| bytes(name)).sum();
    if remaining_bytes <= REMOVED_BYTES_MAX {
        return;
    }
    let mut oldest: Vec<(Timestamp, String)> = all.map(|(name, at)| (*at, name.clone())).collect();
    oldest.sort_unstable();
    let surplus = oldest.into_iter().take_while(|(_, name)| {
        let is_surplus = remaining_bytes > REMOVED_BYTES_MAX;
        remaining_bytes -= bytes(name);
        is_surplus
    });
    let surplus: BTreeSet<String> = surplus.map(|(_, name)| name).collect();
    times.retain(|name, _| !surplus.contains(name));
}

fn instant(value: &Value) -> Option<Timestamp> {
    match value {
        Value::Int(millis) => Some(from_millis(*millis)),
        _ => None,
    }
}

/// When each trait was last set or removed.
///
/// Most traits of a customer are usually set together, so their shared timestamp is stored once.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TraitTimes {
    /// The timestamp of every trait that is not in `others`; `None` if it is unknown.
    pub most: Option<Timestamp>,
    /// The individual timestamps, including those of removed traits.
    pub others: TimestampMap,
}

impl TraitTimes {
    /// Builds the timestamps after an update at `at`, whose traits are already in `others`. If more traits have `at`
    /// than `most`, `at` becomes the shared timestamp.
    fn compact(
        mut most: Option<Timestamp>,
        mut others: SmallMap<String, Timestamp>,
        traits: &Fields,
        at: Timestamp,
    ) -> Self {
        let known = others.iter().filter(|(name, _)| traits.contains_key(*name));
        let (known, updated_count) = known
            .fold((0, 0), |(known, updated_count), (_, time)| (known + 1, updated_count + usize::from(*time == at)));
        let rest = traits.len() - known;
        if updated_count > rest && (most.is_some() || rest == 0) {
            for name in traits.keys().filter(|_| rest > 0) {
                most.and_then(|most| others.try_insert(name.clone(), most));
            }
            others.retain(|name, time| *time != at || !traits.contains_key(name));
            most = Some(at);
        }
        Self { most, others: TimestampMap::encode(others, |name| !traits.contains_key(name)) }
    }
}

impl Profile {
    /// Applies trait updates that were made at `at`. Null removes a trait. Traits with a newer timestamp are not
    /// changed, unless they are unsigned and so only fill a gap.
    pub fn update_traits<'a>(&mut self, updates: impl IntoIterator<Item = (&'a String, &'a Value)>, at: Timestamp) {
        let TraitTimes { most, others } = &self.trait_times;
        let most = *most;
        let mut others = others.decode();
        for (name, value) in updates {
            let known = others.get(name).copied().or(most.filter(|_| self.traits.contains_key(name)));
            if known.is_some_and(|known| at < known) && !self.unsigned.traits.contains(name) {
                continue;
            }
            match value {
                Value::Null => self.traits.remove(name),
                value => self.traits.insert(name.clone(), value.clone()),
            };
            others.insert(name.clone(), at);
            self.unsigned.traits.remove(name);
        }
        self.trait_times = TraitTimes::compact(most, others, &self.traits, at);
    }

    /// Records that the current value or absence of these traits was confirmed at `at`. A later individual timestamp is
    /// kept.
    pub fn touch_traits<'a>(&mut self, names: impl IntoIterator<Item = &'a String>, at: Timestamp) {
        let mut others = self.trait_times.others.decode();
        for name in names {
            let stated = others.entry(name.clone()).or_insert(at);
            *stated = at.max(*stated);
            self.unsigned.traits.remove(name);
        }
        self.trait_times = TraitTimes::compact(self.trait_times.most, others, &self.traits, at);
    }

    /// Returns when a trait was last set or removed, if that is known.
    pub fn trait_time(&self, name: &str) -> Option<Timestamp> {
        self.trait_times.others.get(name).or(self.trait_times.most.filter(|_| self.traits.contains_key(name)))
    }

    /// Returns a time since which the address in that trait has not changed. `None` if no time is known.
    pub fn address_since(&self, name: &str) -> Option<Timestamp> {
        let since = self.restated_addresses.get(name).copied();
        since.or_else(|| self.trait_times.others.get(name)).or(self.trait_times.most)
    }

    /// Preserves [`Self::address_since`] for an email address or phone number that was set again without a change. Only
    /// subscriptions are compared with that time, so it is not stored for a customer who has none.
    pub fn keep_address_times(&mut self, before: &Self) {
        if !before.subscriptions.values().any(|stated| stated.value == Subscription::Subscribed) {
            self.restated_addresses = SmallMap::new();
            return;
        }
        for name in ["email", "phone"] {
            self.restated_addresses.remove(name);
            let is_unchanged = self.traits.get(name).is_some_and(|address| before.traits.get(name) == Some(address));
            if let Some(since) = before.address_since(name)
                && is_unchanged
                && self.address_since(name) != Some(since)
            {
                self.restated_addresses.insert(name.to_owned(), since);
            }
        }
    }

    /// Returns whether some traits may have been stored without a timestamp.
    pub fn lacks_trait_times(&self) -> bool {
        self.trait_times.most.is_none() && !self.traits.is_empty()
    }

    /// Gives the timestamp `at` to the traits that have none.
    pub fn backfill_trait_times(&mut self, at: Timestamp) {
        self.trait_times.most.get_or_insert(at);
    }

    /// Returns whether the ticket was opened, or closed, after that instant.
    pub fn ticket_changed_after(&self, id: &TicketId, at: Timestamp) -> bool {
        let opened = self.tickets.get(id).map(|ticket| ticket.opened_at);
        let closed = self.closed_tickets.get(id.as_str());
        opened.max(closed).is_some_and(|changed| at < changed)
    }

    /// Records when a ticket was closed. `None` means that it was reopened.
    pub fn set_ticket_closed_at(&mut self, id: &TicketId, at: Option<Timestamp>) {
        let mut times = self.closed_tickets.decode();
        match at {
            Some(at) => times.insert(id.to_string(), at),
            None => times.remove(id.as_str()),
        };
        self.closed_tickets = TimestampMap::encode(times, |_| true);
    }
}

#[cfg(test)]
mod tests;
