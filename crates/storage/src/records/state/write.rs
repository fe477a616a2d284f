//! Writes the sections of a customer's state that a decision has changed. It replaces either the *base* row, which has
//! all sections, or the *delta* row, which has the changes since the base.
//!
//! The delta is cumulative, so a load never reads more than two rows. Once the written deltas add up to the size of the
//! base, a new base is cheaper.

use std::borrow::Cow;

use baton_customer::{Customer, Decision, SectionSet, StateRows};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;

use super::{EncodedState, RECENT_EVENTS, SECTION_COUNT, StateHeader, VERSION};
use crate::records::customer::{delete, encode_sections, put};
use crate::records::layout::{Layout, encode_row_with};
use crate::records::{event_index, key, legacy};

/// A smaller base is always replaced, because a delta would save less than it costs to read.
const SMALL_BASE_BYTES: usize = 512;

/// A section is compressed against its version in the base only if that version has at least this size.
const DICTIONARY_BYTES_MIN: usize = 128;

/// A change to these sections replaces the base, which may hold personal data that was just removed. `MARKS` is listed
/// because it changes whenever retention removes old data.
const BASE_ONLY: [SectionSet; 3] = [SectionSet::MARKS, SectionSet::IDENTITY, SectionSet::FAILURES];

const ROWS_ARE_VALID: &str = "the rows were written here, or checked when they were loaded";

/// The new bytes of the sections that have changed, by number.
type ChangedSections = [Option<Bytes>; SECTION_COUNT];

/// The bytes to store for each section, by number.
type RowSections<'a> = [Option<Cow<'a, [u8]>>; SECTION_COUNT];

/// Appends the writes for the state and the event index, and caches the new state rows in `customer`.
pub(in crate::records) fn write(customer: &mut Customer, decision: &Decision, writes: &mut Vec<RowWrite>) {
    let mut sections = decision.sections.with(SectionSet::HEAD);
    let (old, base_bytes) = match &customer.state_rows {
        StateRows::Base { base, delta } => {
            (EncodedState::parse(base, delta.as_deref()).expect(ROWS_ARE_VALID), base.len())
        }
        StateRows::None | StateRows::Legacy => (EncodedState::default(), 0),
    };
    let mut header = StateHeader { has_dedup_ids: customer.dedup_entries().next().is_some(), ..old.header };
    if customer.state_rows == StateRows::Legacy {
        writes.extend(legacy::removal(customer, decision));
        sections = sections.with(legacy::stored_sections(customer));
        header.checkpoint = legacy::checkpoint(customer);
    }
    if decision.sections.contains(SectionSet::CHECKPOINT) {
        header.checkpoint = customer.sections().head.next_input.0;
    }

    let mut changes = ChangedSections::default();
    encode_sections(customer, sections, |number, bytes| changes[usize::from(number)] = Some(bytes));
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

/// Encodes the new delta, or returns `None` if a new base is due.
fn delta_row(
    old: &EncodedState<'_>,
    header: StateHeader,
    changes: &ChangedSections,
    base_bytes: usize,
) -> Option<Bytes> {
    let parts: RowSections<'_> = std::array::from_fn(|number| match &changes[number] {
        Some(section) if old.base[number] == Some(section) => None,
        Some(section) => Some(compress(section, old.base[number].unwrap_or_default()).into()),
        None => old.delta[number].map(Cow::Borrowed),
    });
    let delta_bytes = header.delta_bytes + (size_of::<StateHeader>() + size(&parts)) as u64;
    (delta_bytes < base_bytes as u64).then(|| join_sections(StateHeader { delta_bytes, ..header }, &parts))
}

fn base_row(old: &EncodedState<'_>, header: StateHeader, changes: &ChangedSections, customer: &Customer) -> Bytes {
    let mut parts = RowSections::default();
    let mut checksum = crc32fast::Hasher::new();
    for ((number, part), changed) in (0..).zip(&mut parts).zip(changes) {
        *part = changed.as_deref().map(Cow::Borrowed).or_else(|| old.section(number).expect(ROWS_ARE_VALID));
        checksum.update(part.as_deref().unwrap_or_default());
    }
    let is_sensitive = customer.has_sensitive_values();
    join_sections(StateHeader { is_sensitive, base_checksum: checksum.finalize(), delta_bytes: 0, ..header }, &parts)
}

fn compress(section: &[u8], base: &[u8]) -> Vec<u8> {
    if base.len() < DICTIONARY_BYTES_MIN {
        // A length of 0 marks the section as uncompressed.
        return [&[0], section].concat();
    }
    let block = lz4_flex::block::compress_with_dict(section, base);
    let mut bytes = Vec::with_capacity(size_of::<u64>() + block.len());
    (section.len() as u64).put(&mut bytes);
    bytes.extend(block);
    bytes
}

fn size(parts: &RowSections<'_>) -> usize {
    parts.iter().flatten().map(|part| part.len()).sum()
}

fn join_sections(header: StateHeader, parts: &RowSections<'_>) -> Bytes {
    encode_row_with(VERSION, |out| {
        header.put(out);
        for (number, part) in (0..).zip(parts) {
            let Some(part) = part else { continue };
            out.push(number);
            (part.len() as u64).put(out);
            out.extend_from_slice(part);
        }
    })
}
