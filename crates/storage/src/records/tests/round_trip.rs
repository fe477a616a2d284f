//! Property tests of the row encoding. Every value must survive a round trip, and a corrupted row must be rejected or
//! decode as another valid value. The random bytes `choices` generate the value, and `flip` is the XOR mask that
//! corrupts a byte.

use baton_customer::{
    ArmedTimers, CustomerHead, DecisionFailures, DedupEntry, Enrolments, EventContent, EventEntry, HistoryInput,
    HistoryRow, RetentionMarks, SegmentMemberships,
};
use baton_governance::SendLedger;
use baton_model::access::Role;
use baton_model::audit::AuditRecord;
use baton_model::decision::DecisionRecord;
use baton_model::erasure::Tombstone;
use baton_model::profile::Profile;
use baton_model::text_id::CustomerId;
use baton_placement::balancer::BalancerSettings;
use baton_placement::operation::MoveOperation;
use bytes::Bytes;
use proptest::collection::vec;
use proptest::prelude::*;

use super::generator::{Choices, Generate};
use crate::records::cluster::{ClusterRecord, NodeRecord, ShardRecord};
use crate::records::documents::PublishedDocument;
use crate::records::event_pages::EventPage;
use crate::records::history::{InputSummary, summarise_input};
use crate::records::layout::{Layout, decode_row, encode_row};
use crate::records::outbox::OutboxRow;
use crate::records::placement::{AppliedPlan, NodeRestrictionRecord, PlacementRecord};
use crate::records::rebuilds::SystemRebuildRecord;
use crate::records::suppression_list::SuppressionChange;

const VERSION: u8 = 1;
/// The number of positions at which one case corrupts or truncates a row: enough across all cases, but few enough to
/// run in milliseconds.
const POSITIONS_PER_CASE: usize = 24;

proptest! {
    #[test]
    fn every_row_type_round_trips(choices in vec(any::<u8>(), 0..400), flip in 1u8..=255) {
        check::<CustomerHead>(&choices, flip);
        check::<Profile>(&choices, flip);
        check::<SegmentMemberships>(&choices, flip);
        check::<Enrolments>(&choices, flip);
        check::<SendLedger>(&choices, flip);
        check::<RetentionMarks>(&choices, flip);
        check::<ArmedTimers>(&choices, flip);
        check::<DecisionFailures>(&choices, flip);
        check::<EventPage>(&choices, flip);
        check::<HistoryRow>(&choices, flip);
        check::<DedupEntry>(&choices, flip);
        check::<DecisionRecord>(&choices, flip);
        check::<PublishedDocument>(&choices, flip);
        check::<baton_model::authorship::DocumentAuthorship>(&choices, flip);
        check::<ClusterRecord>(&choices, flip);
        check::<NodeRecord>(&choices, flip);
        check::<PlacementRecord>(&choices, flip);
        check::<AppliedPlan>(&choices, flip);
        check::<SystemRebuildRecord>(&choices, flip);
        check::<MoveOperation>(&choices, flip);
        check::<NodeRestrictionRecord>(&choices, flip);
        check::<BalancerSettings>(&choices, flip);
        check::<AuditRecord>(&choices, flip);
        check::<ShardRecord>(&choices, flip);
        check::<CustomerId>(&choices, flip);
        check::<OutboxRow>(&choices, flip);
        check::<baton_customer::RenderInputs>(&choices, flip);
        check::<baton_stats::CounterKey>(&choices, flip);
        check::<Tombstone>(&choices, flip);
        check::<baton_customer::CustomerIdentity>(&choices, flip);
        check::<baton_customer::CrossCustomerRequest>(&choices, flip);
        check::<crate::records::merges::MergeCall>(&choices, flip);
        check::<SuppressionChange>(&choices, flip);
        check::<crate::records::scrubs::ScrubSchedule>(&choices, flip);
        check::<crate::records::scrubs::NodeScrubReport>(&choices, flip);
        check::<Role>(&choices, flip);
    }
}

