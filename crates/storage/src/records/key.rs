//! Builds and parses the keys of rows. A key starts with the row's kind and the workspace (a namespace), and is encoded
//! so that byte order equals logical order.
//!
//! A customer's state is a *base* row plus a *delta* row of later changes. Their history is a numbered series of
//! *inputs*.

mod timers;

use baton_model::ids::{DefinitionsVersion, EnrolmentId, NodeId, SendId, ShardId, WorkspaceId};
use baton_model::text_id::{CustomerId, JourneyId, SegmentId};
use bytes::Bytes;

pub(crate) use super::kinds::RowKind;
use super::redacted_key::redact_key;
pub(crate) use timers::{read_timer, timer, timers_from};

/// All rows currently belong to this workspace.
const WORKSPACE: WorkspaceId = WorkspaceId(0);

/// The last bytes of the keys of a customer's state.
const BASE: u8 = 0;
const DELTA: u8 = 1;

/// The tag of an event index page, which follows the customer prefix. Lower values are [legacy](super::legacy)
/// sections.
const INDEX_PAGES: u8 = 0x7e;

/// The tag of a legacy event index page.
pub(super) const EVENT_PAGES: u8 = 0x7f;

/// The tag of an input.
const INPUTS: u8 = 0x80;

/// The tag of a message id that is kept for deduplication after its event was removed.
const DEDUP_IDS: u8 = 0x81;

/// A key does not have the structure that its kind requires.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("the key {key} of a {kind} row is malformed")]
pub struct MalformedKeyError {
    /// The name of the expected kind of row.
    pub kind: &'static str,
    /// The key in hexadecimal, with any customer id replaced by its pseudonym.
    pub key: String,
}

impl MalformedKeyError {
    pub(super) fn new(kind: &'static str, key: &[u8]) -> Self {
        Self { kind, key: redact_key(key) }
    }
}

/// Returns the key prefix of all rows of `kind`.
pub(crate) fn prefix(kind: RowKind) -> Vec<u8> {
    let mut key = Vec::with_capacity(64);
    key.push(kind as u8);
    key.extend_from_slice(&WORKSPACE.0.to_be_bytes());
    key
}

/// Returns the key prefix of one customer's rows of `kind`.
pub(crate) fn customer_prefix(kind: RowKind, customer: &CustomerId) -> Vec<u8> {
    let mut key = prefix(kind);
    put_text(&mut key, customer.as_str());
    key
}

/// Builds [`customer_prefix`] followed by `part` and `number`, in a single allocation of the exact size.
pub(super) fn customer_key(kind: RowKind, customer: &CustomerId, part: &[u8], number: &[u8]) -> Bytes {
    [&[kind as u8], &WORKSPACE.0.to_be_bytes()[..], customer.as_str().as_bytes(), &[0], part, number].concat().into()
}

/// Returns the key of a customer's base row.
pub(crate) fn base(customer: &CustomerId) -> Bytes {
    customer_key(RowKind::State, customer, &[BASE], &[])
}

/// Returns the key of a customer's delta row.
pub(crate) fn delta(customer: &CustomerId) -> Bytes {
    customer_key(RowKind::State, customer, &[DELTA], &[])
}

/// Returns the key of a page of a customer's event index.
pub(crate) fn index_page(customer: &CustomerId, page: u64) -> Bytes {
    numbered(customer, INDEX_PAGES, page)
}

/// Returns the key of a customer's input.
pub(crate) fn input(customer: &CustomerId, number: u64) -> Bytes {
    numbered(customer, INPUTS, number)
}

/// Returns the key of the message id that is kept from the removed event `number`.
pub(crate) fn dedup_id(customer: &CustomerId, number: u64) -> Bytes {
    numbered(customer, DEDUP_IDS, number)
}

pub(super) fn numbered(customer: &CustomerId, part: u8, number: u64) -> Bytes {
    customer_key(RowKind::Customer, customer, &[part], &number.to_be_bytes())
}

/// Identifies one of a customer's rows. The variants are in key order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CustomerPart {
    /// A section of the state, up to data format 8.
    Section(u8),
    /// A page of the event index.
    IndexPage(u64),
    /// A page of the event index, up to format 8.
    EventPage(u64),
    /// An input.
    Input(u64),
    /// A message id that is kept for deduplication.
    DedupId(u64),
    /// The base of the state.
    Base,
    /// The delta of the state.
    Delta,
}

