//! The pools of single-use codes, which all nodes share.

use std::error::Error;
use std::sync::Arc;

use baton_model::ids::EnrolmentId;
use baton_model::text_id::PoolId;
use futures::future::BoxFuture;

/// Gives out single-use codes.
pub trait Codes: Send + Sync {
    /// Returns the enrolment's code, which is the same at every call, or `None` if it has none and the pool is empty.
    /// After an error, the call can be repeated.
    fn take(&self, pool: PoolId, enrolment: EnrolmentId) -> BoxFuture<'_, Result<Option<String>, CodeError>>;
}

/// Why a code cannot be taken right now.
#[derive(Debug, Clone, thiserror::Error)]
pub enum CodeError {
    /// The attempt that drew the block with this code has ended.
    #[error("the request was interrupted")]
    Interrupted,
    /// The block could not be drawn. All its codes share the error.
    #[error(transparent)]
    Draw(Arc<dyn Error + Send + Sync>),
}
