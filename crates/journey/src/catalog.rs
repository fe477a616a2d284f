//! A compiled catalog: the source of the items that messages show, such as products with their prices and stock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::text_id::ItemId;
use baton_model::value::Fields;

/// A compiled catalog. An item's fields come from the document, from uploads and from the HTTP service. Later sources
/// in that order override earlier ones.
#[derive(Debug, Clone, PartialEq)]
pub struct Catalog {
    /// The items that the document itself defines.
    pub items: Arc<BTreeMap<ItemId, Fields>>,
    /// The HTTP service from which items are fetched.
    pub service: Option<CatalogEndpoint>,
    /// The fields to use for an unknown item id.
    pub fallback: Option<Fields>,
}

/// An HTTP service that responds to a `GET` request with an item as a JSON object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CatalogEndpoint {
    /// The URL of an item. It contains [`Self::ID_PLACEHOLDER`] after the host.
    pub url: String,
    /// The providers that make the requests. If empty, the providers of the channel `call` do.
    pub providers: Vec<String>,
    /// How long a node caches a response.
    pub cache: Duration,
    /// How long to wait for a response.
    pub timeout: Duration,
}

impl CatalogEndpoint {
    /// The placeholder for the item id in the URL.
    pub const ID_PLACEHOLDER: &str = "{id}";
}
