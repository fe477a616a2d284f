//! How much of a frequency cap (a limit on messages per period) a customer has used, as shown to users.

use crate::text_id::PolicyId;

/// A customer's usage of one cap, in one of the scopes that the cap counts separately.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct CapUsage {
    /// The policy that defines the cap.
    pub policy: PolicyId,
    /// Describes the counted messages and the period, such as `by email in March`.
    pub scope: String,
    /// The number of messages that count against the cap.
    pub used: u32,
    /// The number of messages that the cap allows.
    pub limit: u32,
}
