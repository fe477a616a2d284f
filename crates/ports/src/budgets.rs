//! The budgets of journeys, which all nodes spend from.

use baton_model::budget::BudgetCharge;
use futures::future::BoxFuture;

/// Pays for attempts before they are made, so that a crash can lose money but never overspend.
pub trait Budgets: Send + Sync {
    /// Takes the cost of one attempt.
    fn take<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, Result<(), BudgetError>>;

    /// Gives back what was taken for an attempt that has certainly delivered nothing.
    fn refund<'a>(&'a self, charge: &'a BudgetCharge) -> BoxFuture<'a, ()>;
}

/// Why an attempt is not paid for.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BudgetError {
    /// What is left does not cover it.
    #[error("the budget is used up")]
    UsedUp,
    /// Nobody can say now.
    #[error("the journey's budget cannot be checked: {0}")]
    Unavailable(String),
}
