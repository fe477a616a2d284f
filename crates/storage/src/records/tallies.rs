//! A shard's *tallies*: the counts of entries, messages, goals and exits for each version of a journey. A journey's
//! version is the publish that last changed it.
//!
//! Key: kind 0x33, the journey, 0x00 and the version (u64, big endian). Value: layout version 1.

use std::collections::BTreeMap;

use baton_model::decision::JourneyCounts;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::JourneyId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::layout::{decode_row, encode_row, layout_struct};
use super::{ReadRowError, key};

/// The layout version that this release writes.
pub(super) const VERSION: u8 = 1;

layout_struct!(JourneyCounts { entered, sent, goals, exited });

/// Counts by journey and version.
pub type Tallies = BTreeMap<(JourneyId, DefinitionsVersion), JourneyCounts>;

/// Reads all tallies of the shard.
pub fn tallies(records: &dyn Records) -> Result<Tallies, ReadRowError> {
    let rows = records.range(KeyRange::prefix(key::prefix(key::RowKind::Tally)));
    rows.map(|row| {
        let row = row?;
        let tally = decode_row(VERSION, &row.value).map_err(|cause| ReadRowError::row("tally", &row.key, cause))?;
        Ok((key::read_tally(&row.key)?, tally))
    })
    .collect()
}

/// Returns the write that stores the tally of a journey version.
pub fn tally_write(journey: &JourneyId, version: DefinitionsVersion, tally: &JourneyCounts) -> RowWrite {
    RowWrite { key: key::tally(journey, version), value: Some(encode_row(VERSION, tally)) }
}
