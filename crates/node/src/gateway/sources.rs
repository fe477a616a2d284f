//! How sources do on this node, and what they would make of a payload.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::nearest::{nearest, one_of};
use baton_model::format::Format;
use baton_model::source::{Found, Leftover, Payload, Progress, SourceCounts};
use baton_model::text_id::SourceId;
use baton_ports::gateway::{
    AddressBook, AskError, PartitionView, SimulateError, SourceView, Sources, Trial, Tried, TriedEvent,
};
use baton_ports::record_store::Records;
use baton_source::{Origin, Scheme, Signed, Source};
use baton_storage::records;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::task::spawn_blocking;

use super::{Gateway, read_applied};
use crate::sources::batch::{Addressed, Batch};

/// The rows of a partition.
type Kept = (Progress, Vec<Leftover>);

impl Sources for Gateway {
    fn list(&self, only: Option<SourceId>) -> BoxFuture<'_, Result<Vec<SourceView>, AskError>> {
        let list = async move {
            let definitions = Arc::clone(self.definitions.newest().current());
            let sources = match &only {
                Some(id) => vec![named(&definitions, id)?],
                None => definitions.event_sources.values().collect(),
            };
            let mut kept = BTreeMap::<SourceId, Vec<Kept>>::new();
            for served in self.led().into_iter().filter(|_| !sources.is_empty()) {
                let only = only.clone();
                for rows in read_applied(&served, move |rows| partitions(rows, only.as_ref())).await? {
                    kept.entry(rows.0.partition.source.clone()).or_default().push(rows);
                }
            }
            let view = |source: &Arc<Source>| {
                self.source_view(source, kept.remove(&source.id).unwrap_or_default(), only.is_some())
            };
            Ok(sources.into_iter().map(view).collect())
        };
        list.boxed()
    }

    fn try_payload<'a>(
        &'a self,
        trial: Trial,
        book: &'a dyn AddressBook,
    ) -> BoxFuture<'a, Result<Tried, SimulateError>> {
        let tried = async move {
            let Trial { source, files, payload } = trial;
            let definitions = if files.is_empty() {
                Arc::clone(self.definitions.newest().current())
            } else {
                self.definitions.changed(None, &files).await?
            };
            let source = Arc::clone(match source {
                Some(id) => named(&definitions, &id)?,
                None => only_one(&definitions, &crate::definitions::source_ids(&files))?,
            });
            let name = Scheme::name_of(None, Signed { url: "", headers: &payload.headers, body: &payload.body });
            let (id, mut waiting) = (source.id.clone(), VecDeque::from([Payload { name, ..payload }]));
            let format = self.source_format();
            let batch = spawn_blocking(move || Batch::map(&source, &mut waiting, u64::MAX, format)).await;
            let mut batch = batch.map_err(|error| AskError::Internal { detail: error.to_string() })?;
            batch.address(book, &mut Found::new()).await.map_err(|reason| AskError::NotYet { reason })?;
            let event = |Addressed { gaps, event, .. }| {
                let left_out =
                    gaps.into_iter().map(|gap: baton_source::Gap| format!("{} is left out: {}", gap.field, gap.reason));
                let odd = self.oddities(&event, &definitions);
                TriedEvent { notes: left_out.chain(odd).collect(), event }
            };
            let leftovers = batch.left.into_iter().map(|(_, left)| (left.kind, left.reason)).collect();
            Ok(Tried { source: id, events: batch.events.into_iter().map(event).collect(), leftovers })
        };
        tried.boxed()
    }
}

impl Gateway {
    /// The format that decides how events of sources are identified and offsets are stored.
    pub(crate) fn source_format(&self) -> Format {
        self.system.topology().format().unwrap_or(Format::OLDEST)
    }

