//! Journey statistics: counters, their aggregation over time, and the [`ExperimentAnalysis`] of experiments.
//!
//! ```text
//! decision ─▶ facts ─▶ one journal entry per batch ─▶ aggregated into totals, days and hours ─▶ a table for a query
//! ```
//!
//! A decision produces [`CounterDelta`]s, each batch of decisions writes one [`StatsJournalEntry`], and a
//! [`StatsQuery`] selects the contents of a [`StatsTable`].
//!
//! Every statistic is a sum, so partial results from batches, periods, shards and nodes can be added in any order.
//! Gauges, such as the number of customers waiting at a step, are sums too: of increments and decrements.
//!
//! The crate performs no I/O. Of Baton's crates, it may depend only on `baton-model`.

mod counter;
pub mod delivery;
mod evidence;
mod experiment;
mod histogram;
mod journal;
mod mailbox;
mod period;
mod table;
mod verdict;

pub use counter::UnvaluedReason;
pub use counter::{
    AssignmentWeighting, AttributionModel, CounterDelta, CounterKey, CounterKind, CounterMap, CounterValue, StatsScope,
    StatsSubject, VariantRef,
};
pub use evidence::{DaySelection, ExperimentCohort, ExperimentEvidence, ObservationHorizon, ParticipantStat};
pub use experiment::{ArmFinding, ArmTotals, ExperimentMetric, Lift, StratifiedExperiment};
pub use histogram::{BucketBound, DURATION_BOUNDS, NUMBER_BOUNDS};
pub use journal::{OTHER_LABELS, StatsDepth, StatsJournalEntry, StatsPageKey, pages};
pub use mailbox::MailboxProvider;
pub use period::{StatsCalendar, StatsPeriod, TimeGrain, zone_at};
pub use table::{StatsCell, StatsGrouping, StatsQuery, StatsRowKey, StatsTable};
pub use verdict::{AnalysisOptions, ArmConclusion, ArmVerdict, ExperimentAnalysis};
