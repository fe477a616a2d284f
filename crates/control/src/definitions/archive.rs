//! Compiles any published version of the documents on demand, from the rows of the system group (the Raft group for
//! cluster-wide state).
//!
//! A version is derived from one that is in memory. That takes two seeks for each document, and compiles only the
//! documents that differ.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

use baton_journey::definitions::JourneyDeletions;
use baton_journey::digest::DocumentDigest;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::error::DocumentError;
use baton_journey::journey::Journey;
use baton_journey::library::{CompiledVersion, DefinitionsLibrary, LoadVersionError, VersionArchive};
use baton_journey::parse::parse_published;
use baton_journey::publish::revise;
use baton_journey::references::DocumentKey;
use baton_journey::step::StepKind;
use baton_journey::template::Template;
use baton_journey::text::SourceText;
use baton_model::ids::DefinitionsVersion;
use baton_model::text_id::{CatalogId, JourneyId};
use baton_ports::record_store::Records;
use baton_storage::records::{
    JOURNEY_EXIT, PublishedDocument, ReadRowError, document_names, documents_at, named_documents_at, revision_at,
    revisions,
};
use baton_templates::TemplateSet;
use jiff::Timestamp;

use super::panic_guard::catch_parser_panic;
use super::states;
use super::template_sources::template_sources_of;
use crate::system::SystemGroup;

/// The documents in this node's replica of the system group. Every method blocks.
pub struct StoredVersions(pub(super) Arc<SystemGroup>);

/// Why stored documents cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoredDocumentsError {
    #[error(transparent)]
    Rows(#[from] ReadRowError),
    #[error("{0}")]
    Invalid(String),
}

impl From<Vec<DocumentError>> for StoredDocumentsError {
    fn from(errors: Vec<DocumentError>) -> Self {
        Self::Invalid(errors.first().map_or_default(ToString::to_string))
    }
}

impl StoredVersions {
    /// Reads and parses the documents of a version.
    pub(super) fn documents(&self, version: DefinitionsVersion) -> Result<Vec<Document>, StoredDocumentsError> {
        self.read(|records| parse_rows(&documents_at(records, version)?))
    }

    /// Reads and parses those of the named documents that a version has.
    pub(super) fn named_documents(
        &self,
        names: &[&DocumentKey],
        version: DefinitionsVersion,
    ) -> Result<Vec<Document>, StoredDocumentsError> {
        self.read(|records| parse_rows(named_documents_at(records, names.iter().copied(), version)?.values()))
    }

    /// The versions up to `newest` that changed a journey, and when they were published, newest first.
    pub fn journey_versions(
        &self,
        journey: &JourneyId,
        newest: DefinitionsVersion,
    ) -> Result<Vec<(DefinitionsVersion, Timestamp)>, StoredDocumentsError> {
        self.read(|records| journey_versions(records, journey, newest, usize::MAX))
    }

    /// Returns the catalogs that a journey's templates read in any version from `since` until the journey next changed.
    /// Each maps to one version that reads it.
    pub(super) fn catalogs_used_by(
        &self,
        library: &DefinitionsLibrary,
        journey: &Journey,
        since: DefinitionsVersion,
    ) -> Result<BTreeMap<CatalogId, DefinitionsVersion>, StoredDocumentsError> {
        let newest = library.current();
        let changes = self.journey_versions(&journey.id, newest.version)?.into_iter().map(|(version, _)| version);
        let next =
            changes.chain(newest.deletions.deleted.get(&journey.id).copied()).filter(|version| *version > since).min();
        let last = next.map_or(newest.version, |next| DefinitionsVersion(next.0 - 1));
        let mut catalogs = BTreeMap::new();
        for step in &journey.steps {
            let StepKind::Message(message) = &step.kind else { continue };
            let template = &message.template;
            let edits = |records: &dyn Records| {
                let rows = revisions(records, DocumentKind::Template.name(), template.as_str(), since..=last);
                rows.map(|row| Ok(row?.version)).collect::<Result<Vec<_>, StoredDocumentsError>>()
            };
            for version in self.read(edits)?.into_iter().chain([since]) {
                let set = library.load(version).map_err(|error| StoredDocumentsError::Invalid(error.to_string()))?;
                let lookups = set.and_then(|set| set.templates.get(template)).into_iter().flat_map(Template::lookups);
                catalogs.extend(lookups.map(|(_, catalog)| (catalog.clone(), version)));
            }
        }
        Ok(catalogs)
    }