/// Parses the part of `key` that follows [`customer_prefix`].
pub(crate) fn customer_part(key: &[u8], prefix_len: usize) -> Result<CustomerPart, MalformedKeyError> {
    let malformed = || MalformedKeyError::new("customer", key);
    match key.get(prefix_len..).ok_or_else(malformed)? {
        [BASE] if key[0] == RowKind::State as u8 => Ok(CustomerPart::Base),
        [DELTA] if key[0] == RowKind::State as u8 => Ok(CustomerPart::Delta),
        [section] if *section < INDEX_PAGES => Ok(CustomerPart::Section(*section)),
        [part @ (INDEX_PAGES | EVENT_PAGES | INPUTS | DEDUP_IDS), number @ ..] => {
            let number = u64::from_be_bytes(number.try_into().map_err(|_| malformed())?);
            Ok(match *part {
                INDEX_PAGES => CustomerPart::IndexPage(number),
                EVENT_PAGES => CustomerPart::EventPage(number),
                INPUTS => CustomerPart::Input(number),
                _ => CustomerPart::DedupId(number),
            })
        }
        _ => Err(malformed()),
    }
}

/// Parses a key that starts with [`customer_prefix`]. Returns the customer and the length of that prefix.
pub(crate) fn customer_of(key: &[u8]) -> Result<(CustomerId, usize), MalformedKeyError> {
    take_customer(key, 1 + size_of::<WorkspaceId>()).ok_or_else(|| MalformedKeyError::new("customer", key))
}

/// Splits a key of kind [`RowKind::Customer`] or [`RowKind::State`] into the customer's id and the part. Returns `None`
/// for other keys.
pub fn customer_row(key: &[u8]) -> Option<(&str, CustomerPart)> {
    let start = 1 + size_of::<WorkspaceId>();
    let text = key
        .get(start..)
        .filter(|_| [RowKind::Customer as u8, RowKind::State as u8].contains(&key[0]))?
        .split(|byte| *byte == 0)
        .next()?;
    Some((std::str::from_utf8(text).ok()?, customer_part(key, start + text.len() + 1).ok()?))
}

/// Returns the key of the row whose last decision record is `number`.
pub(crate) fn decision(customer: &CustomerId, number: u64) -> Bytes {
    customer_key(RowKind::Decision, customer, &[], &number.to_be_bytes())
}

/// Returns the key of a message that is released for delivery.
pub(crate) fn outbox(send: SendId) -> Bytes {
    let mut key = prefix(RowKind::Outbox);
    key.extend_from_slice(&send.0.to_be_bytes());
    key.into()
}

/// Parses a key from [`outbox`].
pub(crate) fn read_outbox(key: &[u8]) -> Result<SendId, MalformedKeyError> {
    let id = key.get(prefix(RowKind::Outbox).len()..).and_then(|id| id.try_into().ok());
    id.map(|id| SendId(u128::from_be_bytes(id))).ok_or_else(|| MalformedKeyError::new("outbox", key))
}

/// Returns the key of a segment membership.
pub(crate) fn member(segment: &SegmentId, customer: &CustomerId) -> Bytes {
    let mut key = member_prefix(segment);
    key.extend_from_slice(customer.as_str().as_bytes());
    key.into()
}

/// Returns the key prefix of all members of a segment.
pub(crate) fn member_prefix(segment: &SegmentId) -> Vec<u8> {
    let mut key = prefix(RowKind::Member);
    put_text(&mut key, segment.as_str());
    key
}

/// Parses the customer id that fills a key after a prefix, such as that of [`member_prefix`].
pub(crate) fn read_member(key: &[u8], prefix_len: usize) -> Result<CustomerId, MalformedKeyError> {
    let id = key.get(prefix_len..).and_then(|id| CustomerId::new(std::str::from_utf8(id).ok()?).ok());
    id.ok_or_else(|| MalformedKeyError::new("member", key))
}

/// Returns the key of a segment's member count.
pub(crate) fn segment_size(segment: &SegmentId) -> Bytes {
    let mut key = prefix(RowKind::SegmentSize);
    key.extend_from_slice(segment.as_str().as_bytes());
    key.into()
}

