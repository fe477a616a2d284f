//! The matches that outlive the history, so that a `did` or an `aggregate` without a moving window means *ever*.
//!
//! Tracks are a cache, and can be built again. These matches cannot, so they are part of the customer's state.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use baton_model::aliases::EventAliases;
use baton_model::history::InputNumber;
use baton_model::text_id::EventName;
use jiff::Timestamp;

use super::occurrences::EventSelection;
use super::selector::EventSelector;
use super::state::{RuleState, TrackedHistory};
use super::track::{EventTrack, KEPT_IDS_MAX, TrackRange, TrackedEvent};
use crate::facts::CustomerFacts;

/// The most expired matches of one selector. The oldest are removed first.
const MATCHES_MAX: usize = 2_000;

/// The expired matches of each selector that needs them, by the name of its event and a hash of the rest.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ExpiredMatches(pub BTreeMap<(EventName, u64), Arc<EventTrack>>);

impl ExpiredMatches {
    /// Adds those of a merged customer, except for the events that both have.
    pub fn absorb(&mut self, theirs: &Self) {
        for (key, track) in &theirs.0 {
            let ours = self.0.get(key).cloned().unwrap_or_default();
            // Only the newest matches have ids, so the time must identify the others.
            let may_be_copy = |one: &TrackedEvent, other: &TrackedEvent| {
                (one.id.is_none() || other.id.is_none()) && one.at == other.at && has_same_content(one, other)
            };
            let is_new = |new: &&TrackedEvent| !ours.matches().iter().any(|known| may_be_copy(known, new));
            self.add(key.clone(), track.matches().iter().filter(is_new).cloned(), MATCHES_MAX);
        }
    }

    /// Returns a track together with the expired matches of its selector, under any name that its event has had.
    pub(super) fn complete(
        &self,
        selection: &EventSelection,
        track: Arc<EventTrack>,
        aliases: &EventAliases,
    ) -> Arc<EventTrack> {
        let expired = self.0.iter().filter(|(key, _)| is_read_by(key, selection, aliases));
        let expired = expired.flat_map(|(_, expired)| expired.matches());
        let mut expired = expired.filter(|matched| !has_copy(track.matches(), matched)).peekable();
        if expired.peek().is_none() {
            return track;
        }
        let all = sorted(expired.chain(track.matches()).cloned());
        Arc::new(EventTrack::new(track.floor(), all.into(), track.last_rejected().cloned()))
    }

    /// Adds matches, and keeps only the `newest`.
    fn add(&mut self, key: (EventName, u64), more: impl Iterator<Item = TrackedEvent>, newest: usize) {
        let known = self.0.remove(&key).unwrap_or_default();
        let more = more.filter(|matched| !has_copy(known.matches(), matched));
        let mut all = sorted(known.matches().iter().cloned().chain(more));
        all.drain(..all.len().saturating_sub(newest.min(MATCHES_MAX)));
        for matched in all.iter_mut().rev().skip(KEPT_IDS_MAX) {
            matched.id = None;
        }
        self.0.extend((!all.is_empty()).then(|| (key, Arc::new(EventTrack::new(None, all.into(), None)))));
    }
}

impl RuleState {
    /// Returns the expired matches for the time after the events below `end` are gone, or `None` if they stay as they
    /// are. Those that no rule reads any more are left out.
    pub fn with_expiring(
        &self,
        known: &ExpiredMatches,
        end: Option<InputNumber>,
        at: Timestamp,
        facts: &CustomerFacts<'_>,
        history: &dyn TrackedHistory,
    ) -> Option<ExpiredMatches> {
        if end.is_none() && known.0.is_empty() {
            return None;
        }
        let aliases = &facts.taxonomy.aliases;
        let selections = self.lasting_selections();
        let mut expiring = BTreeMap::<_, (BTreeMap<_, _>, usize)>::new();
        for selection in selections.iter().filter(|_| end.is_some()) {
            let reach = TrackRange::widest(selection, at);
            let Ok(track) = self.track(selection, reach, facts, history) else { continue };
            let Ok(name) = EventName::new(aliases.resolve(selection.event())) else { continue };
            let (all, newest) = expiring.entry((name, selection.selector.lasting_key)).or_default();
            let matches = track.within(reach.after, reach.until).map(|(_, matched)| matched);
            let matches = matches.filter(|matched| Some(matched.number) < end && !matched.is_unknown);
            all.extend(matches.map(|matched| (matched.number, matched.clone())));
            *newest = reach.newest.max(*newest);
        }
        let mut next = known.clone();
        next.0.retain(|key, _| selections.iter().any(|selection| is_read_by(key, selection, aliases)));
        for (key, (all, newest)) in expiring.into_iter().filter(|(_, (all, _))| !all.is_empty()) {
            next.add(key, all.into_values(), newest);
        }
        (next != *known).then_some(next)
    }
}

