//! Merges several nodes' pages of messages into one page.

use baton_model::ids::SendId;
use baton_model::text_id::CustomerId;
use baton_rpc::sharded_list::{self, ListCursor};
use baton_rpc::status::RpcError;
use baton_wire::pb::v1 as pb;

/// The most attempts of all sends on a page, which keeps responses below 4 MiB. A page with more ends sooner.
pub const ATTEMPTS_MAX: usize = 2_000;

/// How many sends fit on a page, given how many attempts each has. One always does.
pub(super) fn count_fitting(attempts: impl IntoIterator<Item = usize>) -> usize {
    let sums = attempts.into_iter().scan(0, |sum, attempts| {
        *sum += attempts;
        Some(*sum)
    });
    sums.take_while(|sum| *sum <= ATTEMPTS_MAX).count().max(1)
}

/// The first `limit` sends of all pages, and where the next page begins.
pub fn pages(
    list: &str,
    limit: usize,
    initial_count: u32,
    pages: Vec<pb::ListMessagesResponse>,
) -> Result<pb::ListMessagesResponse, RpcError> {
    let pages = pages.into_iter().map(|page| (page.messages, page.next_page_token));
    let mut page = sharded_list::merge(list, pages, |message| cursor_of(message, initial_count), limit)?;
    page.truncate(count_fitting(page.items().map(|message| message.attempts.len())));
    let (messages, next_page_token) = page.into_items_and_token(list);
    Ok(pb::ListMessagesResponse { messages, next_page_token })
}

/// The position of a message in the list.
pub fn cursor_of(message: &pb::Message, initial_count: u32) -> Option<ListCursor<SendId>> {
    let customer = CustomerId::new(&message.customer_id).ok()?;
    Some((sharded_list::initial_shard(&customer, initial_count), customer, message.id.parse().ok()?))
}