/// Parses a key from [`segment_size`].
pub(crate) fn read_segment_size(key: &[u8]) -> Result<SegmentId, MalformedKeyError> {
    let id =
        key.get(prefix(RowKind::SegmentSize).len()..).and_then(|id| SegmentId::new(std::str::from_utf8(id).ok()?).ok());
    id.ok_or_else(|| MalformedKeyError::new("segment size", key))
}

/// Returns the key of the enrolment counts of a journey version.
pub(crate) fn tally(journey: &JourneyId, version: DefinitionsVersion) -> Bytes {
    let mut key = prefix(RowKind::Tally);
    put_text(&mut key, journey.as_str());
    key.extend_from_slice(&version.0.to_be_bytes());
    key.into()
}

/// Parses a key from [`tally`].
pub(crate) fn read_tally(key: &[u8]) -> Result<(JourneyId, DefinitionsVersion), MalformedKeyError> {
    let read = || {
        let (journey, version) = key.get(prefix(RowKind::Tally).len()..)?.split_last_chunk::<8>()?;
        let journey = std::str::from_utf8(journey.strip_suffix(&[0])?).ok()?;
        Some((JourneyId::new(journey).ok()?, DefinitionsVersion(u64::from_be_bytes(*version))))
    };
    read().ok_or_else(|| MalformedKeyError::new("tally", key))
}

/// Returns the key of an enrolment that waits for approval.
pub(crate) fn approval(customer: &CustomerId, enrolment: EnrolmentId) -> Bytes {
    let mut key = customer_prefix(RowKind::Approval, customer);
    key.extend_from_slice(&enrolment.0.to_be_bytes());
    key.into()
}

/// Parses a key from [`approval`].
pub(crate) fn read_approval(key: &[u8]) -> Result<(CustomerId, EnrolmentId), MalformedKeyError> {
    let read = || {
        let (customer, end) = take_customer(key, prefix(RowKind::Approval).len())?;
        Some((customer, EnrolmentId(u128::from_be_bytes(key.get(end..)?.try_into().ok()?))))
    };
    read().ok_or_else(|| MalformedKeyError::new("approval", key))
}

/// Returns the key of a revision of a published document.
pub(crate) fn document(kind: &str, id: &str, version: DefinitionsVersion) -> Bytes {
    let mut key = prefix(RowKind::Document);
    put_text(&mut key, kind);
    put_text(&mut key, id);
    key.extend_from_slice(&version.0.to_be_bytes());
    key.into()
}

/// Returns the key of a node record.
pub(crate) fn node(node: NodeId) -> Bytes {
    let mut key = prefix(RowKind::Node);
    key.extend_from_slice(&node.0.to_be_bytes());
    key.into()
}

/// Returns the key of a replica move.
pub(crate) fn operation(operation: u64) -> Bytes {
    let mut key = prefix(RowKind::Operation);
    key.extend_from_slice(&operation.to_be_bytes());
    key.into()
}

/// Returns the key of a node's maintenance or decommissioning record.
pub(crate) fn node_restriction(node: NodeId) -> Bytes {
    let mut key = prefix(RowKind::NodeRestriction);
    key.extend_from_slice(&node.0.to_be_bytes());
    key.into()
}

/// Returns the key of an audit log entry.
pub(crate) fn audit(number: u64) -> Bytes {
    let mut key = prefix(RowKind::Audit);
    key.extend_from_slice(&number.to_be_bytes());
    key.into()
}

/// Returns the key of a shard record.
pub(crate) fn shard(shard: ShardId) -> Bytes {
    let mut key = prefix(RowKind::Shard);
    key.extend_from_slice(&shard.0.to_be_bytes());
    key.into()
}

/// Appends `text` and a terminating 0x00. Identifiers contain no control characters, so this is unambiguous.
pub(super) fn put_text(key: &mut Vec<u8>, text: &str) {
    key.extend_from_slice(text.as_bytes());
    key.push(0);
}

/// Parses a 0x00-terminated customer id at `start`. Returns it with the offset after the terminator.
pub(super) fn take_customer(key: &[u8], start: usize) -> Option<(CustomerId, usize)> {
    let rest = key.get(start..)?;
    let len = rest.iter().position(|byte| *byte == 0)?;
    let customer = CustomerId::new(std::str::from_utf8(&rest[..len]).ok()?).ok()?;
    Some((customer, start + len + 1))
}