/// Whether an event is among the matches. After a merge it can be, if it was sent under both ids.
fn has_copy(matches: &VecDeque<TrackedEvent>, event: &TrackedEvent) -> bool {
    event.id.is_some() && matches.iter().any(|known| known.id == event.id && has_same_content(known, event))
}

fn has_same_content(one: &TrackedEvent, other: &TrackedEvent) -> bool {
    (&one.value, &one.fields) == (&other.value, &other.fields)
}

fn is_read_by((name, hash): &(EventName, u64), selection: &EventSelection, aliases: &EventAliases) -> bool {
    let EventSelector { event, lasting_key, .. } = &*selection.selector;
    selection.is_lasting && hash == lasting_key && event.as_ref().is_some_and(|event| aliases.are_same(event, name))
}

/// Returns the hash of a selector without its event. It ignores how a filter is spaced, and which quotes it uses.
pub(super) fn lasting_key(filter: &[String], property: &[String], has_unsigned: bool) -> u64 {
    let mut text = format!("{has_unsigned}\0{}", property.join("."));
    for condition in filter {
        let mut quote = None;
        text.push('\0');
        for sign in condition.chars() {
            if quote.map_or(matches!(sign, '\'' | '"'), |open| open == sign) {
                quote = quote.xor(Some(sign));
                text.push('"');
            } else if quote.is_some() || !sign.is_whitespace() {
                text.push(sign);
            }
        }
    }
    xxhash_rust::xxh3::xxh3_64(text.as_bytes())
}

fn sorted(matches: impl Iterator<Item = TrackedEvent>) -> Vec<TrackedEvent> {
    let mut all: Vec<_> = matches.collect();
    all.sort_by_key(|matched| matched.at);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn orders(orders: &[(Option<&str>, i64)]) -> ExpiredMatches {
        let order = |&(id, second): &(Option<&str>, i64)| TrackedEvent {
            at: Timestamp::from_second(second).unwrap(),
            number: InputNumber(1),
            id: id.map(|id| id.parse().unwrap()),
            value: None,
            fields: None,
            is_unknown: false,
        };
        let mut all = ExpiredMatches::default();
        all.add((EventName::new("Bought").unwrap(), 0), orders.iter().map(order), MATCHES_MAX);
        all
    }

    #[test]
    fn a_merge_finds_copies_by_their_ids_or_else_by_their_times() {
        for (theirs, count) in [((Some("a"), 2), 1), ((Some("b"), 1), 2), ((None, 1), 1), ((None, 2), 2)] {
            let mut ours = orders(&[(Some("a"), 1)]);
            ours.absorb(&orders(&[theirs]));
            assert_eq!(ours.0.values().next().unwrap().matches().len(), count, "{theirs:?}");
        }
    }

    /// Stored matches are lost if this hash changes.
    #[test]
    fn the_key_is_stable_and_ignores_only_the_spelling() {
        let key = |filter: &str| lasting_key(&[filter.to_owned()], &["total".to_owned()], false);
        assert_eq!(key("a == 'x y'"), xxhash_rust::xxh3::xxh3_64(b"false\0total\0a==\"x y\""));
        assert_eq!(key("a == 'x y'"), key("a==\"x y\""));
        assert_ne!(key("a == 'x y'"), key("a == 'xy'"));
    }
}
