//! A customer and rules for the rule benchmarks. The events are spread evenly over a year, and half are orders.
//!
//! A 30-day window contains a twelfth of them. The customer's time zone is Berlin, which has daylight saving time.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_model::event::EventKind;
use baton_model::history::{EventHistory, InputNumber, StoredEvent};
use baton_model::profile::Profile;
use baton_model::sends::CustomerSends;
use baton_model::taxonomy::Taxonomy;
use baton_model::text_id::{CustomerId, EventName, JourneyId, MessageId, SegmentId};
use baton_model::value::{EncodedFields, Fields, Value};
use baton_rules::{CustomerFacts, Rule, RuleNames, RuleSite};
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};
use serde_json::json;

/// The period that the events span.
const YEAR: SignedDuration = SignedDuration::from_hours(365 * 24);

/// A customer with everything that rules look at.
#[derive(Debug)]
pub struct RuleFixture {
    id: CustomerId,
    profile: Profile,
    history: EventHistory,
    sends: CustomerSends,
    segments: BTreeMap<SegmentId, Timestamp>,
    journeys: BTreeSet<JourneyId>,
    taxonomy: Taxonomy,
    zone: TimeZone,
    /// The time at which rules are evaluated.
    pub now: Timestamp,
}

impl RuleFixture {
    /// Creates a customer with `count` events, at most 10,000.
    pub fn with_events(count: u32) -> Self {
        let now: Timestamp = "2026-06-01T12:00:00Z".parse().expect("the timestamp is valid");
        let mut history = EventHistory::default();
        for place in 0..count {
            let at = now - YEAR * i32::try_from(place).expect("few events") / i32::try_from(count).expect("few events");
            history.insert(Arc::new(event(u64::from(count - place), at)));
        }
        let traits = fields(&json!({"plan": "pro", "age": 41, "address": {"city": "Brno"}}));
        Self {
            id: CustomerId::new("ana").expect("it is short"),
            profile: Profile { traits, ..Profile::default() },
            history,
            sends: CustomerSends::default(),
            segments: BTreeMap::new(),
            journeys: BTreeSet::new(),
            taxonomy: Taxonomy::default(),
            zone: baton_model::time::zone("Europe/Berlin").expect("the database has it"),
            now,
        }
    }

    /// Returns the input for evaluating a rule.
    pub fn facts(&self) -> CustomerFacts<'_> {
        CustomerFacts {
            customer: &self.id,
            profile: &self.profile,
            history: &self.history,
            sends: &self.sends,
            segments: &self.segments,
            undecided: &[],
            live_journeys: &self.journeys,
            taxonomy: &self.taxonomy,
            zone: &self.zone,
        }
    }
}

/// Returns an order if `number` is even, and a product view otherwise.
pub fn event(number: u64, at: Timestamp) -> StoredEvent {
    let name = if number.is_multiple_of(2) { "Order Completed" } else { "Product Viewed" };
    StoredEvent {
        number: InputNumber(number),
        message_id: MessageId::new(&format!("m{number}")).expect("it is short"),
        client_timestamp: None,
        kind: EventKind::Track,
        name: EventName::new(name).expect("it is short"),
        occurred_at: at,
        received_at: at,
        historical: false,
        origin: None,
        properties: fields(&json!({"order_id": number.to_string(), "quantity": 2, "total": 17.5})).into(),
        context: EncodedFields::default(),
    }
}

fn fields(object: &serde_json::Value) -> Fields {
    match serde_json::from_value(object.clone()).expect("every JSON value is a value") {
        Value::Map(fields) => fields,
        _ => Fields::new(),
    }
}

/// Compiles a rule that names no segment and no journey.
pub fn rule(document: &serde_json::Value, place: RuleSite) -> Rule {
    let document = serde_json::from_value(document.clone()).expect("the rule is well formed");
    let segments = BTreeSet::new();
    let journeys = BTreeMap::new();
    let taxonomy = Taxonomy::default();
    let names = RuleNames { segments: &segments, journeys: &journeys, taxonomy: &taxonomy, scores: None };
    Rule::compile(&document, place, &names).expect("the rule compiles")
}

/// Returns a rule that counts recent orders. `30d` uses the customer's calendar, while `720h` is exact and finds the
/// same events with less arithmetic.
pub fn did(within: &str) -> serde_json::Value {
    json!({"did": {"event": "Order Completed", "times": {"at_least": 3}, "within": within}})
}

/// Returns a rule that reads every order.
pub fn sum() -> serde_json::Value {
    let over_a_year =
        json!({"event": "Order Completed", "property": "total", "fn": "sum", "within": "365d", "is": {"gte": 200}});
    json!({"aggregate": over_a_year})
}

/// Returns a rule with several conditions, the last of which reads the history.
pub fn tree() -> serde_json::Value {
    let known = json!({"any": ["customer.traits.plan == 'free'", "customer.traits.age >= 40"]});
    json!({
        "all": ["event.properties.total > 10.0", known, {"not": "customer.traits.address.city == 'Praha'"}, did("30d")],
    })
}
