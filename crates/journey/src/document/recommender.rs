//! The fields of a `Recommender` document, as its author writes them.

use baton_model::span::CalendarSpan;
use baton_model::text_id::{CatalogId, EventName, ItemId, Owner, RecommenderId};
use serde::Deserialize;

use super::score::FitScheduleDocument;

/// Recommends the items of a catalog, from which items customers have ordered or viewed together.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Recommender")]
pub struct RecommenderDocument {
    /// The recommender's id. It must differ from the ids of other models.
    pub id: RecommenderId,
    /// The person or team responsible for the recommender.
    #[serde(default)]
    pub owner: Option<Owner>,
    /// The catalog. Only items that it has are recommended.
    pub catalog: CatalogId,
    /// The events that name a customer's items.
    pub from: Vec<ItemSourceDocument>,
    /// A CEL expression that a recommended `item` must pass, such as `item.stock > 0`.
    #[serde(rename = "where", default)]
    pub filter: Option<String>,
    /// The ids of at most 50 items to recommend without a fit, or when it has too few.
    #[serde(default)]
    pub fallback: Vec<ItemId>,
    /// When it is fitted, and how its fits take effect.
    #[serde(default)]
    pub learn: Option<FitScheduleDocument>,
}

/// An event that names items.
#[derive(Debug, Clone, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "ItemSource")]
pub struct ItemSourceDocument {
    /// The name of the event.
    pub event: EventName,
    /// The property with an item id or a list of them, such as `event.properties.skus`. It may lead through a list of
    /// objects, as in `event.properties.products.product_id`.
    pub items: String,
    /// Only uses events from this period before now. By default the whole retained history is used.
    #[serde(default)]
    pub within: Option<CalendarSpan>,
}
