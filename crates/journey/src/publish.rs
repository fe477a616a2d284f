//! Documents to definitions: everything that one set says is checked against the rest of it, then compiled.
//!
//! The order is that of what may be named: taxonomy, templates, scores, segments, policies, journeys. A document with a fault does
//! not stop the others, so that one publish tells all there is to correct.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use baton_governance::Policies;
use baton_model::format::DataFormat;
use baton_model::ids::DefinitionsVersion;
use baton_model::printable::one_line;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{JourneyId, TemplateId};
use baton_rules::Names;

use crate::definitions::Definitions;
use crate::design::Designs;
use crate::digest::Digest;
use crate::document::topic::NAME_MAX;
use crate::document::{Body, Document, DocumentKind};
use crate::error::{DocumentError, Faults, Reporter};
use crate::index::Index;
use crate::journey::{Journey, Trigger};
use crate::revenue::Revenue;
use crate::template::Template;
use crate::text::path::Path;

mod blocks;
mod brand;
mod broadcasts;
mod catalogs;
mod charter;
mod compile_context;
mod due_date;
mod event_sources;
mod goal;
pub(crate) mod graph;
mod journey;
pub(crate) mod known;
mod links;
mod measures;
mod migrations;
mod models;
mod names;
mod pattern;
mod requirements;
mod revenue;
mod scores;
mod segments;
mod step;
mod syncs;
mod taxonomy;
mod template;
mod topic_texts;
mod unknown_names;
mod unmeasurable;
mod warnings;

use compile_context::CompileContext;
use names::AllNames;

pub use broadcasts::broadcast_warnings;
pub use due_date::check_dates;
pub use links::check_links;
pub use migrations::check_migrations;
pub use requirements::{check_format, long_message_windows};
pub use topic_texts::TopicTexts;
pub use unknown_names::unseen_names;
pub use warnings::likely_mistakes;

/// The most documents of one set; a larger one is refused, because every version in use is held in memory on every node.
pub const DOCUMENTS_MAX: usize = 2_000;

/// Validates a whole set and compiles it as that version. `history` is how long events are kept; a rule that looks back
/// further is refused. Either the set is right, or every error is told, at most 100.
pub fn publish(
    documents: &[Document],
    version: DefinitionsVersion,
    history: CalendarSpan,
) -> Result<Definitions, Vec<DocumentError>> {
    let mut faults = Faults::default();
    check_set(documents, &mut faults);

    charter::check(documents, &mut faults);
    journey::check_sensitive_keys(documents, &mut faults);
    let set = compile(Definitions { version, ..Definitions::empty() }, documents, &mut faults);
    requirements::check_history(documents, &set, history, &mut faults);
    faults.finish(set)
}

/// Derives a published version from another one, `base`, with which it shares every compiled document that is not `removed`.
///
/// `removed` names the documents that differ, and `documents` has their forms in the new version. Only these are compiled and checked.
/// Compiled rules contain the channels that they name: if a channel differs, so do all journeys, segments, policies, measures and scores.
/// Segments also contain the scores that they read, scores the points of their fits, goals the definition of revenue, and
/// templates the brand.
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
    let mut faults = Faults::default();
    let set = compile(set, documents, &mut faults);
    faults.finish(set)
}

/// Adds documents to a set, and rebuilds its indexes.
fn compile(mut set: Definitions, documents: &[Document], faults: &mut Faults) -> Definitions {
    let all = AllNames::of(&set, documents);
    taxonomy::compile(documents, &mut set.taxonomy, faults);
    set.topic_texts.extend(topic_texts::compile(documents, faults));
    for brand in documents.iter().filter_map(|document| brand::compile(document, faults)) {
        set.brand = Arc::new(brand);
    }
    set.names.extend(documents.iter().filter_map(|document| display_name(document, faults)));
    set.catalogs.extend(catalogs::compile(documents, faults));
    models::compile(documents, &mut set, faults);
    let templates = template::compile(documents, &set, faults);
    set.templates.extend(templates);
    let names = Names { segments: &all.segments, journeys: &all.journeys, taxonomy: &set.taxonomy, scores: None };
    for revenue in documents.iter().filter_map(|document| revenue::compile(document, &names, faults)) {
        set.revenue = Some(Arc::new(revenue));
    }
    let revenue = set.revenue.as_ref();
    let shared = Shared { names, started: &all.started, policies: &all.policies, templates: &set.templates, revenue };
    set.fits.extend(documents.iter().filter_map(Document::fit).map(|fit| (fit.id.clone(), Arc::new(fit.clone()))));
    set.scores.extend(scores::compile(documents, &names, &set.fits, faults));
    set.segments = segments::compile(&set.segments, documents, &names, &set.scores, faults);
    set.policies.extend(compile_policies(documents, &shared, faults));
    set.measures.extend(measures::compile(documents, &shared.names, faults));
    syncs::compile(documents, &shared.names, &mut set.syncs, faults);
    let compiled = compile_journeys(documents, &shared, faults);
    set.journeys.extend(compiled.into_iter().map(|journey| (journey.id.clone(), journey)));
    set.event_sources.extend(event_sources::compile(documents, faults));
    let journeys: Vec<_> = set.journeys.values().cloned().collect();
    set.index = Index::new(&journeys, set.segments.iter().map(|segment| &segment.rule), set.measures.values());
    set.entered_by = by_entry(&journeys);
    set.selectors = Arc::new(crate::selectors::of(&set));
    set.references.extend(std::mem::take(&mut faults.references));
    set
}

