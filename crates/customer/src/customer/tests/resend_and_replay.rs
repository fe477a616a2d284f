//! Tests resending a message after its enrolment has ended, replaying a customer's stored inputs, and counting late
//! delivery reports.
//!
//! An ended enrolment keeps no data, so a resend recovers the enrolment's event and context by replay. A *send* is one
//! message to one customer on one channel.

use baton_governance::EnrolmentData;
use baton_model::decision::SendStatusChange;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::MessageStatus;
use baton_stats::CounterKind;

use super::*;
use crate::replay::{RecordedHistory, ReplayDocuments, ReplayedPermit, recover_enrolment_data, replay, replay_permit};
use crate::{DeliveryPermit, HistoryInput, HistoryRow, PermitResponse};

const DOCUMENTS: &str = "kind: Channel
id: app
type: webhook
---
kind: Template
id: bill
text: \"{{ total }} in {{ context.parcel }}\"
vars: {total: {}}
---
kind: Purpose
id: ads
legal_basis: consent
---
kind: Journey
id: receipt
category: transactional
entry: {event: Order Completed, where: customer.traits.plan == 'pro'}
steps:
  - {id: packed, wait_for: {event: Packed, capture: {parcel: event.properties.parcel}}}
  - {id: bill, message: {channel: app, template: bill, vars: {total: context.total}}}
---
{kind: Topic, id: sales, default: subscribed}
---
kind: Journey
id: offer
category: marketing
purpose: ads
topic: sales
entry: {event: Sale}
steps:
  - {id: letter, message: {channel: app, template: bill, vars: {total: 1}}}
";

/// An in-memory customer under [`DOCUMENTS`], with a record of all their inputs for replay. Each command advances the
/// clock by a second.
struct RecordingFixture {
    inner: Fixture,
    inputs: Vec<HistoryRow>,
}

impl RecordingFixture {
    fn new() -> Self {
        let mut inner = Fixture::new();
        inner.library.insert(Arc::new(publish(DOCUMENTS, 2)));
        let mut recording = Self { inner, inputs: Vec::new() };
        let traits = Fields::from_iter([("plan".to_owned(), "pro".into())]);
        recording
            .apply(CustomerCommand::Ingest(Box::new(Event { traits, ..event("m0", EventKind::Identify, "identify") })));
        recording
    }

    fn apply(&mut self, command: CustomerCommand) -> Decision {
        self.inner.now += SignedDuration::from_secs(1);
        let decision = self.inner.apply(command);
        self.inputs.extend(decision.history.iter().cloned());
        decision
    }

    /// Ingests an event with the properties `fields`, and returns the sends that it queues for delivery.
    fn track<const COUNT: usize>(&mut self, id: &str, name: &str, fields: [(&str, Value); COUNT]) -> Vec<SendId> {
        let event = Event { properties: properties(fields), ..event(id, EventKind::Track, name) };
        let decision = self.apply(CustomerCommand::Ingest(Box::new(event)));
        let released =
            |change: &OutboxChange| if let OutboxChange::Release(send) = change { Some(*send) } else { None };
        decision.outbox.iter().filter_map(released).collect()
    }

    /// Runs the `receipt` journey to its end for one order, and returns the id of the delivered bill.
    fn complete_order(&mut self, total: i64) -> SendId {
        self.track(&format!("o{total}"), "Order Completed", [("total", total.into())]);
        let parcel = format!("parcel {total}");
        let [bill] = self.track(&format!("p{total}"), "Packed", [("parcel", parcel.as_str().into())])[..] else {
            panic!("expected one bill");
        };
        self.deliver(bill);
        assert!(self.inner.customer.sections().enrolments.live.is_empty());
        bill
    }

    /// Obtains a permit for the send and reports it as accepted. Returns the permit, which has the values for
    /// rendering.
    fn deliver(&mut self, send: SendId) -> DeliveryPermit {
        let permit = self.apply(CustomerCommand::Permit { send, epoch: Epoch(1) }).response;
        let CommandResponse::Permit(PermitResponse::Given(permitted)) = permit else { panic!("{permit:?}") };
        self.apply(CustomerCommand::Settle {
            send,
            attempt: None,
            outcome: AttemptOutcome::Accepted,
            provider_reply: ProviderReply::default(),
        });
        *permitted
    }

