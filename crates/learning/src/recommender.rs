//! Item-to-item recommendations, by the cosine similarity between the sets of customers who have each item.

#![expect(clippy::cast_precision_loss, clippy::cast_possible_truncation, reason = "counts and similarities are small")]

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::fit::FitQuality;

/// Only this many of a customer's latest items are used.
pub const LATEST_MAX: usize = 50;

/// An item's popularity is its number of customers within this many days.
pub const RECENT_DAYS: i32 = 30;

/// A fit needs this many customers with at least two items.
pub const CUSTOMERS_MIN: usize = 50;

/// An item or a pair needs this many customers, so that a fit reveals nothing about any one of them.
const SHARED_MIN: u32 = 3;

const NEIGHBOURS_MAX: usize = 50;

/// Only the items with most customers are kept.
const ITEMS_MAX: usize = 20_000;

/// One in this many customers is used to test the fit.
const TEST_ONE_IN: usize = 5;
const TEST_RECOMMENDATIONS: usize = 10;

/// The items of one customer.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Basket {
    /// Each item once, the latest first.
    pub items: Vec<String>,
    /// How many of the items are [recent](RECENT_DAYS).
    pub recent: usize,
    /// The items that occur only in the latest event.
    pub newest: Vec<String>,
}

/// The similarities and the popularity of items, learned from baskets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ItemSimilarityModel {
    /// Sorted by id.
    items: Vec<ModelItem>,
    /// Indexes into `items`, most popular first.
    popular: Vec<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ModelItem {
    id: String,
    /// The number of its recent customers.
    recent: u32,
    /// The indexes of the most similar items, each with the similarity in ten-thousandths.
    nearest: Vec<(u32, u16)>,
}

/// A recommended item.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RankedItem<'r> {
    /// Its id.
    pub id: &'r str,
    /// The given item that contributed most. `None` if it is merely popular.
    pub because: Option<&'r str>,
}

impl ItemSimilarityModel {
    /// Learns from all baskets. The quality measures whether the newest items of the test customers are recommended
    /// when they are withheld.
    pub fn learn(baskets: &[Basket]) -> (Self, Option<FitQuality>) {
        let mut earlier = baskets.to_vec();
        for basket in earlier.iter_mut().step_by(TEST_ONE_IN) {
            basket.items.retain(|id| !basket.newest.contains(id));
            basket.recent = basket.recent.saturating_sub(basket.newest.len());
        }
        let tried = Self::from_baskets(&earlier);
        let mut hits = [0.0; 2];
        let mut cases = 0;
        for basket in earlier.iter().step_by(TEST_ONE_IN).filter(|it| !it.items.is_empty() && !it.newest.is_empty()) {
            let is_hit =
                |picks: Vec<RankedItem<'_>>| picks.iter().any(|pick| basket.newest.iter().any(|id| id == pick.id));
            hits[0] += f64::from(is_hit(tried.for_customer(&basket.items, TEST_RECOMMENDATIONS)));
            hits[1] += f64::from(is_hit(tried.rank(&[], &basket.items, TEST_RECOMMENDATIONS, |_| 1.0)));
            cases += 1;
        }
        (
            Self::from_baskets(baskets),
            FitQuality::from_sums(
                "A customer's latest new item is among ten recommended",
                "the most popular items",
                hits,
                cases,
            ),
        )
    }

