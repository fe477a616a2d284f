//! What a shard counts with each decision, so that nobody ever has to: members of segments, and what has become of enrolments.

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{Decision, SegmentMemberChange};
use baton_journey::library::Library;
use baton_model::decision::JourneyCounts;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{ReadError, Tallies, segment_size_write, segment_sizes, tallies, tally_write};

/// What a decision changes of what is counted.
pub(crate) enum Change {
    /// The customer entered or left a segment.
    Member(SegmentMemberChange),
    /// Something became of an enrolment of that journey and version.
    Enrolment(JourneyId, DefinitionsVersion, JourneyCounts),
}

/// What a decision changes of what is counted, in order.
pub(crate) fn changes(decision: &Decision) -> impl Iterator<Item = Change> {
    let members = decision.memberships.iter().cloned().map(Change::Member);
    let enrolments = decision.records.iter().filter_map(|record| {
        let tally = JourneyCounts::from_outcome(&record.verdict)?;
        let enrolled = record.verdict.enrolled()?;
        Some(Change::Enrolment(enrolled.journey.clone(), enrolled.version, tally))
    });
    members.chain(enrolments)
}

/// The counts after all that was proposed.
#[derive(Default)]
pub(crate) struct Counts {
    sizes: BTreeMap<SegmentId, u64>,
    tallies: Tallies,
}

impl Counts {
    /// Those of the rows.
    pub(crate) fn read(records: &dyn Records) -> Result<Self, ReadError> {
        Ok(Self { sizes: segment_sizes(records)?, tallies: tallies(records)? })
    }

    /// Adds the changes of one batch, and returns one row for each count that they affect.
    pub(super) fn add(&mut self, changes: impl Iterator<Item = Change>, library: &Library) -> Vec<RowWrite> {
        let mut segments = BTreeSet::new();
        let mut journeys = BTreeSet::new();
        for change in changes {
            match change {
                Change::Member(SegmentMemberChange { segment, entered }) => {
                    let size = self.sizes.entry(segment.clone()).or_default();
                    *size = if entered { *size + 1 } else { size.saturating_sub(1) };
                    segments.insert(segment);
                }
                Change::Enrolment(journey, version, more) => {
                    let since = library.since(&journey, version);
                    *self.tallies.entry((journey.clone(), since)).or_default() += more;
                    journeys.insert((journey, since));
                }
            }
        }
        let sizes = segments.iter().map(|segment| segment_size_write(segment, self.sizes[segment]));
        sizes
            .chain(journeys.iter().map(|key @ (journey, since)| tally_write(journey, *since, &self.tallies[key])))
            .collect()
    }
}
