//! How sources do, and what they would make of a payload.

use baton_model::source::{Leftover, LeftoverKind, Loss, Payload, SourceCounts};
use baton_model::text_id::SourceId;
use futures::future::BoxFuture;

use super::{AddressBook, AskError, DocumentSource, IngestEvent, SimulateError};

/// Questions about sources.
pub trait Sources: Send + Sync {
    /// What this node knows of the published sources; of one that is named, with its leftovers.
    fn list(&self, only: Option<SourceId>) -> BoxFuture<'_, Result<Vec<SourceView>, AskError>>;

    /// What a payload would become. Nothing is taken or counted.
    fn try_payload<'a>(
        &'a self,
        trial: Trial,
        book: &'a dyn AddressBook,
    ) -> BoxFuture<'a, Result<Tried, SimulateError>>;
}

/// A source, as far as one node knows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SourceView {
    /// Which.
    pub source: SourceId,
    /// Where its payloads come from, such as `webhook /in/helpdesk`.
    pub origin: String,
    /// It takes nothing.
    pub is_paused: bool,
    /// Of requests since the node started, or of the records of its partitions.
    pub counts: SourceCounts,
    /// Requests that were refused for their signature since the node started.
    pub refused: u64,
    /// Why the last of them was.
    pub last_refusal: Option<String>,
    /// What keeps it from working.
    pub problems: Vec<String>,
    /// Those of the shards that this node leads.
    pub partitions: Vec<PartitionView>,
    /// With the partition of each, if it has one.
    pub leftovers: Vec<(Option<u32>, Leftover)>,
}

/// One partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionView {
    /// From 0.
    pub number: u32,
    /// The offset that is read next.
    pub next: u64,
    /// Where it ends, as the broker said last.
    pub end: Option<u64>,
    /// The last time that records were gone before they were read.
    pub loss: Option<Loss>,
}

/// A payload to try.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trial {
    /// With which; `None` if there is only one.
    pub source: Option<SourceId>,
    /// Documents that are not published, over those that are.
    pub files: Vec<DocumentSource>,
    /// Its name is left to the node.
    pub payload: Payload,
}

/// What it would become.
#[derive(Debug, Clone, PartialEq)]
pub struct Tried {
    /// By which.
    pub source: SourceId,
    /// In order.
    pub events: Vec<TriedEvent>,
    /// What is no event, and why.
    pub leftovers: Vec<(LeftoverKind, String)>,
}

/// An event that would be sent.
#[derive(Debug, Clone, PartialEq)]
pub struct TriedEvent {
    /// The event.
    pub event: IngestEvent,
    /// The fields that are left out, and what else its author should look at.
    pub notes: Vec<String>,
}
