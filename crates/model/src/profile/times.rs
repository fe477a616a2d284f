//! When things were stated or ended, by name: what tells an older statement that comes later from a newer one.
//!
//! Every customer has some, so they are kept as bytes: the name and some eight more for each.

use std::collections::BTreeSet;

use jiff::Timestamp;

use super::{Profile, Subscription};
use crate::small_map::SmallMap;
use crate::text_id::TicketId;
use crate::time::from_millis;
use crate::value::{Fields, Packed, Packer, Value};

/// Instants by name.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Times(Packed);

/// What is kept of things that have ended takes at most so many bytes: some hundred of them. The oldest leave first; only what was
/// stated before one of those could bring it back.
const ENDED_BYTES_MAX: usize = 2_048;

/// What an instant takes beside its name.
const INSTANT_BYTES: usize = 8;

impl Times {
    /// The instant of that name.
    pub fn get(&self, name: &str) -> Option<Timestamp> {
        self.0.get(name).and_then(|value| instant(&value))
    }

    /// All of them.
    pub fn unpack(&self) -> SmallMap<String, Timestamp> {
        if self.0.is_empty() {
            return SmallMap::new();
        }
        let fields = self.0.to_fields();
        fields.into_iter().filter_map(|(name, value)| Some((name, instant(&value)?))).collect()
    }

    /// Those instants. Of names that have `ended` only the newest stay.
    fn pack(mut times: SmallMap<String, Timestamp>, ended: impl Fn(&str) -> bool) -> Self {
        forget_oldest(&mut times, ended);
        let mut packer = Packer::new(times.len());
        for (name, at) in &times {
            packer.name(name);
            packer.value(&Value::Int(at.as_millisecond()));
        }
        Self(packer.finish())
    }

    /// As a row has them.
    pub fn packed(&self) -> &Packed {
        &self.0
    }
}

impl From<Packed> for Times {
    fn from(packed: Packed) -> Self {
        Self(packed)
    }
}

/// Forgets the oldest of the names that have `ended`, so that these take no more than [`ENDED_BYTES_MAX`].
fn forget_oldest(times: &mut SmallMap<String, Timestamp>, ended: impl Fn(&str) -> bool) {
    let bytes = |name: &str| name.len() + INSTANT_BYTES;
    let all = times.iter().filter(|(name, _)| ended(name));
    let mut left: usize = all.clone().map(|(name, _)| bytes(name)).sum();
    if left <= ENDED_BYTES_MAX {
        return;
    }
    let mut oldest: Vec<(Timestamp, String)> = all.map(|(name, at)| (*at, name.clone())).collect();
    oldest.sort_unstable();
    let surplus = oldest.into_iter().take_while(|(_, name)| {
        let is_surplus = left > ENDED_BYTES_MAX;
        left -= bytes(name);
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

/// When each trait was stated, and when those that are gone were removed.
///
/// Most customers state most of their traits at once, so that instant stands once for all that have none of their own.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TraitTimes {
    /// When those were stated that are not among the others. `None`: nobody knows.
    pub most: Option<Timestamp>,
    /// When the others were stated or removed.
    pub others: Times,
}

impl TraitTimes {
    /// Those, once some traits were stated at `at` and stand among the others. The instant that most have stands once.
    fn of(
        mut most: Option<Timestamp>,
        mut others: SmallMap<String, Timestamp>,
        traits: &Fields,
        at: Timestamp,
    ) -> Self {
        let known = others.iter().filter(|(name, _)| traits.contains_key(*name));
        let (known, now) = known.fold((0, 0), |(known, now), (_, time)| (known + 1, now + usize::from(*time == at)));
        let rest = traits.len() - known;
        if now > rest && (most.is_some() || rest == 0) {
            for name in traits.keys().filter(|_| rest > 0) {
                most.and_then(|most| others.try_insert(name.clone(), most));
            }
            others.retain(|name, time| *time != at || !traits.contains_key(name));
            most = Some(at);
        }
        Self { most, others: Times::pack(others, |name| !traits.contains_key(name)) }
    }
}

impl Profile {
    /// Takes over what was said of traits at one instant; null removes. What was said later stays.
    pub fn state_traits<'a>(&mut self, said: impl IntoIterator<Item = (&'a String, &'a Value)>, at: Timestamp) {
        let TraitTimes { most, others } = &self.trait_times;
        let most = *most;
        let mut others = others.unpack();
        for (name, value) in said {
            let known = others.get(name).copied().or(most.filter(|_| self.traits.contains_key(name)));
            if known.is_some_and(|known| at < known) {
                continue;
            }
            match value {
                Value::Null => self.traits.remove(name),
                value => self.traits.insert(name.clone(), value.clone()),
            };
            others.insert(name.clone(), at);
            self.unsigned.traits.remove(name);
        }
        self.trait_times = TraitTimes::of(most, others, &self.traits, at);
    }

    /// Takes note that the traits of those names were stated at that instant as they are, or as they are not; or later, if that is known.
    pub fn note_stated<'a>(&mut self, names: impl IntoIterator<Item = &'a String>, at: Timestamp) {
        let mut others = self.trait_times.others.unpack();
        for name in names {
            let stated = others.entry(name.clone()).or_insert(at);
            *stated = at.max(*stated);
            self.unsigned.traits.remove(name);
        }
        self.trait_times = TraitTimes::of(self.trait_times.most, others, &self.traits, at);
    }

    /// A time since which the address in that trait has not changed. `None` if no time is known.
    pub fn address_since(&self, name: &str) -> Option<Timestamp> {
        let since = self.restated_addresses.get(name).copied();
        since.or_else(|| self.trait_times.others.get(name)).or(self.trait_times.most)
    }

    /// Keeps [`Self::address_since`] of an email address or phone number that was stated again without a change. Only subscriptions are
    /// compared with that time, so it is not stored for a customer who has none.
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

    /// Whether there may be traits of which nobody knows when they were stated: they were stored without.
    pub fn is_undated(&self) -> bool {
        self.trait_times.most.is_none() && !self.traits.is_empty()
    }

    /// Has those traits stated at that instant.
    pub fn date(&mut self, at: Timestamp) {
        self.trait_times.most.get_or_insert(at);
    }

    /// Whether the ticket was opened, or closed, after that instant.
    pub fn ticket_changed_after(&self, id: &TicketId, at: Timestamp) -> bool {
        let opened = self.tickets.get(id).map(|ticket| ticket.opened_at);
        let closed = self.closed_tickets.get(id.as_str());
        opened.max(closed).is_some_and(|changed| at < changed)
    }

    /// Takes note that a ticket was closed at that instant; `None`: it is open again.
    pub fn note_closed(&mut self, id: &TicketId, at: Option<Timestamp>) {
        let mut times = self.closed_tickets.unpack();
        match at {
            Some(at) => times.insert(id.to_string(), at),
            None => times.remove(id.as_str()),
        };
        self.closed_tickets = Times::pack(times, |_| true);
    }
}

#[cfg(test)]
mod tests;