    /// Recovers the event and context that the send was rendered from. Returns `None` if the recorded inputs no longer
    /// have them.
    fn recover_enrolment_data(&self, send: SendId) -> Option<EnrolmentData> {
        let Fixture { customer, library, settings, .. } = &self.inner;
        let recorded = RecordedHistory { customer: customer.id().clone(), inputs: self.inputs.clone() };
        let send = customer.sections().ledger.get(send).unwrap();
        recover_enrolment_data(customer, &send, recorded, Arc::new(library.clone()), ClusterId(1), settings).unwrap()
    }

    /// Requests a resend, whose id is derived from `request`. Returns that id and the customer's response.
    fn resend(&mut self, send: SendId, request: &str) -> (SendId, CommandResponse) {
        let by = Owner::new("eve").unwrap();
        let reason = "it never came".to_owned();
        let new_send = send.for_resend(request);
        let enrolment_data = self.recover_enrolment_data(send);
        (new_send, self.apply(CustomerCommand::Resend { send, new_send, enrolment_data, by, reason }).response)
    }
}

#[test]
fn a_resend_is_rendered_from_the_data_of_its_enrolment() {
    let mut recording = RecordingFixture::new();
    let bills = [20, 30, 40].map(|total| recording.complete_order(total));
    let render_inputs = |permitted: &DeliveryPermit| {
        let field = |fields: &Fields, name: &str| fields.get(name).cloned();
        (
            field(&permitted.vars, "total"),
            field(&permitted.context, "parcel"),
            permitted.event.get("message_id").cloned(),
        )
    };
    let second = (Some(Value::from(30)), Some(Value::from("parcel 30")), Some(Value::from("o30")));
    let (new_send, response) = recording.resend(bills[1], "1");
    assert_eq!(response, CommandResponse::Done);
    assert_eq!(render_inputs(&recording.deliver(new_send)), second);
    // A resend can itself be resent, even after all earlier inputs have expired.
    let resent = recording.inputs.iter().position(|row| matches!(row.input, HistoryInput::Resent { .. })).unwrap();
    recording.inputs.drain(..resent);
    let (third, response) = recording.resend(new_send, "1");
    assert_eq!(response, CommandResponse::Done);
    assert_eq!(render_inputs(&recording.deliver(third)), second);
    let origin_of = |send: SendId| recording.inner.customer.sections().ledger.detached()[&send].origin;
    assert_eq!([new_send, third].map(origin_of), [bills[1]; 2], "both repeat the message that the journey sent");
}

#[test]
fn enrolment_data_is_recovered_from_a_truncated_history() {
    let mut recording = RecordingFixture::new();
    let bills = [20, 30, 40].map(|total| recording.complete_order(total));
    // Simulate retention: drop the trait that the entry rule requires, and the first enrolment's inputs.
    let has_id = |row: &HistoryRow, id: &str| {
        matches!(
            &row.input,
            HistoryInput::Event { event, .. } if event.message_id.as_str() == id
        )
    };
    let second = recording.inputs.iter().position(|row| has_id(row, "o30")).unwrap();
    recording.inputs.drain(..second);
    let total =
        |enrolment_data: Option<EnrolmentData>| enrolment_data.and_then(|data| data.event.properties.get("total"));
    assert_eq!(
        bills.map(|bill| total(recording.recover_enrolment_data(bill))),
        [None, Some(30.into()), Some(40.into())]
    );
    let CommandResponse::Refused(why) = recording.resend(bills[0], "1").1 else {
        panic!("expected a refusal, because the enrolment's data has expired")
    };
    assert!(why.contains("no longer stored"), "{why}");
}