    fn from_baskets(baskets: &[Basket]) -> Self {
        let latest =
            || baskets.iter().map(|basket| (&basket.items[..basket.items.len().min(LATEST_MAX)], basket.recent));
        let mut owners = BTreeMap::<&str, (Vec<usize>, u32)>::new();
        for (customer, (items, recent)) in latest().enumerate() {
            for (index, id) in items.iter().enumerate() {
                let (all, lately) = owners.entry(id).or_default();
                all.push(customer);
                *lately += u32::from(index < recent);
            }
        }
        let mut kept: Vec<_> = owners.into_iter().filter(|(_, (all, _))| all.len() as u32 >= SHARED_MIN).collect();
        kept.sort_by_key(|(_, (all, _))| Reverse(all.len()));
        kept.truncate(ITEMS_MAX);
        kept.sort_by_key(|(id, _)| *id);
        let index_of = |id: &String| kept.binary_search_by_key(&id.as_str(), |(id, _)| id).ok();
        let indexes: Vec<Vec<_>> = latest().map(|(items, _)| items.iter().filter_map(index_of).collect()).collect();
        let item = |(own, (id, (customers, recent))): (usize, &(&str, (Vec<usize>, u32)))| {
            let mut others: Vec<_> =
                customers.iter().flat_map(|it| &indexes[*it]).filter(|other| **other != own).collect();
            others.sort_unstable();
            let shared = others.chunk_by(|one, other| one == other).filter(|same| same.len() as u32 >= SHARED_MIN);
            let cosine =
                |same: &[&usize]| same.len() as f64 / ((customers.len() * kept[*same[0]].1.0.len()) as f64).sqrt();
            let mut nearest: Vec<_> =
                shared.map(|same| (*same[0] as u32, crate::to_parts(cosine(same)) as u16)).collect();
            nearest.sort_by_key(|(_, similarity)| Reverse(*similarity));
            nearest.truncate(NEIGHBOURS_MAX);
            ModelItem { id: (*id).to_owned(), recent: *recent, nearest }
        };
        let mut popular: Vec<_> = (0..kept.len() as u32).collect();
        popular.sort_by_key(|index| {
            let (all, recent) = &kept[*index as usize].1;
            Reverse((*recent, all.len()))
        });
        Self { items: kept.iter().enumerate().map(item).collect(), popular }
    }

    /// At most `count` items that a customer does not have, best first. `own` begins with the latest.
    pub fn for_customer(&self, own: &[String], count: usize) -> Vec<RankedItem<'_>> {
        self.rank(&own[..own.len().min(LATEST_MAX)], own, count, |item| f64::from(item.recent + 1).sqrt())
    }

    /// At most `count` other items that go with these, best first.
    pub fn similar_to(&self, items: &[String], count: usize) -> Vec<RankedItem<'_>> {
        self.rank(items, items, count, |_| 1.0)
    }

    /// Items by their `weight` times the sum of their similarities to those `given`, followed by popular ones.
    fn rank(
        &self,
        given: &[String],
        excluded: &[String],
        count: usize,
        weight: impl Fn(&ModelItem) -> f64,
    ) -> Vec<RankedItem<'_>> {
        let find = |id: &String| self.items.binary_search_by(|item| item.id.cmp(id)).ok();
        let mut sums = BTreeMap::<usize, (f64, (u16, usize))>::new();
        for source in given.iter().filter_map(find) {
            for (index, similarity) in &self.items[source].nearest {
                let (sum, best) = sums.entry(*index as usize).or_default();
                *sum += f64::from(*similarity) * weight(&self.items[*index as usize]);
                *best = (*similarity, source).max(*best);
            }
        }
        let mut similar: Vec<_> = sums.into_iter().collect();
        similar.sort_by(|one, other| other.1.0.total_cmp(&one.1.0));
        let similar =
            similar.into_iter().map(|(index, (_, (_, source)))| (index, Some(self.items[source].id.as_str())));
        let mut taken: BTreeSet<_> = excluded.iter().filter_map(find).collect();
        let all = similar.chain(self.popular.iter().map(|index| (*index as usize, None)));
        let picks = all.filter(|(index, _)| taken.insert(*index)).take(count);
        picks.map(|(index, because)| RankedItem { id: &self.items[index].id, because }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(items: &str) -> Vec<String> {
        items.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn similar_items_come_before_popular_ones_and_rare_ones_are_not_kept() {
        let groups = [("pot tea", 20), ("filter coffee", 30), ("bag", 40), ("tea secret", 2), ("tea bag", 2)];
        let basket = |items: &str| Basket { items: ids(items), recent: 2, newest: ids(items)[..1].to_vec() };
        let baskets: Vec<_> = groups.iter().flat_map(|(items, customers)| vec![basket(items); *customers]).collect();
        let (learned, quality) = ItemSimilarityModel::learn(&baskets);
        let describe = |picks: Vec<RankedItem<'_>>| {
            picks.iter().map(|it| format!("{}<{}", it.id, it.because.unwrap_or(""))).collect::<Vec<_>>().join(" ")
        };
        assert_eq!(describe(learned.for_customer(&ids("tea coffee"), 9)), "filter<coffee pot<tea bag<");
        assert_eq!(describe(learned.similar_to(&ids("pot unknown"), 2)), "tea<pot bag<");
        assert_eq!(describe(learned.for_customer(&[], 1)), "bag<");
        assert_eq!(quality.unwrap().cases, 11);
    }
}
