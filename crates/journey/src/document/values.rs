//! The fields of a `Values` document, as its author writes them.

use std::collections::BTreeMap;

/// The most values of a cluster.
pub(crate) const VALUES_MAX: usize = 1_000;

/// The longest value, which leaves room for any URL.
pub(crate) const VALUE_BYTES_MAX: usize = 8 * 1024;

/// Text that differs between clusters, such as the address of the shop in staging and in production. Baton inserts a
/// value wherever a string of another document has `{{ values.NAME }}`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Values")]
pub struct ValuesDocument {
    /// Always `default`, because a cluster has one such document.
    pub id: String,
    /// The strings by name, such as `shop_url: https://shop.example`.
    pub values: BTreeMap<String, String>,
}
