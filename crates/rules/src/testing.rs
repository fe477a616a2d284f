//! A small customer for the tests of this crate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::event::EventKind;
use baton_model::history::{EventHistory, InputNumber, StoredEvent};
use baton_model::profile::Profile;
use baton_model::sends::CustomerSends;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{CustomerId, JourneyId, MessageId, SegmentId, StepId};
use baton_model::value::{EncodedFields, Fields, Value};
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::facts::CustomerFacts;
use crate::names::RuleNames;

/// Owns all the data that rules read.
#[derive(Debug, Clone)]
pub(crate) struct TestCustomer {
    pub(crate) id: CustomerId,
    pub(crate) profile: Profile,
    pub(crate) history: EventHistory,
    pub(crate) sends: CustomerSends,
    pub(crate) segments: BTreeMap<SegmentId, Timestamp>,
    pub(crate) live_journeys: BTreeSet<JourneyId>,
    pub(crate) taxonomy: Taxonomy,
    pub(crate) zone: TimeZone,
    pub(crate) known_segments: BTreeSet<SegmentId>,
    pub(crate) known_journeys: BTreeMap<JourneyId, BTreeSet<StepId>>,
}

impl TestCustomer {
    /// Creates a customer without any data.
    pub(crate) fn new() -> Self {
        Self {
            id: CustomerId::new("ana").unwrap(),
            profile: Profile::default(),
            history: EventHistory::default(),
            sends: CustomerSends::default(),
            segments: BTreeMap::new(),
            live_journeys: BTreeSet::new(),
            taxonomy: Taxonomy::default(),
            zone: TimeZone::UTC,
            known_segments: BTreeSet::new(),
            known_journeys: BTreeMap::new(),
        }
    }

    /// Adds an event.
    pub(crate) fn add_event(&mut self, name: &str, at: Timestamp, properties: &str) {
        let number = self.history.len() as u64 + 1;
        self.history.insert(Arc::new(stored_event(name, number, at, properties)));
    }

    pub(crate) fn facts(&self) -> CustomerFacts<'_> {
        CustomerFacts {
            customer: &self.id,
            profile: &self.profile,
            history: &self.history,
            sends: &self.sends,
            segments: &self.segments,
            undecided: &[],
            live_journeys: &self.live_journeys,
            taxonomy: &self.taxonomy,
            zone: &self.zone,
        }
    }

    pub(crate) fn names(&self) -> RuleNames<'_> {
        RuleNames {
            segments: &self.known_segments,
            journeys: &self.known_journeys,
            taxonomy: &self.taxonomy,
            scores: None,
        }
    }
}

/// An event as a customer keeps it; `properties` is JSON.
pub(crate) fn stored_event(name: &str, number: u64, at: Timestamp, properties: &str) -> StoredEvent {
    StoredEvent {
        number: InputNumber(number),
        message_id: MessageId::new(&format!("m{number}")).unwrap(),
        client_timestamp: None,
        kind: EventKind::Track,
        name: name.parse().unwrap(),
        occurred_at: at,
        received_at: at,
        historical: false,
        origin: None,
        properties: fields(properties).into(),
        context: EncodedFields::default(),
    }
}

/// The fields of a JSON object.
pub(crate) fn fields(json: &str) -> Fields {
    match serde_json::from_str(json).unwrap() {
        Value::Map(fields) => fields,
        other => panic!("expected an object, got {other}"),
    }
}

/// An instant of RFC 3339.
pub(crate) fn instant(text: &str) -> Timestamp {
    text.parse().unwrap()
}
