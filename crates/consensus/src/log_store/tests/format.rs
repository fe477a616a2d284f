//! Golden bytes of log entries, votes and log ids in format 1. They must never change: a new encoding needs a new
//! version.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use baton_model::ids::NodeId;
use openraft::{EntryPayload, Membership};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{entry, log_id};
use crate::codec::{decode, encode};
use crate::type_config::{LogId, MemberLocation, RaftLogEntry, Vote};

#[test]
fn format_1_is_written_and_read() {
    check(&entry(3, 300, "batch"), "0103ac0201056261746368");
    check(&RaftLogEntry { log_id: log_id(1, 0), payload: EntryPayload::Blank }, "01010000");
    check(
        &RaftLogEntry { log_id: log_id(2, 9), payload: EntryPayload::Membership(membership()) },
        "0102090201010b020b01046e313a3701610c02046e323a370162",
    );
    check(&Vote::new(5, 77), "0105014d00");
    check(&Vote::new_committed(5, 77), "0105014d01");
    check(&Some(log_id(4, 1000)), "010104e807");
    check::<Option<LogId>>(&None, "0100");
}

#[test]
fn another_format_is_refused() {
    let unsupported = "unsupported format 9: this build reads format 1";
    for (bytes, expected) in [(&[][..], "the record is empty"), (&[9, 1, 2], unsupported)] {
        let refused = decode::<Vote>(bytes).unwrap_err();
        assert_eq!(refused.to_string(), expected);
    }
    assert!(decode::<Vote>(&[1]).is_err(), "cut off");
}

fn membership() -> Membership<u64, MemberLocation> {
    let member =
        |node, zone: &str| MemberLocation { node: NodeId(node), address: format!("n{node}:7"), zone: zone.to_owned() };
    let members = BTreeMap::from([(11, member(1, "a")), (12, member(2, "b"))]);
    Membership::new(vec![BTreeSet::from([11])], members).unwrap()
}

/// Checks that `value` encodes to the hex string `expected`, and decodes back.
fn check<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: &T, expected: &str) {
    let bytes = encode(value).unwrap();
    assert_eq!(hex::encode(&bytes), expected, "{value:?}");
    assert_eq!(decode::<T>(&bytes).unwrap(), *value);
}
