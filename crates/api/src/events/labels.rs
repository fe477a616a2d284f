//! Gives events their labels before their customers see them. The labels are stored with the event, so a replay needs no classifier.

use std::sync::Arc;

use baton_control::definitions::DefinitionStore;
use baton_learning::Table;
use baton_learning::classifier::{Given, Labelling};
use baton_model::event::{CLASSIFIERS, Event};
use baton_model::value::{Fields, Value};
use baton_ports::errors::DefinitionsError;
use baton_ports::events::IngestEvent;

/// A classifier with what it has learned.
pub(crate) struct Labeller<'c> {
    labelling: &'c Labelling,
    table: Option<(u32, Arc<Table>)>,
}

impl<'c> Labeller<'c> {
    pub(crate) async fn of(
        store: &DefinitionStore,
        id: &str,
        labelling: &'c Labelling,
    ) -> Result<Self, DefinitionsError> {
        Ok(Self { labelling, table: store.table_in_effect(id).await? })
    }

    /// The number of the fit, or 0, and the labels.
    pub(crate) fn label(&self, text: &str) -> (u32, Vec<Given>) {
        match self.table.as_ref().map(|(number, table)| (*number, &**table)) {
            Some((fit, Table::Classifier(learned))) => (fit, self.labelling.label(Some(learned), text)),
            _ => (0, self.labelling.label(None, text)),
        }
    }
}

/// Labels the events that classifiers name, unless their senders have.
pub(super) async fn add(store: &DefinitionStore, events: &mut [IngestEvent]) {
    let library = store.newest();
    for (id, classifier) in &library.current().classifiers {
        let lacks_labels = |event: &&mut Event| {
            classifier.events.contains(&event.name) && event.context.at([CLASSIFIERS, id.as_str()]).is_none()
        };
        let unlabelled: Vec<_> = events.iter_mut().map(|it| &mut it.event).filter(lacks_labels).collect();
        if unlabelled.is_empty() {
            continue;
        }
        // An event may be an opt-out, so it never waits for a table that cannot be read.
        let labeller = Labeller::of(store, id.as_str(), &classifier.labelling).await.unwrap_or_else(|error| {
            tracing::warn!(classifier = %id, %error, "events are labelled by word lists only");
            Labeller { labelling: &classifier.labelling, table: None }
        });
        for event in unlabelled {
            let texts: Vec<_> = classifier.text.iter().flat_map(|path| path.texts(&event.properties)).collect();
            store_in(event, id.as_str(), labeller.label(&texts.join("\n")));
            tokio::task::coop::consume_budget().await;
        }
    }
}

/// An event that would become too large with them stays without labels.
fn store_in(event: &mut Event, classifier: &str, (fit, given): (u32, Vec<Given>)) {
    let list = |texts: Vec<String>| Value::List(texts.into_iter().map(Value::String).collect());
    let labels = list(given.iter().map(|it| it.label.clone()).collect());
    let words = Value::Map(given.into_iter().map(|it| (it.label, list(it.words))).collect());
    let result = [("labels", labels), ("words", words), ("fit", i64::from(fit).into())];
    let mut all = if let Some(Value::Map(all)) = event.context.get(CLASSIFIERS) { all } else { Fields::new() };
    all.insert(
        classifier.to_owned(),
        Value::Map(result.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()),
    );
    let context = event.context.with(CLASSIFIERS, Value::Map(all));
    if event.weight() - event.context.weight() + context.weight() <= Event::WEIGHT_MAX {
        event.context = context;
    }
}
