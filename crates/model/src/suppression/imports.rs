//! Imports into the suppression list (addresses that must not get messages), and how they are undone. Each export of
//! another product repeats old opt-outs, so a row without a time counts only once, whichever file contains it.

use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use super::{SuppressionAction, SuppressionCause, SuppressionRecord, SuppressionScope, SuppressionStatement};

/// An entry that more imports than this have contained is no mistake, and no undo removes it.
const IMPORTS_MAX: usize = 8;

/// The hash of an import's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportId(pub u64);

impl ImportId {
    /// Hashes the name of an import.
    pub fn from_name(name: &str) -> Self {
        Self(xxh3_64(name.as_bytes()))
    }
}

/// Links a suppression entry to an import that has contained it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedEntry {
    /// The cause of the entry.
    pub cause: SuppressionCause,
    /// The scope of the entry.
    pub scope: SuppressionScope,
    /// The [`ImportId`] of the import.
    pub import: u64,
    /// The hash of the imported row in [`SuppressionRecord::seen`].
    pub statement: u64,
    /// Whether an update other than an import also concerns the entry. If so, undoing the import keeps the entry.
    pub is_touched: bool,
}

impl SuppressionRecord {
    /// Applies one imported row. Returns whether an entry became active.
    pub fn import(&mut self, statement: &SuppressionStatement, import: ImportId, now: Timestamp) -> bool {
        let SuppressionAction::Suppress(cause, scope) = &statement.action else { return false };
        let is_link = |known: &ImportedEntry| known.cause == *cause && known.scope == *scope;
        let mut links: Vec<_> = self.imports.extract_if(.., |known| is_link(known)).collect();
        // A row without its own id uses the import's name as its id.
        let is_distinct = statement.at.is_some_and(|at| at <= now) || ImportId::from_name(&statement.id) != import;
        let is_applied = links.is_empty() || is_distinct;
        let is_activated = is_applied && self.apply(statement, now);
        if is_activated {
            links.clear();
        }
        if links.iter().all(|known| known.import != import.0) {
            let is_touched = links.first().map_or(!is_activated, |known| known.is_touched);
            let statement = self.seen.last().copied().filter(|_| is_applied).unwrap_or_default();
            links.push(ImportedEntry { cause: *cause, scope: scope.clone(), import: import.0, statement, is_touched });
        }
        if links.len() > IMPORTS_MAX || links[0].is_touched {
            links.truncate(1);
            links[0].is_touched = true;
        }
        self.imports.extend(links);
        self.imports
            .retain(|known| self.entries.iter().any(|entry| entry.cause == known.cause && entry.scope == known.scope));
        is_activated
    }

    /// Removes the entries that only this import still supports, and returns whether there were any.
    pub fn undo_import(&mut self, import: ImportId) -> bool {
        let before = self.entries.len();
        let undone: Vec<_> =
            self.imports.extract_if(.., |known| known.import == import.0 && !known.is_touched).collect();
        for undone in undone {
            if self.imports.iter().all(|known| known.cause != undone.cause || known.scope != undone.scope) {
                self.retain(|known| !known.is_about(undone.cause, &undone.scope));
            }
            self.seen.retain(|hash| *hash != undone.statement);
        }
        self.entries.len() < before
    }

    /// Merges the import links of `other`. It must run before the entries are merged, because differing entries show
    /// that another update has touched one.
    pub(super) fn merge_imports(&mut self, other: &Self) {
        let mut imports = std::mem::take(&mut self.imports);
        for theirs in &other.imports {
            let is_same = |ours: &&mut ImportedEntry| {
                (ours.cause, &ours.scope, ours.import) == (theirs.cause, &theirs.scope, theirs.import)
            };
            match imports.iter_mut().find(is_same) {
                Some(ours) => ours.is_touched |= ours != theirs,
                None => imports.push(theirs.clone()),
            }
        }
        for ImportedEntry { cause, scope, is_touched, .. } in &mut imports {
            *is_touched |=
                self.entry(*cause, scope).zip(other.entry(*cause, scope)).is_some_and(|(ours, theirs)| ours != theirs);
        }
        self.imports = imports;
    }
}
