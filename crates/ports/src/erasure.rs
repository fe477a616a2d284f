//! Derives the id of a *tombstone*: the record of an erased customer, which is stored under a keyed hash of their id.

use baton_model::erasure::ErasureId;
use baton_model::text_id::CustomerId;

/// Hashes customer ids with the cluster's secret.
pub trait ErasureIds: Send + Sync {
    /// The id that the customer's tombstone would have. `None` until the cluster has a secret, which every erasure
    /// needs.
    fn erasure_id(&self, customer: &CustomerId) -> Option<ErasureId>;
}
