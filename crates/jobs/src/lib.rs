//! Background work on customer data: [fitting models](models), the [daily review](review), the [change feed](feed),
//! [syncs], the [archive], and the erasures of [rebuilt shards](rebuilds). Each module describes its jobs for the
//! runner in `baton-worker`.
//!
//! This crate must not depend on the gRPC services. They call it to do the same work on request, and provide what it
//! needs from them through [`models::FitBackend`] and [`review::ReviewBackend`].

pub mod archive;
pub mod conversations;
pub mod deliveries;
pub mod earlier_customers;
pub mod earlier_erasures;
pub mod earlier_opt_outs;
pub mod embeddings;
pub mod feed;
pub mod models;
pub mod rates;
pub mod rebuilds;
pub mod results;
pub mod review;
mod sender;
pub mod syncs;

use std::sync::{Mutex, MutexGuard, PoisonError};

use baton_journey::suggestions::closest_name;
use baton_ports::errors::QueryError;
use baton_worker::customers::LocalCustomers;

/// Returns the date in the cluster's time zone. A daily job runs once for each value.
pub fn today(customers: &LocalCustomers) -> String {
    let calendar = customers.calendar();
    calendar.day(calendar.now).to_string()
}

/// Runs work that costs as much as a decision or more, off the threads that handle calls.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, QueryError> {
    tokio::task::spawn_blocking(work).await.map_err(QueryError::internal)
}

/// An optional value as a protobuf string, which is empty for none.
pub fn string_or_empty(value: Option<impl ToString>) -> String {
    value.map_or_default(|value| value.to_string())
}

/// Builds the error for an unknown id. It suggests the most similar of the `known` ids, if one is close.
pub fn unknown_id_error(what: &'static str, id: &str, known: &[&str]) -> QueryError {
    let id = id.to_owned();
    match closest_name(&id, known) {
        Some(meant) => QueryError::Misspelt { what, meant: meant.to_owned(), id },
        None => QueryError::NotFound { what, id },
    }
}

/// Locks data that stays consistent after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn random() -> u64 {
    uuid::Uuid::new_v4().as_u64_pair().1
}
