//! Figures, the index of attention, and where a customer is in experiments.

use baton_customer::{
    Assignment, Customer, Enrolments, Experiments, SectionSet, Stored, StoredSections, Trial, TrialGoal,
};
use baton_model::format::Format;
use baton_model::ids::{DefinitionsVersion, EnrolmentId, SendId};
use baton_model::send::MessageStatus;
use baton_ports::record_store::Records;
use baton_stats::{Amount, By, Calendar, Fact, Figure, Grain, JournalEntry, Measure, Query, Subject, Variant};
use baton_storage::records::{self, Counting, Figures};
use jiff::tz::TimeZone;

use crate::everything::everything;
use crate::golden::golden;
use crate::{rows, stored, text};

fn variant() -> Variant {
    Variant { split: "tone".parse().unwrap(), id: "warm".to_owned() }
}

fn entry(calendar: &Calendar) -> JournalEntry {
    let reason = || "consent".to_owned();
    let measures = [
        Measure::Entered,
        Measure::Refused(reason()),
        Measure::Arrived,
        Measure::Left { by: "else".to_owned(), to: "b".parse().ok() },
        Measure::Exited(reason()),
        Measure::Goal,
        Measure::Message(MessageStatus::Opened),
        Measure::Held(reason()),
        Measure::NotSent(reason()),
        Measure::Units { held_out: true },
        Measure::Converted { held_out: false },
        Measure::Waiting,
        Measure::Stuck,
        Measure::Asking,
        Measure::HeldNow(reason()),
        Measure::Underway,
        Measure::Dead,
        Measure::Parked,
        Measure::Customers,
    ];
    let mut entry = JournalEntry::default();
    entry.extend(measures.into_iter().zip(-3..).map(|(measure, count): (_, i64)| Fact {
        subject: Subject {
            journey: "cart".parse().ok().filter(|_| measure != Measure::Customers),
            version: DefinitionsVersion(300),
        },
        at: (!measure.is_gauge()).then_some(calendar.now),
        figure: Figure { variant: (count % 2 == 0).then(variant), step: "a".parse().ok(), measure },
        amount: Amount { count, value: 19.9, last: "ana".parse().ok() },
    }));
    entry
}

#[test]
fn figures_are_written_and_read_as_ever() {
    let calendar = Calendar { zone: TimeZone::UTC, now: "2026-01-01T10:20:00Z".parse().unwrap() };
    let written = [
        records::journal_write(1, &entry(&calendar)),
        records::counting_write(Some(Counting::Everybody)),
        records::attention_write(&"ana".parse().unwrap(), true),
    ];
    let written = written.each_ref().map(text);
    assert_eq!(written.as_slice(), golden("journal-1.txt", &written));
    let folders = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
    let journal = stored(&folders[0], "journal-1.txt");
    assert_eq!(records::counting(journal.as_ref()).unwrap(), Some(Counting::Everybody));
    let written: Vec<_> = records::fold(journal.as_ref(), &calendar).unwrap().writes.iter().map(text).collect();
    assert_eq!(written, golden("figures-1.txt", &written));
    let pages = stored(&folders[1], "figures-1.txt");
    for (time, step) in [(None, true), (Some(Grain::Day), false), (Some(Grain::Hour), true)] {
        let query = Query { by: By { version: true, step, variant: step, time }, ..Query::default() };
        let table = |rows: &dyn Records| Figures::of(rows).unwrap().table(&query, &calendar).unwrap();
        assert!(!table(pages.as_ref()).0.is_empty() && table(pages.as_ref()) == table(journal.as_ref()), "{query:?}");
    }
}

#[test]
fn experiments_are_written_and_read_as_ever() {
    let ((known, mut decision), version, at) =
        (everything(Format::NEWEST), DefinitionsVersion(300), jiff::Timestamp::UNIX_EPOCH);
    let watched = TrialGoal::Watched {
        until: Some(at),
        key: "cart-1".parse().ok(),
        context: Some(baton_model::value::Packed::default()),
    };
    let trials = [("a", watched), ("b", TrialGoal::Reached), ("c", TrialGoal::Missed)];
    let trials = trials
        .map(|(journey, goal)| (journey.parse().unwrap(), Trial { version, held_out: journey == "a", goal }))
        .into();
    let assignments = vec![Assignment {
        enrolment: EnrolmentId(7),
        journey: "a".parse().unwrap(),
        version,
        variant: variant(),
        at,
        is_first: true,
        reached: false,
    }];
    let enrolments =
        Enrolments { experiments: Experiments { trials, assignments }, ..known.sections().enrolments.clone() };
    let sections = StoredSections { enrolments: enrolments.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), Stored { sections, ..Stored::default() });
    (decision.sections, decision.history) = (SectionSet::ENROLMENTS, Vec::new());
    let (known_rows, folder) = (rows(Format::NEWEST), tempfile::tempdir().unwrap());
    let written = records::decision_writes(&customer, &decision, Format::FIGURES);
    let written: Vec<_> = written.iter().filter(|row| !known_rows.contains(row)).map(text).collect();
    assert_eq!(written, golden("experiments-1.txt", &written));
    let loaded = records::load_customer(stored(&folder, "experiments-1.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*loaded.sections().enrolments, enrolments);
}

#[test]
fn unknown_messages_are_written_and_read_as_ever() {
    let ((known, mut decision), at) = (everything(Format::FIGURES), jiff::Timestamp::UNIX_EPOCH);
    let ledger = known.sections().ledger.clone().with_unknown([(SendId(1), at)].into());
    let sections = StoredSections { ledger: ledger.clone(), ..StoredSections::default() };
    let customer = Customer::restore(known.id().clone(), Stored { sections, ..Stored::default() });
    decision.sections = SectionSet::LEDGER;
    let (known_rows, folder) = (rows(Format::FIGURES), tempfile::tempdir().unwrap());
    let mut written = records::decision_writes(&customer, &decision, Format::UNKNOWN_COUNTED);
    written.retain(|row| !known_rows.contains(row));
    let mut entry = JournalEntry::default();
    entry.add(Fact {
        subject: Subject { journey: "cart".parse().ok(), version: DefinitionsVersion(300) },
        at: Some(at),
        figure: Figure { variant: None, step: None, measure: Measure::Unknown },
        amount: Amount::of(1),
    });
    let written: Vec<_> = written.iter().chain([&records::journal_write(1, &entry)]).map(text).collect();
    assert_eq!(written, golden("unknown-1.txt", &written));
    let loaded = records::load_customer(stored(&folder, "unknown-1.txt").as_ref(), known.id()).unwrap().unwrap();
    assert_eq!(*loaded.sections().ledger, ledger);
}
