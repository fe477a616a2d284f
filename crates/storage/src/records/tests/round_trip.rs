//! Every value comes back from its row, and every row that is not what was written is refused or is another value.

use baton_customer::{
    ArmedTimers, CustomerHead, DecisionFailures, DedupEntry, Enrolments, EventContent, EventEntry, HistoryInput,
    HistoryRow, RetentionMarks, SegmentMemberships,
};
use baton_governance::Ledger;
use baton_model::access::Role;
use baton_model::audit::AuditRecord;
use baton_model::decision::DecisionRecord;
use baton_model::erasure::Tombstone;
use baton_model::profile::Profile;
use baton_model::text_id::CustomerId;
use baton_placement::balancer::Balancer;
use baton_placement::operation::Operation;
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;

use super::made_up::{Choices, MadeUp};
use crate::records::cluster::{ClusterRecord, NodeRecord, ShardRecord};
use crate::records::documents::PublishedDocument;
use crate::records::event_pages::EventPage;
use crate::records::history::{LookedOver, look_over};
use crate::records::layout::{Layout, read_row, row};
use crate::records::outbox::OutboxRow;
use crate::records::placement::{DutyRecord, PlacementRecord};
use crate::records::suppression_list::Change;

const VERSION: u8 = 1;
/// Bytes of a row that are changed in one case: enough over all cases, few enough for a test of milliseconds.
const FLIPS: usize = 24;

proptest! {
    #[test]
    fn each_kind_of_row_comes_back(choices in vec(any::<u8>(), 0..400), flip in 1u8..=255) {
        check::<CustomerHead>(&choices, flip);
        check::<Profile>(&choices, flip);
        check::<SegmentMemberships>(&choices, flip);
        check::<Enrolments>(&choices, flip);
        check::<Ledger>(&choices, flip);
        check::<RetentionMarks>(&choices, flip);
        check::<ArmedTimers>(&choices, flip);
        check::<DecisionFailures>(&choices, flip);
        check::<EventPage>(&choices, flip);
        check::<HistoryRow>(&choices, flip);
        check::<DedupEntry>(&choices, flip);
        check::<DecisionRecord>(&choices, flip);
        check::<PublishedDocument>(&choices, flip);
        check::<ClusterRecord>(&choices, flip);
        check::<NodeRecord>(&choices, flip);
        check::<PlacementRecord>(&choices, flip);
        check::<Operation>(&choices, flip);
        check::<DutyRecord>(&choices, flip);
        check::<Balancer>(&choices, flip);
        check::<AuditRecord>(&choices, flip);
        check::<ShardRecord>(&choices, flip);
        check::<CustomerId>(&choices, flip);
        check::<OutboxRow>(&choices, flip);
        check::<baton_customer::RenderInputs>(&choices, flip);
        check::<baton_stats::Figure>(&choices, flip);
        check::<Tombstone>(&choices, flip);
        check::<baton_customer::CustomerIdentity>(&choices, flip);
        check::<baton_customer::CrossCustomerRequest>(&choices, flip);
        check::<crate::records::merges::Call>(&choices, flip);
        check::<Change>(&choices, flip);
        check::<crate::records::scrubs::Scrubs>(&choices, flip);
        check::<crate::records::scrubs::NodeReport>(&choices, flip);
        check::<Role>(&choices, flip);
    }
}

proptest! {
    /// An event that is read later is the one that is read at once, and whatever else cannot be read is refused at once.
    #[test]
    fn an_event_is_looked_over_as_it_is_read(choices in vec(any::<u8>(), 0..400), flip in 1u8..=255) {
        let value = HistoryRow::make_up(&mut Choices::new(&choices));
        let bytes = row(VERSION, &value).to_vec();
        look_over_as_read(&bytes);
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= flip;
            look_over_as_read(&changed);
        }
    }
}

#[track_caller]
fn look_over_as_read(bytes: &[u8]) {
    let read = read_row::<HistoryRow>(VERSION, bytes);
    let (read, looked_over) = match (read, look_over(bytes)) {
        (Ok(read), Ok(looked_over)) => (read, looked_over),
        (Err(read), Err(looked_over)) => return assert_eq!(read, looked_over),
        (read, looked_over) => panic!("{read:?}, but looked over: {}", looked_over.is_ok()),
    };
    let LookedOver { number, at, version, event: at_rest } = looked_over;
    assert_eq!((number, at, version), (read.number, read.at, read.version));
    let (event, counts) = match read.input {
        HistoryInput::Event { event, .. } | HistoryInput::Emitted { event } | HistoryInput::Absorbed { event, .. } => {
            (event, true)
        }
        HistoryInput::SetAside { event: Some(event), .. } => (event, false),
        _ => return assert!(at_rest.is_none(), "it is no event"),
    };
    let at_rest = at_rest.unwrap();
    let EventContent::Row(row) = at_rest.event else { panic!("it is not a row") };
    assert_eq!((row.decode)(&row.bytes), *event);
    assert_eq!(
        (at_rest.number, at_rest.received_at, at_rest.is_visible_to_rules),
        (event.number, event.received_at, counts)
    );
    assert_eq!(at_rest.message_id_hash, EventEntry::hash(event.message_id.as_str()));
    assert_eq!(at_rest.fields_weight, event.properties.weight() + event.context.weight());
}

#[track_caller]
fn check<T: Layout + MadeUp + PartialEq + std::fmt::Debug>(choices: &[u8], flip: u8) {
    let value = T::make_up(&mut Choices::new(choices));
    let bytes = row(VERSION, &value);
    assert_eq!(read_row::<T>(VERSION, &bytes).as_ref(), Ok(&value));
    check_cuts::<T>(&bytes);
    check_flips::<T>(&bytes, flip);
}

/// A row that ends too soon is refused, wherever it ends; so is one with more behind it.
#[track_caller]
fn check_cuts<T: Layout>(bytes: &Bytes) {
    let step = bytes.len().div_ceil(FLIPS);
    for len in (0..bytes.len()).step_by(step) {
        assert!(read_row::<T>(VERSION, &bytes[..len]).is_err(), "cut to {len} of {}", bytes.len());
    }
    let mut longer = bytes.to_vec();
    longer.push(0);
    assert!(read_row::<T>(VERSION, &longer).is_err(), "a byte too many");
}

/// A row with a changed byte is refused, or it is another value that has a row of its own.
#[track_caller]
fn check_flips<T: Layout>(bytes: &Bytes, flip: u8) {
    let step = bytes.len().div_ceil(FLIPS);
    for at in (0..bytes.len()).step_by(step) {
        let mut changed = bytes.to_vec();
        changed[at] ^= flip;
        if let Ok(other) = read_row::<T>(VERSION, &changed) {
            let again = row(VERSION, &other);
            let back = read_row::<T>(VERSION, &again).map(|value| row(VERSION, &value));
            assert_eq!(back, Ok(again), "changed at {at}");
        }
    }
}
