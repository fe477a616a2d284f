//! The statements that a record of the suppression list stores, and the entries that they amount to.
//!
//! The statements are a set with a total order, and the entries are a function of that set. Whatever depends on the
//! order of arrival is settled once, when a statement is added, and is stored in its `delay`.

use std::collections::BTreeMap;

use jiff::Timestamp;

use super::{OptOutAuthor, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope};
use crate::time::CLOCK_SKEW_MAX;

/// A statement about one cause and scope.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredStatement {
    /// When it was made, in whole milliseconds.
    pub at: Timestamp,
    /// The nanoseconds that place it after the statements with the same time that had arrived before it.
    pub delay: u32,
    /// What it does.
    pub kind: StatementKind,
    /// The cause of the entry that it is about.
    pub cause: SuppressionCause,
    /// The scope of that entry.
    pub scope: SuppressionScope,
    /// The customer who has opted out, or has taken their opt-out back.
    pub author: Option<OptOutAuthor>,
    /// The id that its sender gave it.
    pub id: String,
    /// Who made or reported it.
    pub by: String,
    /// The provider's response, or the person's reason.
    pub detail: String,
}

/// What a stored statement does. If two copies of a record have statements for the same instant, they apply in the
/// order of these variants, so the opt-out wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StatementKind {
    /// Ends the earlier opt-outs: those of its author, or all if it has none.
    Lift,
    /// Ends them as if they had never been made, so that they do not follow an earlier holder of the address either.
    Annulment,
    /// An opt-out from the tombstone of an erased customer.
    Retained,
    /// Any other opt-out, a bounce or a complaint.
    OptOut,
    /// Gives its author the opt-outs that have the same time and this author.
    Attribution(Option<OptOutAuthor>),
}

/// Where the statements about one cause and scope have led so far.
#[derive(Default)]
struct EntryState<'s> {
    /// The opt-outs that no lift has ended, each with its present author.
    active: Vec<(&'s StoredStatement, Option<OptOutAuthor>)>,
    lift: Option<&'s StoredStatement>,
    /// When the opt-outs began that the lift has ended.
    ended_since: Option<Timestamp>,
}

impl StatementKind {
    /// Returns whether it makes an entry active.
    pub fn is_opt_out(self) -> bool {
        matches!(self, Self::Retained | Self::OptOut)
    }
}

impl SuppressionRecord {
    /// Adds the statements of another copy, or those of a row.
    pub fn extend(&mut self, statements: Vec<StoredStatement>) {
        self.statements.extend(statements);
        // Of two copies of a statement, the one whose text an erasure has removed comes first, and stays.
        self.statements
            .sort_by(|a, b| (a.identity(), &a.id, &a.detail, &a.by).cmp(&(b.identity(), &b.id, &b.detail, &b.by)));
        self.statements.dedup_by(|a, b| a.identity() == b.identity());
        self.shorten();
        self.derive_entries();
    }

    /// Gives the record the fewest statements that amount to the entries of a row from before data format 11.
    pub fn restate(&mut self, mut entries: Vec<SuppressionEntry>) {
        self.statements.clear();
        // A subscription to a topic has outlasted the general unsubscribe with the same time, so it must follow that.
        entries.sort_by_key(|entry| !entry.scope.is_general());
        for SuppressionEntry { cause, scope, is_active, at, active_since, author, is_retained, id, by, detail } in
            entries
        {
            let opt_out = if is_retained { StatementKind::Retained } else { StatementKind::OptOut };
            let kind = if is_active { opt_out } else { StatementKind::Lift };
            let newest = StoredStatement { at, delay: 0, kind, cause, scope, author, id, by, detail };
            let first = active_since.map(|at| StoredStatement { at, kind: opt_out, ..newest.clone() });
            for statement in first.into_iter().chain([newest]) {
                let delay = self.delay_after(&statement, |known| known.at == statement.at);
                self.statements.push(StoredStatement { delay, ..statement });
            }
        }
        self.extend(Vec::new());
    }

    /// Returns whether an entry can have had an opt-out with about this time. A lifted entry from before data format 11
    /// may have kept none of its opt-outs, and an erasure may have listed the opt-out with a later time.
    pub(crate) fn may_have_had(&self, entry: &SuppressionEntry, made_at: Timestamp) -> bool {
        let mut opt_outs = self
            .statements
            .iter()
            .filter(|it| it.is_about(entry.cause, &entry.scope) && it.kind.is_opt_out())
            .peekable();
        opt_outs.peek().is_none()
            || opt_outs.any(|opt_out| {
                opt_out.at.duration_since(made_at).abs() <= CLOCK_SKEW_MAX
                    || (opt_out.kind == StatementKind::Retained && opt_out.at >= made_at)
            })
    }

