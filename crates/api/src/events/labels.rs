//! Runs classifiers on events before the customers' actors see them. The labels are stored with the event, so a replay
//! needs no classifier.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_jobs::embeddings::{EmbeddingsEndpoint, EmbeddingsUnavailableError, TextEmbeddings, check_model};
use baton_journey::classifier::ClassifierDefinition;
use baton_learning::FitTable;
use baton_learning::classifier::embedding::{Centroids, ExampleSums, LabelDescriptions, LabelSimilarity};
use baton_learning::classifier::{AssignedLabel, LabellingConfig};
use baton_model::event::{CLASSIFIERS, Event, MESSAGE_RECEIVED};
use baton_model::text_id::CustomerId;
use baton_model::value::{Fields, Value};
use baton_ports::errors::DefinitionsError;
use baton_ports::events::IngestEvent;
use tokio::time::Instant;

use super::LocalEvents;

/// A classifier with what it has learned.
pub struct Labeller<'c> {
    labelling: &'c LabellingConfig,
    /// The number of the fit, or 0.
    fit: u32,
    table: Option<Arc<FitTable>>,
}

/// The labels of one text, and how they were found.
#[derive(Default)]
pub struct LabelResult {
    /// The labels that apply.
    pub labels: Vec<AssignedLabel>,
    /// The number of the fit that assigned them, or 0.
    pub fit: u32,
    /// The name of the model that embedded it.
    pub model: Option<String>,
    /// Why the text was labelled by its words instead of its embedding, if it was.
    pub fallback: Option<EmbeddingsUnavailableError>,
}

impl<'c> Labeller<'c> {
    /// Loads the fit of the classifier with this id, if it has one.
    pub async fn load(
        store: &DefinitionStore,
        id: &str,
        labelling: &'c LabellingConfig,
    ) -> Result<Self, DefinitionsError> {
        let (fit, table) = store.table_in_effect(id).await?.unzip();
        Ok(Self { labelling, fit: fit.unwrap_or(0), table })
    }

    /// Labels texts that arrived at `since`: by their embeddings if it can, and otherwise by their words.
    pub async fn label(
        &self,
        texts: &[String],
        endpoint: Option<&EmbeddingsEndpoint>,
        since: Instant,
    ) -> Vec<LabelResult> {
        let has_fit_of_words = matches!(self.table.as_deref(), Some(FitTable::Classifier(_)));
        let mut all = Vec::new();
        let mut fallback = None;
        if let Some((endpoint, descriptions)) = endpoint.zip(self.labelling.descriptions.as_ref())
            && !has_fit_of_words
            && texts.iter().any(|text| !text.is_empty())
        {
            (all, fallback) = self.by_embeddings(texts, endpoint, descriptions, since).await;
        }
        let learned = match self.table.as_deref() {
            Some(FitTable::Classifier(learned) | FitTable::Embeddings { fallback: Some(learned), .. }) => Some(learned),
            _ => None,
        };
        for text in &texts[all.len()..] {
            all.push(LabelResult {
                labels: self.labelling.label(learned, text),
                fit: learned.map_or(0, |_| self.fit),
                model: None,
                fallback: fallback.clone(),
            });
            tokio::task::coop::consume_budget().await;
        }
        all
    }

    /// Labels the texts that the endpoint has embedded in time, which are the first ones. Also returns why not all.
    async fn by_embeddings(
        &self,
        texts: &[String],
        endpoint: &EmbeddingsEndpoint,
        descriptions: &LabelDescriptions,
        since: Instant,
    ) -> (Vec<LabelResult>, Option<EmbeddingsUnavailableError>) {
        let written: Vec<_> = texts.iter().map(String::as_str).filter(|text| !text.is_empty()).collect();
        let (TextEmbeddings { described, embeddings }, cause) =
            endpoint.embed_within_deadline(&written, descriptions, since).await;
        if embeddings.is_empty() {
            return (Vec::new(), cause);
        }
        let examples = match self.table.as_deref() {
            Some(FitTable::Embeddings { examples, .. }) => match check_model(&examples.model, &described.model) {
                Ok(()) => examples,
                Err(cause) => return (Vec::new(), Some(cause)),
            },
            _ => &ExampleSums::default(),
        };
        let centroids = Centroids::new(self.labelling, &described.embeddings, examples);
        let mut labelled = written.iter().zip(embeddings).map(|(text, embedding)| LabelResult {
            labels: centroids.label(text, &embedding),
            fit: self.fit,
            model: Some(described.model.name.clone()),
            fallback: None,
        });
        let results =
            texts.iter().map_while(|text| if text.is_empty() { Some(LabelResult::default()) } else { labelled.next() });
        (results.collect(), cause)
    }
}

