//! Tests rules that exceed their budget of evaluation steps, and new rules over long event histories.
//!
//! A rule that exceeds its budget has *no value*: it is neither true nor false. Rules read events from *tracks*, which
//! are incremental summaries of the history. Building a track can take several calls (*slices*) of one decision.
//! `Fixture` is one in-memory customer with published documents and a manual clock.

use std::fmt::Write as _;

use super::*;
use crate::{EventEntry, PermitResponse, SectionSet};

/// Documents that every test publishes, including a cheap journey that sends a receipt on `Paid`.
const BASE: &str = "{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hello, vars: {n: {default: 1}}}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Paid}, steps: [{id: tell, message: {channel: app, template: note}}]}
";

const MESSAGE_STEP: &str = "{id: tell, message: {channel: app, template: note}}";

/// A rule that exceeds its budget once the customer has a [`huge_event`] named `Huge`.
const EXPENSIVE_RULE: &str =
    "{did: {event: Huge, where: 'event.properties.list.all(a, event.properties.list.all(b, b >= 0))', within: 30d}}";

fn track_event(id: &str, name: &str, properties: impl IntoIterator<Item = (&'static str, Value)>) -> CustomerCommand {
    let properties = properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    CustomerCommand::Ingest(Box::new(Event { properties, ..event(id, EventKind::Track, name) }))
}

/// Returns a command that ingests an event whose `list` property has 500 elements.
fn huge_event(id: &str, name: &str) -> CustomerCommand {
    track_event(id, name, [("list", Value::List((0..500).map(Value::Int).collect()))])
}

fn page_view(number: usize) -> CustomerCommand {
    let url =
        format!("https://shop.example/collections/green-tea/products/sencha-{number:04}?utm_source=newsletter&v=12");
    track_event(&format!("v{number}"), "Viewed", [("url", Value::String(url)), ("total", Value::Int(1))])
}

impl Fixture {
    fn with_base(documents: &str) -> Self {
        let mut fixture = Self::new();
        fixture.publish_next(documents);
        fixture
    }

    /// Publishes [`BASE`] and `documents` as the next version.
    fn publish_next(&mut self, documents: &str) {
        let version = self.library.current().version.0 + 1;
        self.library.insert(Arc::new(publish(&format!("{BASE}{documents}"), version)));
    }

    /// Repeats the command until its decision finishes, as the customer's actor does. Returns the decision and the
    /// number of calls.
    fn apply_in_slices(&mut self, command: &CustomerCommand) -> (Decision, usize) {
        let library = &self.library;
        let settings = &self.settings;
        let environment =
            DecisionEnvironment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: self.now };
        let mut slices = (1..1_000).map(|slice| {
            // The actor may request the delivery plan of a message between slices, which must not prevent progress.
            self.customer.plan(SendId(1), &environment);
            (self.customer.apply_in_slices(command.clone(), &environment, crate::FullQueuePolicy::Keep), slice)
        });
        slices.find(|(decision, _)| decision.response != CommandResponse::Unfinished).unwrap()
    }

    /// Applies the command, requests a delivery permit for each message that it queues, and returns how many are
    /// granted.
    fn count_permitted_sends(&mut self, command: CustomerCommand) -> usize {
        let released = self.apply(command).outbox.into_iter().filter_map(|change| match change {
            OutboxChange::Release(send) => Some(CustomerCommand::Permit { send, epoch: Epoch(1) }),
            OutboxChange::Withdraw(_) => None,
        });
        released
            .filter(|permit| {
                matches!(self.apply(permit.clone()).response, CommandResponse::Permit(PermitResponse::Given(_)))
            })
            .count()
    }
}

