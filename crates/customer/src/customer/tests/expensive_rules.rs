//! Long histories, new rules, and rules that are too expensive.

use std::fmt::Write as _;

use super::*;
use crate::{EventAtRest, PermitAnswer, SectionSet};

const BASE: &str = "{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hello, vars: {n: {default: 1}}}
---
{kind: Journey, id: receipt, category: transactional, entry: {event: Paid}, steps: [{id: tell, message: {channel: app, template: note}}]}
";

const TELL: &str = "{id: tell, message: {channel: app, template: note}}";

/// A rule that is too expensive for a customer who has sent [`huge`].
const COSTLY: &str =
    "{did: {event: Huge, where: 'event.properties.list.all(a, event.properties.list.all(b, b >= 0))', within: 30d}}";

fn track(id: &str, name: &str, properties: impl IntoIterator<Item = (&'static str, Value)>) -> Command {
    let properties = properties.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
    Command::Ingest(Box::new(Event { properties, ..event(id, EventKind::Track, name) }))
}

fn huge(id: &str, name: &str) -> Command {
    track(id, name, [("list", Value::List((0..500).map(Value::Int).collect()))])
}

fn view(number: usize) -> Command {
    let url =
        format!("https://shop.example/collections/green-tea/products/sencha-{number:04}?utm_source=newsletter&v=12");
    track(&format!("v{number}"), "Viewed", [("url", Value::String(url)), ("total", Value::Int(1))])
}

impl Bench {
    fn with_base(documents: &str) -> Self {
        let mut bench = Self::new();
        bench.revise(documents);
        bench
    }

    fn revise(&mut self, documents: &str) {
        let version = self.library.current().version.0 + 1;
        self.library.insert(Arc::new(publish(&format!("{BASE}{documents}"), version)));
    }

    /// Decides as an actor does; also returns the number of attempts.
    fn apply_in_slices(&mut self, command: &Command) -> (Decision, usize) {
        let library = &self.library;
        let settings = &self.settings;
        let environment = Environment { library, cluster: ClusterId(1), epoch: Epoch(1), settings, at: self.now };
        let mut attempts = (1..1_000).map(|attempt| {
            // An actor may ask for a plan before each attempt.
            self.customer.plan(SendId(1), &environment);
            (self.customer.apply_in_slices(command.clone(), &environment), attempt)
        });
        attempts.find(|(decision, _)| decision.answer != Answer::Unfinished).unwrap()
    }

    /// How many messages a command and the permits that follow it let go out.
    fn sent_by(&mut self, command: Command) -> usize {
        let released = self.apply(command).outbox.into_iter().filter_map(|change| match change {
            OutboxChange::Release(send) => Some(Command::Permit { send, epoch: Epoch(1) }),
            OutboxChange::Withdraw(_) => None,
        });
        released
            .filter(|permit| matches!(self.apply(permit.clone()).answer, Answer::Permit(PermitAnswer::Given(_))))
            .count()
    }
}

#[test]
fn a_rule_without_a_value_causes_no_message_and_fails_alone() {
    let journey = |rest: &str| format!("---\n{{kind: Journey, id: j, category: service, {rest}}}\n");
    let entered = |rest: &str| journey(&format!("entry: {{event: Go}}, {rest}"));
    let before_tell = |step: &str| entered(&format!("steps: [{step}, {TELL}, {{id: over, exit: over}}]"));
    let segment = format!("---\n{{kind: Segment, id: s, rule: {COSTLY}}}\n");
    let in_list = "context.list.all(a, context.list.all(b, b >= 0))";
    let cases = [
        ("journey j", journey(&format!("entry: {{event: Go, where: {{not: {COSTLY}}}}}, steps: [{TELL}]"))),
        ("journey j", entered(&format!("audience: {{not: {COSTLY}}}, steps: [{TELL}]"))),
        ("journey j", entered(&format!("exit: [{{when: {COSTLY}}}], steps: [{TELL}]"))),
        (
            "journey j",
            before_tell(&format!("{{id: b, branch: {{cases: [{{when: {COSTLY}, then: over}}], else: tell}}}}")),
        ),
        ("journey j", before_tell(&format!("{{id: w, wait_for: {{when: {COSTLY}, then: over}}, timeout: 1h}}"))),
        (
            "journey j",
            entered(&format!(
                "steps: [{{id: t, message: {{channel: app, template: note, guard: {{not: {COSTLY}}}}}}}]"
            )),
        ),
        (
            "journey j",
            entered(&format!(
                "steps: [{{id: t, message: {{channel: app, template: note, vars: {{n: '{in_list}'}}}}}}]"
            )),
        ),
        ("segment s", segment.clone() + &entered(&format!("audience: {{not: {{segment: s}}}}, steps: [{TELL}]"))),
        (
            "segment s",
            segment.clone() + &entered(&format!("audience: \"!('s' in customer.segments)\", steps: [{TELL}]")),
        ),
        (
            "segment s",
            segment.clone() + &before_tell("{id: w, wait_for: {segment: {enters: s}, then: over}, timeout: 1h}"),
        ),
        (
            "policy p",
            format!("---\n{{kind: Policy, id: p, checks: [{{suppress_while: {{when: {COSTLY}}}}}]}}\n")
                + "---\n{kind: Topic, id: news, default: subscribed}\n---\n{kind: Purpose, id: ads, legal_basis: consent}\n"
                + &entered(&format!("topic: news, purpose: ads, policies: [p], steps: [{TELL}]"))
                    .replace("service", "marketing"),
        ),
    ];
    for (document, documents) in cases {
        for is_huge in [false, true] {
            let mut bench = Bench::with_base(&documents);
            bench.apply(track("yes", "Consent Changed", [("purpose", "ads".into()), ("status", "granted".into())]));
            let mut named = Vec::new();
            if is_huge {
                named.extend(bench.apply(huge("huge", "Huge")).too_expensive);
            }
            let go = if is_huge { huge("go", "Go") } else { track("go", "Go", []) };
            let mut probe = Bench { customer: bench.customer.clone(), ..Bench::with_base(&documents) };
            let decision = probe.apply(go.clone());
            named.extend(decision.too_expensive);
            if let [OutboxChange::Release(send)] = decision.outbox[..] {
                named.extend(probe.apply(Command::Permit { send, epoch: Epoch(1) }).too_expensive);
            }
            named.dedup();
            assert_eq!(named, if is_huge { vec![document] } else { Vec::new() }, "{documents}");

            let mut sent = bench.sent_by(go);
            bench.now += SignedDuration::from_hours(2);
            sent += bench.sent_by(Command::Wake);
            assert_eq!(sent, usize::from(!is_huge), "{documents}");
            assert_eq!(bench.sent_by(track("paid", "Paid", [])), 1, "{documents}");
        }
    }
}

#[test]
fn an_enrolment_ends_when_its_exit_or_wait_loses_its_value() {
    let filter = "'event.properties.list.all(a, event.properties.list.all(b, b >= 0))'";
    let wait = |condition: &str| {
        format!(
            "steps: [{{id: w, wait_for: {{{condition}, then: over}}, timeout: 1h}}, {TELL}, {{id: over, exit: over}}]"
        )
    };
    for rest in [
        format!("exit: [{{when: {COSTLY}}}], {}", wait("event: Other")),
        format!("exit: [{{event: Huge, where: {filter}}}], {}", wait("event: Other")),
        wait(&format!("when: {COSTLY}")),
        wait(&format!("event: Huge, where: {filter}")),
    ] {
        let mut bench = Bench::with_base(&format!(
            "---\n{{kind: Journey, id: j, category: service, entry: {{event: Go}}, {rest}}}"
        ));
        bench.apply(track("go", "Go", []));
        let records = bench.apply(huge("huge", "Huge")).records;
        let has_ended = |verdict: &DecisionOutcome| matches!(verdict, DecisionOutcome::Exited { reason, .. } if reason == "step_budget");
        assert!(records.iter().any(|record| has_ended(&record.verdict)), "{rest}: {records:?}");
    }
}

#[test]
fn a_pending_receipt_outlives_an_exit_rule_without_a_value() {
    for (category, pending) in [("transactional", 1), ("service", 0)] {
        let mut bench = Bench::with_base(&format!(
            "---\n{{kind: Journey, id: j, category: {category}, entry: {{event: Go}}, exit: [{{when: {COSTLY}}}], steps: [{TELL}]}}"
        ));
        bench.apply(track("go", "Go", []));
        bench.apply(huge("huge", "Huge"));
        let sections = bench.customer.sections();
        assert_eq!((sections.enrolments.live.len(), sections.ledger.pending().len()), (0, pending), "{category}");
    }
}

#[test]
fn a_segment_without_a_value_keeps_its_members_and_recovers_silently() {
    let mut bench = Bench::with_base(&format!(
        "---\n{{kind: Segment, id: s, rule: {COSTLY}}}\n---\n\
         {{kind: Journey, id: j, category: service, entry: {{segment: {{exits: s}}}}, steps: [{TELL}]}}"
    ));
    bench.apply(track("small", "Huge", [("list", Value::List(Vec::new()))]));
    assert_eq!(bench.sent_by(huge("huge", "Huge")), 0);
    let state = |bench: &Bench| {
        (bench.customer.sections().segments.members.len(), bench.customer.sections().segments.undecided.len())
    };
    assert_eq!(state(&bench), (1, 1));
    bench.now += SignedDuration::from_hours(40 * 24);
    assert_eq!(bench.sent_by(Command::Wake), 0);
    assert_eq!(state(&bench), (0, 0));
}

#[test]
fn many_expensive_rules_leave_enough_for_a_cheap_one() {
    let mut documents = String::new();
    for number in 0..100 {
        let filter = "'event.properties.list.all(a, event.properties.list.all(b, b >= 0))'";
        writeln!(documents, "---\n{{kind: Journey, id: a{number}, category: service, entry: {{event: Paid, where: {filter}}}, steps: [{TELL}]}}").unwrap();
    }
    let decision = Bench::with_base(&documents).apply(huge("paid", "Paid"));
    assert_eq!((decision.too_expensive.len(), decision.outbox.len()), (100, 1));
    assert!(decision.work < 3_000_000, "{} steps", decision.work);
}

#[test]
fn other_rules_do_not_use_up_the_steps_of_a_receipt() {
    let slow = "customer.traits.list.all(a, customer.traits.list.all(b, b >= 0))";
    let failing = "customer.traits.list.all(a, customer.traits.list.all(b, customer.traits.list.all(c, c >= 0)))";
    for (rule, count, failures) in [(slow, 100, 0), (failing, 12, 24)] {
        let mut documents = format!(
            "---\n{{kind: Journey, id: j, category: transactional, entry: {{event: Go, where: '{slow}'}}, steps: [{TELL}]}}\n"
        );
        for number in 0..count {
            writeln!(documents, "---\n{{kind: Segment, id: s{number}, rule: '{rule}'}}").unwrap();
            let entry = format!("{{event: Go, where: '!{rule}'}}");
            writeln!(
                documents,
                "---\n{{kind: Journey, id: a{number}, category: service, entry: {entry}, steps: [{TELL}]}}"
            )
            .unwrap();
        }
        let traits = Fields::from_iter([("list".to_owned(), Value::List((0..70).map(Value::Int).collect()))]);
        let go = Command::Ingest(Box::new(Event { traits, ..event("go", EventKind::Track, "Go") }));
        let decision = Bench::with_base(&documents).apply(go);
        assert!(decision.work > 2_000_000, "{} steps", decision.work);
        assert_eq!((decision.too_expensive.len(), decision.outbox.len()), (failures, 1));
    }
}

#[test]
fn a_membership_has_a_value_although_another_segment_has_none() {
    let mut bench = Bench::with_base(&format!(
        "---\n{{kind: Segment, id: s, rule: {COSTLY}}}\n---\n{{kind: Segment, id: vip, rule: {{did: {{event: Huge}}}}}}\n---\n\
         {{kind: Journey, id: j, category: service, entry: {{event: Go, where: \"'vip' in customer.segments\"}}, steps: [{TELL}]}}"
    ));
    bench.apply(huge("huge", "Huge"));
    assert_eq!(bench.sent_by(track("go", "Go", [])), 1);
}

#[test]
fn a_guard_does_not_trust_a_stale_membership_under_an_earlier_format() {
    let mut bench = Bench::with_base(&format!(
        "---\n{{kind: Segment, id: s, rule: {COSTLY}}}\n---\n{{kind: Journey, id: j, category: service, entry: {{event: Go}}, \
         steps: [{{id: t, message: {{channel: app, template: note, guard: {{not: {{segment: s}}}}}}}}]}}"
    ));
    bench.settings.format = DataFormat(DataFormat::RULE_STATE.0 - 1);
    let [OutboxChange::Release(send)] = bench.apply(track("go", "Go", [])).outbox[..] else { panic!("no message") };
    bench.apply(huge("huge", "Huge"));
    // As after loading the customer.
    Arc::make_mut(&mut bench.customer.state.segments).undecided.clear();
    let answer = bench.apply(Command::Permit { send, epoch: Epoch(1) }).answer;
    assert!(matches!(answer, Answer::Permit(PermitAnswer::Refused(_))), "{answer:?}");
}

#[test]
fn a_track_that_takes_too_long_to_build_is_given_up_once() {
    let mut bench = Bench::with_base("");
    for number in 0..100 {
        bench.apply(track(&number.to_string(), "Huge", [("list", Value::List((0..120).map(Value::Int).collect()))]));
    }
    bench.revise(&format!(
        "---\n{{kind: Segment, id: s, rule: {}}}",
        COSTLY.replace("30d", "30d, times: {at_most: 500}")
    ));
    let (decision, attempts) = bench.apply_in_slices(&track("paid", "Paid", []));
    assert_eq!((decision.too_expensive, decision.outbox.len()), (vec!["segment s".to_owned()], 1));
    assert!(attempts > 10, "{attempts} attempts");
    let (decision, attempts) = bench.apply_in_slices(&track("next", "Huge", []));
    assert_eq!((decision.too_expensive.len(), attempts), (1, 1));
}

/// 200 journeys and 100 segments that all read the page views.
fn company() -> String {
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
        writeln!(documents, "---\n{{kind: Journey, id: j{number}, category: service, entry: {{event: Viewed, where: {rule}}}, steps: [{TELL}]}}").unwrap();
    }
    documents
}