impl LocalEvents {
    /// Returns the customers whose events wait for the embeddings endpoint. An opt-out never waits, nor do the events
    /// around it, because their order matters.
    pub(super) fn customers_to_embed(&self, events: &[IngestEvent]) -> BTreeSet<CustomerId> {
        let mut customers = BTreeSet::new();
        let library = self.definitions.newest();
        for (id, classifier) in
            library.current().classifiers.iter().filter(|(_, classifier)| {
                classifier.labelling.descriptions.is_some() && self.embeddings.is_configured()
            })
        {
            customers.extend(
                events
                    .iter()
                    .filter(|one| lacks_labels(&one.event, id.as_str(), classifier) && self.may_embed(&one.event))
                    .map(|one| one.customer.clone()),
            );
        }
        for IngestEvent { customer, event } in events {
            if customers.contains(customer)
                && matches!(
                    baton_customer::statement_of(event, self.customers.clock.now()),
                    Ok(Some(stated)) if stated.value.is_opt_out()
                )
            {
                customers.remove(customer);
            }
        }
        customers
    }

    /// Labels the events that classifiers apply to, unless their senders already have.
    pub(super) async fn add_labels(&self, events: &mut [IngestEvent], may_wait: bool) {
        let library = self.definitions.newest();
        let since = Instant::now();
        for (id, classifier) in &library.current().classifiers {
            let unlabelled = events
                .iter_mut()
                .map(|one| &mut one.event)
                .filter(|event| lacks_labels(event, id.as_str(), classifier));
            let (embedded, others): (Vec<_>, Vec<_>) = unlabelled.partition(|event| may_wait && self.may_embed(event));
            if embedded.is_empty() && others.is_empty() {
                continue;
            }
            // An event may be an opt-out, so it never waits for a table that cannot be read.
            let labeller =
                Labeller::load(&self.definitions, id.as_str(), &classifier.labelling).await.unwrap_or_else(|error| {
                    tracing::warn!(classifier = %id, %error, "events are labelled without the fit");
                    Labeller { labelling: &classifier.labelling, fit: 0, table: None }
                });
            for (events, endpoint) in [(embedded, Some(&*self.embeddings)), (others, None)] {
                let texts: Vec<_> = events.iter().map(|event| classifier.text_of(event)).collect();
                let results = labeller.label(&texts, endpoint, since).await;
                for (event, labelled) in events.into_iter().zip(results) {
                    store_in(event, id.as_str(), labelled);
                }
            }
        }
    }

    /// Returns whether an event's text may be sent to the endpoint: it is not a keyword, and the event can still
    /// trigger a journey.
    fn may_embed(&self, event: &Event) -> bool {
        let is_old = event.timestamp.is_some_and(|at| {
            self.customers.clock.now().duration_since(at) > self.customers.settings().trigger_max_age
        });
        let is_keyword = event.name.as_str() == MESSAGE_RECEIVED && event.properties.text("keyword").is_some();
        !(event.historical || is_old || is_keyword)
    }
}

fn lacks_labels(event: &Event, id: &str, classifier: &ClassifierDefinition) -> bool {
    classifier.events.contains(&event.name) && event.context.at([CLASSIFIERS, id]).is_none()
}

/// Stores the labels in the event, unless they would make it too large.
fn store_in(event: &mut Event, classifier: &str, LabelResult { labels: given, fit, model, fallback }: LabelResult) {
    let list = |texts: Vec<String>| Value::List(texts.into_iter().map(Value::String).collect());
    let map = |fields: Vec<(&str, Value)>| {
        Value::Map(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    };
    let similarity = |label: &AssignedLabel| {
        let LabelSimilarity { value, runner_up, runner_up_value } = label.similarity.clone()?;
        Some((
            label.label.clone(),
            map(vec![
                ("value", Value::Double(value)),
                ("runner_up", Value::String(runner_up)),
                ("runner_up_value", Value::Double(runner_up_value)),
            ]),
        ))
    };
    let mut result =
        vec![("labels", list(given.iter().map(|label| label.label.clone()).collect())), ("fit", i64::from(fit).into())];
    if let Some(model) = model {
        result.extend([
            ("model", Value::String(model)),
            ("similarity", Value::Map(given.iter().filter_map(similarity).collect())),
        ]);
    }
    result.extend(fallback.map(|_| ("fallback", Value::Bool(true))));
    result.push(("words", Value::Map(given.into_iter().map(|label| (label.label, list(label.words))).collect())));
    let mut all = if let Some(Value::Map(all)) = event.context.get(CLASSIFIERS) { all } else { Fields::new() };
    all.insert(classifier.to_owned(), map(result));
    let context = event.context.with(CLASSIFIERS, Value::Map(all));
    if event.weight() - event.context.weight() + context.weight() <= Event::WEIGHT_MAX {
        event.context = context;
    }
}