#[test]
fn a_report_accepted_by_an_earlier_release_is_replayed_as_accepted() {
    let mut recording = RecordingFixture::new();
    assert_eq!(recording.track("s1", "Sale", []), []);
    let send = recording.inner.customer.sections().ledger.sends().iter().next().unwrap();
    assert_eq!(send.state.name(), "dropped");
    let status = MessageStatus::Delivered;
    let at = recording.inner.now;
    let report = CustomerCommand::Report {
        send: send.id,
        status,
        at,
        detail: String::new(),
        attempted: false,
        provider: String::new(),
        spares_profile: false,
        by_machine: None,
    };
    let refused = recording.apply(report);
    assert!(
        matches!(&refused.response, CommandResponse::Refused(why) if why.contains("consent")),
        "{:?}",
        refused.response
    );
    assert_nothing_written(&refused);

    // A stored history can contain such a report.
    let number = recording.inner.customer.sections().head.next_input;
    let input = HistoryInput::Report { send: send.id, status, reported_at: at, detail: String::new() };
    recording.inputs.push(HistoryRow { number, at, version: DefinitionsVersion(2), format: None, input });
    let Fixture { customer, library, settings, .. } = &recording.inner;
    let accepted = |documents: ReplayDocuments| {
        let recorded = RecordedHistory { customer: customer.id().clone(), inputs: recording.inputs.clone() };
        let records = replay(recorded, documents, ClusterId(1), settings, at).unwrap();
        let is_accepted = |verdict: &DecisionOutcome| {
            matches!(verdict, DecisionOutcome::Send { fate: SendStatusChange::AcceptedAfterExit, .. })
        };
        records.iter().any(|record| is_accepted(&record.verdict))
    };
    assert!(accepted(ReplayDocuments::Original(Arc::new(library.clone()))), "a replay keeps the report");
    assert!(!accepted(ReplayDocuments::Replacement(Arc::clone(library.current()))), "a simulation refuses it");
}

#[test]
fn a_simulation_ignores_the_recorded_delivery_of_a_message_that_it_blocks() {
    let mut recording = RecordingFixture::new();
    recording.complete_order(20);
    let Fixture { customer, settings, now, .. } = &recording.inner;
    let is_sent = |text: &str| {
        let recorded = RecordedHistory { customer: customer.id().clone(), inputs: recording.inputs.clone() };
        let documents = ReplayDocuments::Replacement(Arc::new(publish(text, 2)));
        let records = replay(recorded, documents, ClusterId(1), settings, *now).unwrap();
        records.iter().any(|record| {
            matches!(
                record.verdict,
                DecisionOutcome::Send { fate: SendStatusChange::Accepted | SendStatusChange::AcceptedAfterExit, .. }
            )
        })
    };
    assert!(is_sent(DOCUMENTS));
    let needing_consent =
        DOCUMENTS.replace("category: transactional", "category: marketing\npurpose: ads\ntopic: sales");
    assert!(!is_sent(&needing_consent), "the customer has not consented");
}

#[test]
fn an_unknown_message_that_is_delivered_counts_once_even_if_it_was_first_counted_as_accepted() {
    // The counts are the changes of `[accepted, unknown]`.
    for is_listed_as_unknown in [true, false] {
        let mut recording = RecordingFixture::new();
        recording
            .inner
            .library
            .insert(Arc::new(publish(&DOCUMENTS.replace("webhook", "webhook\nat_most_once: true"), 3)));
        recording.track("o", "Order Completed", [("total", 1.into())]);
        let send = recording.track("p", "Packed", [("parcel", "a".into())])[0];
        recording.apply(CustomerCommand::Permit { send, epoch: Epoch(1) });
        let outcome = AttemptOutcome::Unknown(Reason::new(ReasonCode::Provider, "no answer"));
        let count = |recording: &mut RecordingFixture, command| {
            let before = recording.inner.customer.stats_baseline();
            let decision = recording.apply(command);
            let facts = recording.inner.customer.facts(&before, &decision, &recording.inner.library);
            [CounterKind::Message(MessageStatus::Accepted), CounterKind::Unknown].map(|measure| {
                facts.iter().filter(|fact| fact.key.measure == measure).map(|fact| fact.amount.count).sum::<i64>()
            })
        };
        let settle = CustomerCommand::Settle { send, attempt: None, outcome, provider_reply: ProviderReply::default() };
        assert_eq!(count(&mut recording, settle), [0, 1]);
        if !is_listed_as_unknown {
            // A ledger below layout version 6 has no such list, and its send was counted as accepted.
            let ledger = Arc::make_mut(&mut recording.inner.customer.state.ledger);
            *ledger = ledger.clone().with_unknown([].into());
        }
        let report = |status| CustomerCommand::Report {
            send,
            status,
            at: Timestamp::UNIX_EPOCH,
            detail: String::new(),
            attempted: true,
            provider: String::new(),
            spares_profile: false,
            by_machine: None,
        };
        assert_eq!(count(&mut recording, report(MessageStatus::Bounced)), [0, 0], "a bounce does not prove acceptance");
        let expected = if is_listed_as_unknown { [1, -1] } else { [0, 0] };
        assert_eq!(count(&mut recording, report(MessageStatus::Delivered)), expected);
    }
}

