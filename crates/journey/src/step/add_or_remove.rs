//! The compiled `consent`, `subscription` and `list` steps.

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

/// The trait that names the lists a customer is on.
pub const LISTS_TRAIT: &str = "lists";

/// Adds the customer to a list, or removes them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListStep {
    /// The name of the list.
    pub list: String,
    /// `true` to add the customer, and `false` to remove them.
    pub add: bool,
}
