//! The pools of single-use codes, which all nodes share.

use baton_model::ids::EnrolmentId;
use baton_model::text_id::PoolId;
use futures::future::BoxFuture;

/// Gives out single-use codes.
pub trait Codes: Send + Sync {
    /// Returns the enrolment's code, which is the same at every call, or `None` if it has none and the pool is empty.
    /// An error is a human-readable message, and the call can be repeated.
    fn take(&self, pool: PoolId, enrolment: EnrolmentId) -> BoxFuture<'_, Result<Option<String>, String>>;
}
