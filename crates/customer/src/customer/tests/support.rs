//! What support does after the fact: a message is written again from what its enrolment carried, and reports of earlier releases are lived
//! again.

use baton_governance::Carried;
use baton_model::decision::SendStatusChange;
use baton_model::format::DataFormat;
use baton_model::reason::{Reason, ReasonCode};
use baton_model::send::MessageStatus;
use baton_stats::Measure;

use super::*;
use crate::replay::{Documents, Recorded, carried, replay};
use crate::{HistoryRow, Input, PermitAnswer, Permitted};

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

/// A customer with everything that happened to them.
struct Life {
    bench: Bench,
    inputs: Vec<HistoryRow>,
}

impl Life {
    fn new() -> Self {
        let mut bench = Bench::new();
        bench.library.insert(Arc::new(publish(DOCUMENTS, 2)));
        let mut life = Self { bench, inputs: Vec::new() };
        let traits = Fields::from_iter([("plan".to_owned(), "pro".into())]);
        life.apply(Command::Ingest(Box::new(Event { traits, ..event("m0", EventKind::Identify, "identify") })));
        life
    }

    fn apply(&mut self, command: Command) -> Decision {
        self.bench.now += SignedDuration::from_secs(1);
        let decision = self.bench.apply(command);
        self.inputs.extend(decision.history.iter().cloned());
        decision
    }

    fn happens<const COUNT: usize>(&mut self, id: &str, name: &str, fields: [(&str, Value); COUNT]) -> Vec<SendId> {
        let event = Event { properties: properties(fields), ..event(id, EventKind::Track, name) };
        let decision = self.apply(Command::Ingest(Box::new(event)));
        let released =
            |change: &OutboxChange| if let OutboxChange::Release(send) = change { Some(*send) } else { None };
        decision.outbox.iter().filter_map(released).collect()
    }

    /// An order that is paid, packed and billed; its enrolment is over then.
    fn order(&mut self, total: i64) -> SendId {
        self.happens(&format!("o{total}"), "Order Completed", [("total", total.into())]);
        let parcel = format!("parcel {total}");
        let [bill] = self.happens(&format!("p{total}"), "Packed", [("parcel", parcel.as_str().into())])[..] else {
            panic!("one bill");
        };
        self.deliver(bill);
        assert!(self.bench.customer.sections().enrolments.live.is_empty());
        bill
    }

    fn deliver(&mut self, send: SendId) -> Permitted {
        let permit = self.apply(Command::Permit { send, epoch: Epoch(1) }).answer;
        let Answer::Permit(PermitAnswer::Given(permitted)) = permit else { panic!("{permit:?}") };
        self.apply(Command::Settle { send, attempt: None, outcome: AttemptOutcome::Accepted, asked: Asked::default() });
        *permitted
    }

    fn carried(&self, send: SendId) -> Option<Carried> {
        let Bench { customer, library, settings, .. } = &self.bench;
        let recorded = Recorded { customer: customer.id().clone(), inputs: self.inputs.clone() };
        let send = customer.sections().ledger.get(send).unwrap();
        carried(customer, &send, recorded, Arc::new(library.clone()), ClusterId(1), settings).unwrap()
    }

    fn resend(&mut self, send: SendId, request: &str) -> (SendId, Answer) {
        let by = Owner::new("eve").unwrap();
        let reason = "it never came".to_owned();
        let again = send.for_resend(request);
        let carried = self.carried(send);
        (again, self.apply(Command::Resend { send, again, carried, by, reason }).answer)
    }
}

#[test]
fn a_message_is_written_again_from_what_its_enrolment_carried() {
    let mut life = Life::new();
    let bills = [20, 30, 40].map(|total| life.order(total));
    let written = |permitted: &Permitted| {
        let field = |fields: &Fields, name: &str| fields.get(name).cloned();
        (
            field(&permitted.vars, "total"),
            field(&permitted.context, "parcel"),
            permitted.event.get("message_id").cloned(),
        )
    };
    let second = (Some(Value::from(30)), Some(Value::from("parcel 30")), Some(Value::from("o30")));
    let (again, answer) = life.resend(bills[1], "1");
    assert_eq!(answer, Answer::Done);
    assert_eq!(written(&life.deliver(again)), second);
    // What was sent again is sent again as well, also once everything before it is forgotten.
    let resent = life.inputs.iter().position(|row| matches!(row.input, Input::Resent { .. })).unwrap();
    life.inputs.drain(..resent);
    let (third, answer) = life.resend(again, "1");
    assert_eq!(answer, Answer::Done);
    assert_eq!(written(&life.deliver(third)), second);
    let of = |send: SendId| life.bench.customer.sections().ledger.resends()[&send].of;
    assert_eq!([again, third].map(of), [bills[1]; 2], "both repeat the message that the journey sent");
}

