//! Encodes the suppression list's record of one address. Layout version 2 adds when each entry became active, and
//! version 3 adds the changes that came from imports. Version 4 has the same fields, and marks the address of an erased
//! customer. Version 5 adds that mark as a field, and the author of each entry. A row uses the lowest version that can
//! represent it.

use baton_model::encoding::ByteReader;
use baton_model::suppression::{ImportedEntry, SuppressionEntry, SuppressionRecord};
use bytes::Bytes;

use crate::records::ReadRowError;
use crate::records::layout::{
    Layout, MalformedDataError, decode_row, decode_row_with, encode_row, encode_row_with, layout_struct,
};

pub(super) fn write(record: &SuppressionRecord) -> Bytes {
    let version = if record.entries.iter().any(|entry| entry.author.is_some()) {
        5
    } else if record.is_erased {
        4
    } else if record.imports.is_empty() {
        2
    } else {
        3
    };
    if version == 2 && record.entries.iter().all(|entry| entry.active_since.is_none()) {
        return encode_row(1, record);
    }
    encode_row_with(version, |out| {
        record.put(out);
        for entry in &record.entries {
            entry.active_since.put(out);
        }
        if version >= 3 {
            record.imports.put(out);
        }
        if version >= 5 {
            record.is_erased.put(out);
            for entry in &record.entries {
                entry.author.put(out);
            }
        }
    })
}

pub(super) fn read(key: &[u8], value: &[u8]) -> Result<SuppressionRecord, ReadRowError> {
    let version = value.first().map_or(2, |version| *version).clamp(2, 5);
    let take = |input: &mut ByteReader<'_>| {
        let mut record = SuppressionRecord::take(input)?;
        for entry in &mut record.entries {
            entry.active_since = Layout::take(input)?;
        }
        record.is_erased = version == 4;
        if version >= 3 {
            record.imports = Layout::take(input)?;
        }
        if version >= 5 {
            record.is_erased = Layout::take(input)?;
            for entry in &mut record.entries {
                entry.author = Layout::take(input)?;
            }
        }
        Ok(record)
    };
    let record = if value.first() == Some(&1) { decode_row(1, value) } else { decode_row_with(version, value, take) };
    record.map_err(|cause| ReadRowError::row("suppression list", key, cause))
}

layout_struct!(ImportedEntry { cause, scope, import, statement, is_touched });

impl Layout for SuppressionRecord {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { address, entries, seen, imports: _, is_erased: _ } = self;
        address.put(out);
        entries.put(out);
        seen.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self {
            address: Layout::take(input)?,
            entries: Layout::take(input)?,
            seen: Layout::take(input)?,
            imports: Vec::new(),
            is_erased: false,
        })
    }
}

impl Layout for SuppressionEntry {
    fn put(&self, out: &mut Vec<u8>) {
        let Self { cause, scope, is_active, at, id, by, detail, active_since: _, author: _ } = self;
        cause.put(out);
        scope.put(out);
        is_active.put(out);
        at.put(out);
        id.put(out);
        by.put(out);
        detail.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok(Self {
            cause: Layout::take(input)?,
            scope: Layout::take(input)?,
            is_active: Layout::take(input)?,
            at: Layout::take(input)?,
            id: Layout::take(input)?,
            by: Layout::take(input)?,
            detail: Layout::take(input)?,
            active_since: None,
            author: None,
        })
    }
}

#[cfg(test)]
impl crate::records::tests::generator::Generate for SuppressionEntry {
    fn generate(choices: &mut crate::records::tests::generator::Choices<'_>) -> Self {
        use crate::records::tests::generator::Generate;
        Self {
            cause: Generate::generate(choices),
            scope: Generate::generate(choices),
            is_active: Generate::generate(choices),
            at: Generate::generate(choices),
            id: Generate::generate(choices),
            by: Generate::generate(choices),
            detail: Generate::generate(choices),
            active_since: None,
            author: None,
        }
    }
}

#[cfg(test)]
impl crate::records::tests::generator::Generate for SuppressionRecord {
    fn generate(choices: &mut crate::records::tests::generator::Choices<'_>) -> Self {
        use crate::records::tests::generator::Generate;
        Self {
            address: Generate::generate(choices),
            entries: Generate::generate(choices),
            seen: Generate::generate(choices),
            imports: Vec::new(),
            is_erased: false,
        }
    }
}
