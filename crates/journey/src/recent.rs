//! Selects the items that a customer's latest events name, for a variable of a template.
//!
//! Events are offered in the reverse order of their arrival. None happened after it was received, so the selection is
//! complete as soon as an event was received before all the selected ones happened.

use std::collections::{BTreeMap, BTreeSet};

use baton_model::aliases::EventAliases;
use baton_model::history::{InputNumber, StoredEvent};
use baton_model::span::CalendarSpan;
use baton_model::text_id::{CatalogId, EventName, ItemId};
use baton_model::value::Value;
use baton_rules::Expression;
use jiff::Timestamp;
use jiff::tz::TimeZone;

use crate::property_path::PropertyPath;

/// How many more ids are selected than are shown, because the catalog may lack some.
const SPARE_IDS: usize = 10;

/// A compiled `recent`.
#[derive(Debug, Clone, PartialEq)]
pub struct RecentItems {
    /// The event that names the items, and the property with their ids.
    pub source: (EventName, PropertyPath),
    /// A condition on those events.
    pub filter: Option<Expression>,
    /// How long an event counts.
    pub within: Option<CalendarSpan>,
    /// The event that removes items, and the property with their ids.
    pub except: Option<(EventName, PropertyPath)>,
    /// The items to show if there are no others.
    pub fallback: Vec<ItemId>,
    /// The catalog that has the items. Without one, the template sees the ids themselves.
    pub catalog: Option<CatalogId>,
    /// The most items that the template sees.
    pub count: usize,
}

/// Orders the mentions of items: by their event, and within one event so that its first item is the latest.
type Mention = (Timestamp, InputNumber, std::cmp::Reverse<usize>);

/// The state of one selection.
#[derive(Default)]
struct Mentions {
    /// The last mention of each item, by either event.
    last: BTreeMap<String, Mention>,
    /// The items whose last mention has not removed them.
    selected: BTreeSet<(Mention, String)>,
}

impl RecentItems {
    /// Returns the ids, newest first. `events` begin with the last that was received, and are read only as far as
    /// needed. `accepts` says whether an event may add items.
    pub fn select<'e>(
        &self,
        events: impl Iterator<Item = &'e StoredEvent>,
        aliases: &EventAliases,
        now: Timestamp,
        mut accepts: impl FnMut(&StoredEvent) -> bool,
    ) -> Vec<String> {
        let wanted = if self.catalog.is_some() { self.count + SPARE_IDS } else { self.count };
        let start = self.within.map_or(Timestamp::MIN, |within| within.before(now, &TimeZone::UTC));
        let mut mentions = Mentions::default();
        for event in events {
            if event.occurred_at > start {
                if let Some((_, path)) = self.except.as_ref().filter(|(name, _)| aliases.are_same(name, &event.name)) {
                    mentions.add(event, path, false);
                } else if aliases.are_same(&self.source.0, &event.name) && accepts(event) {
                    mentions.add(event, &self.source.1, true);
                }
            }
            let oldest = mentions.selected.iter().rev().nth(wanted - 1).map(|((at, ..), _)| *at);
            if event.received_at <= oldest.unwrap_or(start) {
                break;
            }
        }
        mentions.selected.into_iter().rev().take(wanted).map(|(_, id)| id).collect()
    }

    /// Returns the `selected` ids and then those of the fallback, each with the reason that their items get. The
    /// template sees the first of these groups that has any item.
    pub fn candidates<'a>(&'a self, selected: Option<&'a Value>) -> [(&'static str, Vec<&'a str>); 2] {
        let selected = if let Some(Value::List(ids)) = selected { ids.as_slice() } else { &[] };
        let selected = selected.iter().filter_map(Value::as_str).take(self.count + SPARE_IDS).collect();
        [("recent", selected), ("fallback", self.fallback.iter().map(ItemId::as_str).collect())]
    }

    /// Adds the reason to an item of a catalog. A plain value stays as it is.
    pub fn with_reason(mut item: Value, reason: &str) -> Value {
        if let Value::Map(fields) = &mut item {
            fields.insert("reason".to_owned(), reason.into());
        }
        item
    }
}

impl Mentions {
    fn add(&mut self, event: &StoredEvent, path: &PropertyPath, selects: bool) {
        let ids = path.strings(&event.properties).into_iter().filter(|id| ItemId::new(id).is_ok());
        for (position, id) in ids.enumerate() {
            let mention = (event.occurred_at, event.number, std::cmp::Reverse(position));
            if self.last.get(&id).is_some_and(|later| *later > mention) {
                continue;
            }
            if let Some(earlier) = self.last.insert(id.clone(), mention) {
                self.selected.remove(&(earlier, id.clone()));
            }
            if selects {
                self.selected.insert((mention, id));
            }
        }
    }
}