    /// Returns the currency of the last `Revenue` document up to `version`.
    pub(super) fn last_currency(
        &self,
        library: &DefinitionsLibrary,
        version: DefinitionsVersion,
    ) -> Result<Option<String>, StoredDocumentsError> {
        let newest = self.read(|records| {
            let mut all = revisions(records, DocumentKind::Revenue.name(), "default", DefinitionsVersion(0)..=version);
            Ok(all.next().transpose()?)
        })?;
        let Some(newest) = newest else { return Ok(None) };
        let last = if newest.is_deletion() { DefinitionsVersion(newest.version.0 - 1) } else { version };
        let set = library.load(last).map_err(|error| StoredDocumentsError::Invalid(error.to_string()))?;
        Ok(set.and_then(|set| Some(set.revenue.as_ref()?.currency.clone())))
    }

    /// Tries twice, because a snapshot of the group may replace the rows during a read.
    fn read<T>(
        &self,
        read: impl Fn(&dyn Records) -> Result<T, StoredDocumentsError>,
    ) -> Result<T, StoredDocumentsError> {
        let attempt = || self.0.group().read_blocking(&read).map_err(ReadRowError::from)?;
        attempt().or_else(|error| if matches!(error, StoredDocumentsError::Rows(_)) { attempt() } else { Err(error) })
    }
}

impl VersionArchive for StoredVersions {
    fn load(&self, version: DefinitionsVersion, base: &CompiledVersion) -> Result<CompiledVersion, LoadVersionError> {
        self.read(|records| derive_version(records, version, base))
            .map_err(|error| LoadVersionError { version, reason: error.to_string() })
    }
}

impl fmt::Debug for StoredVersions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StoredVersions")
    }
}

fn derive_version(
    records: &dyn Records,
    version: DefinitionsVersion,
    base: &CompiledVersion,
) -> Result<CompiledVersion, StoredDocumentsError> {
    let mut removed = Vec::new();
    let mut rows = Vec::new();
    let mut deletions = Arc::clone(&base.definitions.deletions);
    let mut others = Vec::new();
    let mut templates_changed = base.templates_changed.clone();
    for (kind, id) in documents_to_recompile(records, version, base.definitions.version)? {
        let row = revision_at(records, &kind, &id, version)?;
        update_deletions(&mut deletions, &kind, &id, row.as_ref());
        if kind == DocumentKind::Template.name() {
            templates_changed.remove(id.as_str());
            templates_changed.extend(id.parse().ok().zip(row.as_ref().map(|row| row.version)));
        }
        match DocumentKind::from_name(&kind) {
            Some(kind) => removed.push((kind, id)),
            None => others.push((kind, id, row.clone())),
        }
        rows.extend(row);
    }
    let documents = parse_rows(&rows)?;
    let revised = catch_parser_panic(&documents, |documents| revise(&base.definitions, version, &removed, documents));
    let mut definitions = revised.map_err(|fault| {
        StoredDocumentsError::Invalid(format!("{}:{}: {}", fault.file, fault.line, fault.message))
    })??;
    TemplateSet::parse(template_sources_of(&definitions, &documents)).report_references(&mut definitions.references);
    definitions.deletions = deletions;
    for (kind, id, row) in others {
        states::read(&mut definitions, &kind, &id, row.as_ref())
            .ok_or_else(|| StoredDocumentsError::Invalid(format!("{kind}/{id} is malformed")))?;
    }
    definitions.set_rebuilds(definitions.rebuilds.clone());
    let mut since = BTreeMap::new();
    let mut scheduled_since = BTreeMap::new();
    for (id, journey) in &definitions.journeys {
        let is_shared = base.definitions.journeys.get(id).is_some_and(|known| Arc::ptr_eq(known, journey));
        let (changed, at) = match base.last_changed.get(id) {
            Some(changed) if is_shared => (*changed, base.definitions.scheduled_since.get(id).copied()),
            _ => {
                let (changed, at) = journey_versions(records, id, version, 1)?.first().copied().unzip();
                let begun = journey.entry.broadcast().map(|_| immediate_since(records, id, version)).transpose()?;
                (changed.unwrap_or(version), begun.flatten().or(at))
            }
        };
        since.insert(id.clone(), changed);
        scheduled_since.extend(at.filter(|_| journey.entry.schedule.is_some()).map(|at| (id.clone(), at)));
    }
    definitions.scheduled_since = scheduled_since;
    let mut compiled = CompiledVersion::new(Arc::new(definitions), since);
    compiled.templates_changed = templates_changed;
    Ok(compiled)
}

