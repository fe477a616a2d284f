//! The requests of a shard, what shards send each other to merge customers, and the cluster's settings for it.
//!
//! Keys: kind 0x25, the customer, 0x00, the other customer, 0x00, a tag and the number of the claim for a request. Kind 0x5a alone, in the
//! system group, for the settings. Values, layout version 1. Version 2 of the settings is the same, for a cluster that has always merged.

use std::sync::Arc;

use baton_customer::{
    CrossCustomerRequest, CrossCustomerTask, CustomerIdentity, HistoryInput, MergeBatch, MergeClaim, MergeHandover,
    MergeStep,
};
use baton_model::erasure::{RetainedState, Tombstone};
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::SendId;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, list, write};
use super::key::{self, Kind};
use super::layout::{MalformedDataError, layout_enum, layout_struct, read_row, row};
use super::{ReadError, history, identity, render_inputs};

/// Marks the key of a [`CrossCustomerTask::Forget`].
const FORGET_TAG: u8 = 4;

/// A piece ends with the row that brings it to this size.
const PIECE_BYTES: usize = 256 * 1024;

/// What the leader of a primary asks of the shard of another id.
#[derive(Debug, Clone, PartialEq)]
pub enum Call {
    /// Seals the customer unless that was done, and reads a piece.
    Seal {
        /// The primary.
        into: CustomerId,
        /// Its claim. Without one the customer is only read, for a preview.
        claim: Option<MergeClaim>,
        /// Where the piece begins; `None` for the first.
        from: Option<Cursor>,
    },
    /// The primary has absorbed everything.
    Confirm,
    /// Erases the id, because the primary was erased.
    Forget {
        /// The primary's tombstone.
        tombstone: Arc<Tombstone>,
        /// If set, an alias of any other customer than this is not erased.
        unless_not_of: Option<CustomerId>,
    },
    /// Reads the opt-outs of an id, which need not exist.
    OptOuts,
    /// Repeats a step that the id's shard may have lost in a rebuild.
    Repair(MergeStep),
}

/// The answer to a [`Call`].
#[derive(Debug, Clone, PartialEq)]
pub enum Reply {
    /// The call has been carried out.
    Done,
    /// The customer refuses the claim, and will do so again.
    Refused(ReasonCode),
    /// A piece, and where the next one begins.
    Piece(Arc<MergeBatch>, Option<Cursor>),
    /// The opt-outs of an id that accepts events.
    OptOuts(RetainedState),
}

/// How far a sealed customer has been read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cursor {
    /// The inputs below this number remain.
    before: u64,
    /// The render inputs from this send on remain.
    send: SendId,
}

layout_struct!(CrossCustomerRequest { customer, other, task });
layout_enum!(CrossCustomerTask { 1 => Merge(claim), 2 => Resume(claim), 3 => Seal(claim), 4 => Forget { tombstone, is_open } });
layout_enum!(Call { 1 => Seal { into, claim, from }, 2 => Confirm, 3 => Forget { tombstone, unless_not_of }, 4 => OptOuts, 5 => Repair(step) });
layout_enum!(Reply { 1 => Done, 2 => Refused(reason), 3 => Piece(piece, next), 4 => OptOuts(kept) });
layout_struct!(Cursor { before, send });

layout_enum!(MergeMode { 1 => Off, 2 => On, 3 => Paused });

impl Call {
    /// The call on its way to another node.
    pub fn encode(&self) -> Bytes {
        row(VERSION, self)
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedDataError> {
        read_row(VERSION, bytes)
    }
}

impl Reply {
    /// The answer on its way to another node.
    pub fn encode(&self) -> Bytes {
        row(VERSION, self)
    }

    /// Reads what [`Self::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedDataError> {
        read_row(VERSION, bytes)
    }
}

/// The row of a request.
pub fn request_write(request: &CrossCustomerRequest) -> RowWrite {
    let (tag, number) = match &request.task {
        CrossCustomerTask::Merge(claim) => (1, claim.number.0),
        CrossCustomerTask::Resume(claim) => (2, claim.number.0),
        CrossCustomerTask::Seal(claim) => (3, claim.number.0),
        CrossCustomerTask::Forget { tombstone, .. } => {
            (FORGET_TAG, tombstone.erased_at.as_millisecond().cast_unsigned())
        }
    };
    let mut key = key::customer_prefix(Kind::Request, &request.customer);
    key::put_text(&mut key, request.other.as_str());
    key.push(tag);
    key.extend(number.to_be_bytes());
    write(key.into(), request)
}

/// The requests that are not done.
pub fn requests(records: &dyn Records) -> Result<Vec<CrossCustomerRequest>, ReadError> {
    list(records, Kind::Request, "request")
}

