//! A compiled `update_profile` step. Its changes are visible to every later rule, even within the same decision.

use std::collections::BTreeMap;

use crate::binding::ValueBinding;

/// Changes traits in the order `unset`, `set`, `increment`, `append`. A trait appears in at most one of them.
#[derive(Debug, Clone)]
pub struct UpdateProfileStep {
    /// Traits that get a value.
    pub set: BTreeMap<String, ValueBinding>,
    /// Traits that are removed.
    pub unset: Vec<String>,
    /// Numbers that are added; an absent trait counts as 0.
    pub increment: BTreeMap<String, ValueBinding>,
    /// Items that are added to the end of lists; an absent trait counts as an empty list.
    pub append: BTreeMap<String, ValueBinding>,
}
