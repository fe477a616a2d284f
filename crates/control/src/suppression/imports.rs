//! Imports into the list, and how they are undone.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use baton_model::format::DataFormat;
use baton_model::suppression::{ImportId, SuppressionAction, SuppressionStatement};
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange, SuppressionEffect};

use super::{ListError, SuppressionList};

/// The addresses that one step of an undo reads. Its changes are one batch, for which opt-outs wait.
const UNDO_PAGE: usize = 2_000;

/// What an imported statement does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImportEffect {
    /// The entry is already active.
    Unchanged,
    /// The entry was lifted, and the statement is not known to be newer.
    LiftKept,
    /// The entry becomes active.
    Activated,
}

/// The result of one step of an undo.
#[derive(Debug, Default)]
pub struct Undone {
    /// Entries that were removed.
    pub removed: u32,
    /// Entries that another statement has touched.
    pub kept: u32,
    /// Where to continue.
    pub next: Option<ListKey>,
}

impl SuppressionList {
    /// Makes the statements of an import durable, unless this is a dry run, and returns the effect of each.
    pub async fn import(
        &self,
        statements: Vec<SuppressionStatement>,
        name: &str,
        dry_run: bool,
    ) -> Result<Vec<ImportEffect>, ListError> {
        if statements.is_empty() {
            return Ok(Vec::new());
        }
        let import = ImportId::from_name(name);
        let effects = self.forecast_import(statements.clone(), import).await?;
        if !dry_run {
            let hasher = self.hasher()?;
            let is_tracked = self.system.format() >= DataFormat::CONTACT_IMPORTS;
            let changes = statements.into_iter().map(|statement| match hasher.change(statement) {
                SuppressionChange::State { key, national, statement } if is_tracked => {
                    SuppressionChange::Import { key, national, statement, import: import.0 }
                }
                change => change,
            });
            self.write(changes.collect()).await?;
        }
        Ok(effects)
    }

    /// Undoes an import for the next page of addresses.
    pub async fn undo_import(&self, name: &str, after: Option<ListKey>) -> Result<Undone, ListError> {
        let ImportId(import) = ImportId::from_name(name);
        self.catch_up().await?;
        let page: Vec<_> = self.read(move |records, _| rows::records(records, after).take(UNDO_PAGE).collect()).await?;
        let mut undone = Undone { next: page.get(UNDO_PAGE - 1).map(|(key, _)| *key), ..Undone::default() };
        let concerned: Vec<_> =
            page.iter().filter(|(_, record)| record.imports.iter().any(|it| it.import == import)).collect();
        let effects =
            self.write(concerned.iter().map(|(key, _)| SuppressionChange::UndoImport(*key, import)).collect()).await?;
        for ((_, record), effect) in concerned.into_iter().zip(effects) {
            for imported in record.imports.iter().filter(|it| it.import == import) {
                if effect == SuppressionEffect::Toggled && !imported.is_touched {
                    undone.removed += 1;
                } else {
                    undone.kept += 1;
                }
            }
        }
        Ok(undone)
    }

    async fn forecast_import(
        &self,
        statements: Vec<SuppressionStatement>,
        import: ImportId,
    ) -> Result<Vec<ImportEffect>, ListError> {
        let now = self.clock.now();
        self.catch_up().await?;
        let forecast = self.read(move |records, hasher| {
            let mut copies = BTreeMap::new();
            let mut effects = Vec::new();
            for statement in &statements {
                let key = hasher.address(statement.address.kind, &statement.address.text);
                let record = match copies.entry(key.0) {
                    Entry::Occupied(copy) => copy.into_mut(),
                    Entry::Vacant(place) => place.insert(rows::record(records, key)?.unwrap_or_default()),
                };
                let is_activated = record.import(statement, import, now);
                effects.push(match &statement.action {
                    _ if is_activated => ImportEffect::Activated,
                    SuppressionAction::Suppress(cause, scope)
                        if record.entry(*cause, scope).is_some_and(|entry| !entry.is_active) =>
                    {
                        ImportEffect::LiftKept
                    }
                    _ => ImportEffect::Unchanged,
                });
            }
            Ok(effects)
        });
        forecast.await
    }
}
