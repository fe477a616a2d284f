//! The compact encoding of sends (outbound messages) that are in a final state. Stored rows contain the same bytes, so
//! the layout must not change.
//!
//! Each send starts with a header: its length, its id, its enrolment id, the tag and time of its state, and an optional
//! address hash. The rarely read fields follow. The state's time is in milliseconds since the Unix epoch, `decided_at`
//! is relative to it, and all other times are relative to `decided_at`. Attributes that sends share are in a separate
//! table, `kinds`, to which each send has an index.

use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;

use crate::address::AddressHash;
use crate::encoding::{ByteReader, MalformedDataError, put_i64, put_text, put_u64, splice, timestamp_from_millis};
use crate::ids::{EnrolmentId, SendId, Visit};
use crate::reason::{ParseReasonCodeError, Reason};
use crate::send::{MessageEngagement, OutboundMessage, SendAttributes, SendState};
use crate::text_id::ChannelId;
use crate::time::from_millis;

/// The initial capacity of the buffer for one send.
const TYPICAL_SEND_BYTES: usize = 64;

/// Set in the state's tag if an address hash follows the state's time.
const HAS_ADDRESS: u8 = 0x80;

/// Encoded sends in a final state, sorted by id.
#[derive(Clone, Default)]
pub struct EndedSends {
    /// The table of shared attributes.
    kinds: Vec<Arc<SendAttributes>>,
    /// Invariant: every send can be decoded, and has a valid index into `kinds`.
    bytes: Vec<u8>,
    len: usize,
}

impl EndedSends {
    /// Validates and loads the stored form.
    ///
    /// # Errors
    ///
    /// Fails if the bytes are malformed, are not sorted by id, or have an index outside `kinds`.
    pub fn from_parts(kinds: Vec<Arc<SendAttributes>>, bytes: &[u8]) -> Result<Self, MalformedDataError> {
        let mut input = ByteReader::new(bytes);
        let mut len = 0;
        let mut previous_id = None;
        while !input.rest().is_empty() {
            let id = SendHeader::take(&mut input)?.decode(&kinds)?.id;
            if previous_id.replace(id) >= Some(id) {
                return Err(MalformedDataError::InvalidText { reason: format!("send {id} is out of order") });
            }
            len += 1;
        }
        Ok(Self { kinds, bytes: bytes.to_vec(), len })
    }

    /// Returns the stored form: the shared attributes and the encoded sends.
    pub fn parts(&self) -> (&[Arc<SendAttributes>], &[u8]) {
        (&self.kinds, &self.bytes)
    }

    /// Returns the number of sends.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Returns whether there are no sends.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the heap memory in use, without the attributes that are shared with other customers.
    pub fn heap_bytes(&self) -> usize {
        self.bytes.capacity() + self.kinds.capacity() * size_of::<Arc<SendAttributes>>()
    }

    /// Decodes every send.
    pub fn iter(&self) -> impl Iterator<Item = OutboundMessage> {
        self.decode_matching(|_| true)
    }

    /// Returns the send with this id.
    pub fn get(&self, id: SendId) -> Option<OutboundMessage> {
        self.decode_matching(|header| header.id == id).next()
    }

    /// Returns the sends of one journey run.
    pub fn for_enrolment(&self, enrolment: EnrolmentId) -> impl Iterator<Item = OutboundMessage> {
        self.decode_matching(move |header| header.enrolment == enrolment)
    }

    /// Returns the sends that count against frequency caps at a time later than `after`, each with that time.
    pub fn counted_after(&self, after: Timestamp) -> impl Iterator<Item = (Timestamp, OutboundMessage)> {
        let recent = self.decode_matching(move |header| from_millis(header.at) > after);
        recent.filter_map(|send| Some((send.counted_at()?, send)))
    }

    /// Returns the sends that may differ from an earlier state. The others are not decoded.
    pub(super) fn rewritten_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = OutboundMessage> {
        let mut old = earlier.headers().map(|(_, header)| header).peekable();
        self.headers().filter_map(move |(_, new)| {
            while old.next_if(|old| old.id < new.id).is_some() {}
            let is_same = old
                .peek()
                .is_some_and(|old| (old.id, old.tag, old.at, old.rest) == (new.id, new.tag, new.at, new.rest));
            if is_same { None } else { new.decode(&self.kinds).ok() }
        })
    }

    /// Returns whether a send on `channel` has no recorded address.
    pub(super) fn any_lacks_address(&self, channel: &ChannelId) -> bool {
        let kinds: Vec<bool> = self.kinds.iter().map(|kind| kind.channel == *channel).collect();
        let is_on = |header: &SendHeader<'_>| kinds.get(header.kind_index().unwrap_or(usize::MAX)) == Some(&true);
        kinds.contains(&true) && self.headers().any(|(_, header)| header.went_to.is_none() && is_on(&header))
    }

    /// Records `address` for the sends on `channel` that have none.
    pub(super) fn backfill_address(&mut self, channel: &ChannelId, address: AddressHash) {
        let mut all: Vec<OutboundMessage> = self.iter().collect();
        for send in all.iter_mut().filter(|send| send.kind.channel == *channel) {
            send.went_to.get_or_insert(address);
        }
        *self = Self::from_sorted(&all);
    }

