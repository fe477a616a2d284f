//! Validates a set of documents against each other, and compiles them into `Definitions`.
//!
//! Kinds are compiled in dependency order: taxonomy (topics, purposes and channels), templates, scores, segments,
//! policies, journeys. An invalid document does not stop the others, so that one publish reports all errors.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::Policies;
use baton_model::ids::DefinitionsVersion;
use baton_model::printable::one_line;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{JourneyId, PurposeId, TemplateId, TopicId};
use baton_rules::RuleNames;

use crate::definitions::Definitions;
use crate::design::ExperimentDesigns;
use crate::digest::DocumentDigest;
use crate::document::topic::NAME_MAX;
use crate::document::{Document, DocumentBody, DocumentKind};
use crate::error::{DocumentError, DocumentErrors, DocumentReporter};
use crate::index::DependencyIndex;
use crate::journey::{EntryTrigger, Journey};
use crate::revenue::Revenue;
use crate::template::Template;
use crate::text::path::DocumentPath;

mod blocks;
mod brand;
mod broadcasts;
mod catalogs;
mod charter;
mod compile_context;
mod document_limits;
mod due_date;
mod event_sources;
mod goal;
pub(crate) mod graph;
mod journey;
mod links;
mod measures;
mod migrations;
mod models;
mod names;
mod parts;
mod pattern;
mod purposes;
mod refusals;
mod renamed_events;
mod renumbering;
mod requirements;
mod revenue;
mod schedules;
mod scores;
mod segments;
mod step;
mod substitution;
mod syncs;
mod taxonomy;
mod template;
mod topic_texts;
pub(crate) mod unknown_ids;
mod unknown_names;
mod unmeasurable;
mod variables;
mod warnings;

use compile_context::CompileContext;
use names::DocumentIds;

pub use broadcasts::broadcast_warnings;
pub use document_limits::check_live_documents;
pub use due_date::check_dates;
pub use links::check_links;
pub use migrations::check_migrations;
pub use parts::abandoned_parts;
pub use refusals::{check_refusals, stored_refusals};
pub use renamed_events::unnamed_event_warnings;
pub use requirements::check_format;
pub use schedules::{check_schedules, next_dates};
pub use topic_texts::TopicTexts;
pub use unknown_names::unseen_names;
pub use warnings::likely_mistakes;

/// Validates a whole set and compiles it as `version`, or returns up to 100 errors. `history` is the retention period
/// of events: a rule that looks back further is rejected.
pub fn publish(
    documents: &[Document],
    version: DefinitionsVersion,
    history: CalendarSpan,
) -> Result<Definitions, Vec<DocumentError>> {
    publish_onto(&Definitions::empty(), documents, version, history)
}

/// Like [`publish`], but keeps the other documents of `base` without compiling or checking them again. `documents` must
/// therefore include all that the changes among them can affect.
pub fn publish_onto(
    base: &Definitions,
    documents: &[Document],
    version: DefinitionsVersion,
    history: CalendarSpan,
) -> Result<Definitions, Vec<DocumentError>> {
    let mut set = Definitions { version, scheduled_since: BTreeMap::new(), ..base.clone() };
    for document in documents {
        set.remove(document.kind, &document.id);
    }
    document_limits::check_total(&set, documents)?;
    let mut errors = DocumentErrors::default();
    let documents = &*substitution::apply(documents, &mut set, &mut errors);
    check_ids(documents, &mut errors);
    charter::check(documents, &mut errors);
    journey::check_sensitive_keys(documents, &mut errors);
    let set = compile(set, documents, &mut errors);
    requirements::check_history(documents, &set, history, &mut errors);
    errors.finish(set)
}

/// Derives a published version from another one, `base`, with which it shares every compiled document that is not
/// `removed`.
///
/// `removed` names the documents that differ, and `documents` has their forms in the new version. Only these are
/// compiled and checked. Compiled rules contain the channels that they name: if a channel differs, so do all journeys,
/// segments, policies, measures and scores. Segments also contain the scores that they read, scores the points of their
/// fits, goals the definition of revenue, journeys the purposes of their topics, and templates the brand. Any document
/// can contain values and aliases of events.
pub fn revise(
    base: &Definitions,
    version: DefinitionsVersion,
    removed: &[(DocumentKind, String)],
    documents: &[Document],
) -> Result<Definitions, Vec<DocumentError>> {
    let mut set = Definitions { version, ..base.clone() };
    for (kind, id) in removed {
        set.remove(*kind, id);
    }
    let mut errors = DocumentErrors::default();
    let documents = substitution::apply(documents, &mut set, &mut errors);
    let set = compile(set, &documents, &mut errors);
    errors.finish(set)
}

