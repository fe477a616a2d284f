//! Limits the size of a record of the suppression list. No limit permits a message that the record has stopped at its
//! address.

use std::collections::{BTreeMap, BTreeSet};

use super::{StatementKind, StoredStatement, SuppressionCause, SuppressionRecord, SuppressionScope};

/// The most pairs of a cause and a scope in a record. Beyond it the oldest lifted one is forgotten; if there is none,
/// all marketing is suppressed in place of one more topic or purpose.
pub(super) const ENTRIES_MAX: usize = 256;

/// How many statements a record keeps beyond those that its entries need. Above that, it is shortened.
pub(super) const HISTORY_MAX: usize = 64;

/// What an entry without authors can need: a lift, an annulment, and four opt-outs of each of the two kinds.
pub(super) const STATEMENTS_PER_ENTRY: usize = 10;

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

    /// Shortens a long history. If dozens of customers have opted out, the record also forgets who they were and which
    /// of them have opted in again. Only a proven holder or an operator can then lift their opt-outs.
    pub(super) fn shorten(&mut self) {
        if self.is_too_long() {
            self.is_shortened = true;
            self.drop_superseded();
        }
        if self.is_too_long() {
            self.statements.retain(|known| known.kind.is_opt_out() || known.author.is_none());
            self.statements.iter_mut().for_each(|known| known.author = None);
            self.drop_superseded();
        }
    }

    /// Keeps the last statement of each kind and author, because those decide what is active. It also keeps the first
    /// opt-out after each remaining lift, which then stands for all that earlier holders have made until the next one.
    pub(super) fn drop_superseded(&mut self) {
        let series = |it: &StoredStatement| (it.cause, it.scope.clone(), it.kind, it.author.map(|by| by.customer));
        let last: BTreeMap<_, _> = self.statements.iter().map(series).zip(0..).collect();
        let mut since_lift = BTreeSet::new();
        let mut kept = Vec::<StoredStatement>::new();
        for (index, statement) in std::mem::take(&mut self.statements).into_iter().enumerate() {
            let is_last = last[&series(&statement)] == index;
            let is_kept = match statement.kind {
                StatementKind::OptOut | StatementKind::Retained => since_lift.insert(series(&statement)) || is_last,
                StatementKind::Lift | StatementKind::Annulment => {
                    since_lift.retain(|(cause, scope, ..)| !(is_last && statement.is_about(*cause, scope)));
                    is_last
                }
                StatementKind::Attribution(_) => {
                    kept.iter().any(|it| it.at == statement.at && it.subject() == statement.subject())
                }
            };
            kept.extend(is_kept.then_some(statement));
        }
        self.statements = kept;
    }

    fn is_too_long(&self) -> bool {
        let count = self.statements.len();
        count > HISTORY_MAX && count > HISTORY_MAX + STATEMENTS_PER_ENTRY * self.subjects().len()
    }

    fn subjects(&self) -> BTreeSet<(SuppressionCause, &SuppressionScope)> {
        self.statements.iter().map(StoredStatement::subject).collect()
    }
}
