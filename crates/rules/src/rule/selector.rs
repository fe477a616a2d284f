//! Selectors describe the events that rules read from the history. Rules that select the same events share one
//! [`EventTrack`](super::track::EventTrack), which caches a customer's matches.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use baton_model::aliases::EventAliases;
use baton_model::history::StoredEvent;
use baton_model::text_id::{CustomerId, EventName, JourneyId};
use baton_model::value::EncodedFields;

use super::Rule;
use super::condition::RuleCondition;
use super::occurrences::EventSelection;
use super::track::EventFields;
use crate::reads::RuleReads;

/// Part of every key. Change it when a release changes what a filter means, so that stored tracks are built again.
const KEY_VERSION: u32 = 2;

/// Which events are selected, and what is kept of each.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct EventSelector {
    /// Identifies the track, in memory and on disk.
    pub(super) key: u64,
    /// Identifies its [expired matches](super::expired) among those of its event. Those cannot be built again, so it
    /// must never change for a selector that means the same.
    pub(super) lasting_key: u64,
    /// `None` selects all events.
    pub(super) event: Option<EventName>,
    pub(super) filter: Option<RuleCondition>,
    /// The filter reads more than the event, so its result can change. The track then keeps every event of the name,
    /// with the fields that the filter reads.
    pub(super) is_dynamic: bool,
    /// The path of the property that is aggregated; empty if there is none.
    pub(super) property: Vec<String>,
    /// Unsigned events are selected for a known customer too.
    has_unsigned: bool,
    /// The top-level names that the filter reads of the properties and of the context. `None` stands for all.
    fields: [BTreeSet<Option<String>>; 2],
}

impl EventSelector {
    /// Creates a selector. `filter` is paired with the facts that it reads other than the event.
    pub(super) fn new(
        event: Option<EventName>,
        filter: Option<(RuleCondition, RuleReads)>,
        property: Vec<String>,
        has_unsigned: bool,
    ) -> Self {
        let is_dynamic = filter.as_ref().is_some_and(|(_, reads)| *reads != RuleReads::default());
        let filter = filter.map(|(filter, _)| filter);
        let mut conditions = Vec::new();
        let mut fields = <[BTreeSet<_>; 2]>::default();
        if let Some(filter) = &filter {
            filter.walk(&mut |condition| {
                conditions.push(condition.to_string());
                if let RuleCondition::Expr(expression) = condition {
                    expression.event_fields(&mut |is_context, name| {
                        fields[usize::from(is_context)].insert(name.map(str::to_owned));
                    });
                }
            });
        }
        let lasting_key = super::expired::lasting_key(&conditions, &property, has_unsigned);
        let mut source = String::new();
        for condition in &conditions {
            append_key_part(&mut source, condition);
        }
        let mut text = format!("{KEY_VERSION} {is_dynamic} {has_unsigned} ");
        append_key_part(&mut text, event.as_ref().map_or("", EventName::as_str));
        append_key_part(&mut text, &property.join("."));
        if is_dynamic {
            for (part, names) in fields.iter().enumerate() {
                for name in names {
                    append_key_part(
                        &mut text,
                        &name.as_ref().map_or(part.to_string(), |name| format!("{part}.{name}")),
                    );
                }
            }
        } else {
            text.push_str(&source);
        }
        Self {
            key: xxhash_rust::xxh3::xxh3_64(text.as_bytes()),
            lasting_key,
            event,
            filter,
            is_dynamic,
            property,
            has_unsigned,
            fields,
        }
    }

    /// Whether an event of the right name exists for this selector, whatever the filter says.
    pub(super) fn sees(&self, event: &StoredEvent, customer: &CustomerId) -> bool {
        self.has_unsigned || event.counts_for(customer)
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
fn append_key_part(text: &mut String, part: &str) {
    let _ = write!(text, "{}:{part}", part.len());
}

/// Everything that a set of rules reads from the history.
#[derive(Debug, Clone, Default)]
pub struct EventSelectors {
    /// The distinct selections of each track.
    pub(super) by_key: BTreeMap<u64, Vec<EventSelection>>,
    by_event: BTreeMap<EventName, Vec<Arc<EventSelector>>>,
    all_events: Vec<Arc<EventSelector>>,
    /// The keys that each journey reads.
    by_journey: BTreeMap<JourneyId, BTreeSet<u64>>,
    /// Identifies the aliases of events, if there are any. Tracks that were built under others are built again.
    pub(super) aliases_key: Option<u64>,
}

impl EventSelectors {
    /// Creates an empty set for rules that are evaluated under these aliases.
    pub fn new(aliases: &EventAliases) -> Self {
        let mut text = String::new();
        for name in aliases.0.iter().flat_map(<[_; 2]>::from) {
            append_key_part(&mut text, name.as_str());
        }
        Self { aliases_key: (!text.is_empty()).then(|| xxhash_rust::xxh3::xxh3_64(text.as_bytes())), ..Self::default() }
    }

    /// Adds what a rule reads.
    pub fn add(&mut self, rule: &Rule) {
        rule.condition.walk(&mut |condition| match condition {
            RuleCondition::Did(did) => self.insert(&did.selection),
            RuleCondition::Aggregate(aggregate) => self.insert(&aggregate.selection),
            RuleCondition::Sequence(sequence) => {
                sequence.steps.iter().chain(&sequence.all_events).for_each(|step| self.insert(step));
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
    pub(super) fn for_journey(&self, journey: &JourneyId, key: u64) -> Option<&Vec<EventSelection>> {
        self.by_key.get(&key).filter(|_| self.by_journey.get(journey).is_some_and(|keys| keys.contains(&key)))
    }

    pub(super) fn insert(&mut self, selection: &EventSelection) {
        let selector = &selection.selector;
        let known = self.by_key.entry(selector.key).or_default();
        match &selector.event {
            _ if !known.is_empty() => {}
            Some(event) => self.by_event.entry(event.clone()).or_default().push(Arc::clone(selector)),
            None => self.all_events.push(Arc::clone(selector)),
        }
        let is_same = |EventSelection { window, newest_max, is_lasting, .. }: &EventSelection| {
            (window, *newest_max, *is_lasting) == (&selection.window, selection.newest_max, selection.is_lasting)
        };
        if !known.iter().any(is_same) {
            known.push(selection.clone());
        }
    }

    /// The selectors that an event of that name concerns.
    pub(super) fn for_event<'s>(
        &'s self,
        name: &'s EventName,
        aliases: &'s EventAliases,
    ) -> impl Iterator<Item = &'s Arc<EventSelector>> {
        aliases.names(name).filter_map(|name| self.by_event.get(name)).flatten().chain(&self.all_events)
    }
}

impl RuleCondition {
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
