//! Whose own opt-out an entry of the suppression list is. Its author can reverse it without proving the address.

use std::collections::BTreeSet;

use jiff::Timestamp;
use xxhash_rust::xxh3::xxh3_64;

use super::{StatementKind, StoredStatement, SuppressionCause, SuppressionEntry, SuppressionRecord, SuppressionScope};
use crate::permission::StatementBasis;
use crate::profile::StatedFact;
use crate::text_id::CustomerId;

/// The customer who has opted out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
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

    /// Returns whether two statements have the same customer as their author, or both have none.
    pub(super) fn is_same(one: Option<Self>, other: Option<Self>) -> bool {
        one.map(|author| author.customer) == other.map(|author| author.customer)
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
        self.author.is_none() || OptOutAuthor::is_same(self.author, opt_out.author)
    }
}

impl SuppressionRecord {
    /// Names the author of an active unsubscribe, if that is still `before`.
    pub(super) fn attribute(&mut self, scope: &SuppressionScope, before: Option<OptOutAuthor>, author: OptOutAuthor) {
        let cause = SuppressionCause::Unsubscribe;
        let Some(entry) = self.entry(cause, scope).filter(|entry| entry.is_active && entry.author == before) else {
            return;
        };
        let is_active = |known: &&StoredStatement| {
            known.is_about(cause, scope) && known.kind.is_opt_out() && known.at >= entry.first_at()
        };
        // Each names the time of its opt-out, so that it does not cover another's older one that arrives later.
        let times: BTreeSet<_> = self.statements.iter().filter(is_active).map(|known| known.at).collect();
        for at in times {
            self.add(StoredStatement::new(at, StatementKind::Attribution(before), scope.clone(), Some(author)));
        }
    }
}
