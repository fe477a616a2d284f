//! Imports suppressed addresses in bulk, and undoes imports. A *statement* is a request to activate or lift one entry
//! of the suppression list.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use baton_model::suppression::{ImportId, SuppressionAction, SuppressionStatement};
use baton_storage::records::suppression_list::{self as rows, ListKey, SuppressionChange, SuppressionEffect};

use super::erasure::conceal;
use super::{SuppressionError, SuppressionList};

/// The number of addresses that one step of an undo reads. Bounded, because opt-outs wait for the step's batch.
const UNDO_PAGE_SIZE: usize = 2_000;

/// What an imported statement does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImportEffect {
    /// The entry is already active.
    Unchanged,
    /// The entry stays lifted, because the statement is not known to be newer than the lift.
    LiftKept,
    /// The entry becomes active.
    Activated,
}

/// The result of one step of an undo.
#[derive(Debug, Default)]
pub struct UndoProgress {
    /// The number of entries removed.
    pub removed: u32,
    /// The number of entries kept, because another statement has touched them since the import.
    pub kept: u32,
    /// The cursor for the next step, or `None` after the last page.
    pub next: Option<ListKey>,
}

impl SuppressionList {
    /// Makes the statements of an import durable, unless this is a dry run, and returns the effect of each. The
    /// address of an erased person is not stored, because the file may be older than the erasure.
    pub async fn import(
        &self,
        statements: Vec<SuppressionStatement>,
        name: &str,
        dry_run: bool,
    ) -> Result<Vec<ImportEffect>, SuppressionError> {
        if statements.is_empty() {
            return Ok(Vec::new());
        }
        let import = ImportId::from_name(name);
        let (effects, erased) = self.forecast_import(statements.clone(), import).await?;
        if !dry_run {
            let hasher = self.hasher()?;
            let changes = statements.into_iter().map(|statement| hasher.change(statement)).zip(erased);
            let changes = changes.map(|(change, is_erased)| if is_erased { conceal(change) } else { change });
            let changes = changes.map(|change| match change {
                SuppressionChange::State { key, national, statement } => {
                    SuppressionChange::Import { key, national, statement, import: import.0 }
                }
                change => change,
            });
            self.write(changes.collect()).await?;
        }
        Ok(effects)
    }

    /// Undoes an import for the next page of addresses.
    pub async fn undo_import(&self, name: &str, after: Option<ListKey>) -> Result<UndoProgress, SuppressionError> {
        let ImportId(import) = ImportId::from_name(name);
        self.catch_up().await?;
        let page: Vec<_> =
            self.read(move |records, _| rows::records(records, after).take(UNDO_PAGE_SIZE).collect()).await?;
        let mut undone =
            UndoProgress { next: page.get(UNDO_PAGE_SIZE - 1).map(|(key, _)| *key), ..UndoProgress::default() };
        let affected: Vec<_> =
            page.iter().filter(|(_, record)| record.imports.iter().any(|it| it.import == import)).collect();
        let effects =
            self.write(affected.iter().map(|(key, _)| SuppressionChange::UndoImport(*key, import)).collect()).await?;
        for ((_, record), effect) in affected.into_iter().zip(effects) {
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

    /// Returns the effect of each statement, and whether its address was erased and has not been stored since.
    async fn forecast_import(
        &self,
        statements: Vec<SuppressionStatement>,
        import: ImportId,
    ) -> Result<(Vec<ImportEffect>, Vec<bool>), SuppressionError> {
        let now = self.clock.now();
        self.catch_up().await?;
        let forecast = self.read(move |records, hasher| {
            let mut copies = BTreeMap::new();
            let mut effects = Vec::new();
            let mut erased = Vec::new();
            for statement in &statements {
                let key = hasher.address(statement.address.kind, &statement.address.text);
                let (is_erased, record) = match copies.entry(key.0) {
                    Entry::Occupied(copy) => copy.into_mut(),
                    Entry::Vacant(vacant) => {
                        let stored = rows::record(records, key)?.unwrap_or_default();
                        vacant.insert((stored.is_erased && stored.address.is_none(), stored))
                    }
                };
                erased.push(*is_erased);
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
            Ok((effects, erased))
        });
        forecast.await
    }
}
