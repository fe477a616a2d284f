//! What is said of a customer when nothing is decided, and keys with each of their digits.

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

/// A customer of whom hardly anything is known, under these documents.
fn bench() -> Bench {
    let mut bench = Bench::new();
    bench.library.insert(Arc::new(publish(DOCUMENTS, 2)));
    bench.apply(sign_up("m-1"));
    bench
}

impl Bench {
    pub(super) fn environment(&self) -> Environment<'_> {
        let Self { library, settings, now, .. } = self;
        Environment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: *now }
    }

    fn cart(&mut self, message: &str, properties: &[(&str, Value)]) {
        let properties = properties.iter().map(|(name, value)| ((*name).to_owned(), value.clone()));
        let event = Event { properties: properties.collect(), ..event(message, EventKind::Track, "Cart Updated") };
        self.apply(Command::Ingest(Box::new(event)));
    }

    /// What the entry of a journey would say, one line for each check.
    fn entry(&self, journey: &str) -> Vec<String> {
        let checks = self.customer.clone().explain_entry(&journey.parse().unwrap(), &self.environment()).unwrap();
        let line = |check: &CheckRecord| {
            format!("{} {} {}{}", check.name, check.passed, check.detail, misfits(check.explain.as_ref()))
        };
        checks.iter().map(line).collect()
    }
}

fn misfits(explain: Option<&RuleExplanation>) -> String {
    let operands = explain.into_iter().flat_map(|explain| &explain.operands);
    operands.filter_map(|operand| Some(format!("{} {}", operand.name, operand.describe_mismatch()?))).collect()
}

#[test]
fn a_segment_is_explained_to_who_never_entered_it() {
    let mut bench = bench();
    let look = |bench: &Bench, segment: &str| {
        bench.customer.clone().explain_segment(&segment.parse().unwrap(), &bench.environment())
    };
    let check = look(&bench, "abroad").unwrap();
    assert_eq!(
        (check.passed, misfits(check.explain.as_ref())),
        (false, "customer.traits.country is missing".to_owned())
    );
    assert_eq!(look(&bench, "aboard"), None);
    let traits = Fields::from_iter([("country".to_owned(), Value::from("DE"))]);
    let identify = Event { traits, ..event("m-2", EventKind::Identify, "identify") };
    bench.apply(Command::Ingest(Box::new(identify)));
    assert!(look(&bench, "abroad").unwrap().passed);
}

#[test]
fn an_entry_says_what_keeps_the_customer_out() {
    let mut bench = bench();
    let check =
        |bench: &Bench, journey: &str, expected: &[&str]| assert_eq!(bench.entry(journey), expected, "{journey}");
    let plan = "audience false customer.traits.plan is missing";
    check(&bench, "cart", &["entry false the stored history has no event `Cart Updated`", plan]);
    check(&bench, "called", &["entry false `called` has not been started for the customer"]);
    check(&bench, "news", &[plan, "entry false the next scheduled entry is at 2024-01-08T12:00:00Z"]);
    let outside = "entry false the customer is not in segment `abroad`customer.traits.country is missing";
    check(&bench, "travel", &[outside]);
    bench.cart("m-2", &[("id", Value::Int(1)), ("total", Value::from("90"))]);
    let came = "entry true the latest `Cart Updated` occurred at 2024-01-08T09:00:00Z; the next one would be \
         checked as follows";
    check(&bench, "cart", &[came, "entry.where false event.properties.total is the string \"90\", not a number"]);
    assert_eq!(bench.customer.clone().explain_entry(&"card".parse().unwrap(), &bench.environment()).map(drop), None);
}

proptest! {
    /// Two carts are two, however long their numbers are.
    #[test]
    fn a_key_has_every_digit_of_its_number(id in any::<i64>()) {
        let mut bench = bench();
        bench.library.insert(Arc::new(publish(&DOCUMENTS.replace("audience: customer.traits.plan == 'pro'\n", ""), 3)));
        let next = id.checked_add(1).unwrap_or(0);
        bench.cart("m-2", &[("id", Value::Int(id)), ("total", Value::Int(30))]);
        bench.cart("m-3", &[("id", Value::Int(next)), ("total", Value::Int(30))]);
        let mut keys: Vec<String> = bench.customer.sections().enrolments.live.values()
            .filter_map(|live| live.key.as_ref().map(ToString::to_string)).collect();
        let mut expected = vec![id.to_string(), next.to_string()];
        keys.sort();
        expected.sort();
        prop_assert_eq!(keys, expected);
    }
}
