//! What rules read from the history. Rules that select the same events share one [`Track`](super::track::Track).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use baton_model::history::StoredEvent;
use baton_model::text_id::{EventName, JourneyId};
use baton_model::value::EncodedFields;

use super::Rule;
use super::condition::Condition;
use super::occurrences::Selection;
use super::track::EventFields;
use crate::reads::Reads;

/// Part of every key. Change it when a release changes what a filter means, so that stored tracks are built again.
const KEY_VERSION: u32 = 1;

/// Which events are selected, and what is kept of each.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Selector {
    /// Names the track, also on disk.
    pub(super) key: u64,
    /// `None` selects all events.
    pub(super) event: Option<EventName>,
    pub(super) filter: Option<Condition>,
    /// The filter reads more than the event, so its result can change. The track then keeps every event of the name, with the fields that
    /// the filter reads.
    pub(super) is_dynamic: bool,
    /// The path of the property that is aggregated; empty if there is none.
    pub(super) property: Vec<String>,
    /// The top-level names that the filter reads of the properties and of the context. `None` stands for all.
    fields: [BTreeSet<Option<String>>; 2],
}

impl Selector {
    /// `filter` comes with what it reads beside the event.
    pub(super) fn new(event: Option<EventName>, filter: Option<(Condition, Reads)>, property: Vec<String>) -> Self {
        let is_dynamic = filter.as_ref().is_some_and(|(_, reads)| *reads != Reads::default());
        let filter = filter.map(|(filter, _)| filter);
        let mut source = String::new();
        let mut fields = <[BTreeSet<_>; 2]>::default();
        if let Some(filter) = &filter {
            filter.walk(&mut |condition| {
                put(&mut source, &condition.to_string());
                if let Condition::Expr(expression) = condition {
                    expression.event_fields(&mut |is_context, name| {
                        fields[usize::from(is_context)].insert(name.map(str::to_owned));
                    });
                }
            });
        }
        let mut text = format!("{KEY_VERSION} {is_dynamic} ");
        put(&mut text, event.as_ref().map_or("", EventName::as_str));
        put(&mut text, &property.join("."));
        if is_dynamic {
            for (part, names) in fields.iter().enumerate() {
                for name in names {
                    put(&mut text, &name.as_ref().map_or(part.to_string(), |name| format!("{part}.{name}")));
                }
            }
        } else {
            text.push_str(&source);
        }
        Self { key: xxhash_rust::xxh3::xxh3_64(text.as_bytes()), event, filter, is_dynamic, property, fields }
    }

    /// The fields of an event that the filter reads.
    pub(super) fn fields_of(&self, event: &StoredEvent) -> EventFields {
        let keep = |all: &EncodedFields, names: &BTreeSet<Option<String>>| {
            if names.contains(&None) {
                return all.clone();
            }
            names.iter().flatten().filter_map(|name| Some((name.clone(), all.get(name)?))).collect()
        };
        EventFields {
            properties: keep(&event.properties, &self.fields[0]),
            context: keep(&event.context, &self.fields[1]),
        }
    }
}

/// Appends a part of a key, so that different lists of parts give different strings.
fn put(text: &mut String, part: &str) {
    let _ = write!(text, "{}:{part}", part.len());
}

/// Everything that a set of rules reads from the history.
#[derive(Debug, Clone, Default)]
pub struct Selectors {
    /// The distinct selections of each track.
    pub(super) by_key: BTreeMap<u64, Vec<Selection>>,
    by_event: BTreeMap<EventName, Vec<Arc<Selector>>>,
    of_all_events: Option<Arc<Selector>>,
    /// The keys that each journey reads.
    by_journey: BTreeMap<JourneyId, BTreeSet<u64>>,
}

impl Selectors {
    /// Adds what a rule reads.
    pub fn add(&mut self, rule: &Rule) {
        rule.condition.walk(&mut |condition| match condition {
            Condition::Did(did) => self.insert(&did.selection),
            Condition::Aggregate(aggregate) => self.insert(&aggregate.selection),
            Condition::Sequence(sequence) => {
                sequence.steps.iter().chain(&sequence.everything).for_each(|step| self.insert(step));
            }
            _ => {}
        });
    }

    /// Adds what the rules of a journey read.
    pub fn add_journey(&mut self, journey: &JourneyId, rules: &[&Rule]) {
        let mut own = Self::default();
        for rule in rules {
            own.add(rule);
            self.add(rule);
        }
        if !own.by_key.is_empty() {
            self.by_journey.insert(journey.clone(), own.by_key.into_keys().collect());
        }
    }

    /// The selections of a track, if the journey reads it.
    pub(super) fn of_journey(&self, journey: &JourneyId, key: u64) -> Option<&Vec<Selection>> {
        self.by_key.get(&key).filter(|_| self.by_journey.get(journey).is_some_and(|keys| keys.contains(&key)))
    }

    pub(super) fn insert(&mut self, selection: &Selection) {
        let selector = &selection.selector;
        let known = self.by_key.entry(selector.key).or_default();
        match &selector.event {
            _ if !known.is_empty() => {}
            Some(event) => self.by_event.entry(event.clone()).or_default().push(Arc::clone(selector)),
            None => self.of_all_events = Some(Arc::clone(selector)),
        }
        if !known.iter().any(|known| known.window == selection.window && known.newest == selection.newest) {
            known.push(selection.clone());
        }
    }

    /// The selectors that an event of that name concerns.
    pub(super) fn of_event(&self, name: &EventName) -> impl Iterator<Item = &Arc<Selector>> {
        self.by_event.get(name).into_iter().flatten().chain(&self.of_all_events)
    }
}

impl Condition {
    /// Visits this node and then its parts, but not the filters of selections.
    pub(super) fn walk(&self, visit: &mut dyn FnMut(&Self)) {
        visit(self);
        match self {
            Self::All(parts) | Self::Any(parts) => parts.iter().for_each(|part| part.walk(visit)),
            Self::Not(part) => part.walk(visit),
            Self::Score(scored) => scored.score.signals.iter().for_each(|signal| signal.rule.condition.walk(visit)),
            _ => {}
        }
    }
}