    /// Adds a statement that has just arrived. Returns whether its entry became active or was lifted.
    pub(super) fn add(&mut self, mut statement: StoredStatement) -> bool {
        if !self.make_room(&mut statement) {
            return false;
        }
        let StoredStatement { at, cause, .. } = statement;
        let scope = statement.scope.clone();
        let is_active = |record: &Self| record.entry(cause, &scope).is_some_and(|entry| entry.is_active);
        let was_active = is_active(self);
        // Providers give times in whole seconds, so such a time counts as newer than any in the same second.
        let is_whole_second = at.subsec_nanosecond() == 0;
        statement.delay = self.delay_after(&statement, |known| {
            known.at == at || (is_whole_second && known.at.as_second() == at.as_second())
        });
        self.extend(vec![statement]);
        was_active != is_active(self)
    }

    /// Keeps only some of the statements.
    pub(super) fn retain(&mut self, is_kept: impl Fn(&StoredStatement) -> bool) {
        self.statements.retain(is_kept);
        self.derive_entries();
    }

    pub(super) fn derive_entries(&mut self) {
        let mut states = BTreeMap::<_, EntryState<'_>>::new();
        for statement in &self.statements {
            let StoredStatement { kind, cause, scope, .. } = statement;
            if kind.is_opt_out() && *cause == SuppressionCause::Unsubscribe && scope.is_general() {
                // A general unsubscribe also overrides earlier subscriptions to single topics.
                for state in states.values_mut() {
                    state.lift.take_if(|lift| lift.cause == *cause && matches!(lift.scope, SuppressionScope::Topic(_)));
                }
            }
            states.entry(statement.subject()).or_default().apply(statement);
        }
        self.entries = states.into_values().filter_map(EntryState::into_entry).collect();
    }

    /// Returns the delay that places a statement after the tied ones with its cause.
    fn delay_after(&self, statement: &StoredStatement, is_tied: impl Fn(&StoredStatement) -> bool) -> u32 {
        let tied = self.statements.iter().filter(|known| known.cause == statement.cause && is_tied(known));
        let delay = tied.map(|known| known.position() + 1 - statement.at.as_nanosecond()).max();
        delay.map_or(0, |delay| delay.try_into().unwrap_or(u32::MAX))
    }
}

impl StoredStatement {
    /// Creates a statement about an unsubscribe that has no text.
    pub(super) fn new(
        at: Timestamp,
        kind: StatementKind,
        scope: SuppressionScope,
        author: Option<OptOutAuthor>,
    ) -> Self {
        let [id, by, detail] = Default::default();
        Self { at, delay: 0, kind, cause: SuppressionCause::Unsubscribe, scope, author, id, by, detail }
    }

    pub(super) fn subject(&self) -> (SuppressionCause, &SuppressionScope) {
        (self.cause, &self.scope)
    }

    pub(super) fn is_about(&self, cause: SuppressionCause, scope: &SuppressionScope) -> bool {
        self.subject() == (cause, scope)
    }

    fn position(&self) -> i128 {
        self.at.as_nanosecond() + i128::from(self.delay)
    }

    /// Orders the statements, and is the same for the copies of one.
    fn identity(&self) -> impl Ord {
        (self.position(), self.kind, self.at, self.cause, &self.scope, self.author)
    }
}

impl<'s> EntryState<'s> {
    fn apply(&mut self, statement: &'s StoredStatement) {
        match statement.kind {
            StatementKind::OptOut | StatementKind::Retained => self.active.push((statement, statement.author)),
            StatementKind::Attribution(before) => {
                for (opt_out, author) in &mut self.active {
                    if opt_out.at == statement.at && OptOutAuthor::is_same(*author, before) {
                        *author = statement.author;
                    }
                }
            }
            StatementKind::Lift | StatementKind::Annulment => {
                let since = self.active_since();
                let ends = |author| statement.author.is_none() || OptOutAuthor::is_same(statement.author, author);
                if since.is_some() || self.lift.is_none_or(|earlier| ends(earlier.author)) {
                    self.lift = Some(statement);
                }
                self.active.retain(|(_, author)| !ends(*author));
                self.ended_since = since.or(self.ended_since).filter(|_| statement.kind == StatementKind::Lift);
            }
        }
    }

    fn active_since(&self) -> Option<Timestamp> {
        self.active.iter().map(|(opt_out, _)| opt_out.at).min()
    }

    fn into_entry(self) -> Option<SuppressionEntry> {
        let (newest, author) = self.active.last().copied().or_else(|| self.lift.map(|lift| (lift, lift.author)))?;
        let StoredStatement { at, kind, cause, scope, id, by, detail, .. } = newest.clone();
        Some(SuppressionEntry {
            cause,
            scope,
            is_active: kind.is_opt_out(),
            at,
            active_since: self.active_since().or(self.ended_since).filter(|since| *since < at),
            author: author.filter(|_| self.active.iter().all(|(_, other)| OptOutAuthor::is_same(author, *other))),
            is_retained: kind.is_opt_out() && self.active.iter().all(|(it, _)| it.kind == StatementKind::Retained),
            id,
            by,
            detail,
        })
    }
}
