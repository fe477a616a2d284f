//! Writes the sections that a decision has changed, as a new delta or a new base.
//!
//! A delta is cumulative, so a load never reads more than two rows. Once the deltas add up to the size of the base, a new base is cheaper.

use std::borrow::Cow;

use baton_customer::{Customer, Decision, SectionSet, StateRows};
use baton_model::format::DataFormat;
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::{Header, RECENT_EVENTS, SECTION_COUNT, State, VERSION};
use crate::records::customer::{delete, each_section, put};
use crate::records::layout::{Layout, row_by};
use crate::records::{event_index, key, legacy};

/// A smaller base is always replaced, because a delta would save less than it costs to read.
const SMALL_BASE_BYTES: usize = 512;

/// A section that is smaller in the base is not compressed.
const DICTIONARY_BYTES_MIN: usize = 128;

/// A change of these replaces the base, because they may have dropped personal data. Retention changes the marks.
const BASE_ONLY: [SectionSet; 3] = [SectionSet::MARKS, SectionSet::IDENTITY, SectionSet::FAILURES];

const WAS_CHECKED: &str = "the rows were written here, or checked when they were loaded";

/// The new bytes of the sections that have changed, by number.
type Changes = [Option<Bytes>; SECTION_COUNT];

/// The bytes that a row has of each section.
type Parts<'a> = [Option<Cow<'a, [u8]>>; SECTION_COUNT];

/// Adds the rows of the state and of the event index, and remembers the former in the customer.
pub(in crate::records) fn write(
    customer: &mut Customer,
    decision: &Decision,
    format: DataFormat,
    writes: &mut Vec<RowWrite>,
) {
    let mut sections = decision.sections.with(SectionSet::HEAD);
    let (old, base_bytes) = match &customer.state_rows {
        StateRows::Base { base, delta } => (State::parse(base, delta.as_deref()).expect(WAS_CHECKED), base.len()),
        StateRows::None | StateRows::Legacy => (State::default(), 0),
    };
    let mut header = Header { has_seen: customer.dedup_entries().next().is_some(), ..old.header };
    if customer.state_rows == StateRows::Legacy {
        writes.extend(legacy::removal(customer, decision));
        sections = sections.with(legacy::stored_sections(customer));
        header.checkpoint = legacy::checkpoint(customer);
    }
    if decision.sections.contains(SectionSet::CHECKPOINT) {
        header.checkpoint = customer.sections().head.next_input.0;
    }

    let mut changes = Changes::default();
    each_section(customer, sections, format, |number, bytes| changes[usize::from(number)] = Some(bytes));
    changes[usize::from(RECENT_EVENTS)] =
        event_index::write(customer, decision, old.header.checkpoint..header.checkpoint, writes);

    let needs_base =
        base_bytes < SMALL_BASE_BYTES || header.is_sensitive || BASE_ONLY.iter().any(|it| sections.contains(*it));
    if !needs_base && let Some(row) = delta_row(&old, header, &changes, base_bytes) {
        if let StateRows::Base { delta, .. } = &mut customer.state_rows {
            *delta = Some(row[..].into());
        }
        return writes.push(put(key::delta(customer.id()), row));
    }
    let row = base_row(&old, header, &changes, customer);
    if old.header.delta_bytes > 0 {
        writes.push(delete(key::delta(customer.id())));
    }
    customer.state_rows = StateRows::Base { base: row[..].into(), delta: None };
    writes.push(put(key::base(customer.id()), row));
}

/// `None` if a new base is due.
fn delta_row(old: &State<'_>, header: Header, changes: &Changes, base_bytes: usize) -> Option<Bytes> {
    let parts: Parts<'_> = std::array::from_fn(|number| match &changes[number] {
        Some(section) if old.base[number] == Some(section) => None,
        Some(section) => Some(compress(section, old.base[number].unwrap_or_default()).into()),
        None => old.delta[number].map(Cow::Borrowed),
    });
    let delta_bytes = header.delta_bytes + (size_of::<Header>() + size(&parts)) as u64;
    (delta_bytes < base_bytes as u64).then(|| join(Header { delta_bytes, ..header }, &parts))
}

fn base_row(old: &State<'_>, header: Header, changes: &Changes, customer: &Customer) -> Bytes {
    let mut parts = Parts::default();
    let mut checksum = crc32fast::Hasher::new();
    for ((number, part), changed) in (0..).zip(&mut parts).zip(changes) {
        *part = changed.as_deref().map(Cow::Borrowed).or_else(|| old.section(number).expect(WAS_CHECKED));
        checksum.update(part.as_deref().unwrap_or_default());
    }
    let is_sensitive = customer.has_sensitive_values();
    join(Header { is_sensitive, base_checksum: checksum.finalize(), delta_bytes: 0, ..header }, &parts)
}

fn compress(section: &[u8], base: &[u8]) -> Vec<u8> {
    if base.len() < DICTIONARY_BYTES_MIN {
        return [&[0], section].concat();
    }
    let block = lz4_flex::block::compress_with_dict(section, base);
    let mut bytes = Vec::with_capacity(size_of::<u64>() + block.len());
    (section.len() as u64).put(&mut bytes);
    bytes.extend(block);
    bytes
}

fn size(parts: &Parts<'_>) -> usize {
    parts.iter().flatten().map(|part| part.len()).sum()
}

fn join(header: Header, parts: &Parts<'_>) -> Bytes {
    row_by(VERSION, |out| {
        header.put(out);
        for (number, part) in (0..).zip(parts) {
            let Some(part) = part else { continue };
            out.push(number);
            (part.len() as u64).put(out);
            out.extend_from_slice(part);
        }
    })
}
