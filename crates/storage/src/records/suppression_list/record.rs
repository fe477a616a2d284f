//! Encodes a record of the suppression list. Layout version 5 stores its statements. [Earlier
//! versions](super::record_before_11) store its entries.

use baton_model::format::DataFormat;
use baton_model::suppression::{AddressLink, ImportedEntry, StatementKind, StoredStatement, SuppressionRecord};
use bytes::Bytes;

use super::record_before_11;
use crate::records::ReadRowError;
use crate::records::layout::{Layout, decode_row_with, encode_row_with, layout_enum, layout_struct};

const VERSION: u8 = 5;

layout_struct!(StoredStatement { at, delay, kind, cause, scope, author, id, by, detail });
layout_enum!(StatementKind { 1 => Lift, 2 => Annulment, 3 => Retained, 4 => OptOut, 5 => Attribution(before) });
layout_struct!(AddressLink { kind, key, until, linked_at });
layout_struct!(ImportedEntry { cause, scope, import, statement, is_touched });

pub(super) fn write(record: &SuppressionRecord, format: DataFormat) -> Bytes {
    // An author or a link shows that the format has been raised, even if this node has not learned of that yet.
    let is_raised = !record.links.is_empty() || record.statements.iter().any(|statement| statement.author.is_some());
    if format < DataFormat::LISTED_OPT_OUTS && !is_raised {
        return record_before_11::write(record);
    }
    let SuppressionRecord { address, statements, entries: _, seen, imports, is_erased, is_shortened, links } = record;
    encode_row_with(VERSION, |out| {
        address.put(out);
        seen.put(out);
        imports.put(out);
        is_erased.put(out);
        is_shortened.put(out);
        links.put(out);
        statements.put(out);
    })
}

pub(super) fn read(key: &[u8], value: &[u8]) -> Result<SuppressionRecord, ReadRowError> {
    let record = match value.first() {
        Some(&version @ 1..VERSION) => record_before_11::read(version, value),
        _ => decode_row_with(VERSION, value, |input| {
            let mut record = SuppressionRecord {
                address: Layout::take(input)?,
                seen: Layout::take(input)?,
                imports: Layout::take(input)?,
                is_erased: Layout::take(input)?,
                is_shortened: Layout::take(input)?,
                links: Layout::take(input)?,
                ..SuppressionRecord::default()
            };
            record.extend(Layout::take(input)?);
            Ok(record)
        }),
    };
    record.map_err(|cause| ReadRowError::row("suppression list", key, cause))
}
