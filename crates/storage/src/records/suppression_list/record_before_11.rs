//! The layouts of a record of the suppression list before data format 11, which store its entries. Version 2 adds when
//! each entry became active, and version 3 the changes that came from imports. Version 4 has the same fields, and marks
//! the address of an erased customer. Data format 10 uses the lowest version that can represent a record.

use baton_model::suppression::{BY_ERASURE, SuppressionEntry, SuppressionRecord};
use bytes::Bytes;

use crate::records::layout::{Layout, MalformedDataError, decode_row_with, encode_row_with};

pub(super) fn write(record: &SuppressionRecord) -> Bytes {
    let SuppressionRecord { address, entries, seen, imports, is_erased, .. } = record;
    let version = if *is_erased {
        4
    } else if !imports.is_empty() {
        3
    } else if entries.iter().any(|entry| entry.active_since.is_some()) {
        2
    } else {
        1
    };
    encode_row_with(version, |out| {
        address.put(out);
        entries.put(out);
        seen.put(out);
        for entry in entries.iter().filter(|_| version >= 2) {
            entry.active_since.put(out);
        }
        if version >= 3 {
            imports.put(out);
        }
    })
}

pub(super) fn read(version: u8, value: &[u8]) -> Result<SuppressionRecord, MalformedDataError> {
    decode_row_with(version, value, |input| {
        let address = Layout::take(input)?;
        let mut entries: Vec<SuppressionEntry> = Layout::take(input)?;
        let seen = Layout::take(input)?;
        for entry in &mut entries {
            entry.active_since = if version >= 2 { Layout::take(input)? } else { None };
            entry.is_retained = entry.is_active && entry.by == BY_ERASURE;
        }
        let imports = if version >= 3 { Layout::take(input)? } else { Vec::new() };
        let mut record = SuppressionRecord { address, seen, imports, is_erased: version == 4, ..Default::default() };
        record.restate(entries);
        Ok(record)
    })
}
