//! A customer's merges. Most customers have none, and do not store this section.
//!
//! In a merge, the surviving customer (the *primary*) records a *claim* on the other (the *secondary*). The secondary
//! is then *sealed*: it hands over its state, and its id becomes an *alias* of the primary.

use std::collections::BTreeMap;
use std::sync::Arc;

use baton_governance::SendLedger;
use baton_model::history::InputNumber;
use baton_model::ids::DefinitionsVersion;
use baton_model::profile::Profile;
use baton_model::reason::ReasonCode;
use baton_model::text_id::{CustomerId, Owner, SegmentId};
use jiff::Timestamp;

use super::enrolments::Enrolments;

/// The identity section of a customer.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct CustomerIdentity {
    /// Set if this customer was merged into another. The other sections are then empty, except for the counters and the
    /// retention timer.
    pub seal: Option<AliasSeal>,
    /// The merges into this customer that are complete, including those into customers that it has absorbed.
    pub aliases: Vec<MergeClaim>,
    /// The merges into this customer that are in progress.
    pub claims: Vec<MergeClaim>,
    /// The latest merges into this customer that were refused.
    pub refused: Vec<RefusedMerge>,
    /// Hashes of the latest claims on this customer that it refused as `busy`. A delayed copy of such a claim must be
    /// refused too, because its primary no longer waits for it.
    pub declined: Vec<u64>,
    /// The primary that is waiting to seal this customer, and until when that is assumed. Its retries extend the time,
    /// so a claim that a restore has undone does not defer messages permanently.
    pub claimed_by: Option<(CustomerId, Timestamp)>,
}

/// One merge, in progress or complete.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MergeClaim {
    /// The customer who is absorbed.
    pub secondary: CustomerId,
    /// The input of the primary that began the merge. It distinguishes this claim from an earlier one on the same id.
    pub number: InputNumber,
    /// When the merge began, or for an alias when it was complete.
    pub at: Timestamp,
    /// What began it.
    pub cause: MergeCause,
}

/// What began a merge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MergeCause {
    /// An `identify` or `alias` event.
    Event {
        /// The event was not historical, so the merge may start journeys.
        is_live: bool,
    },
    /// A call of `Merge`.
    Operator {
        /// The operator.
        by: Owner,
        /// The operator's reason.
        reason: String,
    },
}

/// A merge that did not happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedMerge {
    /// The customer who was not absorbed.
    pub secondary: CustomerId,
    /// When the merge was refused.
    pub at: Timestamp,
    /// Why it was refused.
    pub reason: ReasonCode,
}

/// Makes a customer an alias.
#[derive(Debug, Clone, PartialEq)]
pub struct AliasSeal {
    /// The primary.
    pub into: CustomerId,
    /// When the primary was known to have absorbed everything. Until then, events and reads for the alias must be
    /// retried.
    pub confirmed_at: Option<Timestamp>,
    /// The primary's claim.
    pub claim: MergeClaim,
    /// The state that was handed over. It is kept as long as decision records are, because a backup may have copied the
    /// primary before the merge, which a restore must then repeat.
    pub state: Option<Arc<MergeHandover>>,
}

/// The state that a secondary passes to its primary.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct MergeHandover {
    /// The documents of the secondary's last decision.
    pub version: DefinitionsVersion,
    /// Its profile.
    pub profile: Profile,
    /// Its segments, each with the time of entry.
    pub segments: BTreeMap<SegmentId, Timestamp>,
    /// Its enrolments, entry counts and experiments.
    pub enrolments: Enrolments,
    /// Its sends. None is in the outbox.
    pub ledger: SendLedger,
    /// Its own aliases.
    pub aliases: Vec<MergeClaim>,
}

impl CustomerIdentity {
    /// The most aliases of a customer. Some browsers get a new anonymous id every week.
    pub const ALIASES_MAX: usize = 1_000;

    /// The most aliases that are not anonymous visitors. This also limits the length of a chain of aliases.
    pub const KNOWN_ALIASES_MAX: usize = 10;

    /// Whether that id was merged into this customer.
    pub fn has_alias(&self, id: &CustomerId) -> bool {
        self.aliases.iter().any(|alias| alias.secondary == *id)
    }

    /// The merge of that id into this customer, if it is in progress.
    pub fn claim_on(&self, id: &CustomerId) -> Option<&MergeClaim> {
        self.claims.iter().find(|claim| claim.secondary == *id)
    }

    /// The state that this alias still has.
    pub fn handover(&self) -> Option<&Arc<MergeHandover>> {
        self.seal.as_ref()?.state.as_ref()
    }
}
