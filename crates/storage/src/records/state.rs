//! A customer's state as two rows: a base with all sections, and a delta with those that have changed since.
//!
//! Keys: kind 0x14, the customer, 0x00, and 0 for the base or 1 for the delta. Values, layout version 1: a [`Header`], and for each section
//! its number, length and bytes. In a delta, these bytes are the section's length and an LZ4 block whose dictionary is the section in the
//! base; or else 0 and the section itself.

mod write;

use std::borrow::Cow;

use baton_model::text_id::CustomerId;
use baton_ports::record_store::Records;

use super::key::{self};
use super::layout::{ByteReader, Layout, MalformedDataError, layout_struct, read_row_by};
use super::{ReadError, failures, identity, legacy, marks};

pub(super) use self::write::write;

const VERSION: u8 = 1;

/// The section with the entries of the event index that no page has yet.
pub(super) const RECENT_EVENTS: u8 = 20;

/// One more than the highest number of a section.
const SECTION_COUNT: usize = RECENT_EVENTS as usize + 1;

/// No LZ4 block expands by a larger factor.
const EXPANSION_MAX: usize = 255;

/// The beginning of both rows. That of the delta is the newer one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Header {
    /// The event index has the events among the inputs below this number.
    pub(super) checkpoint: u64,
    /// There may be rows of message ids.
    pub(super) has_seen: bool,
    /// The base has a sensitive value, so the next change must replace it.
    is_sensitive: bool,
    /// The CRC-32 of the base's sections. LZ4 would not notice a wrong dictionary.
    base_checksum: u32,
    /// The bytes of all deltas that were written since the base.
    delta_bytes: u64,
}

layout_struct!(Header { checkpoint, has_seen, is_sensitive, base_checksum, delta_bytes });

/// The bytes of a row by section number.
type Sections<'a> = [Option<&'a [u8]>; SECTION_COUNT];

/// Both rows, split into sections. A section is decompressed when it is read.
#[derive(Default)]
pub(super) struct State<'a> {
    pub(super) header: Header,
    base: Sections<'a>,
    delta: Sections<'a>,
}

impl<'a> State<'a> {
    pub(super) fn parse(base: &'a [u8], delta: Option<&'a [u8]>) -> Result<Self, MalformedDataError> {
        let mut state = Self::default();
        state.header = split(base, &mut state.base)?;
        if let Some(delta) = delta {
            let header = split(delta, &mut state.delta)?;
            if header.base_checksum != state.header.base_checksum {
                return Err(MalformedDataError::WrongDelta);
            }
            state.header = header;
        }
        Ok(state)
    }

    /// The sections of corrupt rows, up to the damage.
    pub(super) fn salvage(base: &'a [u8], delta: &'a [u8]) -> Self {
        let mut state = Self::default();
        let _ = split(base, &mut state.base);
        let _ = split(delta, &mut state.delta);
        state
    }

    /// The current bytes of a section; `None` if it was never written.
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

fn split<'a>(row: &'a [u8], sections: &mut Sections<'a>) -> Result<Header, MalformedDataError> {
    read_row_by(VERSION, row, |input| {
        let header = Header::take(input)?;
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

/// Reads one section of a customer, in either layout; `None` if it was never written.
pub(super) fn read_section<T>(
    records: &dyn Records,
    id: &CustomerId,
    number: u8,
    read: impl FnOnce(&[u8]) -> Result<T, MalformedDataError>,
) -> Result<Option<T>, ReadError> {
    let key = key::base(id);
    let Some(base) = records.get(&key)? else { return legacy::read_section(records, id, number, read) };
    let section = if [marks::SECTION, failures::SECTION, identity::SECTION].contains(&number) {
        // These are never in a delta. An erasure needs the identity, even if other sections are corrupt.
        State::salvage(&base, &[]).section(number).and_then(|section| section.as_deref().map(read).transpose())
    } else {
        let delta = records.get(&key::delta(id))?;
        State::parse(&base, delta.as_deref()).and_then(|state| state.section(number)?.as_deref().map(read).transpose())
    };
    section.map_err(|cause| ReadError::row("customer", &key, cause))
}