/// Returns the kinds and ids of the documents whose compiled form two versions cannot share, because they or their
/// dependencies changed in between.
fn documents_to_recompile(
    records: &dyn Records,
    one: DefinitionsVersion,
    other: DefinitionsVersion,
) -> Result<Vec<(String, String)>, ReadRowError> {
    let between = DefinitionsVersion(one.min(other).0 + 1)..=one.max(other);
    let mut changed = Vec::new();
    let mut with_rules = Vec::new();
    let mut templates = Vec::new();
    let mut others = Vec::new();
    for (kind, id) in document_names(records)? {
        if revisions(records, &kind, &id, between.clone()).next().transpose()?.is_some() {
            changed.push((kind, id));
        } else if matches!(
            DocumentKind::from_name(&kind),
            Some(
                DocumentKind::Journey
                    | DocumentKind::Segment
                    | DocumentKind::Policy
                    | DocumentKind::Measure
                    | DocumentKind::Score
                    | DocumentKind::Revenue
            )
        ) {
            with_rules.push((kind, id));
        } else if kind == DocumentKind::Template.name() {
            templates.push((kind, id));
        } else if DocumentKind::from_name(&kind).is_some() {
            others.push((kind, id));
        }
    }
    let kinds: BTreeSet<_> = changed.iter().filter_map(|(kind, _)| DocumentKind::from_name(kind)).collect();
    if kinds.contains(&DocumentKind::Values) || kinds.contains(&DocumentKind::EventAliases) {
        return Ok([changed, with_rules, templates, others].concat());
    }
    if kinds.contains(&DocumentKind::Brand) {
        changed.append(&mut templates);
    }
    if [DocumentKind::Channel, DocumentKind::Revenue, DocumentKind::Topic].iter().any(|kind| kinds.contains(kind)) {
        changed.append(&mut with_rules);
    }
    let is_score = |kind: &str| kind == DocumentKind::Score.name();
    let is_fit_of_score = |(kind, id): &(String, String)| {
        kind == DocumentKind::Fit.name() && with_rules.iter().any(|(kind, score)| is_score(kind) && score == id)
    };
    if changed.iter().any(|name| is_score(&name.0) || is_fit_of_score(name)) {
        changed
            .extend(with_rules.into_iter().filter(|(kind, _)| is_score(kind) || kind == DocumentKind::Segment.name()));
    }
    Ok(changed)
}

/// Records or clears a journey's deletion, given its newest `Journey` or `JOURNEY_EXIT` row. Ignores other kinds.
fn update_deletions(deletions: &mut Arc<JourneyDeletions>, kind: &str, id: &str, row: Option<&PublishedDocument>) {
    let is_exit = kind == JOURNEY_EXIT;
    let Some(id) = JourneyId::new(id).ok().filter(|_| is_exit || kind == DocumentKind::Journey.name()) else { return };
    let version = row.filter(|row| row.is_deletion()).map(|row| row.version);
    let known = if is_exit { &deletions.exit_before } else { &deletions.deleted };
    if known.get(&id).copied() != version {
        let JourneyDeletions { deleted, exit_before } = Arc::make_mut(deletions);
        let known = if is_exit { exit_before } else { deleted };
        known.remove(&id);
        known.extend(version.map(|version| (id, version)));
    }
}

/// Returns at most `limit` versions that changed a journey, with their publish times, newest first. Edits of comments
/// or layout do not count.
fn journey_versions(
    records: &dyn Records,
    journey: &JourneyId,
    newest: DefinitionsVersion,
    limit: usize,
) -> Result<Vec<(DefinitionsVersion, Timestamp)>, StoredDocumentsError> {
    let mut versions = Vec::new();
    let mut later = None;
    for row in revisions(records, DocumentKind::Journey.name(), journey.as_str(), DefinitionsVersion(0)..=newest) {
        let row = row?;
        let digest = if row.is_deletion() { None } else { Some(DocumentDigest::from_documents(&parse_rows([&row])?)) };
        if digest.is_some() && digest == later {
            versions.pop();
        } else if versions.len() == limit {
            break;
        }
        versions.extend(digest.map(|_| (row.version, row.published_at)));
        later = digest;
    }
    Ok(versions)
}

/// Returns since when a journey has continuously been scheduled `at: now`, or `None` if it is not.
fn immediate_since(
    records: &dyn Records,
    journey: &JourneyId,
    newest: DefinitionsVersion,
) -> Result<Option<Timestamp>, StoredDocumentsError> {
    let mut since = None;
    for row in revisions(records, DocumentKind::Journey.name(), journey.as_str(), DefinitionsVersion(0)..=newest) {
        let row = row?;
        if !parse_rows([&row])?.iter().any(Document::is_immediate) {
            break;
        }
        since = Some(row.published_at);
    }
    Ok(since)
}

/// Parses the rows that contain documents, and skips the others.
fn parse_rows<'r>(
    rows: impl IntoIterator<Item = &'r PublishedDocument>,
) -> Result<Vec<Document>, StoredDocumentsError> {
    let mut documents = Vec::new();
    for row in rows.into_iter().filter(|row| row.is_document()) {
        let name = row.file.as_str().into();
        let text = row.text.as_str().into();
        documents.extend(parse_published(&SourceText { name, first_line: row.first_line, text })?);
    }
    Ok(documents)
}