    /// Adds a send, or replaces the one with the same id. Returns `false` and does nothing if the send is not final.
    pub(super) fn insert(&mut self, send: &OutboundMessage) -> bool {
        let Some(bytes) = self.encode(send) else { return false };
        let mut start = 0;
        let mut end = 0;
        for (end_offset, known) in self.headers() {
            match known.id.cmp(&send.id) {
                Ordering::Less => (start, end) = (end_offset, end_offset),
                Ordering::Equal => end = end_offset,
                Ordering::Greater => break,
            }
        }
        splice(&mut self.bytes, start..end, &bytes);
        self.len += usize::from(start == end);
        true
    }

    /// Encodes a send with its length prefix, and adds its attributes to `kinds` if they are new. Returns `None` if the
    /// send is not final.
    fn encode(&mut self, send: &OutboundMessage) -> Option<Vec<u8>> {
        let (tag, at, reason) = state_parts(&send.state)?;
        let kind = self.kinds.iter().position(|kind| *kind == send.kind).unwrap_or_else(|| {
            self.kinds.push(Arc::clone(&send.kind));
            self.kinds.len() - 1
        });
        let mut bytes = Vec::with_capacity(TYPICAL_SEND_BYTES);
        bytes.extend_from_slice(&send.id.0.to_be_bytes());
        bytes.extend_from_slice(&send.enrolment.0.to_be_bytes());
        bytes.push(if send.went_to.is_some() { tag | HAS_ADDRESS } else { tag });
        put_i64(at.as_millisecond(), &mut bytes);
        if let Some(AddressHash(hash)) = send.went_to {
            bytes.extend_from_slice(&hash.to_be_bytes());
        }
        put_u64(kind as u64, &mut bytes);
        put_u64(send.visit.0.into(), &mut bytes);
        put_time_delta(at, send.decided_at, &mut bytes);
        put_time_delta(send.decided_at, send.defer_base, &mut bytes);
        if let Some(reason) = reason {
            put_text(reason.code.as_str(), &mut bytes);
            put_text(&reason.detail, &mut bytes);
        }
        put_engagement(&send.engagement.get(), send.decided_at, &mut bytes);
        let mut with_len = Vec::with_capacity(bytes.len() + 2);
        put_u64(bytes.len() as u64, &mut with_len);
        with_len.append(&mut bytes);
        Some(with_len)
    }

    /// Keeps only the sends for which `keep` returns true.
    pub(super) fn retain(&mut self, keep: impl FnMut(&OutboundMessage) -> bool) {
        let kept: Vec<OutboundMessage> = self.iter().filter(keep).collect();
        if kept.len() < self.len {
            *self = Self::from_sorted(&kept);
        }
    }

    /// Encodes the final sends among `sends`, whose ids must be strictly ascending.
    pub(super) fn from_sorted(sends: &[OutboundMessage]) -> Self {
        let mut all = Self::default();
        for send in sends {
            if let Some(bytes) = all.encode(send) {
                all.bytes.extend(bytes);
                all.len += 1;
            }
        }
        all
    }

    /// Returns the end offset and the header of each send.
    fn headers(&self) -> impl Iterator<Item = (usize, SendHeader<'_>)> {
        let mut input = ByteReader::new(&self.bytes);
        std::iter::from_fn(move || {
            let header = SendHeader::take(&mut input).ok()?;
            Some((self.bytes.len() - input.rest().len(), header))
        })
    }

    fn decode_matching(&self, filter: impl Fn(&SendHeader<'_>) -> bool) -> impl Iterator<Item = OutboundMessage> {
        let ended = self.headers().filter(move |(_, ended)| filter(ended));
        ended.filter_map(|(_, ended)| ended.decode(&self.kinds).ok())
    }
}

impl PartialEq for EndedSends {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl fmt::Debug for EndedSends {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

/// The decoded header of a send. `rest` contains the other fields, still encoded.
struct SendHeader<'a> {
    id: SendId,
    enrolment: EnrolmentId,
    tag: u8,
    /// The instant of its state, in milliseconds since 1970.
    at: i64,
    went_to: Option<AddressHash>,
    rest: &'a [u8],
}

impl<'a> SendHeader<'a> {
    fn take(input: &mut ByteReader<'a>) -> Result<Self, MalformedDataError> {
        let len = input.count()?;
        let mut bytes = ByteReader::new(input.bytes(len)?);
        let id = SendId(bytes.array().map(u128::from_be_bytes)?);
        let enrolment = EnrolmentId(bytes.array().map(u128::from_be_bytes)?);
        let tag = bytes.byte()?;
        let at = bytes.i64()?;
        let has_address = tag & HAS_ADDRESS != 0;
        let went_to = has_address.then(|| bytes.array().map(u32::from_be_bytes).map(AddressHash)).transpose()?;
        Ok(Self { id, enrolment, tag: tag & !HAS_ADDRESS, at, went_to, rest: bytes.rest() })
    }

