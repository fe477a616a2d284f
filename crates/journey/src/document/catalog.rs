//! The fields of a `Catalog` document, as its author writes them.

use std::collections::BTreeMap;
use std::time::Duration;

use baton_model::span::CalendarSpan;
use baton_model::text_id::{CatalogId, ItemId, Owner};
use baton_model::value::Value;

/// The default of `cache`.
pub(crate) const CACHE: Duration = Duration::from_mins(1);
/// The default of `timeout`.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum `timeout`. A message occupies one of its shard's delivery slots while it waits for the service.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_secs(10);

/// The fields of an item.
pub type ItemDocument = BTreeMap<String, Value>;

/// A collection of items, such as products, that templates look up by id. An item's fields come from this document,
/// from uploads and from an HTTP service. Later ones in that order override earlier ones.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Catalog")]
pub struct CatalogDocument {
    /// The catalog's id, unique among catalogs.
    pub id: CatalogId,
    /// The person or team responsible for the catalog.
    pub owner: Option<Owner>,
    /// The fields of each item, by item id.
    #[serde(default)]
    pub items: BTreeMap<ItemId, ItemDocument>,
    /// An HTTP service from which items are fetched.
    pub http: Option<CatalogServiceDocument>,
    /// The fields to use for an unknown item id.
    pub fallback: Option<ItemDocument>,
}

/// An HTTP service that responds to a GET request with an item as a JSON object, or with 404 or 410 for an unknown
/// item.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "CatalogService")]
pub struct CatalogServiceDocument {
    /// The URL of an item, with a fixed host and `{id}` in place of the item id.
    pub url: String,
    /// The provider of type `call` that makes the requests. Defaults to the providers of the channel `call`.
    pub provider: Option<String>,
    /// How long each node caches a response.
    #[schemars(extend("default" = format!("{CACHE:?}")))]
    pub cache: Option<CalendarSpan>,
    /// How long to wait for a response.
    #[schemars(description = format!("How long to wait for a response, up to `{TIMEOUT_MAX:?}`."))]
    #[schemars(extend("default" = format!("{TIMEOUT:?}")))]
    pub timeout: Option<CalendarSpan>,
}
