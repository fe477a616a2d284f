//! What the reports of broadcasts added to format 10.

use baton_customer::{Customer, SectionSet, StoredCustomer, StoredSections};
use baton_model::ids::DefinitionsVersion;
use baton_model::send::{OutboundMessage, SendAttributes};
use baton_model::tracking::OpenedBy;
use baton_stats::MailboxProvider::{Gmail, Gmx, Icloud, Other, Outlook, Yahoo};
use baton_stats::{CounterKey, CounterKind, StatsScope};
use baton_storage::records;

use crate::analytics::check_statistics;
use crate::golden::golden;
use crate::samples::full_customer;
use crate::section_rows::golden_without_page;
use crate::{new_section_rows, stored};

fn counters() -> impl Iterator<Item = (StatsScope, CounterKey)> {
    let measures = [
        CounterKind::Opened(OpenedBy::Person),
        CounterKind::Opened(OpenedBy::Machine),
        CounterKind::NotSentReplaced("render".to_owned()),
        CounterKind::NotSentCause("bounced_before".to_owned()),
        CounterKind::Unknown,
        CounterKind::NotSent("consent".to_owned()),
    ];
    measures.into_iter().zip([Gmail, Outlook, Yahoo, Icloud, Gmx, Other]).map(|(measure, mailbox)| {
        let key = CounterKey { channel: "email".parse().ok(), mailbox: Some(mailbox), ..CounterKey::new(measure) };
        (StatsScope::Journey("news".parse().unwrap()), key)
    })
}

#[test]
fn statistics_of_reports_match_golden_bytes() {
    check_statistics(counters(), "report-statistics-1.txt");
}

#[test]
fn opens_by_machines_match_golden_bytes() {
    let (known, mut decision) = full_customer();
    let mut ledger = known.sections().ledger.clone();
    let opened = ledger.sends().ended().iter().next().unwrap();
    ledger.set_opened_by(opened.id, OpenedBy::Machine);
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::LEDGER;
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden_without_page("machine-opens-1.txt"));
    let directory = tempfile::tempdir().unwrap();
    let read = records::load_customer(stored(&directory, "machine-opens-1.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*read.sections().ledger, ledger);
}

#[test]
fn sends_with_a_corrected_template_match_golden_bytes() {
    let (known, mut decision) = full_customer();
    let mut ledger = known.sections().ledger.clone();
    let sends = [ledger.pending().next().unwrap().clone(), ledger.sends().ended().iter().next().unwrap()];
    for send in sends {
        let kind = SendAttributes { corrected_in: Some(DefinitionsVersion(300)), ..SendAttributes::clone(&send.kind) };
        ledger.put(OutboundMessage { kind: kind.into(), ..send });
    }
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::LEDGER;
    let written = new_section_rows(&customer, &decision);
    assert_eq!(written, golden("corrected-sends-1.txt", &written));
    let directory = tempfile::tempdir().unwrap();
    let read = records::load_customer(stored(&directory, "corrected-sends-1.txt").as_ref(), known.id()).unwrap();
    assert_eq!(*read.unwrap().sections().ledger, ledger);
}