    fn source_view(&self, source: &Source, kept: Vec<Kept>, with_leftovers: bool) -> SourceView {
        let seen = self.sources_seen.with(&source.id, |seen| seen.clone());
        let here = self.source_means.lacks(source).or_else(|| seen.signature_problem(self.clock.wall_now()));
        let here = here.map(|problem| format!("node {}: {problem}", self.here.node));
        let mut view = SourceView {
            source: source.id.clone(),
            origin: format!("webhook /in/{}", source.id),
            is_paused: source.is_paused,
            counts: seen.counts,
            refused: seen.refused,
            problems: here.into_iter().chain(seen.problems()).collect(),
            last_refusal: seen.last_refusal,
            partitions: Vec::new(),
            leftovers: seen.leftovers.into_iter().filter(|_| with_leftovers).map(|leftover| (None, leftover)).collect(),
        };
        let Origin::Topic(topic) = &source.origin else { return view };
        let path = topic.path();
        (view.origin, view.counts) = (format!("{} {path}", topic.kind.name()), SourceCounts::default());
        for (progress, leftovers) in kept.into_iter().filter(|(progress, _)| progress.partition.topic == path) {
            let (number, next) = (progress.partition.number, progress.next);
            let end = seen.partitions.get(&number).and_then(|seen| seen.end).map(|end| end.max(next));
            view.counts += progress.counts;
            view.partitions.push(PartitionView { number, next, end, loss: progress.loss });
            view.leftovers.extend(leftovers.into_iter().map(|leftover| (Some(number), leftover)));
        }
        view
    }

    /// What the shard would say of an event if it came now.
    fn oddities(&self, event: &baton_ports::gateway::IngestEvent, definitions: &Definitions) -> Vec<String> {
        let settings = self.decision_settings();
        let age = event.event.timestamp.map(|timestamp| self.clock.now().duration_since(timestamp)).unwrap_or_default();
        let late = match age {
            age if age > settings.history_retention => {
                Some("timestamp is older than history is kept: it would be set aside")
            }
            age if age > settings.trigger_max_age => Some("timestamp is long ago: it would trigger nothing"),
            _ => None,
        };
        let warnings = baton_customer::warnings(&event.event, &definitions.catalogue).into_iter();
        warnings
            .map(|warning| format!("{}: {}", warning.field, warning.message))
            .chain(late.map(str::to_owned))
            .collect()
    }
}

/// Those of a shard; of one source with their leftovers.
fn partitions(rows: &dyn Records, only: Option<&SourceId>) -> Result<Vec<Kept>, records::ReadError> {
    let mut all = records::all_progress(rows)?;
    all.retain(|progress| only.is_none_or(|only| *only == progress.partition.source));
    let with_leftovers = |progress: Progress| {
        let leftovers = only.map(|_| records::leftovers(rows, &progress.partition)).transpose()?;
        Ok((progress, leftovers.unwrap_or_default()))
    };
    all.into_iter().map(with_leftovers).collect()
}

fn named<'a>(definitions: &'a Definitions, id: &SourceId) -> Result<&'a Arc<Source>, AskError> {
    definitions.event_sources.get(id).ok_or_else(|| {
        let known: Vec<&str> = definitions.event_sources.keys().map(SourceId::as_str).collect();
        match nearest(id.as_str(), &known) {
            Some(meant) => AskError::Misspelt { what: "source", id: id.to_string(), meant: meant.to_owned() },
            None => AskError::NotFound { what: "source", id: id.to_string() },
        }
    })
}

/// The only source among those ids, or among all if there are none.
fn only_one<'a>(definitions: &'a Definitions, ids: &[String]) -> Result<&'a Arc<Source>, AskError> {
    let is_meant = |source: &&Arc<Source>| ids.is_empty() || ids.iter().any(|id| id == source.id.as_str());
    let sources: Vec<&Arc<Source>> = definitions.event_sources.values().filter(is_meant).collect();
    let message = match sources[..] {
        [one] => return Ok(one),
        [] => "there is none: publish a document of kind `Source`, or name its file".to_owned(),
        _ => format!(
            "is missing: write {}",
            one_of(&sources.iter().map(|source| source.id.as_str()).collect::<Vec<_>>())
        ),
    };
    Err(AskError::Invalid { field: "source", message })
}