    /// Returns the send's index into the table of shared attributes.
    fn kind_index(&self) -> Option<usize> {
        ByteReader::new(self.rest).u64().ok()?.try_into().ok()
    }

    fn decode(self, kinds: &[Arc<SendAttributes>]) -> Result<OutboundMessage, MalformedDataError> {
        let mut input = ByteReader::new(self.rest);
        let kind = input.u64()?;
        let known = usize::try_from(kind).ok().and_then(|kind| kinds.get(kind));
        let known =
            known.ok_or_else(|| MalformedDataError::InvalidText { reason: format!("unknown send kind {kind}") });
        let kind = Arc::clone(known?);
        let visit = u32::try_from(input.u64()?).map_err(|_| MalformedDataError::NumberTooLong)?;
        let at = timestamp_from_millis(self.at)?;
        let decided_at = take_time_delta(at, &mut input)?;
        let send = OutboundMessage {
            id: self.id,
            enrolment: self.enrolment,
            visit: Visit(visit),
            kind,
            decided_at,
            defer_base: take_time_delta(decided_at, &mut input)?,
            state: take_state(self.tag, at, &mut input)?,
            engagement: take_engagement(decided_at, &mut input)?.into(),
            went_to: self.went_to,
        };
        match input.rest().len() {
            0 => Ok(send),
            bytes => Err(MalformedDataError::TooMany { bytes }),
        }
    }
}

/// Splits a final state into its tag, time and reason. Returns `None` for other states.
fn state_parts(state: &SendState) -> Option<(u8, Timestamp, Option<&Reason>)> {
    Some(match state {
        SendState::Accepted { at, after_exit: false } => (1, *at, None),
        SendState::Accepted { at, after_exit: true } => (2, *at, None),
        SendState::Unknown { at, given_up: false } => (3, *at, None),
        SendState::Unknown { at, given_up: true } => (4, *at, None),
        SendState::Expired { at } => (5, *at, None),
        SendState::GuardFalse { at } => (6, *at, None),
        SendState::Failed { at, reason } => (7, *at, Some(reason)),
        SendState::Dropped { at, reason } => (8, *at, Some(reason)),
        SendState::Cancelled { at, reason } => (9, *at, Some(reason)),
        SendState::RenderError { at, reason } => (10, *at, Some(reason)),
        SendState::Deferred { .. }
        | SendState::Released { .. }
        | SendState::Attempting { .. }
        | SendState::Dead { .. } => return None,
    })
}

/// Decodes a state: the inverse of [`state_parts`].
fn take_state(tag: u8, at: Timestamp, input: &mut ByteReader<'_>) -> Result<SendState, MalformedDataError> {
    Ok(match tag {
        1 | 2 => SendState::Accepted { at, after_exit: tag == 2 },
        3 | 4 => SendState::Unknown { at, given_up: tag == 4 },
        5 => SendState::Expired { at },
        6 => SendState::GuardFalse { at },
        7 => SendState::Failed { at, reason: take_reason(input)? },
        8 => SendState::Dropped { at, reason: take_reason(input)? },
        9 => SendState::Cancelled { at, reason: take_reason(input)? },
        10 => SendState::RenderError { at, reason: take_reason(input)? },
        tag => return Err(MalformedDataError::UnknownTag { kind: "state of an ended send", tag }),
    })
}

fn take_reason(input: &mut ByteReader<'_>) -> Result<Reason, MalformedDataError> {
    let code = input.text()?.parse();
    let code =
        code.map_err(|error: ParseReasonCodeError| MalformedDataError::InvalidText { reason: error.to_string() })?;
    Ok(Reason::new(code, input.text()?))
}

/// Appends a bit mask of the timestamps that are set, followed by those timestamps relative to `since`.
fn put_engagement(engagement: &MessageEngagement, since: Timestamp, out: &mut Vec<u8>) {
    let MessageEngagement { delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed } =
        engagement;
    let instants = [delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed];
    out.push(instants.iter().rev().fold(0, |bits, instant| bits << 1 | u8::from(instant.is_some())));
    instants.into_iter().flatten().for_each(|instant| put_time_delta(since, *instant, out));
}

fn take_engagement(since: Timestamp, input: &mut ByteReader<'_>) -> Result<MessageEngagement, MalformedDataError> {
    let bits = input.byte()?;
    let mut instants = [None; 8];
    for (bit, instant) in instants.iter_mut().enumerate() {
        if bits >> bit & 1 == 1 {
            *instant = Some(take_time_delta(since, input)?);
        }
    }
    let [delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed] = instants;
    Ok(MessageEngagement { delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed })
}

fn put_time_delta(since: Timestamp, instant: Timestamp, out: &mut Vec<u8>) {
    put_i64(instant.as_millisecond() - since.as_millisecond(), out);
}

fn take_time_delta(since: Timestamp, input: &mut ByteReader<'_>) -> Result<Timestamp, MalformedDataError> {
    timestamp_from_millis(since.as_millisecond().wrapping_add(input.i64()?))
}
