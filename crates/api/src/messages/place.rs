//! Where a page of sends ended, as its token says.

use baton_model::ids::{SendId, ShardId};
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;
use baton_rpc::sharded_list;
use jiff::Timestamp;

/// What a place among the sends of one customer begins with. Other places begin with a number.
const BY_TIME: &str = "time ";

/// Where a page of sends ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum MessagePlace {
    /// In the order of shard, customer and send id. Those of one customer come so, too, where a list has begun so: while some node knows no
    /// other order.
    ById(ShardId, CustomerId, SendId),
    /// Among the sends of one customer, the newest first: at that decision.
    ByTime(Timestamp, SendId),
}

pub(super) fn text(place: MessagePlace) -> String {
    match place {
        MessagePlace::ById(shard, customer, send) => sharded_list::format_cursor(&(shard, customer, send)),
        MessagePlace::ByTime(at, send) => format!("{BY_TIME}{} {send}", at.as_millisecond()),
    }
}

/// Reads what [`text`] wrote, in this release or the one before.
pub(super) fn parse(text: &str) -> Option<MessagePlace> {
    let Some(place) = text.strip_prefix(BY_TIME) else {
        return sharded_list::parse_cursor(text)
            .map(|(shard, customer, send)| MessagePlace::ById(shard, customer, send));
    };
    let (at, send) = place.split_once(' ')?;
    Some(MessagePlace::ByTime(from_millis(at.parse().ok()?), send.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_comes_back_and_one_of_the_release_before_is_read() {
        let customer = || CustomerId::new("time 1 2").unwrap();
        for (place, written) in [
            (MessagePlace::ById(ShardId(7), customer(), SendId(0xab)), "7 000000000000000000000000000000ab time 1 2"),
            (MessagePlace::ByTime(from_millis(-5), SendId(1)), "time -5 00000000000000000000000000000001"),
        ] {
            assert_eq!(text(place.clone()), written);
            assert_eq!(parse(written), Some(place));
        }
        assert_eq!(parse("time 5"), None);
    }
}
