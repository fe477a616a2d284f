//! The document syntax of the `update_profile` step of a journey.

use std::collections::BTreeMap;

use crate::document::binding::BindingDocument;

/// The most traits that one step changes.
pub(crate) const TRAITS_MAX: usize = 64;

/// Changes the customer's traits.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "UpdateProfileStep")]
#[schemars(description = format!("Changes 1 to {TRAITS_MAX} of the customer's traits, each at most once."))]
pub struct UpdateProfileDocument {
    /// The traits to set, with their new values.
    #[serde(default)]
    pub set: BTreeMap<String, BindingDocument>,
    /// The traits to remove.
    #[serde(default)]
    pub unset: Vec<String>,
    /// The numeric traits to increase, with the amounts to add.
    #[serde(default)]
    pub increment: BTreeMap<String, BindingDocument>,
    /// The list traits to extend, with the items to add.
    #[serde(default)]
    pub append: BTreeMap<String, BindingDocument>,
}
