//! Golden-byte tests for statistics, the index of customers who need attention, and experiment assignments.

use baton_customer::{
    ConversionWatch, Customer, Decision, EnrolmentVariant, Enrolments, ExperimentState, HoldoutSide, SectionSet,
    StoredCustomer, StoredSections, UnitTrial,
};
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::send::MessageStatus;
use baton_ports::record_store::Records;
use baton_stats::{
    CounterDelta, CounterKey, CounterKind, CounterValue, StatsCalendar, StatsGrouping, StatsJournalEntry, StatsQuery,
    StatsScope, StatsSubject, TimeGrain, VariantRef,
};
use baton_storage::records::{self, GaugeCoverage, StatsReader};
use jiff::tz::TimeZone;

use crate::golden::golden;
use crate::samples::full_customer;
use crate::section_rows::golden_without_page;
use crate::{decision_writes, golden_rows, new_section_rows, stored, text};

fn variant() -> VariantRef {
    VariantRef { split: "tone".parse().unwrap(), id: "warm".to_owned() }
}

fn entry(calendar: &StatsCalendar) -> StatsJournalEntry {
    let reason = || "consent".to_owned();
    let measures = [
        CounterKind::Entered,
        CounterKind::Refused(reason()),
        CounterKind::Arrived,
        CounterKind::Left { by: "else".to_owned(), to: "b".parse().ok() },
        CounterKind::Exited(reason()),
        CounterKind::Goal,
        CounterKind::Message(MessageStatus::Opened),
        CounterKind::Held(reason()),
        CounterKind::NotSent(reason()),
        CounterKind::Units { held_out: true },
        CounterKind::Converted { held_out: false },
        CounterKind::Waiting,
        CounterKind::Stuck,
        CounterKind::Asking,
        CounterKind::HeldNow(reason()),
        CounterKind::Underway,
        CounterKind::Dead,
        CounterKind::Parked,
        CounterKind::Customers,
    ];
    let mut entry = StatsJournalEntry::default();
    entry.extend(measures.into_iter().zip(-3..).map(|(measure, count): (_, i64)| CounterDelta {
        subject: StatsSubject {
            scope: if measure == CounterKind::Customers {
                StatsScope::Customers
            } else {
                StatsScope::Journey("cart".parse().unwrap())
            },
            version: DefinitionsVersion(300),
        },
        at: (!measure.is_gauge()).then_some(calendar.now),
        key: CounterKey { variant: (count % 2 == 0).then(variant), step: "a".parse().ok(), ..CounterKey::new(measure) },
        amount: CounterValue { count, value: 19.9, last_customer: "ana".parse().ok() },
    }));
    entry
}

#[test]
fn statistics_match_golden_bytes() {
    let calendar = StatsCalendar::new(TimeZone::UTC, "2026-01-01T10:20:00Z".parse().unwrap());
    let written = [
        records::journal_write(1, &entry(&calendar)),
        records::gauge_coverage_write(Some(GaugeCoverage::Complete)),
        records::attention_write(&"ana".parse().unwrap(), true),
    ];
    let written = written.each_ref().map(text);
    assert_eq!(written.as_slice(), golden("journal-1.txt", &written));
    let directories = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let journal = stored(&directories[0], "journal-1.txt");
    assert_eq!(records::gauge_coverage(journal.as_ref()).unwrap(), Some(GaugeCoverage::Complete));
    let written: Vec<_> = records::fold_journal(journal.as_ref(), &calendar).unwrap().writes.iter().map(text).collect();
    // The pages of `figures-1.txt` have more: they count experiments by the hour, too.
    assert_eq!(written, golden("figures-2.txt", &written));
    let pages = stored(&directories[1], "figures-1.txt");
    for (time, step) in [(None, true), (Some(TimeGrain::Day), false), (Some(TimeGrain::Hour), true)] {
        let query = StatsQuery {
            by: StatsGrouping { version: true, step, variant: step, time, ..StatsGrouping::default() },
            ..StatsQuery::default()
        };
        let table = |rows: &dyn Records| StatsReader::new(rows).unwrap().table(&query, &calendar).unwrap();
        assert!(!table(pages.as_ref()).0.is_empty() && table(pages.as_ref()) == table(journal.as_ref()), "{query:?}");
    }
}