/// Whether a customer has a request for that other customer, or without one, a request to erase an alias. An erasure does not wait for
/// the customer's merges, which cannot end during a catch-up.
pub fn has_request(
    records: &dyn Records,
    customer: &CustomerId,
    other: Option<&CustomerId>,
) -> Result<bool, ReadError> {
    let mut prefix = key::customer_prefix(Kind::Request, customer);
    if let Some(other) = other {
        key::put_text(&mut prefix, other.as_str());
    }
    for row in records.range(KeyRange::prefix(prefix)) {
        let tag = row?.key.iter().nth_back(size_of::<u64>()).copied();
        if other.is_some() || tag == Some(FORGET_TAG) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Reads a piece of a customer who has that state.
pub fn piece(
    records: &dyn Records,
    secondary: &CustomerId,
    state: Arc<MergeHandover>,
    from: Option<Cursor>,
) -> Result<Reply, ReadError> {
    let mut cursor = from.unwrap_or(Cursor { before: u64::MAX, send: SendId(0) });
    let mut events = Vec::new();
    let mut rendered = Vec::new();
    let mut bytes = 0;
    let mut inputs = records.range(KeyRange::between(key::input(secondary, 0), key::input(secondary, cursor.before)));
    while bytes < PIECE_BYTES
        && let Some(row) = inputs.next_back().transpose()?
    {
        let input: baton_customer::HistoryRow =
            read_row(history::VERSION, &row.value).map_err(|cause| ReadError::row("input", &row.key, cause))?;
        cursor.before = input.number.0;
        bytes = bytes + row.value.len();
        match input.input {
            HistoryInput::Event { event, traits, .. } | HistoryInput::Absorbed { event, traits } => {
                events.push((event, traits))
            }
            HistoryInput::Emitted { event } => events.push((event, baton_model::value::Fields::new())),
            _ => {}
        }
    }
    events.reverse();
    let mut sends: Vec<SendId> =
        state.ledger.sends().iter().map(|send| send.id).filter(|id| *id >= cursor.send).collect();
    sends.sort_unstable();
    for send in sends {
        cursor.send = send;
        if bytes >= PIECE_BYTES {
            break;
        }
        if let Some(inputs) = render_inputs(records, secondary, send)? {
            bytes += row(VERSION, &inputs).len();
            rendered.push((send, inputs));
        }
        cursor.send = SendId(send.0.saturating_add(1));
    }
    let next = (bytes >= PIECE_BYTES).then_some(cursor);
    let is_first = from.is_none();
    let state = next.is_none().then_some(state);
    Ok(Reply::Piece(Arc::new(MergeBatch { secondary: secondary.clone(), is_first, events, rendered, state }), next))
}

/// The requests that make both sides of each merge agree after a restore, found in some rows of a backup that began at `since`.
///
/// A backup reads each shard at a different instant, so it can have one customer from before a merge and the other from after it.
pub fn after_restore(rows: &[RowWrite], since: Timestamp) -> Result<Vec<CrossCustomerRequest>, ReadError> {
    let mut requests = Vec::new();
    for RowWrite { key, value } in rows {
        let Some(((_, part), value)) = key::customer_row(key).zip(value.as_ref()) else { continue };
        let identity = identity::in_row(part, value).map_err(|cause| ReadError::row("identity", key, cause))?;
        let Some(identity) = identity else { continue };
        let (id, _) = key::customer_of(key)?;
        requests.extend(repairs(&id, &identity).filter(|request| request.since() >= since));
    }
    Ok(requests)
}

/// The requests that repeat a customer's merges for the other side.
pub fn repairs(id: &CustomerId, identity: &CustomerIdentity) -> impl Iterator<Item = CrossCustomerRequest> {
    let request =
        |customer: &CustomerId, task| CrossCustomerRequest { customer: customer.clone(), other: id.clone(), task };
    let seal = identity.seal.iter().filter(|seal| seal.state.is_some());
    let primary = seal.map(move |seal| request(&seal.into, CrossCustomerTask::Resume(seal.claim.clone())));
    // The primary may be from before it had absorbed this customer's own aliases.
    let aliases = identity.aliases.iter().chain(identity.handover().into_iter().flat_map(|state| &state.aliases));
    primary.chain(aliases.map(move |alias| request(&alias.secondary, CrossCustomerTask::Seal(alias.clone()))))
}

/// The cluster's settings.
pub fn settings(records: &dyn Records) -> Result<MergeSettings, ReadError> {
    let key = key::prefix(Kind::MergeSettings);
    let Some(value) = records.get(&key)? else { return Ok(MergeSettings::default()) };
    let was_never_off = value.first() != Some(&VERSION);
    let (mode, blocked_ids) = read_row(VERSION + u8::from(was_never_off), &value)
        .map_err(|cause| ReadError::row("merge settings", &key, cause))?;
    Ok(MergeSettings { mode, blocked_ids, was_never_off })
}

/// Their row.
pub fn settings_write(settings: &MergeSettings) -> RowWrite {
    let value = row(VERSION + u8::from(settings.was_never_off), &(settings.mode, settings.blocked_ids.clone()));
    RowWrite { key: key::prefix(Kind::MergeSettings).into(), value: Some(value) }
}
