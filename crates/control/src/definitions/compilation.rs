//! Compiles changed documents on top of a published version, together with the documents that they can affect.
//!
//! Only the kinds that are numerous or large are reused: journeys, templates, segments, catalogs and fits. A change of
//! something that all of these may depend on, such as a channel or the brand, compiles everything. So does a deletion.
//!
//! Invariant: a change is accepted only if compiling all documents would accept it, because a node does that when it
//! starts.

use std::collections::BTreeSet;
use std::sync::Arc;

use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::journey::EntryTrigger;
use baton_journey::publish::publish_onto;
use baton_journey::references::{DocumentDependents, DocumentKey};
use baton_model::ids::DefinitionsVersion;
use baton_model::span::CalendarSpan;
use baton_ports::errors::{DefinitionsError, DocumentDiagnostic};
use baton_templates::TemplateSet;

use super::deletion::compile_without;
use super::panic_guard::catch_parser_panic;
use super::template_sources::template_sources_of;
use super::to_diagnostic;

/// A compiled set of documents. Its references between documents include those inside template texts.
pub(super) struct CompiledDocuments {
    pub definitions: Arc<Definitions>,
    /// The templates that were not reused.
    pub templates: TemplateSet,
    pub users: DocumentDependents,
}

impl CompiledDocuments {
    /// Compiles and checks `documents`, and reuses the other documents of `base`.
    pub(super) fn new(
        base: &Definitions,
        documents: &[Document],
        version: DefinitionsVersion,
        history: CalendarSpan,
    ) -> Result<Self, Vec<DocumentDiagnostic>> {
        let published = catch_parser_panic(documents, |documents| publish_onto(base, documents, version, history))
            .map_err(|fault| vec![fault])?;
        let mut definitions = published.map_err(|errors| errors.iter().map(to_diagnostic).collect::<Vec<_>>())?;
        let templates = TemplateSet::compile(template_sources_of(&definitions, documents));
        templates.report_references(&mut definitions.references);
        Ok(Self { users: definitions.references.dependents(), definitions: Arc::new(definitions), templates })
    }
}

/// Reads and parses published documents.
type ReadDocuments<'a> = dyn Fn(&[&DocumentKey]) -> Result<Vec<Document>, DefinitionsError> + 'a;

/// Changes to the published version `before`.
pub(super) struct Revision {
    pub before: Arc<Definitions>,
    /// The documents of the request.
    pub submitted: Vec<Document>,
    /// Those that are new or differ.
    pub changed: BTreeSet<DocumentKey>,
    /// Documents that are compiled even if they are unaffected, because the caller wants their warnings.
    pub examined: BTreeSet<DocumentKey>,
    pub deleted: Vec<DocumentKey>,
    pub version: DefinitionsVersion,
    pub history: CalendarSpan,
}

impl Revision {
    /// Returns the new version, and the documents that were compiled for it.
    pub(super) fn compile(
        &self,
        read: &ReadDocuments<'_>,
    ) -> Result<(CompiledDocuments, Vec<Document>), DefinitionsError> {
        if self.deleted.is_empty() && !self.changed.iter().any(|name| self.affects_everything(name)) {
            let (compiled, documents) = self.compile_affected(read)?;
            if self.is_conclusive(&compiled) {
                return Ok((compiled, documents));
            }
        }
        let documents = self.documents(&(&self.before.documents | &self.changed), read)?;
        compile_without(documents, &self.deleted, self.version, self.history)
    }

    fn affects_everything(&self, (kind, id): &DocumentKey) -> bool {
        match kind {
            DocumentKind::Fit => self.before.scores.contains_key(id.as_str()),
            DocumentKind::Source | DocumentKind::Measure | DocumentKind::Sync => false,
            kind => !is_reusable(*kind),
        }
    }

