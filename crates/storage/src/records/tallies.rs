//! What has become of the enrolments of each journey, by the version since which it has been as it is.
//!
//! Keys: kind 0x33, the journey, 0x00 and the version (u64), big endian. Values, layout version 1: the counts of the shard.

use std::collections::BTreeMap;

use baton_model::decision::JourneyCounts;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::JourneyId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;

use super::layout::{layout_struct, read_row, row};
use super::{ReadError, key};

/// The layout this version writes.
pub(super) const VERSION: u8 = 1;

layout_struct!(JourneyCounts { entered, sent, goals, exited });

/// Counts by journey and version.
pub type Tallies = BTreeMap<(JourneyId, DefinitionsVersion), JourneyCounts>;

/// Everything that was counted.
pub fn tallies(records: &dyn Records) -> Result<Tallies, ReadError> {
    let rows = records.range(KeyRange::prefix(key::prefix(key::Kind::Tally)));
    rows.map(|row| {
        let row = row?;
        let tally = read_row(VERSION, &row.value).map_err(|cause| ReadError::row("tally", &row.key, cause))?;
        Ok((key::read_tally(&row.key)?, tally))
    })
    .collect()
}

/// Notes what was counted for a version of a journey.
pub fn tally_write(journey: &JourneyId, version: DefinitionsVersion, tally: &JourneyCounts) -> RowWrite {
    RowWrite { key: key::tally(journey, version), value: Some(row(VERSION, tally)) }
}
