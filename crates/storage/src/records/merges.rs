//! The stored requests and their steps, the messages between shards and the settings for merging customers.
//!
//! In a merge, the *primary* customer claims a *secondary*. The secondary is *sealed* against changes, is read in
//! *pieces* (each a [`MergeBatch`]) that the primary absorbs, and remains as an alias. A *request* is stored work on
//! another customer, which the shard's leader retries until it is done.
//!
//! Key of a request: kind 0x25, the customer, 0x00, the other customer, 0x00, a tag and the claim's number. Key of the
//! settings: kind 0x5a alone, in the system group (the Raft group for cluster-wide state). Values: layout version 1.
//! Version 2 of the settings has the same fields, and means that merging was never off. Version 3 stores that
//! as a field, and means that subscribers are merged.

use std::sync::Arc;

use baton_customer::{
    CommandResponse, CrossCustomerRequest, CrossCustomerTask, CustomerIdentity, HistoryInput, MergeBatch, MergeClaim,
    MergeHandover, MergeStep,
};
use baton_model::erasure::{RetainedState, Tombstone};
use baton_model::identity::{MergeMode, MergeSettings};
use baton_model::ids::SendId;
use baton_model::reason::ReasonCode;
use baton_model::text_id::CustomerId;
use baton_ports::errors::QueryError;
use baton_ports::record_store::{KeyRange, Records};
use baton_shard_protocol::entry::RowWrite;
use bytes::Bytes;
use jiff::Timestamp;

use super::cluster::{VERSION, read_all, write};
use super::key::{self, RowKind};
use super::layout::{MalformedDataError, decode_row, encode_row, layout_enum, layout_struct};
use super::{ReadRowError, history, identity, identity_of, render_inputs};

/// Marks the key of a [`CrossCustomerTask::Forget`].
const FORGET_TAG: u8 = 4;

/// The layout version that marked the merging of subscribers in data format 10. It is only read.
const WITH_SUBSCRIBERS: u8 = 3;

/// A piece ends with the row that brings it to this size.
const PIECE_BYTES: usize = 256 * 1024;

/// A call from the leader of a primary's shard to the shard of another customer id.
#[derive(Debug, Clone, PartialEq)]
pub enum MergeCall {
    /// Seals the customer if they are not yet sealed, and reads a piece.
    Seal {
        /// The primary.
        into: CustomerId,
        /// The primary's claim. With `None`, the customer is only read, for a preview.
        claim: Option<MergeClaim>,
        /// Where the piece begins; `None` for the first.
        from: Option<MergeCursor>,
    },
    /// The primary has absorbed everything.
    Confirm,
    /// Erases the id, because the primary was erased.
    Forget {
        /// The record of the primary's erasure.
        tombstone: Arc<Tombstone>,
        /// If set, an id that was merged into any other customer is not erased.
        expected_primary: Option<CustomerId>,
    },
    /// Reads the opt-outs of an id, which need not exist.
    OptOuts,
    /// Carries out one step, such as one that the id's shard may have lost in a rebuild.
    Step(MergeStep),
}

/// The response to a [`MergeCall`].
#[derive(Debug, Clone, PartialEq)]
pub enum MergeReply {
    /// The call has been carried out.
    Done,
    /// The customer refuses the claim permanently.
    Refused(ReasonCode),
    /// A piece, and the start of the next one (`None` after the last).
    Piece(Arc<MergeBatch>, Option<MergeCursor>),
    /// The opt-outs of an id that accepts events.
    OptOuts(RetainedState),
}

/// How far a sealed customer has been read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MergeCursor {
    /// The history inputs below this number are still unread.
    before: u64,
    /// The template inputs of the messages from this id on are still unread.
    send: SendId,
}

layout_struct!(CrossCustomerRequest { customer, other, task });
layout_enum!(CrossCustomerTask {
    1 => Merge(claim),
    2 => Resume(claim),
    3 => Seal(claim),
    4 => Forget { tombstone, is_open },
    5 => LinkSubscribers { emails, phone, number, at },
});
layout_enum!(MergeCall {
    1 => Seal { into, claim, from },
    2 => Confirm,
    3 => Forget { tombstone, expected_primary },
    4 => OptOuts,
    5 => Step(step),
});
layout_enum!(MergeReply { 1 => Done, 2 => Refused(reason), 3 => Piece(piece, next), 4 => OptOuts(kept) });
layout_struct!(MergeCursor { before, send });

layout_enum!(MergeMode { 1 => Off, 2 => On, 3 => Paused });

impl MergeCall {
    /// Encodes the call for transfer to another node.
    pub fn encode(&self) -> Bytes {
        encode_row(VERSION, self)
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedDataError> {
        decode_row(VERSION, bytes)
    }
}

impl MergeReply {
    /// Encodes the reply for transfer to another node.
    pub fn encode(&self) -> Bytes {
        encode_row(VERSION, self)
    }

