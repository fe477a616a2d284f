//! Stores a customer's state, which consists of numbered sections such as the profile, in two rows. The *base* has all
//! sections, and the *delta* has those that have changed since.
//!
//! Key: kind 0x14, the customer, 0x00, and 0 for the base or 1 for the delta. Value, layout version 1: a
//! [`StateHeader`], then the number, length and bytes of each section. In a delta, those bytes are the section's length
//! and an LZ4 block whose dictionary is the section in the base, or else 0 and the uncompressed section.

mod write;

use std::borrow::Cow;

use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::key::{self};
use super::layout::{ByteReader, Layout, MalformedDataError, decode_row_with, layout_struct};
use super::{ReadRowError, failures, identity, legacy, marks};

pub(super) use self::write::write;

const VERSION: u8 = 1;

/// The section with the entries of the event index that no page has yet.
pub(super) const RECENT_EVENTS: u8 = 20;

/// One more than the highest number of a section.
const SECTION_COUNT: usize = RECENT_EVENTS as usize + 1;

/// No LZ4 block expands by a larger factor.
const EXPANSION_MAX: usize = 255;

/// The header of both rows. The delta's header supersedes that of the base.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct StateHeader {
    /// The event index covers the customer's history below this input number.
    pub(super) checkpoint: u64,
    /// Whether the customer may have rows with the message ids of removed events, for deduplication.
    pub(super) has_dedup_ids: bool,
    /// The base has a sensitive value, so the next change must replace it.
    is_sensitive: bool,
    /// The CRC-32 of the base's sections. LZ4 would not notice a wrong dictionary.
    base_checksum: u32,
    /// The bytes of all deltas that were written since the base.
    delta_bytes: u64,
}

layout_struct!(StateHeader { checkpoint, has_dedup_ids, is_sensitive, base_checksum, delta_bytes });

/// The bytes of a row by section number.
type SectionSlices<'a> = [Option<&'a [u8]>; SECTION_COUNT];

/// Both rows, split into sections. A section is decompressed when it is read.
#[derive(Default)]
pub(super) struct EncodedState<'a> {
    pub(super) header: StateHeader,
    base: SectionSlices<'a>,
    delta: SectionSlices<'a>,
}

impl<'a> EncodedState<'a> {
    pub(super) fn parse(base: &'a [u8], delta: Option<&'a [u8]>) -> Result<Self, MalformedDataError> {
        let mut state = Self::default();
        state.header = split_sections(base, &mut state.base)?;
        if let Some(delta) = delta {
            let header = split_sections(delta, &mut state.delta)?;
            if header.base_checksum != state.header.base_checksum {
                return Err(MalformedDataError::WrongDelta);
            }
            state.header = header;
        }
        Ok(state)
    }

    /// Parses possibly corrupt rows, keeping the sections that precede the damage.
    pub(super) fn salvage(base: &'a [u8], delta: &'a [u8]) -> Self {
        let mut state = Self::default();
        let _ = split_sections(base, &mut state.base);
        let _ = split_sections(delta, &mut state.delta);
        state
    }

    /// Returns the current bytes of a section, or `None` if it was never written.
    pub(super) fn section(&self, number: u8) -> Result<Option<Cow<'a, [u8]>>, MalformedDataError> {
        let base = self.base[usize::from(number)];
        let Some(delta) = self.delta[usize::from(number)] else { return Ok(base.map(Cow::Borrowed)) };
        let mut input = ByteReader::new(delta);
        let length = usize::try_from(input.u64()?).unwrap_or(usize::MAX);
        if length == 0 {
            return Ok(Some(input.rest().into()));
        }
        if length > delta.len() * EXPANSION_MAX {
            return Err(MalformedDataError::NumberTooLong);
        }
        let section = lz4_flex::block::decompress_with_dict(input.rest(), length, base.unwrap_or_default());
        section.map(|section| Some(section.into())).map_err(|_| MalformedDataError::WrongDelta)
    }
}

fn split_sections<'a>(row: &'a [u8], sections: &mut SectionSlices<'a>) -> Result<StateHeader, MalformedDataError> {
    decode_row_with(VERSION, row, |input| {
        let header = StateHeader::take(input)?;
        while !input.rest().is_empty() {
            let tag = input.byte()?;
            let length = input.count()?;
            let section =
                sections.get_mut(usize::from(tag)).ok_or(MalformedDataError::UnknownTag { kind: "section", tag })?;
            *section = Some(input.bytes(length)?);
        }
        Ok(header)
    })
}

/// Reads one section of a customer, in this layout or the legacy one. Returns `None` if it was never written.
pub(super) fn read_section<T>(
    records: &dyn Records,
    id: &CustomerId,
    number: u8,
    read: impl FnOnce(&[u8]) -> Result<T, MalformedDataError>,
) -> Result<Option<T>, ReadRowError> {
    let key = key::base(id);
    let Some(base) = records.get(&key)? else { return legacy::read_section(records, id, number, read) };
    let section = if [marks::SECTION, failures::SECTION, identity::SECTION].contains(&number) {
        // These are never in a delta. An erasure needs the identity, even if other sections are corrupt.
        EncodedState::salvage(&base, &[]).section(number).and_then(|section| section.as_deref().map(read).transpose())
    } else {
        let delta = records.get(&key::delta(id))?;
        EncodedState::parse(&base, delta.as_deref())
            .and_then(|state| state.section(number)?.as_deref().map(read).transpose())
    };
    section.map_err(|cause| ReadRowError::row("customer", &key, cause))
}
