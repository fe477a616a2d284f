//! A catalog: where the items are that messages show, such as products with their prices and stock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use baton_model::text_id::ItemId;
use baton_model::value::Fields;

/// One catalog. The fields of an item are those of the document, then those that were uploaded, then those of the service: the later
/// replace the earlier.
#[derive(Debug, Clone, PartialEq)]
pub struct Catalog {
    /// Those of the document.
    pub items: Arc<BTreeMap<ItemId, Fields>>,
    /// Who is asked for each item.
    pub service: Option<Service>,
    /// What stands for an item that nobody knows.
    pub fallback: Option<Fields>,
}

/// A service that answers a `GET` with an item, as a JSON object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Service {
    /// With [`Service::ID`] in it, behind the host.
    pub url: String,
    /// The providers that ask; none means those of the channel `call`.
    pub providers: Vec<String>,
    /// For how long a node uses an answer.
    pub cache: Duration,
    /// How long an answer may take.
    pub timeout: Duration,
}

impl Service {
    /// What stands for the id of the item.
    pub const ID: &str = "{id}";
}
