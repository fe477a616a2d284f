//! The suppression list, for operators and for other nodes.

use baton_model::catalogue::ChannelKind;
use baton_model::suppression::{Cause, Record, Scope};
use baton_model::text_id::{CustomerId, Owner};
use bytes::Bytes;
use futures::future::BoxFuture;
use jiff::Timestamp;

use super::ClusterError;

/// The suppression list. What is audited can only be done by the leader of the system group.
pub trait Suppressions: Send + Sync {
    /// Records that match. `exported_by` is recorded in the audit log.
    fn list(
        &self,
        filter: SuppressionFilter,
        exported_by: Option<Owner>,
    ) -> BoxFuture<'_, Result<SuppressionPage, ClusterError>>;

    /// Adds entries, as a part of that import if it has a name. Tells for each whether it became active, or why its address is invalid.
    fn add(
        &self,
        entries: Vec<NewSuppression>,
        by: Owner,
        import: Option<String>,
    ) -> BoxFuture<'_, Result<Vec<Result<bool, String>>, ClusterError>>;

    /// Lifts entries, and tells whether any was active.
    fn lift(&self, request: LiftRequest) -> BoxFuture<'_, Result<bool, ClusterError>>;

    /// What this node knows of the list's group, or else of the system group.
    fn confirm(&self, of_list: bool) -> BoxFuture<'_, Confirmation>;

    /// Applies another node's changes and returns their effects, both encoded. Only the leader of the list can.
    fn change(&self, changes: Bytes) -> BoxFuture<'_, Result<Bytes, ClusterError>>;
}

/// An address as a person wrote it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WrittenAddress {
    /// The address.
    pub text: String,
    /// Its type of channel; `None` if the address is to tell.
    pub kind: Option<ChannelKind>,
}

/// An entry to add.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewSuppression {
    /// Whose.
    pub address: WrittenAddress,
    /// Why.
    pub cause: Cause,
    /// Which messages.
    pub scope: Scope,
    /// When; `None` is now.
    pub at: Option<Timestamp>,
    /// Identifies the statement; `None` for a new one.
    pub id: Option<String>,
    /// For people.
    pub detail: String,
}

/// Which entries to lift.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LiftRequest {
    /// Whose.
    pub address: WrittenAddress,
    /// Only those with this cause.
    pub cause: Option<Cause>,
    /// Only those with this scope.
    pub scope: Option<Scope>,
    /// A customer who has the address and may not be found by it.
    pub customer: Option<CustomerId>,
    /// Identifies the request; `None` for a new one.
    pub id: Option<String>,
    /// Who asks.
    pub by: Owner,
    /// Why.
    pub reason: String,
}

/// Which entries to list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SuppressionFilter {
    /// Only those of this address.
    pub address: Option<String>,
    /// Only those of this type of channel.
    pub kind: Option<ChannelKind>,
    /// Only those with this cause.
    pub cause: Option<Cause>,
    /// Lifted ones, too.
    pub includes_lifted: bool,
    /// Where the last page ended.
    pub after: Option<u128>,
    /// The most records of a page.
    pub limit: usize,
}

/// Some records, each with only its matching entries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SuppressionPage {
    /// In the order of their keys.
    pub records: Vec<Record>,
    /// Where to continue; `None` when there are no more.
    pub next: Option<u128>,
}

/// What a node knows of a group that every node has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Confirmation {
    /// The last applied entry, if the node leads the group and a quorum follows it.
    pub index: Option<u64>,
    /// With `index`, for the system group: a hash of the rows that senders depend on.
    pub digest: u64,
    /// The node hears a leader.
    pub has_quorum: bool,
    /// The node has just confirmed that its own copies are current.
    pub is_current: bool,
}
