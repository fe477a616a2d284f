//! Merging several nodes' pages of messages leaves no gaps or duplicates.

use baton_api::messages::merge::{ATTEMPTS_MAX, cursor_of, pages};
use baton_rpc::page;
use baton_rpc::sharded_list;
use baton_wire::pb::v1 as pb;

fn message(shard: u32, customer: &str, id: u128) -> pb::Message {
    let customer_id = customer.to_owned();
    let id = format!("{id:032x}");
    pb::Message { shard: Some(shard), customer_id, id, ..pb::Message::default() }
}

/// Simulates one node's page: at most `limit` of its sends, in order, after the cursor in `token`.
fn node_page(sends: &[pb::Message], token: &str, limit: usize) -> pb::ListMessagesResponse {
    let after = page::decode_token("all", token).unwrap().map(|text| sharded_list::parse_cursor(&text).unwrap());
    let rest = sends.iter().filter(|send| after.as_ref().is_none_or(|after| cursor_of(send, 1).unwrap() > *after));
    let mut messages: Vec<_> = rest.take(limit + 1).cloned().collect();
    let more = messages.len() > limit;
    messages.truncate(limit);
    let last = messages.last().filter(|_| more).map(|last| cursor_of(last, 1).unwrap());
    let next_page_token = last.map_or_default(|last| page::encode_token("all", &sharded_list::format_cursor(&last)));
    pb::ListMessagesResponse { messages, next_page_token }
}

#[test]
fn reading_page_by_page_gives_every_send_once_in_order() {
    let one = [message(0, "a", 1), message(0, "a", 2), message(0, "b", 1), message(3, "z", 9)];
    let other = [message(1, "a b", 1), message(1, "c", 1), message(2, "d", 1)];
    let expected: Vec<_> = [&one[..2], &other[..1], &one[2..3], &other[1..], &one[3..]].concat();
    for limit in 1..=8 {
        let mut token = String::new();
        let mut read = Vec::new();
        let mut count = 0;
        loop {
            let parts = [&one[..], &other[..]].map(|sends| node_page(sends, &token, limit));
            let page = pages("all", limit, 1, parts.into()).unwrap();
            assert!(page.messages.len() <= limit);
            read.extend(page.messages);
            token = page.next_page_token;
            count += 1;
            assert!(count <= 8, "the pages end");
            if token.is_empty() {
                break;
            }
        }
        assert_eq!(read, expected, "pages of {limit}");
    }
}

#[test]
fn a_merged_page_ends_where_a_node_stopped_early() {
    let early = pb::ListMessagesResponse {
        messages: vec![message(0, "a", 1)],
        next_page_token: page::encode_token(
            "all",
            &sharded_list::format_cursor(&cursor_of(&message(0, "a", 1), 1).unwrap()),
        ),
    };
    let whole = pb::ListMessagesResponse { messages: vec![message(1, "b", 1)], next_page_token: String::new() };
    let merged = pages("all", 10, 1, vec![whole, early.clone()]).unwrap();
    assert_eq!(merged, early, "sends may be missing between the pages of the two nodes");
}

#[test]
fn messages_with_many_attempts_come_on_more_pages() {
    let attempts = vec![pb::Attempt::default(); ATTEMPTS_MAX / 2];
    let messages = (1..=3).map(|id| pb::Message { attempts: attempts.clone(), ..message(0, "a", id) });
    let whole = pb::ListMessagesResponse { messages: messages.collect(), next_page_token: String::new() };
    let merged = pages("all", 10, 1, vec![whole]).unwrap();
    let end = sharded_list::format_cursor(&cursor_of(&merged.messages[1], 1).unwrap());
    assert_eq!((merged.messages.len(), merged.next_page_token), (2, page::encode_token("all", &end)));
}

#[test]
fn a_malformed_page_is_an_error() {
    for broken in [message(0, "", 1), pb::Message { id: "x".to_owned(), ..message(0, "a", 1) }] {
        let page = pb::ListMessagesResponse { messages: vec![broken], next_page_token: String::new() };
        assert!(pages("all", 10, 1, vec![page]).is_err());
    }
}

#[test]
fn a_send_reported_by_two_leaders_is_listed_once() {
    let response = || pb::ListMessagesResponse {
        messages: vec![message(0, "a", 1), message(0, "b", 2)],
        next_page_token: String::new(),
    };
    assert_eq!(pages("all", 10, 1, vec![response(), response()]).unwrap(), response());
}