#[test]
fn a_rule_without_a_value_blocks_only_the_messages_that_depend_on_it() {
    let journey = |rest: &str| format!("---\n{{kind: Journey, id: j, category: service, {rest}}}\n");
    let entered = |rest: &str| journey(&format!("entry: {{event: Go}}, {rest}"));
    let before_message = |step: &str| entered(&format!("steps: [{step}, {MESSAGE_STEP}, {{id: over, exit: over}}]"));
    let segment = format!("---\n{{kind: Segment, id: s, rule: {EXPENSIVE_RULE}}}\n");
    let in_list = "context.list.all(a, context.list.all(b, b >= 0))";
    let cases = [
        (
            "journey j",
            journey(&format!("entry: {{event: Go, where: {{not: {EXPENSIVE_RULE}}}}}, steps: [{MESSAGE_STEP}]")),
        ),
        ("journey j", entered(&format!("audience: {{not: {EXPENSIVE_RULE}}}, steps: [{MESSAGE_STEP}]"))),
        ("journey j", entered(&format!("exit: [{{when: {EXPENSIVE_RULE}}}], steps: [{MESSAGE_STEP}]"))),
        (
            "journey j",
            before_message(&format!(
                "{{id: b, branch: {{cases: [{{when: {EXPENSIVE_RULE}, then: over}}], else: tell}}}}"
            )),
        ),
        (
            "journey j",
            before_message(&format!("{{id: w, wait_for: {{when: {EXPENSIVE_RULE}, then: over}}, timeout: 1h}}")),
        ),
        (
            "journey j",
            entered(&format!(
                "steps: [{{id: t, message: {{channel: app, template: note, guard: {{not: {EXPENSIVE_RULE}}}}}}}]"
            )),
        ),
        (
            "journey j",
            entered(&format!(
                "steps: [{{id: t, message: {{channel: app, template: note, vars: {{n: '{in_list}'}}}}}}]"
            )),
        ),
        (
            "segment s",
            segment.clone() + &entered(&format!("audience: {{not: {{segment: s}}}}, steps: [{MESSAGE_STEP}]")),
        ),
        (
            "segment s",
            segment.clone() + &entered(&format!("audience: \"!('s' in customer.segments)\", steps: [{MESSAGE_STEP}]")),
        ),
        (
            "segment s",
            segment.clone() + &before_message("{id: w, wait_for: {segment: {enters: s}, then: over}, timeout: 1h}"),
        ),
        (
            "policy p",
            format!("---\n{{kind: Policy, id: p, checks: [{{suppress_while: {{when: {EXPENSIVE_RULE}}}}}]}}\n")
                + "---\n{kind: Topic, id: news, default: subscribed}\n---\n{kind: Purpose, id: ads, legal_basis: consent}\n"
                + &entered(&format!("topic: news, purpose: ads, policies: [p], steps: [{MESSAGE_STEP}]"))
                    .replace("service", "marketing"),
        ),
    ];
    for (document, documents) in cases {
        for is_huge in [false, true] {
            let mut fixture = Fixture::with_base(&documents);
            fixture.apply(track_event(
                "yes",
                "Consent Changed",
                [("purpose", "ads".into()), ("status", "granted".into())],
            ));
            let mut reported = Vec::new();
            if is_huge {
                reported.extend(fixture.apply(huge_event("huge", "Huge")).too_expensive);
            }
            let go = if is_huge { huge_event("go", "Go") } else { track_event("go", "Go", []) };
            // A copy of the customer shows which documents are reported as too expensive.
            let mut probe = Fixture { customer: fixture.customer.clone(), ..Fixture::with_base(&documents) };
            let decision = probe.apply(go.clone());
            reported.extend(decision.too_expensive);
            if let [OutboxChange::Release(send)] = decision.outbox[..] {
                reported.extend(probe.apply(CustomerCommand::Permit { send, epoch: Epoch(1) }).too_expensive);
            }
            reported.dedup();
            assert_eq!(reported, if is_huge { vec![document] } else { Vec::new() }, "{documents}");

            let mut sent = fixture.count_permitted_sends(go);
            fixture.now += SignedDuration::from_hours(2);
            sent += fixture.count_permitted_sends(CustomerCommand::Wake);
            assert_eq!(sent, usize::from(!is_huge), "{documents}");
            assert_eq!(fixture.count_permitted_sends(track_event("paid", "Paid", [])), 1, "{documents}");
        }
    }
}

#[test]
fn an_enrolment_ends_when_its_exit_or_wait_loses_its_value() {
    let filter = "'event.properties.list.all(a, event.properties.list.all(b, b >= 0))'";
    let wait = |condition: &str| {
        format!(
            "steps: [{{id: w, wait_for: {{{condition}, then: over}}, timeout: 1h}}, {MESSAGE_STEP}, {{id: over, exit: over}}]"
        )
    };
    for rest in [
        format!("exit: [{{when: {EXPENSIVE_RULE}}}], {}", wait("event: Other")),
        format!("exit: [{{event: Huge, where: {filter}}}], {}", wait("event: Other")),
        wait(&format!("when: {EXPENSIVE_RULE}")),
        wait(&format!("event: Huge, where: {filter}")),
    ] {
        let mut fixture = Fixture::with_base(&format!(
            "---\n{{kind: Journey, id: j, category: service, entry: {{event: Go}}, {rest}}}"
        ));
        fixture.apply(track_event("go", "Go", []));
        let records = fixture.apply(huge_event("huge", "Huge")).records;
        let has_ended = |verdict: &DecisionOutcome| {
            matches!(
                verdict,
                DecisionOutcome::Exited { reason, .. } if reason == "step_budget"
            )
        };
        assert!(records.iter().any(|record| has_ended(&record.verdict)), "{rest}: {records:?}");
    }
}

