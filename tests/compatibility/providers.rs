//! Golden-byte tests for format 7: phone numbers that opted out, providers' message ids, catalog items and newer
//! delivery reports.

use baton_customer::{Customer, SectionSet, StoredCustomer, StoredSections};
use baton_governance::{AttemptOutcome, SendContents};
use baton_model::ids::SendId;
use baton_model::inbox::InboxMessage;
use baton_model::opt_out::{NumberOptOut, OptOutNumber};
use baton_model::send::MessageEngagement;
use baton_model::taxonomy::ChannelKind;
use baton_model::value::{EncodedFields, Value};
use baton_storage::records;
use jiff::{SignedDuration, Timestamp};

use crate::golden::golden;
use crate::samples::full_customer;
use crate::section_rows::golden_without_page;
use crate::{new_section_rows, stored, text};

#[test]
fn numbers_and_ids_match_golden_bytes() {
    let at: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
    let number = |kind| OptOutNumber::new(kind, "+49 30 1").unwrap();
    let output = NumberOptOut { is_stopped: true, at, by: "twilio".to_owned() };
    let send = ("ana".parse().unwrap(), SendId(7));
    let rows = [
        records::opt_out_write(&number(ChannelKind::Sms), &output),
        records::provider_id_write("vonage", "0B01", at, &send),
    ];
    let written = rows.each_ref().map(text);
    assert_eq!(written.as_slice(), golden("providers-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let rows = stored(&directory, "providers-1.txt");
    let known =
        [ChannelKind::Sms, ChannelKind::Whatsapp].map(|kind| records::opt_out(rows.as_ref(), &number(kind)).unwrap());
    assert_eq!(known, [Some(output), None]);
    for (weeks, found, old) in [(0, Some(&send), 0), (4, Some(&send), 0), (5, None, 1)] {
        let now = at + SignedDuration::from_hours(weeks * 7 * 24);
        assert_eq!(records::send_for_provider_id(rows.as_ref(), "vonage", "0B01", now).unwrap().as_ref(), found);
        assert_eq!(records::provider_id_expiry(rows.as_ref(), now, 10).unwrap().len(), old);
    }
}

#[test]
fn items_and_the_outcomes_with_contents_match_golden_bytes() {
    let catalog = "teas".parse().unwrap();
    let id = "sencha".parse().unwrap();
    let fields: EncodedFields = [("price".to_owned(), Value::from(9.5))].into_iter().collect();
    let written = [records::item_write(&catalog, &id, Some(&fields)), records::item_count_write(&catalog, 1)];
    let written = written.each_ref().map(text);
    assert_eq!(written.as_slice(), golden("items-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let rows = stored(&directory, "items-1.txt");
    let listed: Vec<_> = records::items(rows.as_ref(), &catalog, None).map(Result::unwrap).collect();
    assert_eq!((listed, records::item_count(rows.as_ref(), &catalog).unwrap()), (vec![(id, fields)], 1));

    let message = InboxMessage { title: "a".to_owned(), text: "b".to_owned(), data: EncodedFields::default() };
    let outcomes = [AttemptOutcome::StoredInInbox(message), AttemptOutcome::ItemsFetched(EncodedFields::default())];
    for (outcome, bytes) in outcomes.into_iter().zip([&b"\x01\x09\x01a\x01b\x00"[..], b"\x01\x0a\x00"]) {
        assert_eq!((&*records::encode_outcome(&outcome), records::decode_outcome(bytes).unwrap()), (bytes, outcome));
    }
}

#[test]
fn newer_reports_match_golden_bytes() {
    let (known, mut decision) = full_customer();
    let mut ledger = known.sections().ledger.clone();
    let sends: Vec<_> = ledger.sends().iter().collect();
    for mut send in [true, false].map(|is_over| sends.iter().find(|send| send.is_final() == is_over).unwrap().clone()) {
        let undelivered = Some(send.decided_at);
        let unsubscribed = Some(send.decided_at + SignedDuration::from_secs(1));
        send.engagement = MessageEngagement { undelivered, unsubscribed, ..send.engagement.get() }.into();
        ledger.put(send);
    }
    let fields: EncodedFields = [("price".to_owned(), Value::from(9.5))].into_iter().collect();
    let message = InboxMessage { title: "Tea".to_owned(), text: "Tea is ready".to_owned(), data: fields.clone() };
    let ledger = ledger.with_contents(SendContents {
        items: [(SendId(1), fields)].into(),
        inbox: [(SendId(2), message)].into(),
        ..SendContents::default()
    });
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::LEDGER;
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden_without_page("reports-1.txt"));
    let directory = tempfile::tempdir().unwrap();
    let read = records::load_customer(stored(&directory, "reports-1.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*read.sections().ledger, ledger);
}
