//! Limits the size of a record of the suppression list. Whatever a limit leaves out, no message that the record has
//! stopped becomes permitted, neither at the address nor for its earlier holders.

use std::collections::{BTreeMap, BTreeSet};

use super::{StatementKind, StoredStatement, SuppressionCause, SuppressionRecord, SuppressionScope};

/// The most pairs of a cause and a scope in a record. Beyond it the oldest lifted one is forgotten; if there is none,
/// all marketing is suppressed in place of one more topic or purpose.
pub(super) const ENTRIES_MAX: usize = 256;

/// How many statements a record keeps beyond those that its entries need. Above that, it is shortened.
pub(super) const HISTORY_MAX: usize = 64;

/// What an entry without authors can need: two opt-outs, two from tombstones, a lift and an annulment.
pub(super) const STATEMENTS_PER_ENTRY: usize = 6;

impl SuppressionRecord {
    /// Returns whether a statement is to be stored. It may get a wider scope.
    pub(super) fn make_room(&mut self, statement: &mut StoredStatement) -> bool {
        let subjects = self.subjects();
        if subjects.len() < ENTRIES_MAX || statement.scope.is_general() || subjects.contains(&statement.subject()) {
            return true;
        }
        if !statement.kind.is_opt_out() {
            return false;
        }
        let is_lifted = |known: &&StoredStatement| self.entry(known.cause, &known.scope).is_none_or(|it| !it.is_active);
        match self.statements.iter().find(is_lifted).cloned() {
            Some(oldest) => self.retain(|known| known.subject() != oldest.subject()),
            None => statement.scope = SuppressionScope::Marketing,
        }
        true
    }

    /// Shortens a long history. If dozens of customers share the address, its opt-outs also lose their authors, so that
    /// only a proven holder or an operator can lift them.
    pub(super) fn shorten(&mut self) {
        if self.is_too_long() {
            self.drop_superseded();
        }
        if self.is_too_long() {
            self.statements.retain(|known| known.kind.is_opt_out() || known.author.is_none());
            self.statements.iter_mut().for_each(|known| known.author = None);
            self.drop_superseded();
        }
    }

    /// Keeps the last statement of each kind and author, which decide what is active. It also keeps the first opt-out,
    /// which then stands for all that earlier holders of the address have made.
    fn drop_superseded(&mut self) {
        let mut ends = BTreeMap::new();
        for (index, statement) in self.statements.iter().enumerate() {
            let StoredStatement { kind, author, .. } = *statement;
            if kind == StatementKind::Annulment {
                ends.retain(|(subject, _, _), _| *subject != statement.subject());
            }
            let [first, last] = ends.entry((statement.subject(), kind, author)).or_insert([index; 2]);
            *last = index;
            if kind == StatementKind::Lift {
                *first = index;
            }
        }
        let kept: BTreeSet<usize> = ends.into_values().flatten().collect();
        self.statements = kept.into_iter().map(|index| self.statements[index].clone()).collect();
    }

    fn is_too_long(&self) -> bool {
        let count = self.statements.len();
        count > HISTORY_MAX && count > HISTORY_MAX + STATEMENTS_PER_ENTRY * self.subjects().len()
    }

    fn subjects(&self) -> BTreeSet<(SuppressionCause, &SuppressionScope)> {
        self.statements.iter().map(StoredStatement::subject).collect()
    }
}