#[test]
fn a_pending_receipt_outlives_an_exit_rule_without_a_value() {
    for (category, pending) in [("transactional", 1), ("service", 0)] {
        let mut fixture = Fixture::with_base(&format!(
            "---\n{{kind: Journey, id: j, category: {category}, entry: {{event: Go}}, exit: [{{when: {EXPENSIVE_RULE}}}], steps: [{MESSAGE_STEP}]}}"
        ));
        fixture.apply(track_event("go", "Go", []));
        fixture.apply(huge_event("huge", "Huge"));
        let sections = fixture.customer.sections();
        assert_eq!((sections.enrolments.live.len(), sections.ledger.pending().len()), (0, pending), "{category}");
    }
}

#[test]
fn a_segment_without_a_value_keeps_its_members_and_recovers_silently() {
    let mut fixture = Fixture::with_base(&format!(
        "---\n{{kind: Segment, id: s, rule: {EXPENSIVE_RULE}}}\n---\n\
         {{kind: Journey, id: j, category: service, entry: {{segment: {{exits: s}}}}, steps: [{MESSAGE_STEP}]}}"
    ));
    fixture.apply(track_event("small", "Huge", [("list", Value::List(Vec::new()))]));
    assert_eq!(fixture.count_permitted_sends(huge_event("huge", "Huge")), 0);
    let state = |fixture: &Fixture| {
        (fixture.customer.sections().segments.members.len(), fixture.customer.sections().segments.undecided.len())
    };
    assert_eq!(state(&fixture), (1, 1));
    fixture.now += SignedDuration::from_hours(40 * 24);
    assert_eq!(fixture.count_permitted_sends(CustomerCommand::Wake), 0);
    assert_eq!(state(&fixture), (0, 0));
}

#[test]
fn many_expensive_rules_do_not_starve_a_cheap_one() {
    let mut documents = String::new();
    for number in 0..100 {
        let filter = "'event.properties.list.all(a, event.properties.list.all(b, b >= 0))'";
        writeln!(
            documents,
            "---\n{{kind: Journey, id: a{number}, category: service, entry: {{event: Paid, where: {filter}}}, steps: \
             [{MESSAGE_STEP}]}}"
        )
        .unwrap();
    }
    let decision = Fixture::with_base(&documents).apply(huge_event("paid", "Paid"));
    assert_eq!((decision.too_expensive.len(), decision.outbox.len()), (100, 1));
    assert!(decision.work < 3_000_000, "{} steps", decision.work);
}

#[test]
fn other_rules_do_not_exhaust_the_budget_of_a_transactional_journey() {
    let slow = "customer.traits.list.all(a, customer.traits.list.all(b, b >= 0))";
    let failing = "customer.traits.list.all(a, customer.traits.list.all(b, customer.traits.list.all(c, c >= 0)))";
    for (rule, count, failures) in [(slow, 100, 0), (failing, 12, 24)] {
        let mut documents = format!(
            "---\n{{kind: Journey, id: j, category: transactional, entry: {{event: Go, where: '{slow}'}}, steps: [{MESSAGE_STEP}]}}\n"
        );
        for number in 0..count {
            writeln!(documents, "---\n{{kind: Segment, id: s{number}, rule: '{rule}'}}").unwrap();
            let entry = format!("{{event: Go, where: '!{rule}'}}");
            writeln!(
                documents,
                "---\n{{kind: Journey, id: a{number}, category: service, entry: {entry}, steps: [{MESSAGE_STEP}]}}"
            )
            .unwrap();
        }
        let traits = Fields::from_iter([("list".to_owned(), Value::List((0..70).map(Value::Int).collect()))]);
        let go = CustomerCommand::Ingest(Box::new(Event { traits, ..event("go", EventKind::Track, "Go") }));
        let decision = Fixture::with_base(&documents).apply(go);
        assert!(decision.work > 2_000_000, "{} steps", decision.work);
        assert_eq!((decision.too_expensive.len(), decision.outbox.len()), (failures, 1));
    }
}

#[test]
fn a_membership_has_a_value_although_another_segment_has_none() {
    let mut fixture = Fixture::with_base(&format!(
        "---\n{{kind: Segment, id: s, rule: {EXPENSIVE_RULE}}}\n---\n{{kind: Segment, id: vip, rule: {{did: {{event: Huge}}}}}}\n---\n\
         {{kind: Journey, id: j, category: service, entry: {{event: Go, where: \"'vip' in customer.segments\"}}, steps: [{MESSAGE_STEP}]}}"
    ));
    fixture.apply(huge_event("huge", "Huge"));
    assert_eq!(fixture.count_permitted_sends(track_event("go", "Go", [])), 1);
}