    /// What a document needs is known only once it is compiled, so this repeats until nothing is missing.
    fn compile_affected(
        &self,
        read: &ReadDocuments<'_>,
    ) -> Result<(CompiledDocuments, Vec<Document>), DefinitionsError> {
        let mut names = self.affected();
        add_needed(&mut names, &self.before);
        loop {
            let documents = self.documents(&names, read)?;
            let compiled = CompiledDocuments::new(&self.before, &documents, self.version, self.history)
                .map_err(|faults| DefinitionsError::Invalid { faults })?;
            let count = names.len();
            add_needed(&mut names, &compiled.definitions);
            if names.len() == count {
                return Ok((compiled, documents));
            }
        }
    }

    fn affected(&self) -> BTreeSet<DocumentKey> {
        let mut names = &self.changed | &self.examined;
        names.extend(self.before.documents.iter().filter(|(kind, _)| !is_reusable(*kind)).cloned());
        // A document that is submitted twice is an error, even if it is unchanged.
        let mut seen = BTreeSet::new();
        names.extend(self.submitted.iter().filter_map(|document| seen.replace(document.name())));
        let users = self.before.references.dependents();
        for name in &self.changed {
            match name.0 {
                DocumentKind::Journey => names.extend(users.direct(name).map(|(user, _)| user.clone())),
                DocumentKind::Template => names.extend(users.closure(name)),
                // Other documents depend only on a segment's id, but segments can form a cycle.
                DocumentKind::Segment => {
                    names.extend(users.closure(name).into_iter().filter(|(kind, _)| *kind == DocumentKind::Segment));
                }
                _ => {}
            }
        }
        names
    }

    /// Whether the reused documents cannot change the result. A rule can name a step without its journey, and the
    /// arguments of a shared template can come from any template that renders it.
    fn is_conclusive(&self, compiled: &CompiledDocuments) -> bool {
        let keeps_steps = |id: &str| {
            let both = self.before.journeys.get(id).zip(compiled.definitions.journeys.get(id));
            both.is_none_or(|(old, new)| old.written_steps.is_subset(&new.written_steps))
        };
        let mut faulty = compiled.templates.errors().iter().map(|error| error.template.to_string());
        self.changed.iter().all(|(_, id)| keeps_steps(id))
            && faulty.all(|id| self.changed.contains(&(DocumentKind::Template, id)))
    }

    /// Returns the named documents as the new version has them, with the submitted ones last.
    fn documents(
        &self,
        names: &BTreeSet<DocumentKey>,
        read: &ReadDocuments<'_>,
    ) -> Result<Vec<Document>, DefinitionsError> {
        let submitted = self.submitted.iter().map(Document::name).collect();
        let mut documents = read(&names.difference(&submitted).collect::<Vec<_>>())?;
        documents.extend(self.submitted.iter().filter(|document| names.contains(&document.name())).cloned());
        Ok(documents)
    }
}

fn is_reusable(kind: DocumentKind) -> bool {
    use DocumentKind::{Catalog, Fit, Journey, Segment, Template};
    matches!(kind, Journey | Template | Segment | Catalog | Fit)
}

/// Adds the documents that `names` are checked against: their templates, and the journeys with the same entry event,
/// which may mark its properties as sensitive.
fn add_needed(names: &mut BTreeSet<DocumentKey>, set: &Definitions) {
    let mut open: Vec<_> = names.iter().cloned().collect();
    while let Some(name) = open.pop() {
        let used = set.references.referenced_documents(&name).map(|(_, used)| used);
        let mut needed: Vec<_> = used.filter(|(kind, _)| *kind == DocumentKind::Template).collect();
        if let Some(journey) = set.journeys.get(name.1.as_str()).filter(|_| name.0 == DocumentKind::Journey)
            && matches!(journey.entry.on, EntryTrigger::Event(_))
        {
            let others = journey.entry.triggers().flat_map(|trigger| set.entered_by(&trigger));
            let others = others.filter(|other| !journey.sensitive.is_empty() || !other.sensitive.is_empty());
            needed.extend(others.map(|other| (DocumentKind::Journey, other.id.to_string())));
        }
        open.extend(needed.into_iter().filter(|name| names.insert(name.clone())));
    }
}

#[cfg(test)]
mod tests;
