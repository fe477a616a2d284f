//! The spending limits of journeys, which all nodes share.

use baton_model::budget::BudgetCharge;
use futures::future::BoxFuture;

/// Charges delivery attempts before they are made, so that a crash can waste budget but never overspend.
pub trait Budgets: Send + Sync {
    /// Deducts the cost of one attempt from the budget.
    fn reserve<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, Result<(), BudgetError>>;

    /// Refunds the cost of an attempt that certainly delivered nothing.
    fn refund<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, ()>;
}

/// Why the cost of an attempt cannot be reserved.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BudgetError {
    /// The remaining budget is too small.
    #[error("the budget is used up")]
    Exhausted,
    /// The budget cannot be checked right now.
    #[error("the journey's budget cannot be checked: {0}")]
    Unavailable(String),
}