#[test]
fn a_track_that_is_too_expensive_to_build_is_not_retried() {
    let mut fixture = Fixture::with_base("");
    for number in 0..100 {
        fixture.apply(track_event(
            &number.to_string(),
            "Huge",
            [("list", Value::List((0..120).map(Value::Int).collect()))],
        ));
    }
    fixture.publish_next(&format!(
        "---\n{{kind: Segment, id: s, rule: {}}}",
        EXPENSIVE_RULE.replace("30d", "30d, times: {at_most: 500}")
    ));
    let (decision, slices) = fixture.apply_in_slices(&track_event("paid", "Paid", []));
    assert_eq!((decision.too_expensive, decision.outbox.len()), (vec!["segment s".to_owned()], 1));
    assert!(slices > 10, "{slices} slices");
    let (decision, slices) = fixture.apply_in_slices(&track_event("next", "Huge", []));
    assert_eq!((decision.too_expensive.len(), slices), (1, 1));
}

/// Returns 200 journeys and 100 segments whose rules all read `Viewed` events.
fn many_documents() -> String {
    let mut documents = String::new();
    for number in 0..100 {
        let rule = match number % 4 {
            0 => format!(
                "{{did: {{event: Viewed, where: \"event.properties.url.matches('sencha-{number:04}[?]')\", within: 90d}}}}"
            ),
            1 => format!(
                "{{aggregate: {{event: Viewed, property: total, fn: sum, within: 90d, is: {{gte: {number}00}}}}}}"
            ),
            2 => format!("{{did: {{event: Viewed, times: {{at_least: {number}}}, within: 7d}}}}"),
            _ => format!("{{not: {{did: {{event: Viewed, where: event.properties.total > {number}}}}}}}"),
        };
        writeln!(documents, "---\n{{kind: Segment, id: s{number}, rule: {rule}}}").unwrap();
    }
    for number in 0..200 {
        let rule = format!("{{aggregate: {{event: Viewed, property: total, fn: sum, is: {{gt: {number}00000}}}}}}");
        writeln!(
            documents,
            "---\n{{kind: Journey, id: j{number}, category: service, entry: {{event: Viewed, where: {rule}}}, steps: \
             [{MESSAGE_STEP}]}}"
        )
        .unwrap();
    }
    documents
}

#[test]
fn many_new_rules_over_a_full_history_are_evaluated_in_slices() {
    let mut fixture = Fixture::with_base("");
    for number in 0..9_997 {
        fixture.apply(page_view(number));
    }
    fixture.publish_next(&many_documents());
    let (decision, slices) = fixture.apply_in_slices(&page_view(9_997));
    assert_eq!(
        (decision.response, decision.too_expensive),
        (CommandResponse::Ingest(IngestVerdict::Accepted), Vec::new())
    );
    assert!(slices > 10, "{slices} slices");
    assert_eq!(fixture.customer.sections().segments.members.len(), 100);
    for number in 9_998..10_002 {
        let (decision, slices) = fixture.apply_in_slices(&page_view(number));
        assert_eq!((decision.too_expensive, slices), (Vec::new(), 1));
    }
    assert_eq!(fixture.count_permitted_sends(track_event("paid", "Paid", [])), 1);
}

#[test]
fn rule_state_is_built_once_and_removed_with_its_rule() {
    let segment =
        "---\n{kind: Segment, id: s, rule: {aggregate: {event: Viewed, property: total, fn: sum, is: {gte: 102}}}}\n";
    let journey = "---\n{kind: Journey, id: j, category: service, entry: {event: Go}, steps: [{id: w, timeout: 9d, \
                   wait_for: {when: {did: {event: Viewed, where: event.properties.total > 0, times: {at_least: 104}}}}}]}";
    let mut fixture = Fixture::with_base("");
    let inputs: Vec<_> = (0..100).flat_map(|number| fixture.apply(page_view(number)).history).collect();
    fixture.publish_next(&format!("{segment}{journey}"));
    fixture.customer.evict_older_events();
    assert_eq!(fixture.apply(page_view(100)).response, CommandResponse::EventsNeeded);
    fixture.customer.load_events(inputs.iter().filter_map(EventEntry::from_input).collect()).unwrap();
    assert!(fixture.apply(page_view(100)).sections.contains(SectionSet::RULES));

    fixture.customer.evict_older_events();
    assert!(!fixture.customer.events_on_disk().is_empty());
    assert_eq!(fixture.apply(page_view(101)).memberships.len(), 1);
    fixture.apply(track_event("go", "Go", []));
    // The enrolment is pinned to the version that has its rule.
    fixture.publish_next("");
    assert_eq!(fixture.apply(page_view(102)).response, CommandResponse::Ingest(IngestVerdict::Accepted));
    assert_eq!((fixture.customer.rule_state().tracks.len(), fixture.waiting().is_some()), (1, true));
    fixture.apply(page_view(103));
    assert!(fixture.waiting().is_none());
    assert!(fixture.apply(page_view(104)).sections.contains(SectionSet::RULES));
    assert_eq!(fixture.customer.rule_state().tracks, []);
}
