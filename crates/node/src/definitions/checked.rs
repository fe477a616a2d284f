//! Whether a set may be published. Whoever publishes asks here, and so does whoever wants to know what a publish would do, so that
//! nobody is shown what is refused later.

use baton_journey::document::{Document, Kind, overlay};
use baton_journey::parse::parse_all;
use baton_journey::publish::{check_dates, check_format, check_migrations};
use baton_journey::source::Source;
use baton_model::ids::DefinitionsVersion;
use baton_ports::gateway::{DefinitionsError, DocumentSource};

use super::template_faults::template_faults;
use super::{Compiled, DefinitionStore, invalid, unavailable};

/// A set that may be published.
pub(super) struct Checked {
    /// What is published with it, compiled.
    pub compiled: Compiled,
    /// The version that it would be.
    pub next: DefinitionsVersion,
    /// Its documents that are new or say something else than what is published.
    pub changed: Vec<Document>,
    /// How many are as they are published.
    pub unchanged: usize,
    /// What would not work as this node is configured, and ids that look like mistakes.
    pub warnings: Vec<String>,
}

impl DefinitionStore {
    /// Checks a set over a published version.
    pub(super) async fn check(
        &self,
        version: DefinitionsVersion,
        sources: &[DocumentSource],
    ) -> Result<Checked, DefinitionsError> {
        let library = self.newest();
        let no_version = || DefinitionsError::NotFound { kind: "version".to_owned(), id: version.to_string() };
        let before = library.version(version).ok_or_else(no_version)?;
        let sources: Vec<Source> = sources.iter().map(|file| Source::new(&file.name, &file.text)).collect();
        let changes = parse_all(&sources).map_err(|errors| invalid(&errors))?;
        let base = self.documents(version)?;
        let (changed, unchanged) = changed_documents(&base, &changes);
        let whole = overlay(base, changes);
        let history = self.history().await.map_err(|error| unavailable(&error))?;
        let next = DefinitionsVersion(library.current().version.0 + 1);
        let compiled = Self::compile(&whole, next, history).map_err(|faults| DefinitionsError::Invalid { faults })?;
        let known = self.templates.errors(version);
        let faults = template_faults(compiled.templates.errors(), &known, &whole, &changed);
        if !faults.is_empty() {
            return Err(DefinitionsError::Invalid { faults });
        }
        check_migrations(&whole, &compiled.definitions, before).map_err(|errors| invalid(&errors))?;
        check_dates(&changed, &compiled.definitions).map_err(|errors| invalid(&errors))?;
        let format = self.format().await.map_err(|error| unavailable(&error))?;
        check_format(&changed, format).map_err(|errors| invalid(&errors))?;
        let mut warnings = self.check_links(&compiled, &whole, &changed)?;
        warnings
            .extend(compiled.definitions.event_sources.values().filter_map(|source| self.source_means.warning(source)));
        warnings.extend(changed.iter().filter_map(Document::id_warning));
        Ok(Checked { compiled, next, changed, unchanged, warnings })
    }
}

/// The ids of the sources of events in files that were checked.
pub(crate) fn source_ids(files: &[DocumentSource]) -> Vec<String> {
    let files: Vec<Source> = files.iter().map(|file| Source::new(&file.name, &file.text)).collect();
    let documents = parse_all(&files).unwrap_or_default().into_iter();
    documents.filter(|document| document.kind == Kind::Source).map(|document| document.id).collect()
}

/// Of the changes, those that are new or say something else than what is published, and how many are not.
fn changed_documents(base: &[Document], changes: &[Document]) -> (Vec<Document>, usize) {
    let same = |change: &Document| {
        base.iter().any(|old| old.kind == change.kind && old.id == change.id && old.source.text == change.source.text)
    };
    let changed: Vec<Document> = changes.iter().filter(|change| !same(change)).cloned().collect();
    let unchanged = changes.len() - changed.len();
    (changed, unchanged)
}