#[test]
fn a_life_whose_beginning_is_forgotten_tells_all_the_same() {
    let mut life = Life::new();
    let bills = [20, 30, 40].map(|total| life.order(total));
    // The trait that let them in, and the first run, are no longer kept.
    let is_of = |row: &HistoryRow, id: &str| matches!(&row.input, Input::Event { event, .. } if event.message_id.as_str() == id);
    let second = life.inputs.iter().position(|row| is_of(row, "o30")).unwrap();
    life.inputs.drain(..second);
    let total = |carried: Option<Carried>| carried.and_then(|carried| carried.event.properties.get("total"));
    assert_eq!(bills.map(|bill| total(life.carried(bill))), [None, Some(30.into()), Some(40.into())]);
    let Answer::Refused(why) = life.resend(bills[0], "1").1 else { panic!("nobody knows what to write") };
    assert!(why.contains("no longer stored"), "{why}");
}

#[test]
fn a_report_that_an_earlier_release_took_is_lived_again() {
    let mut life = Life::new();
    assert_eq!(life.happens("s1", "Sale", []), []);
    let send = life.bench.customer.sections().ledger.sends().iter().next().unwrap();
    assert_eq!(send.state.name(), "dropped");
    let status = MessageStatus::Delivered;
    let at = life.bench.now;
    let report = Command::Report { send: send.id, status, at, detail: String::new(), attempted: false };
    let refused = life.apply(report);
    assert!(matches!(&refused.answer, Answer::Refused(why) if why.contains("consent")), "{:?}", refused.answer);
    assert_nothing_written(&refused);

    let number = life.bench.customer.sections().head.next_input;
    let input = Input::Report { send: send.id, status, reported_at: at, detail: String::new() };
    life.inputs.push(HistoryRow { number, at, version: DefinitionsVersion(2), input });
    let Bench { customer, library, settings, .. } = &life.bench;
    let accepted = |documents: Documents| {
        let recorded = Recorded { customer: customer.id().clone(), inputs: life.inputs.clone() };
        let records = replay(recorded, documents, ClusterId(1), settings, at).unwrap();
        let is = |verdict: &DecisionOutcome| {
            matches!(verdict, DecisionOutcome::Send { fate: SendStatusChange::AcceptedAfterExit, .. })
        };
        records.iter().any(|record| is(&record.verdict))
    };
    assert!(accepted(Documents::OfThen(Arc::new(library.clone()))), "it was decided so then");
    assert!(!accepted(Documents::Instead(Arc::clone(library.current()))), "nobody would take it today");
}

#[test]
fn a_message_that_other_documents_keep_back_is_not_sent_because_it_was_then() {
    let mut life = Life::new();
    life.order(20);
    let Bench { customer, settings, now, .. } = &life.bench;
    let is_sent = |text: &str| {
        let recorded = Recorded { customer: customer.id().clone(), inputs: life.inputs.clone() };
        let documents = Documents::Instead(Arc::new(publish(text, 2)));
        let records = replay(recorded, documents, ClusterId(1), settings, *now).unwrap();
        records.iter().any(|record| {
            matches!(
                record.verdict,
                DecisionOutcome::Send { fate: SendStatusChange::Accepted | SendStatusChange::AcceptedAfterExit, .. }
            )
        })
    };
    assert!(is_sent(DOCUMENTS));
    let asking = DOCUMENTS.replace("category: transactional", "category: marketing\npurpose: ads\ntopic: sales");
    assert!(!is_sent(&asking), "she never consented");
}

#[test]
fn an_unknown_message_that_is_delivered_counts_once_whichever_format_counted_it_first() {
    for (format, at_first) in [(DataFormat::STATISTICS, [1, 0]), (DataFormat::UNKNOWN_COUNTED, [0, 1])] {
        let mut life = Life::new();
        life.bench.library.insert(Arc::new(publish(&DOCUMENTS.replace("webhook", "webhook\nat_most_once: true"), 3)));
        life.bench.settings.format = format;
        life.happens("o", "Order Completed", [("total", 1.into())]);
        let send = life.happens("p", "Packed", [("parcel", "a".into())])[0];
        life.apply(Command::Permit { send, epoch: Epoch(1) });
        let mut facts = Vec::new();
        let mut sent_and_unknown = |command| {
            let before = life.bench.customer.before();
            let decision = life.apply(command);
            facts.extend(life.bench.customer.facts(&before, &decision, &life.bench.library));
            life.bench.settings.format = DataFormat::UNKNOWN_COUNTED;
            [Measure::Message(MessageStatus::Accepted), Measure::Unknown].map(|measure| {
                facts.iter().filter(|fact| fact.figure.measure == measure).map(|fact| fact.amount.count).sum::<i64>()
            })
        };
        let outcome = AttemptOutcome::InDoubt(Reason::new(ReasonCode::Provider, "no answer"));
        assert_eq!(
            sent_and_unknown(Command::Settle { send, attempt: None, outcome, asked: Asked::default() }),
            at_first
        );
        let report = |status| Command::Report {
            send,
            status,
            at: Timestamp::UNIX_EPOCH,
            detail: String::new(),
            attempted: true,
        };
        assert_eq!(sent_and_unknown(report(MessageStatus::Bounced)), at_first, "a bounce does not prove acceptance");
        assert_eq!(sent_and_unknown(report(MessageStatus::Delivered)), [1, 0]);
    }
}
