//! Finds the journeys and segments that an input can affect, so that a decision does not visit the others.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::event::Event;
use baton_model::history::StoredEvent;
use baton_model::sensitive::SensitiveValues;
use baton_model::text_id::{EventName, JourneyId, SegmentId};
use baton_rules::{Rule, RuleReads};

use crate::journey::{EntryTrigger, Journey, journey_started_by};
use crate::measure::EventMeasure;

/// The index of one version of the documents.
#[derive(Debug, Clone, Default)]
pub struct DependencyIndex {
    by_event: BTreeMap<EventName, TriggeredJourneys>,
    sensitive: BTreeMap<EntryTrigger, BTreeSet<String>>,
    /// The segments by what they read, as positions in
    /// [`Definitions::segments`](crate::definitions::Definitions::segments).
    pub segments: ReadersByFact,
    /// The measures by the names of the events that they read.
    pub measures: BTreeMap<EventName, Vec<Arc<EventMeasure>>>,
}

/// The journeys that events of one name trigger.
#[derive(Debug, Clone, Default)]
struct TriggeredJourneys {
    /// The journeys whose filter requires a property to equal a string, by the property's path and that string.
    by_property: BTreeMap<Vec<String>, BTreeMap<String, Vec<Arc<Journey>>>>,
    others: Vec<Arc<Journey>>,
}

impl DependencyIndex {
    /// Indexes journeys, the rules of segments in their order, and measures.
    pub fn new<'d>(
        journeys: &[Arc<Journey>],
        segments: impl Iterator<Item = &'d Rule>,
        measures: impl Iterator<Item = &'d Arc<EventMeasure>>,
    ) -> Self {
        let mut index = Self::default();
        for measure in measures {
            for name in measure.events().map(|events| &events.name).collect::<BTreeSet<_>>() {
                index.measures.entry(name.clone()).or_default().push(Arc::clone(measure));
            }
        }
        for rule in segments {
            index.segments.push(rule.reads());
        }
        for journey in journeys {
            for trigger in journey.entry.triggers().filter(|_| !journey.sensitive.is_empty()) {
                index.sensitive.entry(trigger).or_default().extend(journey.sensitive.iter().cloned());
            }
            for name in &journey.entry.events {
                let TriggeredJourneys { by_property, others } = index.by_event.entry(name.clone()).or_default();
                let list = match journey.entry.filter.as_ref().and_then(Rule::required_property) {
                    Some((path, text)) => {
                        by_property.entry(path.to_vec()).or_default().entry(text.to_owned()).or_default()
                    }
                    None => others,
                };
                list.push(Arc::clone(journey));
            }
        }
        index
    }

    /// The properties that any journey marks as sensitive.
    pub fn sensitive_names(&self) -> impl Iterator<Item = &str> {
        self.sensitive.values().flatten().map(String::as_str)
    }

    /// Removes and returns the event properties that any journey with this trigger marks as sensitive, whether or not
    /// the customer enters.
    pub fn extract_sensitive(&self, event: &mut Event) -> SensitiveValues {
        if self.sensitive.is_empty() {
            return SensitiveValues::default();
        }
        let triggers = [
            Some(EntryTrigger::Event(event.name.clone())),
            journey_started_by(&event.name, &event.properties).map(EntryTrigger::Started),
        ];
        let names = triggers.iter().flatten().filter_map(|trigger| self.sensitive.get(trigger)).flatten();
        SensitiveValues::take(&mut event.properties, names)
    }

    /// The journeys whose entry the event may match, highest priority first, then by id.
    pub fn triggered_by(&self, event: &StoredEvent) -> Vec<&Arc<Journey>> {
        let Some(TriggeredJourneys { by_property, others }) = self.by_event.get(&event.name) else { return Vec::new() };
        let matching = by_property
            .iter()
            .filter_map(|(path, by_text)| by_text.get(event.properties.at(path.iter().map(String::as_str))?.as_str()?));
        let mut journeys: Vec<_> = matching.flatten().chain(others).collect();
        journeys.sort_by_key(|&journey| (Reverse(journey.priority), &journey.id));
        journeys
    }
}

/// Maps each fact about a customer to the segments or schedules that read it, as positions in their list.
#[derive(Debug, Clone, Default)]
pub struct ReadersByFact {
    /// The length of the list.
    pub count: usize,
    /// The readers of events, by event name.
    pub by_event: BTreeMap<EventName, Vec<usize>>,
    /// The readers of each segment membership.
    pub by_segment: BTreeMap<SegmentId, Vec<usize>>,
    /// The readers of whether the customer is in a journey.
    pub by_journey: BTreeMap<JourneyId, Vec<usize>>,
    /// The readers of the profile.
    pub profile: Vec<usize>,
    /// The readers of the customer's messages.
    pub sends: Vec<usize>,
    /// The readers of all events, or of all segment memberships.
    pub wildcard: Vec<usize>,
}

impl ReadersByFact {
    pub(crate) fn push(&mut self, reads: &RuleReads) {
        fn add<K: Ord + Clone>(map: &mut BTreeMap<K, Vec<usize>>, keys: &BTreeSet<K>, position: usize) {
            for key in keys {
                map.entry(key.clone()).or_default().push(position);
            }
        }
        let position = self.count;
        self.count += 1;
        add(&mut self.by_event, &reads.events, position);
        add(&mut self.by_segment, &reads.segments, position);
        add(&mut self.by_journey, &reads.journeys, position);
        let profile = [reads.traits, reads.consents, reads.subscriptions, reads.addresses, reads.tickets, reads.zone];
        self.profile.extend(profile.contains(&true).then_some(position));
        self.sends.extend(reads.sends.then_some(position));
        self.wildcard.extend((reads.all_events || reads.all_segments).then_some(position));
    }
}
