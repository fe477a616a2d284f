//! Tests the read-only explanations of why a customer is not in a segment or a journey, and that numeric correlation
//! keys keep their precision.
//!
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use baton_model::decision::CheckRecord;
use baton_model::explain::RuleExplanation;
use proptest::prelude::*;

use super::*;

const DOCUMENTS: &str = "kind: Segment
id: abroad
rule: customer.traits.country != 'FR'
---
kind: Journey
id: cart
category: transactional
entry: {event: Cart Updated, where: event.properties.total > 20, key: event.properties.id}
audience: customer.traits.plan == 'pro'
steps: [{id: wait, delay: {for: 1d}}]
---
kind: Journey
id: travel
category: transactional
entry: {segment: {enters: abroad}}
steps: [{id: wait, delay: {for: 1d}}]
---
kind: Journey
id: called
category: transactional
entry: {api: true}
steps: [{id: wait, delay: {for: 1d}}]
---
kind: Journey
id: news
category: transactional
entry: {schedule: {cron: '0 12 * * *', audience: customer.traits.plan == 'pro'}}
steps: [{id: wait, delay: {for: 1d}}]
";

/// Publishes [`DOCUMENTS`], and creates a customer with one event and no traits.
fn new_fixture() -> Fixture {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(DOCUMENTS, 2)));
    fixture.apply(sign_up("m-1"));
    fixture
}

impl Fixture {
    pub(super) fn environment(&self) -> DecisionEnvironment<'_> {
        let Self { library, settings, now, .. } = self;
        DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: *now }
    }

    fn update_cart(&mut self, id: &str, properties: &[(&str, Value)]) {
        let properties = properties.iter().map(|(name, value)| ((*name).to_owned(), value.clone()));
        let event = Event { properties: properties.collect(), ..event(id, EventKind::Track, "Cart Updated") };
        self.apply(CustomerCommand::Ingest(Box::new(event)));
    }

    /// Explains whether the customer would enter `journey`. Returns one line for each check: its name, whether it
    /// passed, and details.
    fn entry_checks(&self, journey: &str) -> Vec<String> {
        let checks = self.customer.clone().explain_entry(&journey.parse().unwrap(), &self.environment()).unwrap();
        let line = |check: &CheckRecord| {
            let problems = operand_problems(check.explain.as_ref());
            let separator = if check.detail.is_empty() || problems.is_empty() { "" } else { ": " };
            format!("{} {} {}{separator}{problems}", check.name, check.passed, check.detail)
        };
        checks.iter().map(line).collect()
    }
}

/// Describes the operands of a rule that are missing or have the wrong type.
fn operand_problems(explain: Option<&RuleExplanation>) -> String {
    let operands = explain.into_iter().flat_map(|explain| &explain.operands);
    operands.filter_map(|operand| Some(format!("{} {}", operand.name, operand.describe_mismatch()?))).collect()
}

#[test]
fn a_segment_is_explained_for_a_customer_who_never_entered_it() {
    let mut fixture = new_fixture();
    let explain = |fixture: &Fixture, segment: &str| {
        fixture.customer.clone().explain_segment(&segment.parse().unwrap(), &fixture.environment())
    };
    let check = explain(&fixture, "abroad").unwrap();
    assert_eq!(
        (check.passed, operand_problems(check.explain.as_ref())),
        (false, "customer.traits.country is missing".to_owned())
    );
    assert_eq!(explain(&fixture, "unknown"), None);
    let traits = Fields::from_iter([("country".to_owned(), Value::from("DE"))]);
    let identify = Event { traits, ..event("m-2", EventKind::Identify, "identify") };
    fixture.apply(CustomerCommand::Ingest(Box::new(identify)));
    assert!(explain(&fixture, "abroad").unwrap().passed);
}

#[test]
fn an_entry_explanation_names_the_failing_checks() {
    let mut fixture = new_fixture();
    let check = |fixture: &Fixture, journey: &str, expected: &[&str]| {
        assert_eq!(fixture.entry_checks(journey), expected, "{journey}");
    };
    let plan = "audience false customer.traits.plan is missing";
    check(&fixture, "cart", &["entry false the stored history has no event `Cart Updated`", plan]);
    check(&fixture, "called", &["entry false `called` has not been started for the customer"]);
    check(&fixture, "news", &[plan, "entry false the next scheduled entry is at 2024-01-08T12:00:00Z"]);
    let outside = "entry false the customer is not in segment `abroad`: customer.traits.country is missing";
    check(&fixture, "travel", &[outside]);
    fixture.update_cart("m-2", &[("id", Value::Int(1)), ("total", Value::from("90"))]);
    let event_found = "entry true the latest `Cart Updated` occurred at 2024-01-08T09:00:00Z; the next one would be \
         checked as follows";
    check(
        &fixture,
        "cart",
        &[event_found, "entry.where false event.properties.total is the string \"90\", not a number"],
    );
    assert_eq!(
        fixture.customer.clone().explain_entry(&"unknown".parse().unwrap(), &fixture.environment()).map(drop),
        None
    );
}

proptest! {
    /// Consecutive cart ids get separate enrolments, even if they are too large for a float to distinguish.
    #[test]
    fn numeric_correlation_keys_keep_every_digit(id in any::<i64>()) {
        let mut fixture = new_fixture();
        let without_audience = DOCUMENTS.replace("audience: customer.traits.plan == 'pro'\n", "");
        fixture.library.insert(Arc::new(publish(&without_audience, 3)));
        let next = id.checked_add(1).unwrap_or(0);
        fixture.update_cart("m-2", &[("id", Value::Int(id)), ("total", Value::Int(30))]);
        fixture.update_cart("m-3", &[("id", Value::Int(next)), ("total", Value::Int(30))]);
        let mut keys: Vec<String> = fixture.customer.sections().enrolments.live.values()
            .filter_map(|live| live.key.as_ref().map(ToString::to_string)).collect();
        let mut expected = vec![id.to_string(), next.to_string()];
        keys.sort();
        expected.sort();
        prop_assert_eq!(keys, expected);
    }
}
