//! The record that the suppression list has under a customer's id. It has their own opt-outs, whatever their addresses.
//!
//! The profile caches them, because a decision cannot read the list. A restored profile may lack some, so the last
//! check before a delivery attempt completes it from this record.

use jiff::Timestamp;

use super::{OptOutAuthor, StatementKind, StoredStatement, SuppressionCause, SuppressionEntry};
use super::{SuppressionRecord, SuppressionScope};
use crate::permission::{Preference, PreferenceStatement, StatementBasis};
use crate::profile::{ALL_TOPICS, Consent, Profile, StatedFact, Subscription};

/// The source of an opt-out that only the list has.
const BY_LIST: &str = "suppression list";

/// A customer's opt-out or its reversal. It has no text, so an erasure has nothing to remove.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OwnStatement {
    /// What it is about.
    pub scope: SuppressionScope,
    /// When it was made.
    pub at: Timestamp,
    /// How the customer opted out, or `None` if they have opted in again.
    pub opt_out: Option<StatementBasis>,
}

impl SuppressionRecord {
    /// Stores a statement in the record of a customer's id.
    pub fn apply_own(&mut self, OwnStatement { scope, at, opt_out }: OwnStatement) {
        let kind = if opt_out.is_some() { StatementKind::OptOut } else { StatementKind::Lift };
        // The record's key names the customer.
        let author = opt_out.map(|basis| OptOutAuthor { customer: 0, basis });
        self.add(StoredStatement::new(at, kind, scope, author));
    }

    /// Returns the opt-outs of a profile that this record lacks.
    pub fn unlisted_opt_outs(&self, profile: &Profile) -> Vec<OwnStatement> {
        let unlisted = |stated: PreferenceStatement| {
            let scope = SuppressionScope::of_preference(&stated.value);
            let is_listed = self
                .entry(SuppressionCause::Unsubscribe, &scope)
                .is_some_and(|entry| entry.at > stated.at || (entry.at == stated.at && entry.is_active));
            (!is_listed).then_some(OwnStatement { scope, at: stated.at, opt_out: Some(stated.authority) })
        };
        let is_opt_out = |it: &PreferenceStatement| it.value.is_opt_out() && it.authority != StatementBasis::Unticked;
        profile.statements().filter(is_opt_out).filter_map(unlisted).collect()
    }

    /// Returns the reversals of this record's opt-outs that a profile has.
    pub fn unlisted_reversals(&self, profile: &Profile) -> Vec<OwnStatement> {
        let reversal = |opt_out: PreferenceStatement| {
            let opt_in = profile.statement_about(&opt_out.value).filter(|stated| is_reversal(stated, &opt_out))?;
            let scope = SuppressionScope::of_preference(&opt_out.value);
            Some(OwnStatement { scope, at: opt_in.at.max(opt_out.at), opt_out: None })
        };
        self.own_opt_outs().filter_map(reversal).collect()
    }

    /// Returns the opt-outs of this record that a profile neither has nor reverses.
    pub fn opt_outs_missing_in(&self, profile: &Profile) -> impl Iterator<Item = PreferenceStatement> {
        self.own_opt_outs().filter(|opt_out| {
            !profile.statement_about(&opt_out.value).is_some_and(|stated| {
                is_reversal(&stated, opt_out) || (stated.value.is_opt_out() && stated.at >= opt_out.at)
            })
        })
    }

    fn own_opt_outs(&self) -> impl Iterator<Item = PreferenceStatement> {
        let statement = |SuppressionEntry { scope, at, author, .. }: &SuppressionEntry| {
            let value = match scope.clone() {
                SuppressionScope::Purpose(purpose) => Preference::Consent(purpose, Consent::Denied),
                SuppressionScope::Topic(topic) => Preference::Subscription(topic, Subscription::Unsubscribed),
                SuppressionScope::Everything | SuppressionScope::Marketing => {
                    Preference::Subscription(ALL_TOPICS.parse().expect("the id is valid"), Subscription::Unsubscribed)
                }
            };
            StatedFact { authority: author.map_or_default(|it| it.basis), ..StatedFact::new(value, *at, BY_LIST) }
        };
        self.entries.iter().filter(|entry| entry.is_active).map(statement)
    }
}

fn is_reversal(stated: &PreferenceStatement, opt_out: &PreferenceStatement) -> bool {
    !stated.value.is_opt_out() && stated.reverses(opt_out)
}
