//! Determines which documents a publish deletes, checks that they are unused, and removes the items of deleted
//! catalogs.

use std::collections::BTreeSet;

use baton_journey::definitions::Definitions;
use baton_journey::document::{Document, DocumentKind};
use baton_journey::references::{DocumentKey, parse_document_key};
use baton_model::ids::DefinitionsVersion;
use baton_model::plural::counted;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{CatalogId, JourneyId};
use baton_ports::errors::DefinitionsError;
use baton_ports::record_store::Records;
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::{ReadRowError, item_count, item_count_write, item_counts, item_write, items, revision_at};

use super::requests::{ApplyRequest, DeleteSelection};
use super::{CompiledDocuments, DefinitionStore, unavailable};
use crate::sole_writer::GroupWriter;

/// The most catalog items that one Raft log entry removes.
const ITEM_BATCH_SIZE: usize = 2_000;

impl DefinitionStore {
    /// Returns the documents of `before` (the published ones) that a request deletes. With `request.exit`, these
    /// include named journeys that were deleted earlier, so that enrolments which were left to finish can still be
    /// ended.
    pub(super) async fn documents_to_delete(
        &self,
        request: &ApplyRequest,
        changes: &[Document],
        before: &Definitions,
    ) -> Result<Vec<DocumentKey>, DefinitionsError> {
        let named = match &request.delete {
            DeleteSelection::Nothing => return Ok(Vec::new()),
            DeleteSelection::Prune if changes.is_empty() => {
                let reason = "the files contain no documents, and pruning would delete all of them".to_owned();
                return Err(DefinitionsError::Refused { reason });
            }
            DeleteSelection::Prune => {
                let absent = self.absent_documents(request, changes, before, |_| true).await?;
                return Ok(absent.into_keys().collect());
            }
            DeleteSelection::Named(named) => named,
        };
        let version = before.version;
        let mut deleted = BTreeSet::new();
        for (kind, id) in named {
            let not_found = || DefinitionsError::NotFound { kind: kind.clone(), id: id.clone() };
            let name = (DocumentKind::from_name(kind).ok_or_else(not_found)?, id.clone());
            let is_finishing = |at| before.deletions.exit_before.get(id.as_str()) != Some(at);
            let is_finishing =
                name.0 == DocumentKind::Journey && before.deletions.deleted.get(id.as_str()).is_some_and(is_finishing);
            if before.documents.contains(&name) || (request.exit && is_finishing) {
                deleted.insert(name);
            } else {
                // Repeating a deletion succeeds. Only a document that never existed is an error.
                let row = self.system.read(move |records| revision_at(records, name.0.name(), &name.1, version));
                row.await.map_err(|error| unavailable(&error))?.ok_or_else(not_found)?;
            }
        }
        Ok(deleted.into_iter().collect())
    }

    /// Refuses to delete documents, named `Kind/id`, that the `running` versions of journeys use. An enrolment (a
    /// customer's run through a journey) keeps its own journey and templates, but reads everything else from the newest
    /// version.
    pub async fn check_unused(
        &self,
        deleted: Vec<String>,
        running: BTreeSet<(JourneyId, DefinitionsVersion)>,
    ) -> Result<(), DefinitionsError> {
        let mut deleted: Vec<DocumentKey> = deleted.iter().filter_map(|name| parse_document_key(name)).collect();
        deleted.retain(|(kind, _)| !matches!(kind, DocumentKind::Template | DocumentKind::Source | DocumentKind::Fit));
        if deleted.is_empty() {
            return Ok(());
        }
        let references = self.run_blocking(move |library, archive| {
            let mut references = Vec::new();
            for (id, version) in running.iter().filter(|(id, version)| !library.current().deletions.ends(id, *version))
            {
                let Some(set) = library.load(*version)? else { continue };
                let name = (DocumentKind::Journey, id.to_string());
                let used = set
                    .references
                    .referenced_documents(&name)
                    .map(|(_, used)| used)
                    .filter(|used| deleted.contains(used));
                let used: BTreeSet<_> = used.map(|(kind, id)| format!("{kind}/{id}")).collect();
                let user = format!("enrolments or pending messages of Journey/{id}");
                references.extend(used.into_iter().map(|name| format!("{name} is used by {user}, version {version}")));
                // Enrolments are counted by the version of their journey, but may have begun after an edit of a
                // template.
                let catalogs = catalog_ids(&deleted);
                if let Some(journey) = set.journeys.get(id).filter(|_| !catalogs.is_empty()) {
                    let used = archive
                        .catalogs_used_by(library, journey, *version)?
                        .into_iter()
                        .filter(|(id, _)| catalogs.contains(id));
                    references
                        .extend(used.map(|(id, version)| format!("Catalog/{id} is used by {user}, version {version}")));
                }
            }
            Ok(references)
        });
        let references = references.await.map_err(|error| unavailable(&error))?;
        if references.is_empty() { Ok(()) } else { Err(DefinitionsError::Referenced { references }) }
    }