/// Adds documents to a set, and rebuilds its indexes.
fn compile(mut set: Definitions, documents: &[Document], errors: &mut DocumentErrors) -> Definitions {
    let all = DocumentIds::collect(&set, documents);
    set.documents.extend(documents.iter().map(Document::name));
    taxonomy::compile(documents, &mut set.taxonomy, errors);
    parts::compile(documents, &mut set, errors);
    purposes::compile(documents, &mut set, errors);
    set.topic_texts.extend(topic_texts::compile(documents, errors));
    for brand in documents.iter().filter_map(|document| brand::compile(document, &set.taxonomy, errors)) {
        set.brand = Arc::new(brand);
    }
    set.names.extend(documents.iter().filter_map(display_name));
    set.catalogs.extend(catalogs::compile(documents, errors));
    models::compile(documents, &mut set, errors);
    let templates = template::compile(documents, &set, errors);
    set.templates.extend(templates);
    let names = RuleNames { segments: &all.segments, journeys: &all.journeys, taxonomy: &set.taxonomy, scores: None };
    for revenue in documents.iter().filter_map(|document| revenue::compile(document, &names, errors)) {
        set.revenue = Some(Arc::new(revenue));
    }
    let revenue = set.revenue.as_ref();
    let shared = ReferenceTargets {
        names,
        api_journeys: &all.api_journeys,
        policies: &all.policies,
        templates: &set.templates,
        topic_purposes: &set.topic_purposes,
        revenue,
    };
    set.fits.extend(documents.iter().filter_map(Document::fit).map(|fit| (fit.id.clone(), Arc::new(fit.clone()))));
    set.scores.extend(scores::compile(documents, &names, &set.fits, errors));
    set.segments = segments::compile(&set.segments, documents, &names, &set.scores, errors);
    set.policies.extend(compile_policies(documents, &shared, errors));
    set.measures.extend(measures::compile(documents, &shared.names, errors));
    syncs::compile(documents, &shared.names, &mut set.syncs, errors);
    let compiled = compile_journeys(documents, &shared, errors);
    set.journeys.extend(compiled.into_iter().map(|journey| (journey.id.clone(), journey)));
    set.event_sources.extend(event_sources::compile(documents, errors));
    let journeys: Vec<_> = set.journeys.values().cloned().collect();
    set.index =
        DependencyIndex::new(&journeys, set.segments.iter().map(|segment| &segment.rule), set.measures.values());
    set.entered_by = by_entry(&journeys);
    set.selectors = Arc::new(crate::selectors::collect(&set, &BTreeSet::new()));
    set.references.extend(std::mem::take(&mut errors.references));
    set
}

/// Everything that the documents of a set can refer to.
pub(crate) struct ReferenceTargets<'a> {
    names: RuleNames<'a>,
    api_journeys: &'a BTreeSet<JourneyId>,
    policies: &'a BTreeSet<baton_model::text_id::PolicyId>,
    templates: &'a BTreeMap<TemplateId, Template>,
    topic_purposes: &'a BTreeMap<TopicId, PurposeId>,
    revenue: Option<&'a Arc<Revenue>>,
}

/// Checks that ids are unique.
fn check_ids(documents: &[Document], errors: &mut DocumentErrors) {
    let mut first: BTreeMap<_, &Document> = BTreeMap::new();
    for document in documents {
        let mut reporter = reporter(document, errors);
        let path = DocumentPath::root().field("id");
        if document.id == baton_model::conversation::AGENT_REPLY_ID {
            reporter.add(&path, "this id is reserved for the replies of agents: choose another");
        }
        if let Some(other) = first.get(&(document.kind, document.id.as_str())) {
            let first_location = format!("{}:{}", other.source.name, other.tree.locate(&path));
            let Document { kind, id, .. } = document;
            reporter.add(&path, format!("{kind} `{id}` is already defined at {first_location}: choose a different id"));
        } else {
            first.insert((document.kind, document.id.as_str()), document);
        }
    }
}

/// Returns the kind and id of a document with its display name, if it has one.
fn display_name(document: &Document) -> Option<((DocumentKind, String), String)> {
    let name = match &document.body {
        DocumentBody::Journey(body) => &body.name,
        DocumentBody::Segment(body) => &body.name,
        DocumentBody::Template(body) => &body.name,
        DocumentBody::Topic(body) => &body.name,
        _ => return None,
    };
    let name = one_line(name.as_ref()?, NAME_MAX);
    Some(((document.kind, document.id.clone()), name))
}

/// Creates the error reporter for a document.
fn reporter<'a>(document: &'a Document, errors: &'a mut DocumentErrors) -> DocumentReporter<'a> {
    DocumentReporter { file: &document.source.name, tree: &document.tree, errors }
}

/// Compiles the policies with `baton-governance`.
fn compile_policies(documents: &[Document], shared: &ReferenceTargets<'_>, errors: &mut DocumentErrors) -> Policies {
    let mut policies = Policies::new();
    for document in documents {
        let DocumentBody::Policy(policy) = &document.body else {
            continue;
        };
        let compiled = reporter(document, errors).record_result(&DocumentPath::root(), policy.compile(&shared.names));
        policies.extend(compiled.map(|policy| (policy.id.clone(), policy)));
    }
    policies
}

/// Compiles the journeys, omitting invalid ones.
fn compile_journeys(
    documents: &[Document],
    shared: &ReferenceTargets<'_>,
    errors: &mut DocumentErrors,
) -> Vec<Arc<Journey>> {
    let mut journeys = Vec::new();
    for document in documents {
        if let DocumentBody::Journey(body) = &document.body {
            let mut reporter = reporter(document, errors);
            let body = &*purposes::with_purpose_of_topic(body, shared.topic_purposes, &mut reporter);
            let mut cx = CompileContext::new(shared, body, reporter);
            let digest = DocumentDigest::from_documents(std::slice::from_ref(document));
            if let Some(journey) = journey::compile(body, &mut cx) {
                let designs = ExperimentDesigns::new(&document.tree, &journey, shared.names.taxonomy);
                journeys.push(Arc::new(Journey { digest, designs, ..journey }));
            }
        }
    }
    journeys
}

/// Groups journeys by entry trigger: highest priority first, then by id.
fn by_entry(journeys: &[Arc<Journey>]) -> BTreeMap<EntryTrigger, Vec<Arc<Journey>>> {
    let mut by_entry: BTreeMap<EntryTrigger, Vec<Arc<Journey>>> = BTreeMap::new();
    for journey in journeys {
        for trigger in journey.entry.triggers() {
            by_entry.entry(trigger).or_default().push(Arc::clone(journey));
        }
    }
    for entered in by_entry.values_mut() {
        entered.sort_by_key(|journey| (std::cmp::Reverse(journey.priority), journey.id.clone()));
    }
    by_entry
}

#[cfg(test)]
mod tests;
