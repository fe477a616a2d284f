//! Tests of enrolments that wait for a place.

use baton_model::format::DataFormat;

use super::*;
use crate::FullQueuePolicy;

const DOCUMENTS: &str = "
{kind: Channel, id: app, type: webhook}
---
{kind: Template, id: note, text: Hello}
---
{kind: Topic, id: prices, default: subscribed}
---
{kind: Purpose, id: ads, legal_basis: consent}
---
{kind: Journey, id: sale, category: transactional, entry: {event: sale, key: event.properties.id},
 exit: [{event: cancel, match: key, reason: cancelled}], steps: [{id: a, message: {channel: app, template: note}}]}
---
{kind: Journey, id: twice, category: service, entry: {event: twice, key: event.properties.id},
 steps: [{id: a, message: {channel: app, template: note, advance: on_decision}}, {id: b, message: {channel: app, template: note}}]}
---
{kind: Journey, id: alert, category: marketing, purpose: ads, topic: prices, entry: {event: alert, key: event.properties.id},
 steps: [{id: a, delay: {for: 1d}}]}
---
{kind: Journey, id: order, category: transactional, entry: {event: order, key: event.properties.id},
 steps: [{id: a, message: {channel: app, template: note}}, {id: b, delay: {for: 30d}}]}
---
{kind: Journey, id: payout, category: service, entry: {event: payout}, steps: [{id: a, message: {channel: app, template: note}}]}
";

impl Fixture {
    fn seller() -> Self {
        let mut fixture = Self::new();
        fixture.library.insert(Arc::new(publish(DOCUMENTS, 2)));
        fixture
    }

    /// Offers an event with `bytes` of text, and returns the response.
    fn offer(&mut self, name: &str, id: usize, bytes: usize, when_full: FullQueuePolicy) -> CommandResponse {
        let mut event = event(&format!("{name}-{id}"), EventKind::Track, name);
        event.properties =
            properties([("id", Value::String(id.to_string())), ("text", Value::String("x".repeat(bytes)))]);
        let environment = DecisionEnvironment {
            library: &self.library,
            cluster: ClusterId(1),
            epoch: Epoch(1),
            settings: &self.settings,
            at: self.now,
        };
        let decision = self.customer.apply_in_slices(CustomerCommand::Ingest(Box::new(event)), &environment, when_full);
        assert_eq!(decision.wake_violations, []);
        decision.response
    }

    /// Offers events from number `first` on, until one is not accepted without a warning. Returns its number.
    fn fill(&mut self, name: &str, first: usize, bytes: usize, when_full: FullQueuePolicy) -> usize {
        let accepted = CommandResponse::Ingest(IngestVerdict::Accepted);
        (first..5_000).find(|id| self.offer(name, *id, bytes, when_full) != accepted).unwrap()
    }

    fn pending(&self) -> usize {
        self.customer.sections().ledger.pending().len()
    }

    /// Has a provider accept messages until none is left. Returns the keys of their enrolments.
    fn deliver_all(&mut self) -> Vec<usize> {
        let mut keys = Vec::new();
        loop {
            let sections = self.customer.sections();
            let key = |id| sections.enrolments.live.get(id)?.key.as_ref()?.as_str().parse::<usize>().ok();
            let Some((key, send)) = sections.ledger.pending().map(|send| (key(&send.enrolment), send.id)).min() else {
                assert!(sections.enrolments.live.values().all(|live| !live.is_queued()));
                return keys;
            };
            keys.extend(key);
            assert_eq!(self.apply(settle_as_accepted(send)).wake_violations, []);
        }
    }
}

#[test]
fn a_full_queue_refuses_the_event_and_loses_no_entry() {
    let mut fixture = Fixture::seller();
    let accepted = fixture.fill("sale", 0, 0, FullQueuePolicy::Refuse);
    assert_eq!((accepted, fixture.pending()), (512, 150));
    let accept = CommandResponse::Ingest(IngestVerdict::Accepted);
    assert_eq!(fixture.offer("sale", 512, 0, FullQueuePolicy::Refuse), CommandResponse::Later);
    assert_eq!(fixture.offer("sale", 512, 0, FullQueuePolicy::Keep), accept, "the refusal has stored nothing");
    assert_eq!(fixture.offer("cancel", 400, 0, FullQueuePolicy::Refuse), accept);
    assert_eq!((fixture.offer("payout", 0, 0, FullQueuePolicy::Refuse), fixture.pending()), (accept, 151));
    assert_eq!(fixture.deliver_all(), (0..=512).filter(|id| *id != 400).collect::<Vec<_>>());
}

#[test]
fn large_events_wait_for_room_up_to_a_last_bound() {
    let mut fixture = Fixture::seller();
    let refused = fixture.fill("sale", 0, 30_000, FullQueuePolicy::Refuse);
    let kept = fixture.fill("sale", refused, 30_000, FullQueuePolicy::Keep);
    assert!(fixture.pending() < kept && kept < 60, "{refused} {kept}");
    assert_eq!(fixture.deliver_all(), (0..kept).collect::<Vec<_>>());
}

#[test]
fn a_message_waits_while_too_many_are_pending() {
    let mut fixture = Fixture::seller();
    for id in 0..80 {
        fixture.offer("twice", id, 0, FullQueuePolicy::Refuse);
    }
    assert_eq!((fixture.pending(), fixture.deliver_all().len()), (100, 160));
}

#[test]
fn long_enrolments_hold_up_neither_a_receipt_nor_marketing() {
    let mut fixture = Fixture::seller();
    for id in 0..300 {
        fixture.offer("order", id, 0, FullQueuePolicy::Refuse);
    }
    assert_eq!(fixture.deliver_all().len(), 300);
    assert_eq!(fixture.fill("alert", 0, 0, FullQueuePolicy::Refuse), 100);
}

#[test]
fn marketing_is_refused_and_leaves_places_to_others() {
    for (format, expected) in [(DataFormat::NEWEST, 1), (DataFormat::OLDEST, 0)] {
        let mut fixture = Fixture::seller();
        fixture.settings.format = format;
        assert_eq!(fixture.fill("alert", 0, 0, FullQueuePolicy::Refuse), 100);
        fixture.offer("payout", 0, 0, FullQueuePolicy::Refuse);
        assert_eq!(fixture.pending(), expected, "in format {format}");
    }
}