#[test]
fn a_customer_with_the_longest_history_adopts_a_company_in_slices() {
    let mut bench = Bench::with_base("");
    for number in 0..9_997 {
        bench.apply(view(number));
    }
    bench.revise(&company());
    let (decision, attempts) = bench.apply_in_slices(&view(9_997));
    assert_eq!((decision.answer, decision.too_expensive), (Answer::Ingest(IngestAnswer::Accepted), Vec::new()));
    assert!(attempts > 10, "{attempts} attempts");
    assert_eq!(bench.customer.sections().segments.members.len(), 100);
    for number in 9_998..10_002 {
        let (decision, attempts) = bench.apply_in_slices(&view(number));
        assert_eq!((decision.too_expensive, attempts), (Vec::new(), 1));
    }
    assert_eq!(bench.sent_by(track("paid", "Paid", [])), 1);
}

#[test]
fn rules_read_the_history_once_and_their_state_goes_with_them() {
    let segment =
        "---\n{kind: Segment, id: s, rule: {aggregate: {event: Viewed, property: total, fn: sum, is: {gte: 102}}}}\n";
    let journey = "---\n{kind: Journey, id: j, category: service, entry: {event: Go}, steps: [{id: w, timeout: 9d, \
                   wait_for: {when: {did: {event: Viewed, where: event.properties.total > 0, times: {at_least: 104}}}}}]}";
    let mut bench = Bench::with_base("");
    let inputs: Vec<_> = (0..100).flat_map(|number| bench.apply(view(number)).history).collect();
    bench.revise(&format!("{segment}{journey}"));
    bench.customer.evict_older_events();
    assert_eq!(bench.apply(view(100)).answer, Answer::EventsNeeded);
    bench.customer.take_events(inputs.iter().filter_map(EventAtRest::of_input).collect()).unwrap();
    assert!(bench.apply(view(100)).sections.contains(SectionSet::RULES));

    bench.customer.evict_older_events();
    assert!(!bench.customer.events_on_disk().is_empty());
    assert_eq!(bench.apply(view(101)).memberships.len(), 1);
    bench.apply(track("go", "Go", []));
    // The enrolment is pinned to the version that has its rule.
    bench.revise("");
    assert_eq!(bench.apply(view(102)).answer, Answer::Ingest(IngestAnswer::Accepted));
    assert_eq!((bench.customer.rule_state().tracks.len(), bench.waiting().is_some()), (1, true));
    bench.apply(view(103));
    assert!(bench.waiting().is_none());
    assert!(bench.apply(view(104)).sections.contains(SectionSet::RULES));
    assert_eq!(bench.customer.rule_state().tracks, []);
}
