//! Merges one customer, the *secondary*, into another, the *primary*. They are usually on different shards.
//!
//! * [claim]: the primary records the merge, with a [`CrossCustomerRequest`] that makes its shard carry out the other
//!   steps.
//! * [seal]: the secondary stops deciding, becomes an *alias*, and keeps its state as a [`MergeHandover`].
//! * [absorb]: the primary takes the secondary's events in batches, and its state with the last batch.
//! * confirm: the secondary refers all further events and reads to the primary.
//!
//! Every step can be repeated. Once the secondary is sealed, nothing can refuse the merge.

pub(crate) mod absorb;
pub(crate) mod claim;
mod enrolments;
pub(crate) mod profile;
pub(crate) mod seal;
pub(crate) mod subscribers;

use std::sync::Arc;

use baton_model::erasure::Tombstone;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::ids::SendId;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_model::value::Fields;
use jiff::Timestamp;

use crate::turn::{AbortReason, Turn};
use crate::{CommandResponse, MergeCause, MergeClaim, MergeHandover, RenderInputs};

/// One step of a merge, both as a command and as an input in the history.
#[derive(Debug, Clone, PartialEq)]
pub enum MergeStep {
    /// Begins a merge. The caller has checked the [limits](crate::Customer::merge_refusal).
    Claim {
        /// The customer to absorb.
        secondary: CustomerId,
        /// What began the merge.
        cause: MergeCause,
    },
    /// Records that a merge does not happen.
    Refuse {
        /// The customer who is not absorbed.
        secondary: CustomerId,
        /// The claim that ends with this, if one was made.
        claim: Option<InputNumber>,
        /// Why the merge is refused.
        reason: ReasonCode,
    },
    /// Makes the customer an alias.
    Seal {
        /// The primary.
        into: CustomerId,
        /// Its claim.
        claim: MergeClaim,
        /// After a restore: the primary has already absorbed a newer state, so nothing can refuse or delay this.
        is_forced: bool,
    },
    /// Absorbs one batch. In the history it has no events and no render inputs, because those are separate rows.
    Absorb(MergeBatch),
    /// Tells the alias that the primary has absorbed everything.
    Confirm,
}

/// A batch of the secondary's data. Batches go from the newest events to the oldest.
#[derive(Debug, Clone, PartialEq)]
pub struct MergeBatch {
    /// The customer whose data this is.
    pub secondary: CustomerId,
    /// Whether this is the first batch, whose events are absorbed even if they displace the primary's oldest.
    pub is_first: bool,
    /// Events with the traits that they set, oldest first.
    pub events: Vec<(Arc<StoredEvent>, Fields)>,
    /// The data that the secondary's messages were rendered from. It is not part of a customer's state, so the decision
    /// ignores it, and the primary's shard copies it straight to storage.
    pub rendered: Vec<(SendId, RenderInputs)>,
    /// The secondary's state, in the last batch only.
    pub state: Option<Arc<MergeHandover>>,
}

/// Work that involves a second customer. It is stored with a decision, and the shard's leader repeats it until it is
/// done.
#[derive(Debug, Clone, PartialEq)]
pub struct CrossCustomerRequest {
    /// The customer on this shard.
    pub customer: CustomerId,
    /// The customer who may be on any shard.
    pub other: CustomerId,
    /// What to do.
    pub task: CrossCustomerTask,
}

/// What a [`CrossCustomerRequest`] is for.
#[derive(Debug, Clone, PartialEq)]
pub enum CrossCustomerTask {
    /// Seal and absorb the other customer.
    Merge(MergeClaim),
    /// Complete the merge of the other customer, who is already sealed. This repairs a restore in which this customer's
    /// copy is older, and possibly lacks the claim.
    Resume(MergeClaim),
    /// Seal this customer, whom the other has already absorbed. This repairs a restore in which this customer's copy is
    /// older, and possibly lacks the seal.
    Seal(MergeClaim),
    /// Erase the other id, because this customer was erased.
    Forget {
        /// The record of this customer's erasure, without its addresses.
        tombstone: Arc<Tombstone>,
        /// Whether the merge was still in progress, so that the id may turn out to be another customer's alias.
        is_open: bool,
    },
    /// List this customer's opt-outs for their addresses, and find the provisional customers who have one. Those are
    /// not known yet, so `other` is this customer.
    LinkSubscribers {
        /// The current and the former email addresses.
        emails: Vec<String>,
        /// The phone number.
        phone: Option<String>,
        /// The input that made the request.
        number: InputNumber,
        /// The time of that input.
        at: Timestamp,
    },
}

impl MergeStep {
    /// The secondary's state, if this is the step that completes a merge.
    pub fn absorbed_state(&self) -> Option<&MergeHandover> {
        if let Self::Absorb(batch) = self { batch.state.as_deref() } else { None }
    }
}

impl CrossCustomerRequest {
    /// Returns when the request was created.
    pub fn since(&self) -> Timestamp {
        match &self.task {
            CrossCustomerTask::Merge(claim) | CrossCustomerTask::Resume(claim) | CrossCustomerTask::Seal(claim) => {
                claim.at
            }
            CrossCustomerTask::Forget { tombstone, .. } => tombstone.erased_at,
            CrossCustomerTask::LinkSubscribers { at, .. } => *at,
        }
    }
}

/// Explains a reason for which a merge can be refused. A *visitor* is a customer with only an anonymous id.
pub fn explain_merge_refusal(reason: ReasonCode) -> &'static str {
    match reason {
        ReasonCode::IllegalId => "one of the ids is blocked, or the id to merge into is a visitor's",
        ReasonCode::AlreadyMerged => "the id belongs to another customer",
        ReasonCode::TooManyIds => "the customer has too many ids, or got too many within a day",
        ReasonCode::Erased => "the id was erased",
        _ => "the id is part of another merge: try again",
    }
}

/// Carries out a step for a customer who is not sealed.
pub(crate) fn run(turn: &mut Turn<'_>, step: MergeStep) -> Result<CommandResponse, AbortReason> {
    match step {
        MergeStep::Claim { secondary, cause } => claim::run(turn, secondary, cause),
        MergeStep::Refuse { secondary, claim, reason } => claim::close(turn, secondary, claim, reason),
        MergeStep::Seal { into, claim, is_forced } => seal::run(turn, into, claim, is_forced),
        MergeStep::Absorb(batch) => absorb::run(turn, batch),
        // Only a sealed customer has a merge to confirm.
        MergeStep::Confirm => Err(AbortReason::Unknown),
    }
}
