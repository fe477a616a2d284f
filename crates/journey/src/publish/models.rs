//! Classifiers and recommenders, and what they have in common with learned scores.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_learning::classifier::embedding::{LabelDescriptions, ORDINARY_TEXTS};
use baton_learning::classifier::{ABSTAIN_MAX, LabellingConfig, words};
use baton_learning::to_parts;
use baton_model::span::CalendarSpan;
use baton_model::text_id::CatalogId;
use baton_rules::Formula;

use super::reporter;
use super::scores::days;
use crate::catalog::Catalog;
use crate::classifier::{ClassifierDefinition, LABELS_MAX, check_label};
use crate::definitions::Definitions;
use crate::document::classifier::ClassifierDocument;
use crate::document::recommender::RecommenderDocument;
use crate::document::score::FitScheduleDocument;
use crate::document::step::split::FitApproval;
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::{DocumentErrors, DocumentReporter};
use crate::property_path::PropertyPath;
use crate::recommender::RecommenderDefinition;
use crate::text::path::DocumentPath;

/// The most classifiers and recommenders together. Every node holds what they have learned in memory.
const MODELS_MAX: usize = 20;

/// The most words and phrases of a classifier, all of which are looked for in each text.
const PHRASES_MAX: usize = 1_000;

const FALLBACK_MAX: usize = 50;
const OTHERWISE_MAX: usize = 20;

/// Adds the classifiers and recommenders among `documents` to a set that has its catalogs.
pub(super) fn compile(documents: &[Document], set: &mut Definitions, errors: &mut DocumentErrors) {
    let mut ids = BTreeSet::from([baton_learning::engagement::ID]);
    for document in documents {
        let mut reporter = reporter(document, errors);
        let before = set.classifiers.len() + set.recommenders.len();
        match &document.body {
            DocumentBody::Classifier(body) => {
                set.classifiers.insert(body.id.clone(), Arc::new(classifier(body, &mut reporter)));
            }
            DocumentBody::Recommender(body) => {
                set.recommenders.insert(body.id.clone(), Arc::new(recommender(body, &set.catalogs, &mut reporter)));
            }
            DocumentBody::Score(body) if body.predicts.is_some() => {}
            _ => continue,
        }
        if before == MODELS_MAX && set.classifiers.len() + set.recommenders.len() > before {
            reporter.add(
                &DocumentPath::root(),
                format!("at most {MODELS_MAX} classifiers and recommenders can be published, so delete some"),
            );
        }
        if !ids.insert(&document.id) || document.id.contains('/') {
            let message = "each model needs an id of its own: choose one without `/` that is not `engagement`, and \
                that no other score, classifier or recommender has";
            reporter.add(&DocumentPath::root().field("id"), message);
        }
    }
}

/// The time between fits, and whether they need no approval.
pub(super) fn schedule(
    learn: Option<&FitScheduleDocument>,
    reporter: &mut DocumentReporter<'_>,
) -> (CalendarSpan, bool) {
    let every = learn.and_then(|learn| learn.every).unwrap_or(days(7));
    if every.nominal_seconds() < days(1).nominal_seconds() {
        reporter.add(
            &DocumentPath::root().join("learn.every"),
            "models are fitted when a day begins: expected at least `1d`",
        );
    }
    (every, learn.is_some_and(|learn| learn.approve == FitApproval::Automatic))
}

