//! Lists over all shards, in the order of shard, customer and id: where a page ends, and one page out of those of several
//! nodes.

use std::fmt::Display;
use std::str::FromStr;

use baton_model::ids::ShardId;
use baton_model::text_id::CustomerId;
use baton_ports::errors::AskError;

use crate::page;
use crate::request::RequestError;

/// Where something stands in a list over all shards.
pub type Place<I> = (ShardId, CustomerId, I);

/// `7 <32 digits> <customer>`: the customer last, because it may hold anything.
pub fn text<I: Display>((shard, customer, id): &Place<I>) -> String {
    format!("{shard} {id} {customer}")
}

/// Reads what [`text`] wrote.
pub fn parse<I: FromStr>(text: &str) -> Option<Place<I>> {
    let (shard, rest) = text.split_once(' ')?;
    let (id, customer) = rest.split_once(' ')?;
    Some((ShardId(shard.parse().ok()?), CustomerId::new(customer).ok()?, id.parse().ok()?))
}

/// The place after which the page of a token begins.
pub fn after<I: FromStr>(list: &str, token: &str) -> Result<Option<Place<I>>, RequestError> {
    page::place(list, token)?.map(|text| parse(&text).ok_or_else(page::invalid)).transpose()
}

/// A page of one node, or of all.
pub struct Page<I, T> {
    /// In order.
    items: Vec<(Place<I>, T)>,
    /// Where it ends; `None` if nothing follows.
    end: Option<Place<I>>,
}

impl<I: Clone + Display, T> Page<I, T> {
    /// The first `limit` items. If there are more, another page follows.
    pub fn first(items: Vec<(Place<I>, T)>, limit: usize) -> Self {
        let mut page = Self { items, end: None };
        page.truncate(limit);
        page
    }

    /// Ends the page after `limit` items, if it has more.
    pub fn truncate(&mut self, limit: usize) {
        if self.items.len() > limit {
            self.items.truncate(limit);
            self.end = self.items.last().map(|(place, _)| place.clone());
        }
    }

    /// In order.
    pub fn items(&self) -> impl Iterator<Item = &T> {
        self.items.iter().map(|(_, item)| item)
    }

    /// The items, and the token of the next page, which is empty if nothing follows.
    pub fn with_token(self, list: &str) -> (Vec<T>, String) {
        let token = self.end.map(|end| page::token(list, &text(&end))).unwrap_or_default();
        (self.items.into_iter().map(|(_, item)| item).collect(), token)
    }
}

/// One page of at most `limit` items out of the pages of several nodes, each with its token.
///
/// Each node gives what follows the same place among the shards that it leads, in order, up to where its own page ends. So
/// what is known without a gap reaches to the first of these ends.
pub fn merge<I: Ord + Clone + Display + FromStr, T>(
    list: &str,
    pages: impl Iterator<Item = (Vec<T>, String)>,
    place_of: impl Fn(&T) -> Option<Place<I>>,
    limit: usize,
) -> Result<Page<I, T>, AskError> {
    let unreadable = || AskError::internal("another node returned a malformed page");
    let mut items = Vec::new();
    let mut ends = Vec::new();
    for (theirs, token) in pages {
        ends.extend(after::<I>(list, &token).map_err(|_| unreadable())?);
        for item in theirs {
            items.push((place_of(&item).ok_or_else(unreadable)?, item));
        }
    }
    let end = ends.into_iter().min();
    items.sort_by(|(one, _), (other, _)| one.cmp(other));
    // A shard whose leadership moves while its leaders are asked may be told by both.
    items.dedup_by(|(one, _), (other, _)| one == other);
    items.retain(|(place, _)| end.as_ref().is_none_or(|end| place <= end));
    let mut page = Page { items, end };
    page.truncate(limit);
    Ok(page)
}

#[cfg(test)]
mod tests {
    use baton_model::ids::SendId;

    use super::*;

    #[test]
    fn a_place_comes_back_whatever_the_customer_is_called() {
        for name in ["a", "with space", "0 1 2"] {
            let place = (ShardId(7), CustomerId::new(name).unwrap(), SendId(9));
            assert_eq!(parse(&text(&place)), Some(place));
        }
    }
}
