//! Sends that are over, as bytes. Rows of the record store hold the same bytes, so what they mean never changes.
//!
//! A send is its length in bytes, then its id, its enrolment, its state as a tag with the instant of that, where it went if the tag says
//! so, and what is looked at less often. That instant is in milliseconds since 1970; when the send was decided counts from there, and all others from then. What it
//! has in common with others stands beside the bytes, and it says which of these.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::sync::Arc;

use jiff::Timestamp;

use crate::address::AddressHash;
use crate::encoding::{Input, Malformed, instant, put_i64, put_text, put_u64, splice};
use crate::ids::{EnrolmentId, SendId, Visit};
use crate::reason::{Reason, UnknownReasonCode};
use crate::send::{Engagement, Send, SendKind, SendState};
use crate::text_id::ChannelId;
use crate::time::from_millis;

/// What most sends fit in.
const BYTES_GUESS: usize = 64;

/// A bit of the tag of a state: behind the instant stands where the send went.
const WENT_TO: u8 = 0x80;

/// Sends that are over, by id.
#[derive(Clone, Default)]
pub struct EndedSends {
    /// What they have in common.
    kinds: Vec<Arc<SendKind>>,
    /// They can be read, and each refers to a kind that is there.
    bytes: Vec<u8>,
    len: usize,
}

impl EndedSends {
    /// Those that were stored.
    ///
    /// # Errors
    ///
    /// If the bytes are not those of sends by id, or refer to a kind that is not there.
    pub fn of_parts(kinds: Vec<Arc<SendKind>>, bytes: &[u8]) -> Result<Self, Malformed> {
        let mut input = Input::new(bytes);
        let mut len = 0;
        let mut before = None;
        while !input.rest().is_empty() {
            let id = Ended::take(&mut input)?.read(&kinds)?.id;
            if before.replace(id) >= Some(id) {
                return Err(Malformed::InvalidText { reason: format!("send {id} is out of order") });
            }
            len += 1;
        }
        Ok(Self { kinds, bytes: bytes.to_vec(), len })
    }

    /// What they are stored as: what they have in common, and the rest.
    pub fn parts(&self) -> (&[Arc<SendKind>], &[u8]) {
        (&self.kinds, &self.bytes)
    }

    /// How many there are.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// What they take in memory beside themselves, without what other customers' sends have as well.
    pub fn memory(&self) -> usize {
        self.bytes.capacity() + self.kinds.capacity() * size_of::<Arc<SendKind>>()
    }

    /// Every send.
    pub fn iter(&self) -> impl Iterator<Item = Send> {
        self.read(|_| true)
    }

    /// The send of that id.
    pub fn get(&self, id: SendId) -> Option<Send> {
        self.read(|ended| ended.id == id).next()
    }

    /// The sends of an enrolment.
    pub fn of_enrolment(&self, enrolment: EnrolmentId) -> impl Iterator<Item = Send> {
        self.read(move |ended| ended.enrolment == enrolment)
    }

    /// The sends that caps count after `reach`, each with the instant of that.
    pub fn counted_after(&self, reach: Timestamp) -> impl Iterator<Item = (Timestamp, Send)> {
        let recent = self.read(move |ended| from_millis(ended.at) > reach);
        recent.filter_map(|send| Some((send.counted_at()?, send)))
    }

    /// The sends that may differ from an earlier state. The others are not decoded.
    pub(super) fn rewritten_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = Send> {
        let mut old = earlier.ended().map(|(_, ended)| ended).peekable();
        self.ended().filter_map(move |(_, new)| {
            while old.next_if(|old| old.id < new.id).is_some() {}
            let is_same = old
                .peek()
                .is_some_and(|old| (old.id, old.tag, old.at, old.rest) == (new.id, new.tag, new.at, new.rest));
            if is_same { None } else { new.read(&self.kinds).ok() }
        })
    }

    /// Whether one on that channel does not say where it went.
    pub(super) fn lack_address(&self, channel: &ChannelId) -> bool {
        let kinds: Vec<bool> = self.kinds.iter().map(|kind| kind.channel == *channel).collect();
        let is_on = |ended: &Ended<'_>| kinds.get(ended.kind().unwrap_or(usize::MAX)) == Some(&true);
        kinds.contains(&true) && self.ended().any(|(_, ended)| ended.went_to.is_none() && is_on(&ended))
    }

