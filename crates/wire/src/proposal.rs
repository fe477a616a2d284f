//! The string constants and storage encoding of `baton.v1.Proposal`, a suggested change of documents or of a *fit* (a
//! trained model).

use prost::{DecodeError, Message};

use crate::pb::v1 as pb;

/// The state of a proposal that awaits a decision.
pub const OPEN: &str = "open";
/// The state of a proposal whose documents have changed since it was made.
pub const OUTDATED: &str = "outdated";
/// The state of a proposal that was published.
pub const APPROVED: &str = "approved";
/// The state of a proposal that was rejected or dismissed.
pub const REJECTED: &str = "rejected";

/// All states.
pub const STATES: [&str; 4] = [OPEN, OUTDATED, APPROVED, REJECTED];

/// The author of Baton's own proposals.
pub const DAILY_REVIEW: &str = "daily review";

/// The author of fits, and of notes about guardrails.
pub const LEARNING: &str = "learning";

/// The kind of finding of a proposal that publishes a fit.
pub const FIT: &str = "fit";

/// Whether a proposal publishes a fit.
pub fn is_fit(proposal: &pb::Proposal) -> bool {
    proposal.finding.as_ref().is_some_and(|finding| finding.kind == FIT)
}

/// The file for a document, named as `Kind/id`, that was not published before.
pub fn new_file(name: &str) -> String {
    format!("{}.yaml", name.replace('/', "-").to_lowercase())
}

/// Encodes a proposal or its details for storage.
pub fn encode(message: &impl Message) -> Vec<u8> {
    message.encode_to_vec()
}

/// The inverse of [`encode`].
pub fn decode<M: Message + Default>(stored: &[u8]) -> Result<M, DecodeError> {
    M::decode(stored)
}
