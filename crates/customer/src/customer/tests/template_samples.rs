//! Tests the sample variables with which a template is previewed for a customer. They come from a live enrolment, from
//! a given event, or from values that the caller supplies.
//!
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use baton_model::history::{InputNumber, StoredEvent};

use super::*;
use crate::{SampleOptions, TemplateSample};

const DOCUMENTS: &str = "kind: Channel
id: app
type: webhook
---
kind: Template
id: note
text: Hello
vars: {name: {default: you}, total: {default: 0}, code: {default: none}}
---
kind: Template
id: unused
text: Hello
vars: {name: {default: you}}
---
kind: Journey
id: orders
category: transactional
entry: {event: Ordered}
reentry: {on_duplicate_key: ignore}
steps:
  - {id: wait, delay: {for: 1d}}
  - {id: thanks, message: {channel: app, template: note, vars: {name: customer.traits.name, total: context.total}}}
---
kind: Journey
id: visits
category: transactional
entry: {event: Visited}
steps:
  - {id: hello, message: {channel: app, template: note}}
  - {id: again, message: {channel: app, template: note, vars: {name: {value: again}}}}
";

fn order_event(id: &str, total: i64) -> Event {
    let properties = properties([("total", Value::from(total))]);
    Event { properties, ..event(id, EventKind::Track, "Ordered") }
}

fn sample_for(fixture: &Fixture, template: &str, request: SampleOptions) -> TemplateSample {
    let Fixture { library, settings, now, .. } = fixture;
    let environment = DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: *now };
    fixture.customer.clone().sample(&template.parse().unwrap(), request, &environment)
}

#[test]
fn a_sample_has_the_variables_that_the_journey_would_pass() {
    let mut fixture = Fixture::new();
    fixture.library.insert(Arc::new(publish(DOCUMENTS, 2)));
    let check = |fixture: &Fixture, request: SampleOptions, expected: [&str; 4]| {
        let sample = sample_for(fixture, "note", request);
        let step = sample.step.map_or_default(|(journey, step)| format!("{journey} {step}"));
        let vars = ["name", "total", "code"].map(|name| sample.vars.get(name).unwrap().to_string().replace('"', ""));
        let [name, total, code] = vars;
        assert_eq!([step, name, total, code], expected.map(str::to_owned));
    };
    let fields = |name: &str, value: Value| Fields::from_iter([(name.to_owned(), value)]);
    let traits = fields("name", Value::from("Ada"));
    fixture.apply(CustomerCommand::Ingest(Box::new(Event { traits, ..event("m-1", EventKind::Identify, "identify") })));
    // The customer has no enrolment yet, so `total` has its default.
    check(&fixture, SampleOptions::default(), ["orders thanks", "Ada", "0", "none"]);
    fixture.apply(CustomerCommand::Ingest(Box::new(order_event("m-2", 5))));
    check(&fixture, SampleOptions::default(), ["orders thanks", "Ada", "5", "none"]);
    // A second order does not change the context of the live enrolment.
    fixture.now += SignedDuration::from_hours(1);
    fixture.apply(CustomerCommand::Ingest(Box::new(order_event("m-3", 6))));
    check(&fixture, SampleOptions::default(), ["orders thanks", "Ada", "5", "none"]);

    let request = SampleOptions { step: Some("again".parse().unwrap()), ..SampleOptions::default() };
    check(&fixture, request, ["visits again", "again", "0", "none"]);
    let request = SampleOptions {
        context: fields("total", Value::from(7_i64)),
        vars: fields("code", "x".into()),
        ..SampleOptions::default()
    };
    check(&fixture, request, ["orders thanks", "Ada", "7", "x"]);
    let Event { message_id, kind, name, properties, context, .. } = order_event("m-4", 8);
    let event = StoredEvent {
        number: InputNumber(0),
        message_id,
        client_timestamp: None,
        kind,
        name,
        occurred_at: fixture.now,
        received_at: fixture.now,
        historical: false,
        origin: None,
        properties,
        context,
    };
    check(
        &fixture,
        SampleOptions { event: Some(event), ..SampleOptions::default() },
        ["orders thanks", "Ada", "8", "none"],
    );
    let unused = sample_for(&fixture, "unused", SampleOptions::default());
    assert_eq!((unused.step, unused.vars), (None, fields("name", "you".into())));
}
