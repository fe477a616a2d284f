//! Tests that a broken invariant of the core stops one customer, and nothing else. No input can break one, so the tests
//! store a state that Baton never writes. `Fixture` runs one shard with a fake replica, clock and provider.

use std::sync::Arc;

use baton_customer::{
    Conversion, ConversionLog, ConversionValue, Customer, CustomerCommand, DecisionEnvironment, DecisionSettings,
    EventStamp, MergeBatch, MergeCause, MergeHandover, MergeStep, Order, Refund, Refunded, SectionSet, StoredCustomer,
    StoredSections, UNDONE_IMPORT,
};
use baton_model::event::EventKind;
use baton_model::ids::{ClusterId, DefinitionsVersion, Epoch};
use baton_model::permission::StatementBasis;
use baton_model::profile::{Consent, StatedFact};
use baton_model::suppression::ImportId;
use baton_model::text_id::CustomerId;
use baton_ports::events::{EventOutcome, RetryReason};
use baton_storage::records;
use jiff::Timestamp;

use super::fixture::{Fixture, START, named_event};
use crate::shard::retry;

fn ana() -> CustomerId {
    "ana".parse().unwrap()
}

/// Returns a shard that has `ana` with these sections and one event.
fn with_damaged_customer(sections: StoredSections) -> Fixture {
    let fixture = Fixture::new();
    let mut customer = Customer::restore(ana(), StoredCustomer { sections, ..StoredCustomer::default() });
    let library = Arc::clone(&fixture.library.read().unwrap());
    let environment = DecisionEnvironment {
        library: &library,
        cluster: ClusterId(1),
        settings: &DecisionSettings::default(),
        epoch: Epoch(0),
        at: START.parse().unwrap(),
    };
    let event = named_event("ana", "first", "Seen").event;
    let mut decision = customer.apply(CustomerCommand::Ingest(Box::new(event)), &environment);
    decision.sections = decision.sections.with(SectionSet::PROFILE).with(SectionSet::ENROLMENTS);
    fixture.replica.write(&records::decision_writes(&mut customer, &decision));
    fixture.change_leader();
    fixture
}

/// Checks that `ana` is parked after three failures, and that the shard serves others in the same epoch.
#[track_caller]
fn check_only_ana_is_stopped(fixture: &Fixture, epoch: Epoch) {
    assert_eq!(fixture.observer.failed_count(), 3);
    assert_eq!(fixture.ingest(&[("ana", "next")]), [retry(RetryReason::CustomerParked)]);
    assert!(matches!(fixture.ingest(&[("bob", "next")])[..], [EventOutcome::Accepted(_)]));
    assert_eq!(fixture.until_attempts(1)[0].customer_id.as_str(), "bob");
    assert_eq!(fixture.shard.status().epoch, epoch);
}

#[test]
fn an_event_that_would_lose_an_opt_out_parks_its_customer_and_keeps_the_opt_out() {
    // Only opt-ins name their import, so undoing an import removes whatever names it.
    let denied = StatedFact {
        authority: StatementBasis::Imported(ImportId::from_name("list").0),
        ..StatedFact::new(Consent::Denied, Timestamp::UNIX_EPOCH, "")
    };
    let mut sections = StoredSections::default();
    sections.profile.consents.insert("ads".parse().unwrap(), denied);
    let fixture = with_damaged_customer(sections);
    let epoch = fixture.shard.status().epoch;
    for id in ["u1", "u2", "u3"] {
        let mut undo = named_event("ana", id, "identify");
        undo.event.kind = EventKind::Identify;
        undo.event.historical = true;
        undo.event.context = [(UNDONE_IMPORT.to_owned(), "list".into())].into_iter().collect();
        let outcome = fixture.ingest_all(vec![undo]).remove(0);
        assert!(
            matches!(&outcome, EventOutcome::Rejected { reason, .. } if reason.detail.contains("dead letter")),
            "{outcome:?}"
        );
    }
    check_only_ana_is_stopped(&fixture, epoch);
    assert_eq!(fixture.stored_customer("ana").unwrap().sections().profile.opt_outs().count(), 1);
}

#[test]
fn a_merge_whose_refund_would_add_revenue_parks_the_primary_and_stays_open() {
    let event = EventStamp { at: START.parse().unwrap(), hash: 1 };
    let order = Conversion {
        event,
        received_at: event.at,
        version: DefinitionsVersion(1),
        order: Some(Order { amount: Some(100.0), ..Order::default() }),
        goals: Vec::new(),
        refunded: Refunded::default(),
        is_repeated: false,
    };
    let log = Arc::new(ConversionLog { conversions: vec![Arc::new(order)], ..ConversionLog::default() });
    let mut sections = StoredSections::default();
    sections.enrolments.analytics.conversions = Arc::clone(&log);
    let fixture = with_damaged_customer(sections);
    let epoch = fixture.shard.status().epoch;
    let run = |step| fixture.wait(fixture.shard.command(ana(), CustomerCommand::Merge(Box::new(step))));
    let secondary: CustomerId = "old".parse().unwrap();
    run(MergeStep::Claim { secondary: secondary.clone(), cause: MergeCause::Event { is_live: true } }).unwrap();
    let mut state = MergeHandover::default();
    let refund = Refund { event, key: None, amount: ConversionValue::Known(-5.0) };
    state.enrolments.analytics.conversions =
        Arc::new(ConversionLog { refunds: vec![refund], ..ConversionLog::default() });
    let batch = MergeBatch {
        secondary,
        is_first: true,
        events: Vec::new(),
        rendered: Vec::new(),
        state: Some(Arc::new(state)),
    };
    for _ in 0..3 {
        assert!(run(MergeStep::Absorb(batch.clone())).is_err());
    }
    check_only_ana_is_stopped(&fixture, epoch);
    let stored = fixture.stored_customer("ana").unwrap();
    assert_eq!(
        (stored.sections().identity.claims.len(), &stored.sections().enrolments.analytics.conversions),
        (1, &log)
    );
}