    /// A warning for each deleted catalog that has uploaded items.
    pub(super) async fn item_warnings(&self, deleted: &[DocumentKey]) -> Result<Vec<String>, DefinitionsError> {
        let mut warnings = Vec::new();
        for catalog in catalog_ids(deleted) {
            let id = catalog.clone();
            let count =
                self.system.read(move |records| item_count(records, &id)).await.map_err(|error| unavailable(&error))?;
            warnings.extend(
                (count > 0).then(|| {
                    format!("deleting Catalog/{catalog} also deletes its {}", counted(count, "uploaded item"))
                }),
            );
        }
        Ok(warnings)
    }

    /// Removes the uploaded items of all deleted catalogs, including those that an interrupted deletion left.
    pub(super) async fn remove_items(&self, writer: &mut GroupWriter<'_>) -> Result<(), DefinitionsError> {
        let version = writer.version();
        loop {
            let writes = self.system.read(move |records| item_removals(records, version)).await;
            let writes = writes.map_err(|error| unavailable(&error))?;
            if writes.is_empty() {
                return Ok(());
            }
            writer.write(writes, version).await.map_err(|error| unavailable(&error))?;
        }
    }
}

/// Compiles a set without the `deleted` documents, unless the others refer to one of them.
pub(super) fn compile_without(
    mut documents: Vec<Document>,
    deleted: &[DocumentKey],
    version: DefinitionsVersion,
    history: CalendarSpan,
) -> Result<(CompiledDocuments, Vec<Document>), DefinitionsError> {
    let removed: Vec<_> = documents.extract_if(.., |document| deleted.contains(&document.name())).collect();
    match CompiledDocuments::new(&Definitions::empty(), &documents, version, history) {
        Ok(compiled) => check_unreferenced(&compiled, deleted).map(|()| (compiled, documents)),
        Err(faults) => {
            // A document with errors does not report all of its references.
            documents.extend(removed);
            if !deleted.is_empty()
                && let Ok(complete) = CompiledDocuments::new(&Definitions::empty(), &documents, version, history)
            {
                check_unreferenced(&complete, deleted)?;
            }
            Err(DefinitionsError::Invalid { faults })
        }
    }
}

fn check_unreferenced(compiled: &CompiledDocuments, deleted: &[DocumentKey]) -> Result<(), DefinitionsError> {
    let mut references = Vec::new();
    for used @ (kind, id) in deleted {
        for (user, path) in compiled.users.direct(used).filter(|(user, _)| !deleted.contains(user)) {
            references.push(format!("{kind}/{id} is used by {}/{} at `{path}`", user.0, user.1));
        }
    }
    if references.is_empty() { Ok(()) } else { Err(DefinitionsError::Referenced { references }) }
}

fn catalog_ids(names: &[DocumentKey]) -> Vec<CatalogId> {
    names
        .iter()
        .filter(|(kind, _)| *kind == DocumentKind::Catalog)
        .filter_map(|(_, id)| CatalogId::new(id).ok())
        .collect()
}

/// Returns the writes that remove the next batch of items of a catalog that is deleted as of `version`. Empty if no
/// such items remain.
fn item_removals(records: &dyn Records, version: DefinitionsVersion) -> Result<Vec<RowWrite>, ReadRowError> {
    for (catalog, count) in item_counts(records)?.into_iter().filter(|(_, count)| *count > 0) {
        if revision_at(records, DocumentKind::Catalog.name(), catalog.as_str(), version)?
            .is_some_and(|row| row.is_deletion())
        {
            let first = items(records, &catalog, None).take(ITEM_BATCH_SIZE);
            let mut writes =
                first.map(|item| Ok(item_write(&catalog, &item?.0, None))).collect::<Result<Vec<_>, ReadRowError>>()?;
            let left = if writes.len() < ITEM_BATCH_SIZE { 0 } else { count.saturating_sub(writes.len() as u64) };
            writes.push(item_count_write(&catalog, left));
            return Ok(writes);
        }
    }
    Ok(Vec::new())
}
