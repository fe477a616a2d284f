//! The compiled `consent`, `subscription` and `list` steps.

use baton_rules::Expression;

/// Changes a consent or a subscription on the customer's behalf.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PreferenceStep<T> {
    /// The purpose or topic.
    pub subject: T,
    /// `true` to consent or subscribe, and `false` to withdraw or unsubscribe.
    pub is_granted: bool,
    /// The origin of the change, as recorded in the profile.
    pub source: String,
}

/// Adds the customer to a list, or removes them.
#[derive(Debug, Clone)]
pub struct ListStep {
    /// The name of the list.
    pub list: String,
    /// Computes the part of the name that follows a colon.
    pub key: Option<Expression>,
    /// `true` to add the customer, and `false` to remove them.
    pub add: bool,
}