proptest! {
    /// Summarising a history row, which defers decoding its event, must give the same event or the same error as
    /// decoding it fully.
    #[test]
    fn input_summary_agrees_with_full_decoding(choices in vec(any::<u8>(), 0..400), flip in 1u8..=255) {
        let value = HistoryRow::generate(&mut Choices::new(&choices));
        let bytes = encode_row(VERSION, &value).to_vec();
        assert_summary_matches(&bytes);
        for at in 0..bytes.len() {
            let mut changed = bytes.clone();
            changed[at] ^= flip;
            assert_summary_matches(&changed);
        }
    }
}

#[track_caller]
fn assert_summary_matches(bytes: &[u8]) {
    let read = decode_row::<HistoryRow>(VERSION, bytes);
    let (read, summary) = match (read, summarise_input(bytes)) {
        (Ok(read), Ok(summary)) => (read, summary),
        (Err(read), Err(summary)) => return assert_eq!(read, summary),
        (read, summary) => panic!("decoding gave {read:?}, but summarising succeeded: {}", summary.is_ok()),
    };
    let InputSummary { number, at, version, event: event_summary } = summary;
    assert_eq!((number, at, version), (read.number, read.at, read.version));
    let (event, is_visible_to_rules) = match read.input {
        HistoryInput::Event { event, .. } | HistoryInput::Emitted { event } | HistoryInput::Absorbed { event, .. } => {
            (event, true)
        }
        HistoryInput::SetAside { event: Some(event), .. } => (event, false),
        _ => return assert!(event_summary.is_none(), "an input without an event has an event summary"),
    };
    let event_summary = event_summary.unwrap();
    let EventContent::Row(row) = event_summary.event else { panic!("expected an encoded event") };
    assert_eq!((row.decode)(&row.bytes), *event);
    assert_eq!(
        (event_summary.number, event_summary.received_at, event_summary.is_visible_to_rules),
        (event.number, event.received_at, is_visible_to_rules)
    );
    assert_eq!(event_summary.message_id_hash, EventEntry::hash(event.message_id.as_str()));
    assert_eq!(event_summary.fields_weight, event.properties.weight() + event.context.weight());
}

#[track_caller]
fn check<T: Layout + Generate + PartialEq + std::fmt::Debug>(choices: &[u8], flip: u8) {
    let value = T::generate(&mut Choices::new(choices));
    let bytes = encode_row(VERSION, &value);
    assert_eq!(decode_row::<T>(VERSION, &bytes).as_ref(), Ok(&value));
    check_wrong_lengths::<T>(&bytes);
    check_flips::<T>(&bytes, flip);
}

/// Asserts that a row is rejected if it is truncated or has a trailing byte.
#[track_caller]
fn check_wrong_lengths<T: Layout>(bytes: &Bytes) {
    let step = bytes.len().div_ceil(POSITIONS_PER_CASE);
    for len in (0..bytes.len()).step_by(step) {
        assert!(decode_row::<T>(VERSION, &bytes[..len]).is_err(), "cut to {len} of {}", bytes.len());
    }
    let mut longer = bytes.to_vec();
    longer.push(0);
    assert!(decode_row::<T>(VERSION, &longer).is_err(), "a trailing byte was accepted");
}

/// Asserts that a row with a corrupted byte is either rejected, or decodes as a value that itself survives a round
/// trip.
#[track_caller]
fn check_flips<T: Layout>(bytes: &Bytes, flip: u8) {
    let step = bytes.len().div_ceil(POSITIONS_PER_CASE);
    for at in (0..bytes.len()).step_by(step) {
        let mut changed = bytes.to_vec();
        changed[at] ^= flip;
        if let Ok(other) = decode_row::<T>(VERSION, &changed) {
            let reencoded = encode_row(VERSION, &other);
            let back = decode_row::<T>(VERSION, &reencoded).map(|value| encode_row(VERSION, &value));
            assert_eq!(back, Ok(reencoded), "changed at {at}");
        }
    }
}
