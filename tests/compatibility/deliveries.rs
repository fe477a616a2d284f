//! What format 11 added, so that a message is delivered or waits.

use baton_customer::{Customer, HistoryInput, HistoryRow, SectionSet, StoredCustomer, StoredSections, WaitState};
use baton_model::send::MessageStatus;
use baton_stats::delivery::DeliveryOutcome::{Bounced, Complained, Delivered, Sent, Undelivered};
use baton_stats::{CounterKey, CounterKind, StatsScope};
use baton_storage::records;
use jiff::Timestamp;

use crate::analytics::check_statistics;
use crate::golden::golden;
use crate::samples::{RELEASED, full_customer};
use crate::{added, attempt_without_provider, new_section_rows, stored};

#[test]
fn outcomes_and_queued_enrolments_are_counted_in_golden_bytes() {
    let journey = || "news".parse().unwrap();
    let outcomes = [Sent, Undelivered, Bounced, Complained, Delivered].map(|outcome| {
        let measure = CounterKind::Delivery { provider: "relay".to_owned(), start: Timestamp::UNIX_EPOCH, outcome };
        (StatsScope::Delivery(journey()), CounterKey::new(measure))
    });
    let queued = (StatsScope::Journey(journey()), CounterKey::new(CounterKind::Queued));
    check_statistics(outcomes.into_iter().chain([queued]), "delivery-statistics-1.txt");
}

#[test]
fn special_reports_match_golden_bytes() {
    let reported_at = Timestamp::UNIX_EPOCH;
    for (input, file) in [
        (
            HistoryInput::SuspectedBounce { send: RELEASED, reported_at, detail: "550".to_owned() },
            "suspected-bounce-1.txt",
        ),
        (HistoryInput::ChannelLeft { send: RELEASED, reported_at, detail: "page".to_owned() }, "channel-left-1.txt"),
        (
            HistoryInput::MachineReport {
                send: RELEASED,
                status: MessageStatus::Delivered,
                caused: MessageStatus::Clicked,
                reported_at,
                detail: "https://shop.example".to_owned(),
            },
            "machine-report-1.txt",
        ),
    ] {
        let row = HistoryRow { input, ..attempt_without_provider() };
        let written = added(|decision| decision.history = vec![row.clone()]);
        assert_eq!(written, golden(file, &written));
        let directory = tempfile::tempdir().unwrap();
        let keyspace = stored(&directory, file);
        assert_eq!(records::inputs(keyspace.as_ref(), full_customer().0.id(), u64::MAX, usize::MAX).unwrap(), [row]);
    }
}

#[test]
fn queued_enrolment_matches_golden_bytes() {
    let (known, mut decision) = full_customer();
    let mut enrolments = known.sections().enrolments.clone();
    let id = enrolments.live.values().next().unwrap().id;
    enrolments.live.get_mut(&id).unwrap().position.waiting = WaitState::Queued;
    let sections = StoredSections { enrolments: enrolments.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::ENROLMENTS;
    decision.history = Vec::new();
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("queued-enrolment-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let loaded = records::load_customer(stored(&directory, "queued-enrolment-1.txt").as_ref(), known.id());
    assert_eq!(*loaded.unwrap().unwrap().sections().enrolments, enrolments);
}
