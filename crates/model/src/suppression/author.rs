//! Whose own opt-out an entry of the suppression list is. Its author can reverse it without proving the address.

use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use super::{SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope};
use crate::permission::StatementBasis;
use crate::profile::StatedFact;
use crate::text_id::CustomerId;

/// The customer who has opted out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OptOutAuthor {
    /// The hash of their id, which outlasts an erasure.
    pub customer: u64,
    /// How they opted out, because a journey run can undo its own opt-out.
    pub basis: StatementBasis,
}

impl OptOutAuthor {
    /// Creates the author of an opt-out with that basis.
    pub fn new(customer: &CustomerId, basis: StatementBasis) -> Self {
        Self { customer: xxh3_64(customer.as_str().as_bytes()), basis }
    }

    /// Returns whether the author has this id.
    pub fn is(self, customer: &CustomerId) -> bool {
        self == Self::new(customer, self.basis)
    }
}

impl SuppressionEntry {
    /// Returns the entry as a profile would state it, if it is the own opt-out of one of these ids.
    pub fn own_statement<'a>(&self, ids: impl IntoIterator<Item = &'a CustomerId>) -> Option<StatedFact<()>> {
        let author = self.author.filter(|author| ids.into_iter().any(|id| author.is(id)))?;
        Some(StatedFact { authority: author.basis, ..StatedFact::new((), self.at, "") })
    }

    /// Returns when the entry became active.
    pub fn first_at(&self) -> Timestamp {
        self.active_since.unwrap_or(self.at)
    }

    /// Returns whether this lifted entry can end an opt-out. One that an author has taken back ends only their own.
    pub fn may_end(&self, opt_out: &Self) -> bool {
        self.author.is_none() || self.has_author_of(opt_out)
    }

    /// Returns whether this entry takes the place of one with the same cause and scope.
    pub(super) fn replaces(&self, existing: &Self, is_newer: bool) -> bool {
        match (self.is_active, existing.is_active) {
            (true, false) => is_newer || !existing.may_end(self),
            (false, _) => is_newer && self.may_end(existing),
            (true, true) => is_newer,
        }
    }

    /// Prepares two active entries with the same scope to become one. Opt-outs of several people have no author.
    pub(super) fn join_authors(&mut self, other: &mut Self) {
        if !self.has_author_of(other) {
            self.author = None;
            other.author = None;
        }
    }

    fn has_author_of(&self, other: &Self) -> bool {
        self.author.map(|author| author.customer) == other.author.map(|author| author.customer)
    }
}

impl SuppressionRecord {
    /// Names the author of an active unsubscribe, if that is still `before`.
    pub(super) fn attribute(&mut self, scope: &SuppressionScope, before: Option<OptOutAuthor>, author: OptOutAuthor) {
        let unsubscribes = self.entries.iter_mut().filter(|entry| entry.cause == SuppressionCause::Unsubscribe);
        for entry in unsubscribes.filter(|entry| entry.is_active && entry.scope == *scope && entry.author == before) {
            entry.author = Some(author);
        }
    }
}
