//! What journeys do, and would do.

use std::collections::BTreeMap;

use baton_figures::Query;
use baton_model::decision::{DecisionRecord, Tally};
use baton_model::event::Event;
use baton_model::ids::{DefinitionsVersion, EnrolmentId};
use baton_model::text_id::{CorrelationKey, CustomerId, JourneyId, Owner, StepId};
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::{AskError, AudiencePage, AudienceRequest, DefinitionsError, DocumentSource, FiguresView, Outlines};

/// Questions about journeys.
pub trait Journeys: Send + Sync {
    /// Lets a life happen again under other documents.
    fn simulate(&self, simulation: Simulation) -> BoxFuture<'_, Result<Simulated, SimulateError>>;

    /// Where the enrolments of a journey stand, or of all, and what has become of them; as far as this node leads.
    fn stats(&self, journey: Option<JourneyId>) -> BoxFuture<'_, Result<JourneyStats, AskError>>;

    /// The published journeys at a version, or one of them with its steps.
    fn outlines(
        &self,
        journey: Option<JourneyId>,
        version: Option<DefinitionsVersion>,
    ) -> BoxFuture<'_, Result<Outlines, AskError>>;

    /// The figures of the shards that this node leads.
    fn figures(&self, query: Query) -> BoxFuture<'_, Result<FiguresView, AskError>>;

    /// Who would get a message, of a stretch of a shard that this node leads.
    fn audience(&self, request: AudienceRequest) -> BoxFuture<'_, Result<AudiencePage, AskError>>;

    /// What publishing documents would do to the customers that this node leads.
    fn preview(&self, sources: Vec<DocumentSource>) -> BoxFuture<'_, Result<Preview, SimulateError>>;

    /// Ends a journey for one customer; gives the enrolments that it ended, none if they are not in it.
    fn end(&self, end: JourneyEnd) -> BoxFuture<'_, Result<Vec<EnrolmentId>, AskError>>;
}

/// Which journey is to end for whom.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JourneyEnd {
    /// For whom.
    pub customer: CustomerId,
    /// Which.
    pub journey: JourneyId,
    /// Only the enrolment with this key; `None` is all of them.
    pub key: Option<CorrelationKey>,
    /// Who asks.
    pub by: Owner,
    /// Why.
    pub reason: String,
}

/// Enrolments by journey and version: the one since which the journey has been as it is.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct JourneyStats {
    /// Where they stand.
    pub steps: StepCounts,
    /// What has become of them.
    pub tallies: BTreeMap<(JourneyId, DefinitionsVersion), Tally>,
}

/// How many enrolments stand on which step of which journey and version.
pub type StepCounts = BTreeMap<(JourneyId, DefinitionsVersion, StepId), u64>;

/// What a publish would do, by journey.
pub type Preview = BTreeMap<JourneyId, JourneyPreview>;

/// What a publish would do to customers in a journey.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JourneyPreview {
    /// Enrolments that stay as they are.
    pub stay: u64,
    /// Enrolments that go on under the new version.
    pub go_on: u64,
    /// Enrolments that end.
    pub exit: u64,
    /// Customers that enter.
    pub enter: u64,
    /// Messages that are released at once.
    pub send: u64,
}

/// Whose life, and under which documents.
#[derive(Debug, Clone, PartialEq)]
pub struct Simulation {
    /// Whose.
    pub customer: CustomerId,
    /// What happens instead of what is recorded; each has a timestamp.
    pub events: Vec<Event>,
    /// Under which documents.
    pub documents: SimulatedDocuments,
    /// How long to let time pass after the last input; `None` is until now.
    pub until: Option<Timestamp>,
}

/// The documents of a simulation.
#[derive(Debug, Clone, PartialEq)]
pub enum SimulatedDocuments {
    /// Each decision under those of its time.
    OfThen,
    /// Under a published version with changes.
    Changed {
        /// The version; `None` is the newest.
        version: Option<DefinitionsVersion>,
        /// What takes the place of documents of the same kind and id, or comes to them.
        sources: Vec<DocumentSource>,
    },
}

/// What would be decided.
#[derive(Debug, Clone, PartialEq)]
pub struct Simulated {
    /// In order.
    pub records: Vec<DecisionRecord>,
    /// The first inputs are no longer kept.
    pub begins_late: bool,
}

/// Why nothing could be simulated.
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum SimulateError {
    /// The customer cannot be read.
    #[error(transparent)]
    Ask(#[from] AskError),
    /// The documents are wrong.
    #[error(transparent)]
    Documents(#[from] DefinitionsError),
}