    /// Has those on that channel that do not say where they went say that they went there.
    pub(super) fn note_address(&mut self, channel: &ChannelId, address: AddressHash) {
        let mut all: Vec<Send> = self.iter().collect();
        for send in all.iter_mut().filter(|send| send.kind.channel == *channel) {
            send.went_to.get_or_insert(address);
        }
        *self = Self::of_sorted(&all);
    }

    /// The same sends, none of which says where it went.
    pub fn without_addresses(&self) -> Cow<'_, Self> {
        if self.ended().all(|(_, ended)| ended.went_to.is_none()) {
            return Cow::Borrowed(self);
        }
        let all: Vec<Send> = self.iter().map(|send| Send { went_to: None, ..send }).collect();
        Cow::Owned(Self::of_sorted(&all))
    }

    /// Adds a send or replaces the one of its id. Says no if it is not over.
    pub(super) fn insert(&mut self, send: &Send) -> bool {
        let Some(bytes) = self.encode(send) else { return false };
        let mut start = 0;
        let mut end = 0;
        for (until, known) in self.ended() {
            match known.id.cmp(&send.id) {
                Ordering::Less => (start, end) = (until, until),
                Ordering::Equal => end = until,
                Ordering::Greater => break,
            }
        }
        splice(&mut self.bytes, start..end, &bytes);
        self.len += usize::from(start == end);
        true
    }

    /// The bytes of a send with their length, and what it has in common with others among the kinds. `None` if it is not over.
    fn encode(&mut self, send: &Send) -> Option<Vec<u8>> {
        let (tag, at, reason) = told(&send.state)?;
        let kind = self.kinds.iter().position(|kind| *kind == send.kind).unwrap_or_else(|| {
            self.kinds.push(Arc::clone(&send.kind));
            self.kinds.len() - 1
        });
        let mut bytes = Vec::with_capacity(BYTES_GUESS);
        bytes.extend_from_slice(&send.id.0.to_be_bytes());
        bytes.extend_from_slice(&send.enrolment.0.to_be_bytes());
        bytes.push(if send.went_to.is_some() { tag | WENT_TO } else { tag });
        put_i64(at.as_millisecond(), &mut bytes);
        if let Some(AddressHash(hash)) = send.went_to {
            bytes.extend_from_slice(&hash.to_be_bytes());
        }
        put_u64(kind as u64, &mut bytes);
        put_u64(send.visit.0.into(), &mut bytes);
        put_since(at, send.decided_at, &mut bytes);
        put_since(send.decided_at, send.defer_base, &mut bytes);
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

    /// Removes the sends of which `stays` says no.
    pub(super) fn retain(&mut self, stays: impl FnMut(&Send) -> bool) {
        let left: Vec<Send> = self.iter().filter(stays).collect();
        if left.len() < self.len {
            *self = Self::of_sorted(&left);
        }
    }

    /// Those of the sends that are over. Each has a larger id than the one before.
    pub(super) fn of_sorted(sends: &[Send]) -> Self {
        let mut all = Self::default();
        for send in sends {
            if let Some(bytes) = all.encode(send) {
                all.bytes.extend(bytes);
                all.len += 1;
            }
        }
        all
    }

    /// The sends, each with where its bytes end.
    fn ended(&self) -> impl Iterator<Item = (usize, Ended<'_>)> {
        let mut input = Input::new(&self.bytes);
        std::iter::from_fn(move || {
            let ended = Ended::take(&mut input).ok()?;
            Some((self.bytes.len() - input.rest().len(), ended))
        })
    }

    fn read(&self, which: impl Fn(&Ended<'_>) -> bool) -> impl Iterator<Item = Send> {
        let ended = self.ended().filter(move |(_, ended)| which(ended));
        ended.filter_map(|(_, ended)| ended.read(&self.kinds).ok())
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

/// A send of which only the front was read.
struct Ended<'a> {
    id: SendId,
    enrolment: EnrolmentId,
    tag: u8,
    /// The instant of its state, in milliseconds since 1970.
    at: i64,
    went_to: Option<AddressHash>,
    rest: &'a [u8],
}

impl<'a> Ended<'a> {
    fn take(input: &mut Input<'a>) -> Result<Self, Malformed> {
        let len = input.count()?;
        let mut bytes = Input::new(input.bytes(len)?);
        let id = SendId(bytes.array().map(u128::from_be_bytes)?);
        let enrolment = EnrolmentId(bytes.array().map(u128::from_be_bytes)?);
        let tag = bytes.byte()?;
        let at = bytes.i64()?;
        let says_where = tag & WENT_TO != 0;
        let went_to = says_where.then(|| bytes.array().map(u32::from_be_bytes).map(AddressHash)).transpose()?;
        Ok(Self { id, enrolment, tag: tag & !WENT_TO, at, went_to, rest: bytes.rest() })
    }

    /// Which of the kinds it is.
    fn kind(&self) -> Option<usize> {
        Input::new(self.rest).u64().ok()?.try_into().ok()
    }

    fn read(self, kinds: &[Arc<SendKind>]) -> Result<Send, Malformed> {
        let mut input = Input::new(self.rest);
        let kind = input.u64()?;
        let known = usize::try_from(kind).ok().and_then(|kind| kinds.get(kind));
        let known = known.ok_or_else(|| Malformed::InvalidText { reason: format!("unknown send kind {kind}") });
        let kind = Arc::clone(known?);
        let visit = u32::try_from(input.u64()?).map_err(|_| Malformed::NumberTooLong)?;
        let at = instant(self.at)?;
        let decided_at = take_since(at, &mut input)?;
        let send = Send {
            id: self.id,
            enrolment: self.enrolment,
            visit: Visit(visit),
            kind,
            decided_at,
            defer_base: take_since(decided_at, &mut input)?,
            state: take_state(self.tag, at, &mut input)?,
            engagement: take_engagement(decided_at, &mut input)?.into(),
            went_to: self.went_to,
        };
        match input.rest().len() {
            0 => Ok(send),
            bytes => Err(Malformed::TooMany { bytes }),
        }
    }
}

/// What tells a final state: its tag, its instant, and why. `None` if it is not final.
fn told(state: &SendState) -> Option<(u8, Timestamp, Option<&Reason>)> {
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

/// The state that [`told`] tells.
fn take_state(tag: u8, at: Timestamp, input: &mut Input<'_>) -> Result<SendState, Malformed> {
    Ok(match tag {
        1 | 2 => SendState::Accepted { at, after_exit: tag == 2 },
        3 | 4 => SendState::Unknown { at, given_up: tag == 4 },
        5 => SendState::Expired { at },
        6 => SendState::GuardFalse { at },
        7 => SendState::Failed { at, reason: take_reason(input)? },
        8 => SendState::Dropped { at, reason: take_reason(input)? },
        9 => SendState::Cancelled { at, reason: take_reason(input)? },
        10 => SendState::RenderError { at, reason: take_reason(input)? },
        tag => return Err(Malformed::UnknownTag { kind: "state of an ended send", tag }),
    })
}

fn take_reason(input: &mut Input<'_>) -> Result<Reason, Malformed> {
    let code = input.text()?.parse();
    let code = code.map_err(|error: UnknownReasonCode| Malformed::InvalidText { reason: error.to_string() })?;
    Ok(Reason::new(code, input.text()?))
}

/// Which of the instants there are, as bits, then these.
fn put_engagement(engagement: &Engagement, since: Timestamp, out: &mut Vec<u8>) {
    let Engagement { delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed } = engagement;
    let instants = [delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed];
    out.push(instants.iter().rev().fold(0, |bits, instant| bits << 1 | u8::from(instant.is_some())));
    instants.into_iter().flatten().for_each(|instant| put_since(since, *instant, out));
}

fn take_engagement(since: Timestamp, input: &mut Input<'_>) -> Result<Engagement, Malformed> {
    let bits = input.byte()?;
    let mut instants = [None; 8];
    for (place, instant) in instants.iter_mut().enumerate() {
        if bits >> place & 1 == 1 {
            *instant = Some(take_since(since, input)?);
        }
    }
    let [delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed] = instants;
    Ok(Engagement { delivered, opened, clicked, replied, bounced, complained, undelivered, unsubscribed })
}

fn put_since(since: Timestamp, instant: Timestamp, out: &mut Vec<u8>) {
    put_i64(instant.as_millisecond() - since.as_millisecond(), out);
}

fn take_since(since: Timestamp, input: &mut Input<'_>) -> Result<Timestamp, Malformed> {
    instant(since.as_millisecond().wrapping_add(input.i64()?))
}
