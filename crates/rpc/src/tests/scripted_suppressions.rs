//! A node without a suppression list. `tests/api` has the real one.

use baton_model::text_id::Owner;
use baton_ports::gateway::{
    ClusterError, Confirmation, LiftRequest, NewSuppression, SuppressionFilter, SuppressionPage, Suppressions,
};
use bytes::Bytes;
use futures::future::BoxFuture;

use super::scripted::Scripted;

impl Suppressions for Scripted {
    fn list(&self, _: SuppressionFilter, _: Option<Owner>) -> BoxFuture<'_, Result<SuppressionPage, ClusterError>> {
        unreachable!("no test here asks")
    }

    fn add(
        &self,
        _: Vec<NewSuppression>,
        _: Owner,
        _: Option<String>,
    ) -> BoxFuture<'_, Result<Vec<Result<bool, String>>, ClusterError>> {
        unreachable!("no test here asks")
    }

    fn lift(&self, _: LiftRequest) -> BoxFuture<'_, Result<bool, ClusterError>> {
        unreachable!("no test here asks")
    }

    fn confirm(&self, _: bool) -> BoxFuture<'_, Confirmation> {
        unreachable!("no test here asks")
    }

    fn change(&self, _: Bytes) -> BoxFuture<'_, Result<Bytes, ClusterError>> {
        unreachable!("no test here asks")
    }
}
