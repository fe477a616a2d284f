//! The cursor of a list of messages.

use baton_api::messages::cursor::{MessageCursor, encode, parse};
use baton_model::ids::{SendId, ShardId};
use baton_model::text_id::CustomerId;
use baton_model::time::from_millis;

#[test]
fn cursors_round_trip() {
    let customer = || CustomerId::new("time 1 2").unwrap();
    for (cursor, written) in [
        (MessageCursor::ById(ShardId(7), customer(), SendId(0xab)), "7 000000000000000000000000000000ab time 1 2"),
        (MessageCursor::ByTime(from_millis(-5), SendId(1)), "time -5 00000000000000000000000000000001"),
    ] {
        assert_eq!(encode(cursor.clone()), written);
        assert_eq!(parse(written), Some(cursor));
    }
    assert_eq!(parse("time 5"), None);
}
