//! The cursor in the page token of a list of messages.

use baton_model::ids::{SendId, ShardId};
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use baton_rpc::sharded_list;
use jiff::Timestamp;

/// The prefix of a cursor by time. Other cursors begin with a number.
const BY_TIME: &str = "time ";

/// Where a page of sends ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MessageCursor {
    /// In the order of initial shard, customer and send id.
    ById(ShardId, CustomerId, SendId),
    /// Within one customer's sends, newest first: the decision time and the id of the last send.
    ByTime(Timestamp, SendId),
}

/// Writes a cursor as text.
pub fn encode(cursor: MessageCursor) -> String {
    match cursor {
        MessageCursor::ById(shard, customer, send) => sharded_list::format_cursor(&(shard, customer, send)),
        MessageCursor::ByTime(at, send) => format!("{BY_TIME}{} {send}", at.as_millisecond()),
    }
}

/// Parses what [`encode`] wrote.
pub fn parse(text: &str) -> Option<MessageCursor> {
    let Some(cursor) = text.strip_prefix(BY_TIME) else {
        return sharded_list::parse_cursor(text)
            .map(|(shard, customer, send)| MessageCursor::ById(shard, customer, send));
    };
    let (at, send) = cursor.split_once(' ')?;
    Some(MessageCursor::ByTime(from_millis(at.parse().ok()?), send.parse().ok()?))
}
