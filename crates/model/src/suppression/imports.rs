//! Imports into the suppression list (addresses that must not get messages), and how they are undone. Each export of
//! another product repeats old opt-outs, so a row without a time counts only once, whichever file contains it.

use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use super::{SuppressionAction, SuppressionCause, SuppressionRecord, SuppressionScope, SuppressionStatement};

/// The hash of an import's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ImportId(pub u64);

impl ImportId {
    /// Hashes the name of an import.
    pub fn from_name(name: &str) -> Self {
        Self(xxh3_64(name.as_bytes()))
    }
}

/// Links a suppression entry to the import that it came from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImportedEntry {
    /// The cause of the entry.
    pub cause: SuppressionCause,
    /// The scope of the entry.
    pub scope: SuppressionScope,
    /// The [`ImportId`] of the import that first contained the entry, or last activated it.
    pub import: u64,
    /// The hash of the imported row in [`SuppressionRecord::seen`].
    pub statement: u64,
    /// Whether another update also concerns the entry. If so, undoing the import keeps the entry.
    pub is_touched: bool,
}

impl SuppressionRecord {
    /// Applies one imported row. Returns whether an entry became active.
    pub fn import(&mut self, statement: &SuppressionStatement, import: ImportId, now: Timestamp) -> bool {
        let SuppressionAction::Suppress(cause, scope) = &statement.action else { return false };
        let position = self.imports.iter().position(|known| known.cause == *cause && known.scope == *scope);
        // A row without its own id uses the import's name as its id.
        let is_distinct = statement.at.is_some_and(|at| at <= now) || ImportId::from_name(&statement.id) != import;
        if let Some(position) = position
            && !is_distinct
        {
            let known = &mut self.imports[position];
            known.is_touched |= known.import != import.0;
            return false;
        }
        let was_own = position
            .is_some_and(|position| self.imports[position].import == import.0 && !self.imports[position].is_touched);
        let is_activated = self.apply(statement, now);
        let imported = ImportedEntry {
            cause: *cause,
            scope: scope.clone(),
            import: import.0,
            statement: self.seen.last().copied().unwrap_or_default(),
            is_touched: !is_activated,
        };
        match position {
            Some(position) if is_activated => self.imports[position] = imported,
            Some(position) => self.imports[position].is_touched = !was_own,
            None => self.imports.push(imported),
        }
        self.imports
            .retain(|known| self.entries.iter().any(|entry| entry.cause == known.cause && entry.scope == known.scope));
        is_activated
    }

    /// Removes the entries that only this import added, and returns whether there were any.
    pub fn undo_import(&mut self, import: ImportId) -> bool {
        let before = self.entries.len();
        for undone in self.imports.extract_if(.., |known| known.import == import.0 && !known.is_touched) {
            self.entries.retain(|entry| entry.cause != undone.cause || entry.scope != undone.scope);
            self.seen.retain(|hash| *hash != undone.statement);
        }
        self.entries.len() < before
    }

    /// Merges the import links of `other`. It must run before the entries are merged, because differing entries show
    /// that another update has touched one.
    pub(super) fn merge_imports(&mut self, other: &Self) {
        let mut imports = std::mem::take(&mut self.imports);
        for theirs in &other.imports {
            match imports.iter_mut().find(|ours| ours.cause == theirs.cause && ours.scope == theirs.scope) {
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
