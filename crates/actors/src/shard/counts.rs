//! Counters that a shard updates with each batch, so that reading them needs no scan: segment sizes, and per journey
//! the *tallies* of enrolments (customers' runs through it).

use std::collections::{BTreeMap, BTreeSet};

use baton_customer::{Decision, SegmentMemberChange};
use baton_journey::library::DefinitionsLibrary;
use baton_model::decision::JourneyCounts;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{JourneyId, SegmentId};
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{ReadRowError, Tallies, segment_size_write, segment_sizes, tallies, tally_write};

/// One change that a decision makes to the counters.
pub(crate) enum CountChange {
    /// The customer entered or left a segment.
    Member(SegmentMemberChange),
    /// An amount to add to the enrolment tally of this journey and version.
    Enrolment(JourneyId, DefinitionsVersion, JourneyCounts),
}

/// Returns the changes that a decision makes to the counters, in order.
pub(crate) fn count_changes(decision: &Decision) -> impl Iterator<Item = CountChange> {
    let members = decision.memberships.iter().cloned().map(CountChange::Member);
    let enrolments = decision.records.iter().filter_map(|record| {
        let tally = JourneyCounts::from_outcome(&record.verdict)?;
        let enrolled = record.verdict.enrolled()?;
        Some(CountChange::Enrolment(enrolled.journey.clone(), enrolled.version, tally))
    });
    members.chain(enrolments)
}

/// A shard's counters, including all batches proposed so far.
#[derive(Default)]
pub(crate) struct ShardCounts {
    sizes: BTreeMap<SegmentId, u64>,
    tallies: Tallies,
}

impl ShardCounts {
    /// Reads the stored counters.
    pub(crate) fn read(records: &dyn Records) -> Result<Self, ReadRowError> {
        Ok(Self { sizes: segment_sizes(records)?, tallies: tallies(records)? })
    }

    /// Adds the changes of one batch, and returns one row for each count that they affect.
    pub(super) fn add(
        &mut self,
        changes: impl Iterator<Item = CountChange>,
        library: &DefinitionsLibrary,
    ) -> Vec<RowWrite> {
        let mut segments = BTreeSet::new();
        let mut journeys = BTreeSet::new();
        for change in changes {
            match change {
                CountChange::Member(SegmentMemberChange { segment, entered }) => {
                    let size = self.sizes.entry(segment.clone()).or_default();
                    *size = if entered { *size + 1 } else { size.saturating_sub(1) };
                    segments.insert(segment);
                }
                CountChange::Enrolment(journey, version, more) => {
                    // Versions in which the journey did not change share one tally.
                    let since = library.last_changed(&journey, version);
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
