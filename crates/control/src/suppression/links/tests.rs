//! Tests which opt-outs an address inherits through its links, also at their limits.

use baton_model::format::DataFormat;
use baton_model::suppression::{
    CanonicalAddress, SuppressionAction, SuppressionCause, SuppressionScope, SuppressionStatement,
};
use baton_shard_protocol::entry::RowWrite;
use baton_storage::records::feed;
use bytes::Bytes;

use super::*;

const END: i64 = 10_000;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).unwrap()
}

fn unsubscribe(key: u128, second: i64, topic: &str) -> SuppressionChange {
    let scope = SuppressionScope::Topic(topic.parse().unwrap());
    let [id, by, detail] = Default::default();
    let address = CanonicalAddress { kind: ChannelKind::Email, text: String::new() };
    let action = SuppressionAction::Suppress(SuppressionCause::Unsubscribe, scope);
    let statement = SuppressionStatement { address, action, at: Some(at(second)), id, by, detail };
    SuppressionChange::State { key: ListKey(key), national: None, statement }
}

/// A link that is made at that second, and covers the statements until then.
fn link(from: u128, to: u128, second: i64) -> SuppressionChange {
    let link = AddressLink { kind: ChannelKind::Email, key: to, until: at(second), linked_at: None };
    inheritance(ListKey(from), &[link], at(second)).unwrap()
}

fn writes(changes: Vec<SuppressionChange>) -> Vec<RowWrite> {
    rows::apply(&BTreeMap::<Bytes, Bytes>::new(), changes, at(END), DataFormat::NEWEST).unwrap().0
}

fn stored(writes: Vec<RowWrite>) -> BTreeMap<Bytes, Bytes> {
    writes.into_iter().map(|row| (row.key, row.value.unwrap())).collect()
}

/// Returns the scopes that bind a person who had address 1 until that second.
fn scopes(changes: impl IntoIterator<Item = SuppressionChange>, until: i64) -> String {
    let records = stored(writes(changes.into_iter().collect()));
    let record = LinkReader::new(&records, ChannelKind::Email).record(ListKey(1), at(until)).unwrap().unwrap();
    Vec::from_iter(record.personal_entries().map(|entry| entry.scope.to_string())).join(" ")
}

#[test]
fn a_row_with_too_many_links_stops_all_marketing() {
    let row = |links: i64| {
        let later = (2..=links).map(|number| link(1, 100 + u128::from(number.unsigned_abs()), 100 + number));
        [unsubscribe(2, 1, "news"), link(1, 2, 2)].into_iter().chain(later)
    };
    for until in [50, END] {
        assert_eq!(scopes(row(128), until), "topic:news");
        assert_eq!(scopes(row(129), until), "marketing");
        assert_eq!(scopes(row(140), until), "marketing");
    }
}

#[test]
fn a_chain_of_too_many_links_stops_all_marketing() {
    let chain = |links: u128| (1..=links).map(|key| link(key, key + 1, 2)).chain([unsubscribe(links + 1, 1, "news")]);
    assert_eq!(scopes(chain(LINKED_MAX as u128), END), "topic:news");
    assert_eq!(scopes(chain(LINKED_MAX as u128 + 1), END), "marketing");
}

#[test]
fn each_link_to_an_address_counts_with_its_own_times() {
    let two = || [unsubscribe(3, 1, "news"), unsubscribe(3, 3, "offers")];
    // The path through address 2 comes first, and does not cover the second opt-out.
    let paths = [link(2, 3, 2), link(1, 3, 4), link(1, 2, 5)];
    assert_eq!(scopes(two().into_iter().chain(paths), END), "topic:news topic:offers");
    for (until, expected) in [(1, ""), (3, "topic:news"), (END, "topic:news topic:offers")] {
        assert_eq!(scopes(two().into_iter().chain([link(1, 3, 2), link(1, 3, 4)]), until), expected);
    }
    let cycle = [link(1, 2, 2), link(2, 1, 2), link(2, 3, 2)];
    assert_eq!(scopes(two().into_iter().chain(cycle), END), "topic:news");
}

#[test]
fn a_new_link_is_in_the_feed_from_which_syncs_learn_of_opt_outs() {
    let records = stored(vec![feed::restored_write()]);
    assert_eq!(rows::feed::entries_of(&records, &writes(vec![link(1, 2, 2)]), at(2)).unwrap().len(), 1);
}