    /// Decodes the output of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, MalformedDataError> {
        decode_row(VERSION, bytes)
    }
}

/// Returns the write that stores a request.
pub fn request_write(request: &CrossCustomerRequest) -> RowWrite {
    let (tag, number) = match &request.task {
        CrossCustomerTask::Merge(claim) => (1, claim.number.0),
        CrossCustomerTask::Resume(claim) => (2, claim.number.0),
        CrossCustomerTask::Seal(claim) => (3, claim.number.0),
        CrossCustomerTask::LinkSubscribers { number, .. } => (5, number.0),
        CrossCustomerTask::Forget { tombstone, .. } => {
            (FORGET_TAG, tombstone.erased_at.as_millisecond().cast_unsigned())
        }
    };
    let mut key = key::customer_prefix(RowKind::Request, &request.customer);
    key::put_text(&mut key, request.other.as_str());
    key.push(tag);
    key.extend(number.to_be_bytes());
    write(key.into(), request)
}

/// Reads the shard's pending requests.
pub fn requests(records: &dyn Records) -> Result<Vec<CrossCustomerRequest>, ReadRowError> {
    read_all(records, RowKind::Request, "request")
}

/// Returns whether `customer` has a pending request about `other`.
///
/// If `other` is `None`, only requests to erase an alias count. An erasure does not wait for the customer's merges,
/// because those cannot finish during the catch-up after a restore.
pub fn has_request(
    records: &dyn Records,
    customer: &CustomerId,
    other: Option<&CustomerId>,
) -> Result<bool, ReadRowError> {
    let mut prefix = key::customer_prefix(RowKind::Request, customer);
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

/// Runs the steps of a request in order, for both a node and the merge simulation. Every step can be repeated.
///
/// `call` reaches the shard of the `other` customer, and `decide` commits a step of the request's own `customer`.
pub async fn run_request<E, C, D>(
    CrossCustomerRequest { customer, other, task }: &CrossCustomerRequest,
    call: impl Fn(MergeCall) -> C,
    decide: impl Fn(MergeStep) -> D,
) -> Result<(), E>
where
    E: From<QueryError>,
    C: Future<Output = Result<MergeReply, E>>,
    D: Future<Output = Result<CommandResponse, QueryError>>,
{
    let claim = match task {
        CrossCustomerTask::Merge(claim) => claim,
        CrossCustomerTask::Resume(claim) => {
            match decide(MergeStep::Claim { secondary: other.clone(), cause: claim.cause.clone() }).await {
                // `Merged` means that the primary was absorbed later, together with this alias.
                Ok(_) | Err(QueryError::Merged { .. }) => claim,
                Err(error) => return Err(error.into()),
            }
        }
        CrossCustomerTask::Forget { tombstone, is_open } => {
            let expected_primary = is_open.then(|| customer.clone());
            return call(MergeCall::Forget { tombstone: Arc::clone(tombstone), expected_primary }).await.map(drop);
        }
        // This has no steps of its own. The node looks for subscribers, and claims each in a separate request.
        CrossCustomerTask::LinkSubscribers { .. } => return Ok(()),
        CrossCustomerTask::Seal(_) => return Err(QueryError::internal("a shard seals its own customers").into()),
    };
    let mut from = None;
    loop {
        let seal = MergeCall::Seal { into: customer.clone(), claim: Some(claim.clone()), from };
        let (piece, next) = match call(seal).await? {
            MergeReply::Piece(piece, next) => (Arc::unwrap_or_clone(piece), next),
            MergeReply::Refused(reason) => {
                decide(MergeStep::Refuse { secondary: other.clone(), claim: Some(claim.number), reason }).await?;
                return Ok(());
            }
            MergeReply::Done | MergeReply::OptOuts(_) => {
                return Err(QueryError::internal("a seal gave no piece").into());
            }
        };
        // Without an open claim, the merge is complete already or the primary was erased.
        let is_open = decide(MergeStep::Absorb(piece)).await? != CommandResponse::Unknown;
        from = next.filter(|_| is_open);
        if from.is_none() {
            return call(MergeCall::Confirm).await.map(drop);
        }
    }
}

/// Returns whether a [`MergeCall::Forget`] erases an id that is merged into `primary`, if any. An id that another
/// customer than the `expected` one has absorbed belongs to a different person.
pub fn should_forget(primary: Option<&CustomerId>, expected: Option<&CustomerId>) -> bool {
    primary.zip(expected).is_none_or(|(primary, expected)| primary == expected)
}

/// Reads the next piece of a customer who is sealed for `primary`. Returns `None` if they are not, because they have
/// been erased since.
pub fn read_sealed_piece(
    records: &dyn Records,
    secondary: &CustomerId,
    primary: &CustomerId,
    from: Option<MergeCursor>,
) -> Result<Option<MergeReply>, ReadRowError> {
    let seal = identity_of(records, secondary)?.seal.filter(|seal| seal.into == *primary);
    seal.map(|seal| read_piece(records, secondary, seal.state.unwrap_or_default(), from)).transpose()
}

/// Reads the next piece of `secondary`, starting at `from`. The last piece carries `state`.
pub fn read_piece(
    records: &dyn Records,
    secondary: &CustomerId,
    state: Arc<MergeHandover>,
    from: Option<MergeCursor>,
) -> Result<MergeReply, ReadRowError> {
    let mut cursor = from.unwrap_or(MergeCursor { before: u64::MAX, send: SendId(0) });
    let mut events = Vec::new();
    let mut rendered = Vec::new();
    let mut bytes = 0;
    let mut inputs = records.range(KeyRange::between(key::input(secondary, 0), key::input(secondary, cursor.before)));
    while bytes < PIECE_BYTES
        && let Some(row) = inputs.next_back().transpose()?
    {
        let input: baton_customer::HistoryRow =
            decode_row(history::VERSION, &row.value).map_err(|cause| ReadRowError::row("input", &row.key, cause))?;
        cursor.before = input.number.0;
        bytes += row.value.len();
        match input.input {
            HistoryInput::Event { event, traits, .. } | HistoryInput::Absorbed { event, traits } => {
                events.push((event, traits));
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
            bytes += encode_row(VERSION, &inputs).len();
            rendered.push((send, inputs));
        }
        cursor.send = SendId(send.0.saturating_add(1));
    }
    let next = (bytes >= PIECE_BYTES).then_some(cursor);
    let is_first = from.is_none();
    let state = next.is_none().then_some(state);
    Ok(MergeReply::Piece(
        Arc::new(MergeBatch { secondary: secondary.clone(), is_first, events, rendered, state }),
        next,
    ))
}

/// Returns the requests that make both sides of each merge agree after a restore. `rows` are part of a backup that
/// started at `since`.
///
/// A backup reads each shard at a different instant, so it can have one customer from before a merge and the other from
/// after it.
pub fn repairs_after_restore(rows: &[RowWrite], since: Timestamp) -> Result<Vec<CrossCustomerRequest>, ReadRowError> {
    let mut requests = Vec::new();
    for RowWrite { key, value } in rows {
        let Some(((_, part), value)) = key::customer_row(key).zip(value.as_ref()) else { continue };
        let identity = identity::in_row(part, value).map_err(|cause| ReadRowError::row("identity", key, cause))?;
        let Some(identity) = identity else { continue };
        let (id, _) = key::customer_of(key)?;
        requests.extend(repairs(&id, &identity).filter(|request| request.since() >= since));
    }
    Ok(requests)
}

/// Returns the requests that repeat each of a customer's merges on the other side.
pub fn repairs(id: &CustomerId, identity: &CustomerIdentity) -> impl Iterator<Item = CrossCustomerRequest> {
    let request =
        |customer: &CustomerId, task| CrossCustomerRequest { customer: customer.clone(), other: id.clone(), task };
    let seal = identity.seal.iter().filter(|seal| seal.state.is_some());
    let primary = seal.map(move |seal| request(&seal.into, CrossCustomerTask::Resume(seal.claim.clone())));
    // The primary's data may predate its absorbing this customer's own aliases, so include those too.
    let aliases = identity.aliases.iter().chain(identity.handover().into_iter().flat_map(|state| &state.aliases));
    primary.chain(aliases.map(move |alias| request(&alias.secondary, CrossCustomerTask::Seal(alias.clone()))))
}

/// Reads the cluster's merge settings.
pub fn settings(records: &dyn Records) -> Result<MergeSettings, ReadRowError> {
    let key = key::prefix(RowKind::MergeSettings);
    let Some(value) = records.get(&key)? else { return Ok(MergeSettings::default()) };
    let malformed = |cause| ReadRowError::row("merge settings", &key, cause);
    if value.first() == Some(&WITH_SUBSCRIBERS) {
        let ((mode, blocked_ids), was_never_off) = decode_row(WITH_SUBSCRIBERS, &value).map_err(malformed)?;
        return Ok(MergeSettings { mode, blocked_ids, was_never_off });
    }
    let was_never_off = value.first() != Some(&VERSION);
    let (mode, blocked_ids) = decode_row(VERSION + u8::from(was_never_off), &value).map_err(malformed)?;
    Ok(MergeSettings { mode, blocked_ids, was_never_off })
}

/// Returns the write that stores the merge settings.
pub fn settings_write(settings: &MergeSettings) -> RowWrite {
    let fields = (settings.mode, settings.blocked_ids.clone());
    let value = encode_row(VERSION + u8::from(settings.was_never_off), &fields);
    RowWrite { key: key::prefix(RowKind::MergeSettings).into(), value: Some(value) }
}