/// Each row has the re-entry rule under which today's decisions are those that were made below format 10, and the one
/// that the journey really had.
#[test]
fn a_message_without_render_inputs_is_found_although_todays_rules_decide_otherwise() {
    let documents = |reentry: &str, text: &str| {
        format!(
            "{{kind: Channel, id: app, type: webhook}}\n---\n{{kind: Template, id: bill, text: {text}}}\n---\n\
             {{kind: Journey, id: receipt, category: transactional, entry: {{event: Paid}}, {reentry}
               steps: [{{id: bill, message: {{channel: app, template: bill}}}}]}}"
        )
    };
    let ignore = "reentry: {on_duplicate_key: ignore},";
    let restart = "reentry: {on_duplicate_key: restart},";
    // Today the second event would get a run of its own, and with `restart` the third would be refused as outdated.
    for (as_it_was, written) in [(ignore, ""), (restart, restart)] {
        let mut recording = RecordingFixture::new();
        recording.inner.library.insert(Arc::new(publish(&documents(as_it_was, "Old"), 3)));
        let first = recording.track("a", "Paid", [])[0];
        let second = recording.track("b", "Paid", []);
        recording.deliver(second.first().copied().unwrap_or(first));
        let third = recording.track("c", "Paid", [])[0];
        recording.inner.library.insert(Arc::new(publish(&documents(as_it_was, "New"), 4)));
        recording.deliver(third);

        let mut versions = DefinitionsLibrary::new();
        for (text, version) in [("Old", 3), ("New", 4)] {
            versions.insert(Arc::new(publish(&documents(written, text), version)));
        }
        let Fixture { customer, settings, .. } = &recording.inner;
        let mut recorded = RecordedHistory { customer: customer.id().clone(), inputs: recording.inputs.clone() };
        assert!(!recorded.is_approximate());
        for row in &mut recorded.inputs {
            row.format = None;
            if let HistoryInput::Event { event, .. } = &mut row.input {
                let event = Arc::make_mut(event);
                event.occurred_at -= SignedDuration::from_mins(i64::from(event.message_id.as_str() == "c"));
                event.client_timestamp = Some(event.occurred_at.to_string());
            }
        }
        assert!(recorded.is_approximate());
        let record = customer.sections().ledger.get(third).unwrap();
        let versions = Arc::new(versions);
        let found = replay_permit(recorded.clone(), third, Some(&record), versions.clone(), ClusterId(1), settings);
        let Ok(ReplayedPermit::Given { permitted, .. }) = found else { panic!("{written}: {found:?}") };
        assert_eq!(permitted.event.get("message_id"), Some(&"c".into()), "{written}");
        assert_eq!(permitted.version, DefinitionsVersion(3), "its template was not corrected");
        let data = recover_enrolment_data(customer, &record, recorded, versions, ClusterId(1), settings);
        assert_eq!(data.unwrap().unwrap().event.message_id.as_str(), "c", "{written}");
    }
}
