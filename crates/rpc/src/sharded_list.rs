//! Pagination of lists that span all shards. Each node returns a page for the shards that it leads, and [`merge`]
//! combines those pages.
//!
//! Items are ordered by [initial shard](initial_shard), customer and item id, so a split does not change their order.

use std::fmt::Display;
use std::str::FromStr;

use baton_model::ids::{ShardId, Slot, WorkspaceId};
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;

use crate::page;
use crate::request::RequestError;

/// The position of an item in a list. `I` is the type of the item's id.
pub type ListCursor<I> = (ShardId, CustomerId, I);

/// Returns the shard that a customer belonged to when the cluster was initialised with `initial_count` shards.
pub fn initial_shard(customer: &CustomerId, initial_count: u32) -> ShardId {
    Slot::for_customer(WorkspaceId(0), customer).initial_shard(initial_count)
}

/// Formats a cursor as `<shard> <item id> <customer>`. The customer id comes last because it may contain spaces.
pub fn format_cursor<I: Display>(cursor: &ListCursor<I>) -> String {
    let (shard, customer, id) = cursor;
    format!("{shard} {id} {customer}")
}

/// Parses the output of [`format_cursor`].
pub fn parse_cursor<I: FromStr>(text: &str) -> Option<ListCursor<I>> {
    let (shard, rest) = text.split_once(' ')?;
    let (id, customer) = rest.split_once(' ')?;
    Some((ShardId(shard.parse().ok()?), CustomerId::new(customer).ok()?, id.parse().ok()?))
}

/// Returns the cursor after which the requested page starts, or `None` for the first page. `list` is the name under
/// which the token was issued.
pub fn cursor_from_token<I: FromStr>(list: &str, token: &str) -> Result<Option<ListCursor<I>>, RequestError> {
    page::decode_token(list, token)?.map(|text| parse_cursor(&text).ok_or_else(page::invalid_token)).transpose()
}

/// A page of items of type `T`, from one node or merged from several.
pub struct ShardedPage<I, T> {
    /// Sorted by cursor.
    items: Vec<(ListCursor<I>, T)>,
    /// The cursor after which the next page starts. `None` on the last page.
    end: Option<ListCursor<I>>,
}

impl<I: Ord + Clone + Display, T> ShardedPage<I, T> {
    /// Sorts `items`, and creates a page of the first `limit`. If there are more, another page follows.
    pub fn first(mut items: Vec<(ListCursor<I>, T)>, limit: usize) -> Self {
        items.sort_by(|(one, _), (other, _)| one.cmp(other));
        let mut page = Self { items, end: None };
        page.truncate(limit);
        page
    }

    /// Ends the page after `limit` items, if it has more.
    pub fn truncate(&mut self, limit: usize) {
        if self.items.len() > limit {
            self.items.truncate(limit);
            self.end = self.items.last().map(|(cursor, _)| cursor.clone());
        }
    }

    /// Returns the items in order.
    pub fn items(&self) -> impl Iterator<Item = &T> {
        self.items.iter().map(|(_, item)| item)
    }

    /// Returns the items and the token of the next page, which is empty on the last page.
    pub fn into_items_and_token(self, list: &str) -> (Vec<T>, String) {
        let token = self.end.map_or_default(|end| page::encode_token(list, &format_cursor(&end)));
        (self.items.into_iter().map(|(_, item)| item).collect(), token)
    }
}

/// Merges the pages of several nodes, each as `(items, next page token)`, into one page of at most `limit` items.
///
/// All pages start after the same cursor, but end at different ones. The merged page stops at the earliest end, because
/// items may be missing beyond it.
pub fn merge<I: Ord + Clone + Display + FromStr, T>(
    list: &str,
    pages: impl Iterator<Item = (Vec<T>, String)>,
    cursor_of: impl Fn(&T) -> Option<ListCursor<I>>,
    limit: usize,
) -> Result<ShardedPage<I, T>, QueryError> {
    let unreadable = || QueryError::internal("another node returned a malformed page");
    let mut items = Vec::new();
    let mut ends = Vec::new();
    for (node_items, token) in pages {
        ends.extend(cursor_from_token::<I>(list, &token).map_err(|_| unreadable())?);
        for item in node_items {
            items.push((cursor_of(&item).ok_or_else(unreadable)?, item));
        }
    }
    let end = ends.into_iter().min();
    items.sort_by(|(one, _), (other, _)| one.cmp(other));
    // If a shard's leadership moves during the query, both the old and the new leader may return its items.
    items.dedup_by(|(one, _), (other, _)| one == other);
    items.retain(|(cursor, _)| end.as_ref().is_none_or(|end| cursor <= end));
    let mut page = ShardedPage { items, end };
    page.truncate(limit);
    Ok(page)
}

#[cfg(test)]
mod tests {
    use baton_model::ids::SendId;

    use super::*;

    #[test]
    fn cursors_round_trip_with_spaces_in_the_customer_id() {
        for name in ["a", "with space", "0 1 2"] {
            let cursor = (ShardId(7), CustomerId::new(name).unwrap(), SendId(9));
            assert_eq!(parse_cursor(&format_cursor(&cursor)), Some(cursor));
        }
    }
}