/// Returns a customer who has nothing but these enrolments, and the decision that writes them.
pub(crate) fn with_only(enrolments: &Enrolments) -> (Customer, Decision) {
    let (known, decision) = full_customer();
    let sections = StoredSections { enrolments: enrolments.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    (customer, Decision { sections: SectionSet::ENROLMENTS, history: Vec::new(), ..decision })
}

/// Checks the rows of such a customer against a golden file, and reads them back.
pub(crate) fn check_enrolments(enrolments: &Enrolments, name: &str) {
    let (customer, decision) = with_only(enrolments);
    let known_rows = golden_rows("records-4.txt");
    let written = decision_writes(&customer, &decision);
    let written: Vec<_> = written.iter().filter(|row| !known_rows.contains(row)).map(text).collect();
    assert_eq!(written, golden(name, &written));
    assert_eq!(read_enrolments(name), *enrolments);
}

pub(crate) fn read_enrolments(name: &str) -> Enrolments {
    let directory = tempfile::tempdir().unwrap();
    let loaded = records::load_customer(stored(&directory, name).as_ref(), full_customer().0.id()).unwrap().unwrap();
    loaded.sections().enrolments.clone()
}

/// All that format 7 can store of experiments.
pub(crate) fn with_experiments() -> Enrolments {
    let version = DefinitionsVersion(300);
    let at = jiff::Timestamp::UNIX_EPOCH;
    let trial = |converted, watch| UnitTrial { converted, ..UnitTrial::new(version, watch) };
    let context = Some(baton_model::value::EncodedFields::default());
    let watched = ConversionWatch::Goal { until: Some(at), key: "cart-1".parse().ok(), context };
    let trials = [
        ("a", trial(false, watched)),
        ("b", trial(true, ConversionWatch::Closed)),
        ("c", trial(false, ConversionWatch::Closed)),
    ];
    let side = |(journey, trial): (&str, _)| {
        ((journey.parse().unwrap(), format!("holdout {journey}")), HoldoutSide { held_out: journey == "a", trial })
    };
    let journey = "a".parse().unwrap();
    let trial = Some(trial(false, ConversionWatch::Enrolment));
    let assignments = vec![EnrolmentVariant { enrolment: EnrolmentId(7), journey, variant: variant(), at, trial }];
    let experiments = ExperimentState { holdouts: trials.map(side).into(), assignments, ..ExperimentState::default() };
    Enrolments { experiments, ..full_customer().0.sections().enrolments.clone() }
}

#[test]
fn experiments_of_layout_version_3_are_read() {
    assert_eq!(read_enrolments("experiments-1.txt"), with_experiments());
}

#[test]
fn unknown_messages_match_golden_bytes() {
    let (known, mut decision) = full_customer();
    let at = jiff::Timestamp::UNIX_EPOCH;
    let ledger = known.sections().ledger.clone().with_unknown([(SendId(1), at)].into());
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), StoredCustomer { sections, ..StoredCustomer::default() });
    decision.sections = SectionSet::LEDGER;
    let directory = tempfile::tempdir().unwrap();
    let mut written = new_section_rows(&customer, &decision);
    let mut entry = StatsJournalEntry::default();
    entry.add(CounterDelta {
        subject: StatsSubject { scope: StatsScope::Journey("cart".parse().unwrap()), version: DefinitionsVersion(300) },
        at: Some(at),
        key: CounterKey::new(CounterKind::Unknown),
        amount: CounterValue::from_count(1),
    });
    written.push(text(&records::journal_write(1, &entry)));
    assert_eq!(written, golden_without_page("unknown-1.txt"));
    let loaded = records::load_customer(stored(&directory, "unknown-1.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*loaded.sections().ledger, ledger);
}