/// What every document of the set may name.
pub(crate) struct Shared<'a> {
    names: Names<'a>,
    started: &'a BTreeSet<JourneyId>,
    policies: &'a BTreeSet<baton_model::text_id::PolicyId>,
    templates: &'a BTreeMap<TemplateId, Template>,
    revenue: Option<&'a Arc<Revenue>>,
}

/// Ids are unique, and the set is not too large.
fn check_set(documents: &[Document], faults: &mut Faults) {
    let mut first: BTreeMap<_, &Document> = BTreeMap::new();
    for (index, document) in documents.iter().enumerate() {
        let mut reporter = reporter(document, faults);
        if index == DOCUMENTS_MAX {
            reporter.add(
                &Path::root(),
                format!("too many documents: at most {DOCUMENTS_MAX} can be published in total, so delete some"),
            );
        }
        let path = Path::root().field("id");
        if document.id == baton_model::conversation::AGENT_REPLY_ID {
            reporter.add(&path, "this id is reserved for the replies of agents: choose another");
        }
        if let Some(other) = first.get(&(document.kind, document.id.as_str())) {
            let place = format!("{}:{}", other.source.name, other.tree.locate(&path));
            let Document { kind, id, .. } = document;
            reporter.add(&path, format!("{kind} `{id}` is already defined at {place}: choose a different id"));
        } else {
            first.insert((document.kind, document.id.as_str()), document);
        }
    }
}

/// The name that people have given a document.
fn display_name(document: &Document, faults: &mut Faults) -> Option<((DocumentKind, String), String)> {
    let name = match &document.body {
        Body::Journey(body) => &body.name,
        Body::Segment(body) => &body.name,
        Body::Template(body) => &body.name,
        Body::Topic(body) => &body.name,
        _ => return None,
    };
    let name = one_line(name.as_ref()?, NAME_MAX);
    if document.kind != DocumentKind::Topic {
        reporter(document, faults).require(DataFormat::BLOCKS, &Path::root(), &["name"]);
    }
    Some(((document.kind, document.id.clone()), name))
}

/// Notes faults of a document.
fn reporter<'a>(document: &'a Document, faults: &'a mut Faults) -> Reporter<'a> {
    Reporter { file: &document.source.name, tree: &document.tree, faults }
}

/// The policies; their crate knows what they mean.
fn compile_policies(documents: &[Document], shared: &Shared<'_>, faults: &mut Faults) -> Policies {
    let mut policies = Policies::new();
    for document in documents {
        let Body::Policy(policy) = &document.body else {
            continue;
        };
        let compiled = reporter(document, faults).compiled(&Path::root(), policy.compile(&shared.names));
        policies.extend(compiled.map(|policy| (policy.id.clone(), policy)));
    }
    policies
}

/// The journeys without a fault.
fn compile_journeys(documents: &[Document], shared: &Shared<'_>, faults: &mut Faults) -> Vec<Arc<Journey>> {
    let mut journeys = Vec::new();
    for document in documents {
        if let Body::Journey(body) = &document.body {
            let mut cx = CompileContext::new(shared, body, reporter(document, faults));
            let digest = Digest::of(std::slice::from_ref(document));
            if let Some(journey) = journey::compile(body, &mut cx) {
                let designs = Designs::of(&document.tree, &journey, shared.names.taxonomy);
                journeys.push(Arc::new(Journey { digest, designs, ..journey }));
            }
        }
    }
    journeys
}

/// The journeys by what lets customers in: highest priority first, then by id.
fn by_entry(journeys: &[Arc<Journey>]) -> BTreeMap<Trigger, Vec<Arc<Journey>>> {
    let mut by_entry: BTreeMap<Trigger, Vec<Arc<Journey>>> = BTreeMap::new();
    for journey in journeys {
        by_entry.entry(journey.entry.on.clone()).or_default().push(Arc::clone(journey));
    }
    for entered in by_entry.values_mut() {
        entered.sort_by_key(|journey| (std::cmp::Reverse(journey.priority), journey.id.clone()));
    }
    by_entry
}

#[cfg(test)]
mod tests;