fn classifier(body: &ClassifierDocument, reporter: &mut DocumentReporter<'_>) -> ClassifierDefinition {
    let root = DocumentPath::root();
    let id = body.id.as_str();
    if !id.starts_with(|first: char| first.is_ascii_alphabetic())
        || !id.chars().all(|one| one.is_ascii_alphanumeric() || one == '_')
    {
        let message =
            format!("rules could not read `event.labels.{id}`: expected a letter followed by letters, digits or `_`");
        reporter.add(&root.field("id"), message);
    }
    for (index, event) in body.events.iter().enumerate() {
        reporter.add_event_reference(&root.field("events").item(index), event);
    }
    for (field, _) in
        [("events", body.events.len()), ("text", body.text.0.len())].into_iter().filter(|(_, count)| *count == 0)
    {
        reporter.add(&root.field(field), "the list is empty: name at least one");
    }
    let abstain = to_parts(body.abstain).div_ceil(100) as usize;
    if body.abstain < 0.0 || abstain > ABSTAIN_MAX || (abstain > 0 && !body.exclusive) {
        reporter.add(
            &root.field("abstain"),
            "expected a share from 0 to 0.5, such as 0.05, together with `exclusive: true`",
        );
    }
    if body.labels.len() > LABELS_MAX
        || body.labels.values().map(|label| label.words.len()).sum::<usize>() > PHRASES_MAX
    {
        reporter.add(
            &root.field("labels"),
            format!("expected at most {LABELS_MAX} labels, with {PHRASES_MAX} `words` in all"),
        );
    }
    let mut phrases = BTreeMap::new();
    for (name, label) in &body.labels {
        let path = root.field("labels").field(name);
        let all: Vec<_> = label.words.iter().map(|it| words(it)).collect();
        if let Err(error) = check_label(name) {
            reporter.add(&path, error.to_string());
        }
        if let Some(empty) = all.iter().position(Vec::is_empty) {
            reporter.add(
                &path.field("words").item(empty),
                "this could never match: expected letters, digits, `!`, `?` or an emoji",
            );
        }
        phrases.insert(name.clone(), all);
    }
    let descriptions = descriptions(body, reporter);
    let text =
        body.text.0.iter().map(|text| PropertyPath::parse(text).map_err(|it| reporter.add(&root.field("text"), it)));
    ClassifierDefinition {
        events: body.events.clone(),
        text: text.flatten().collect(),
        labelling: LabellingConfig { phrases, is_exclusive: body.exclusive, abstain, descriptions },
        is_automatic: body.approve == FitApproval::Automatic,
    }
}

/// `None` for a classifier that uses no embeddings.
fn descriptions(body: &ClassifierDocument, reporter: &mut DocumentReporter<'_>) -> Option<LabelDescriptions> {
    let root = DocumentPath::root();
    let mut labels = BTreeMap::new();
    for (name, label) in &body.labels {
        let path = root.field("labels").field(name);
        if label.description.as_ref().is_some_and(|text| text.trim().is_empty()) {
            reporter.add(&path.field("description"), "the description is empty: write one sentence, or remove it");
        }
        labels.extend(label.description.clone().map(|text| (name.clone(), text)));
    }
    if body.otherwise.len() > OTHERWISE_MAX || body.otherwise.iter().any(|text| text.trim().is_empty()) {
        reporter
            .add(&root.field("otherwise"), format!("expected at most {OTHERWISE_MAX} sentences, none of them empty"));
    }
    let otherwise = if body.otherwise.is_empty() && !body.exclusive {
        ORDINARY_TEXTS.map(str::to_owned).into()
    } else {
        body.otherwise.clone()
    };
    body.embeddings.unwrap_or(!labels.is_empty()).then_some(LabelDescriptions {
        labels,
        otherwise,
        is_required: body.embeddings.is_some(),
    })
}

fn recommender(
    body: &RecommenderDocument,
    catalogs: &BTreeMap<CatalogId, Catalog>,
    reporter: &mut DocumentReporter<'_>,
) -> RecommenderDefinition {
    let root = DocumentPath::root();
    let mut sources = Vec::new();

    reporter.check_document_reference(
        &root.field("catalog"),
        DocumentKind::Catalog,
        body.catalog.as_str(),
        catalogs.keys().map(CatalogId::as_str),
    );

    if body.from.is_empty() || body.from.iter().filter_map(|source| source.within).any(|within| !within.is_positive()) {
        reporter.add(&root.field("from"), "expected at least one event, and a positive duration in `within`");
    }
    for (index, source) in body.from.iter().enumerate() {
        reporter.add_event_reference(&root.field("from").item(index).field("event"), &source.event);
        match PropertyPath::parse(&source.items) {
            Ok(path) => sources.push((source.event.clone(), path, source.within)),
            Err(message) => reporter.add(&root.field("from"), message),
        }
    }
    if body.fallback.len() > FALLBACK_MAX {
        reporter.add(&root.field("fallback"), format!("expected at most {FALLBACK_MAX} item ids"));
    }
    let filter = body.filter.as_ref().map(|source| Formula::compile(source, &["item"])).transpose();
    for error in filter.as_ref().err().into_iter().flatten() {
        reporter.add(&root.field("where"), error.message.clone());
    }
    let (every, is_automatic) = schedule(body.learn.as_ref(), reporter);
    let catalog = body.catalog.clone();
    let fallback = body.fallback.clone();
    RecommenderDefinition { catalog, sources, filter: filter.unwrap_or_default(), fallback, every, is_automatic }
}
