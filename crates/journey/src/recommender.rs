//! A recommender: where it finds a customer's items, and what it may recommend.

use std::collections::BTreeSet;

use baton_learning::recommender::{Basket, RECENT_DAYS};
use baton_model::history::EventHistory;
use baton_model::span::CalendarSpan;
use baton_model::text_id::{CatalogId, EventName, ItemId};
use baton_rules::Formula;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::property_path::PropertyPath;

/// The most items of one recommendation.
pub const COUNT_MAX: usize = 20;

/// The default number of recommended items.
pub const COUNT_DEFAULT: usize = 3;

/// How many of a customer's most recent items are excluded from recommendations.
const OWN_ITEMS_MAX: usize = 1_000;

/// One compiled recommender.
#[derive(Debug, Clone)]
pub struct RecommenderDefinition {
    /// The catalog that contains the items.
    pub catalog: CatalogId,
    /// For each source of items: the event name, the property with the item ids, and how long an event counts.
    pub sources: Vec<(EventName, PropertyPath, Option<CalendarSpan>)>,
    /// An expression over `item` that a recommended item must satisfy.
    pub filter: Option<Formula>,
    /// The items to recommend when there are too few others.
    pub fallback: Vec<ItemId>,
    /// The time between fits.
    pub every: CalendarSpan,
    /// Whether good fits are published without a proposal.
    pub is_automatic: bool,
}

impl RecommenderDefinition {
    /// The field of a template variable that carries the customer's own items, if the step supplies none.
    pub const OWN_ITEMS_FIELD: &str = "own_items";

    /// The items in a customer's events.
    pub fn basket(&self, history: &EventHistory, now: Timestamp) -> Basket {
        let before = |span: CalendarSpan| span.before(now, &TimeZone::UTC);
        let events = self.sources.iter().flat_map(|(name, path, within)| {
            history
                .named_within(name, within.map(before), now)
                .rev()
                .take(OWN_ITEMS_MAX)
                .map(move |event| (event, path))
        });
        let mut events: Vec<_> = events.collect();
        events.sort_by_key(|(event, _)| std::cmp::Reverse((event.occurred_at, event.number)));
        let mut basket = Basket::default();
        let mut known = BTreeSet::new();
        let recent = before(jiff::Span::new().days(RECENT_DAYS).into());
        for (event, path) in events {
            let mut items = path.strings(&event.properties);
            let is_latest = basket.items.is_empty();
            basket.newest.retain(|id| !items.contains(id));
            items.retain(|id| ItemId::new(id).is_ok() && known.len() < OWN_ITEMS_MAX && known.insert(id.clone()));
            basket.recent += if event.occurred_at > recent { items.len() } else { 0 };
            if is_latest {
                basket.newest.clone_from(&items);
            }
            basket.items.extend(items);
            if known.len() == OWN_ITEMS_MAX {
                break;
            }
        }
        basket
    }
}
