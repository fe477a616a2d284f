//! The `recent` of a template's variable or of a block of products, as its author writes it.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{EventName, ItemId};
use serde::Deserialize;

/// Selects the different items that the customer's latest events name, newest first.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Recent")]
pub struct RecentDocument {
    /// The name of the event.
    pub event: EventName,
    /// The property with an item id or a list of them, such as `event.properties.product_id`. It may lead through a
    /// list of objects.
    pub items: String,
    /// A CEL expression that each event must match, such as `event.properties.category == 'tea'`.
    #[serde(rename = "where", default)]
    pub filter: Option<String>,
    /// Only uses events from this period before now. By default the whole retained history is used.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
    /// Leaves out the items that another event has named since, such as an order.
    #[serde(default)]
    pub except: Option<ExceptDocument>,
    /// The items to show if there are no recent ones.
    #[serde(default)]
    pub fallback: Vec<ItemId>,
}

/// An event that removes items from the recent ones.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "RecentExcept")]
pub struct ExceptDocument {
    /// The name of the event.
    pub event: EventName,
    /// The property with its items, such as `event.properties.products.product_id`.
    pub items: String,
}
