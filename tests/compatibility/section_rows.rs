//! Shows a customer's base row as one row for each section, which is how formats 1 to 8 stored them. A section has the
//! same bytes in both layouts, so the golden files of those formats still pin the sections that Baton writes.

use baton_customer::{Customer, Decision, SectionSet};
use baton_model::encoding::ByteReader;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{self, CustomerPart};

use crate::{decision_writes, rows, text};

const SECTIONS: [(u8, SectionSet); 11] = [
    (1, SectionSet::HEAD),
    (2, SectionSet::PROFILE),
    (3, SectionSet::SEGMENTS),
    (4, SectionSet::ENROLMENTS),
    (5, SectionSet::LEDGER),
    (6, SectionSet::MARKS),
    (7, SectionSet::TIMERS),
    (8, SectionSet::FAILURES),
    (11, SectionSet::IDENTITY),
    (16, SectionSet::RULES),
    (17, SectionSet::RULES_POSITION),
];

/// The rows of a customer's first decision, with the changed sections in the place of the base row.
pub(crate) fn section_rows(customer: &Customer, decision: &Decision) -> Vec<RowWrite> {
    let mut rows = decision_writes(customer, decision);
    let base = rows.remove(0);
    assert_eq!(records::customer_row(&base.key).unwrap().1, CustomerPart::Base);
    let value = base.value.unwrap();
    let mut input = ByteReader::new(&value);
    // The layout version, and the five fields of the header.
    for _ in 0..6 {
        input.u64().unwrap();
    }
    let mut sections = Vec::new();
    while !input.rest().is_empty() {
        let number = input.byte().unwrap();
        let length = input.count().unwrap();
        let value = Some(input.bytes(length).unwrap().to_vec().into());
        if SECTIONS.iter().any(|(known, section)| *known == number && decision.sections.contains(*section)) {
            let key = [&[0x10, 0, 0], customer.id().as_str().as_bytes(), &[0, number]].concat().into();
            sections.push(RowWrite { key, value });
        }
    }
    [sections, rows].concat()
}

/// Those of these rows that the sample customer does not have, as lines of a golden file.
pub(crate) fn new_section_rows(customer: &Customer, decision: &Decision) -> Vec<String> {
    let known = [rows(), crate::golden_rows("records-4.txt")].concat();
    section_rows(customer, decision).iter().filter(|row| !known.contains(row)).map(text).collect()
}

/// The lines of such a golden file without the empty page of the event index, which only that layout has.
pub(crate) fn golden_without_page(name: &str) -> Vec<String> {
    let is_page = |row: &RowWrite| matches!(records::customer_row(&row.key), Some((_, CustomerPart::EventPage(_))));
    crate::golden_rows(name).iter().filter(|row| !is_page(row)).map(text).collect()
}
