//! Parses the body of a request to the Segment HTTP API, which is one *call* (event) or a batch. Each call is parsed
//! separately, so an invalid one does not affect the others.

use std::borrow::Cow;
use std::collections::BTreeMap;

use baton_model::byte_order_mark::without_mark;
use baton_model::value::encoded_bytes_min;
use prost::Message;
use serde_json::value::RawValue;
use serde_json::{Map, Value};
use xxhash_rust::xxh3::xxh3_128;

use super::calls::{INHERITED, inherit};
use super::{CallError, InvalidEnvelope, RequestError, clear, event, folded};
use crate::limits::{OBJECT_BYTES_MAX, REQUEST_BYTES_MAX};
use crate::pb::v1::{Event, EventType};

/// Segment's size limit for a call, 32 KB. In a batch, only the oversized call is refused.
pub const CALL_BYTES_MAX: usize = 32 * 1024;

/// Segment's bound of a batch, 500 KB. A larger one is refused.
const BATCH_BYTES_MAX: usize = 500 * 1024;

/// Segment's bound of the calls of a batch. One with more is refused.
pub(super) const BATCH_CALLS_MAX: usize = 2_500;

/// The normalised name of the context field with the site's signature of the user id. It is never stored, because it
/// allows impersonating that user.
const SIGNATURE: &str = "userhash";

/// The kind of body that a path of the API accepts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Endpoint {
    /// One call of this type.
    One(EventType),
    /// A batch of calls, each with its own type.
    Batch,
}

/// A JSON request body whose calls are not parsed yet.
pub struct Request<'b> {
    endpoint: Endpoint,
    write_key: Option<String>,
    /// What each call of a batch inherits. It is parsed for each call, so that only one copy of it exists at a time.
    envelope: Object<'b>,
    /// The least that the envelope adds to an event.
    envelope_weight: usize,
    calls: Vec<&'b RawValue>,
    bytes: usize,
}

/// One parsed call of an analytics library.
#[derive(Debug)]
pub struct Call {
    /// The event, which always has a message id.
    pub event: Event,
    /// Whether the call identifies its customer only by `anonymousId`.
    pub is_anonymous: bool,
    /// The site's signature of the user id, from `context.userHash`.
    pub signature: Option<String>,
}

type Object<'b> = BTreeMap<String, &'b RawValue>;

impl Endpoint {
    /// Parses the last segment of a path. `analytics.js` and the mobile libraries abbreviate it to its first letter.
    pub fn named(name: &str) -> Option<Self> {
        Some(match name {
            "identify" | "i" => Self::One(EventType::Identify),
            "track" | "t" => Self::One(EventType::Track),
            "page" | "p" => Self::One(EventType::Page),
            "screen" | "s" => Self::One(EventType::Screen),
            "group" | "g" => Self::One(EventType::Group),
            "alias" | "a" => Self::One(EventType::Alias),
            "batch" | "b" | "import" => Self::Batch,
            _ => return None,
        })
    }

    /// Returns the size limit of the decompressed body.
    pub fn bytes_max(self) -> usize {
        match self {
            Self::One(_) => CALL_BYTES_MAX,
            Self::Batch => BATCH_BYTES_MAX,
        }
    }
}

impl<'b> Request<'b> {
    /// Splits a body that [`as_json`] returned into its calls.
    pub fn read(body: &'b str, endpoint: Endpoint) -> Result<Self, RequestError> {
        let whole: &RawValue = serde_json::from_str(body).map_err(RequestError::InvalidJson)?;
        let fields = object(whole);
        let calls = match endpoint {
            Endpoint::One(_) => fields.is_some().then(|| vec![whole]).ok_or(RequestError::NotACall)?,
            Endpoint::Batch => {
                let list = fields.as_ref().map_or(Some(&whole), |fields| fields.get("batch"));
                let calls = list.and_then(|list| serde_json::from_str::<Vec<&RawValue>>(list.get()).ok());
                calls.ok_or(RequestError::NotABatch)?
            }
        };
        if calls.len() > BATCH_CALLS_MAX {
            return Err(RequestError::TooManyCalls { count: calls.len() });
        }
        let mut fields = fields.unwrap_or_default();
        let write_key = write_key(&fields).or_else(|| write_key(&object(calls.first()?)?));
        fields.retain(|name, _| endpoint == Endpoint::Batch && INHERITED.contains(&name.as_str()));
        let bytes = body.len() + calls.len() * fields.values().map(|value| value.get().len()).sum::<usize>();
        if bytes > REQUEST_BYTES_MAX {
            return Err(RequestError::TooLarge { bytes });
        }
        let envelope_weight = fields.values().map(|value| encoded_bytes_min(value.get())).sum();
        if envelope_weight <= OBJECT_BYTES_MAX {
            inherited(&fields)?;
        }
        Ok(Self { endpoint, write_key, envelope: fields, envelope_weight, calls, bytes })
    }

    /// The field `writeKey`.
    pub fn write_key(&self) -> Option<&str> {
        self.write_key.as_deref()
    }

    /// Returns the approximate size of the calls once each has inherited from the envelope.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Parses each call.
    ///
    /// A call without a `messageId` gets one derived from its content, so that a retry is recognised. If it has no
    /// timestamp either, a retry cannot be distinguished from a second occurrence, so the id also includes `nonce`,
    /// which must be unique to the request.
    pub fn calls(&self, nonce: [u8; 16]) -> impl Iterator<Item = Result<Call, CallError>> {
        let mut seen = BTreeMap::<u128, usize>::new();
        self.calls.iter().map(move |text| {
            let mut call = self.call(text.get())?;
            if call.event.message_id.is_empty() {
                let Event { sent_at, anonymous_id, .. } = &mut call.event;
                let unhashed = (std::mem::take(sent_at), std::mem::take(anonymous_id));
                let mut hash_input = call.event.encode_to_vec();
                (call.event.sent_at, call.event.anonymous_id) = unhashed;
                hash_input.extend(nonce.iter().filter(|_| call.event.timestamp.is_empty()));
                let hash = xxh3_128(&hash_input);
                let count = seen.entry(hash).or_default();
                *count += 1;
                call.event.message_id = format!("call-{hash:032x}.{count}");
            }
            Ok(call)
        })
    }

    fn call(&self, text: &str) -> Result<Call, CallError> {
        if text.len() > CALL_BYTES_MAX {
            return Err(CallError::TooLarge);
        }
        if self.envelope_weight + text.len() > OBJECT_BYTES_MAX
            && self.envelope_weight + encoded_bytes_min(text) > OBJECT_BYTES_MAX
        {
            return Err(CallError::TooManyValues);
        }
        let read = serde_json::from_str(text).map_err(CallError::InvalidJson);
        let Value::Object(mut call) = read? else { return Err(CallError::NotAnObject) };
        inherit(&mut call, inherited(&self.envelope)?);
        if let Endpoint::One(kind) = self.endpoint {
            clear(&mut call, "type");
            call.insert("type".to_owned(), kind.as_str_name().into());
        }
        let signature = take_signature(&mut call);
        let anonymous_id = call.get("anonymousId").and_then(Value::as_str).map(str::to_owned);
        let event = event(call)?;
        Ok(Call { is_anonymous: anonymous_id.as_ref() == Some(&event.customer_id), signature, event })
    }
}

/// Makes a body valid JSON: removes a byte order mark, and replaces the `NaN` and `Infinity` that Python writes with an
/// oversized number. Only the call that contains one is then refused.
pub fn as_json(body: &str) -> Cow<'_, str> {
    const WORDS: [&str; 2] = ["NaN", "Infinity"];
    let mut rest = without_mark(body);
    if !WORDS.iter().any(|word| rest.contains(word)) {
        return Cow::Borrowed(rest);
    }
    let mut json = String::with_capacity(rest.len());
    let mut is_quoted = false;
    let mut is_escaped = false;
    while let Some(sign) = rest.chars().next() {
        if let Some(after) = WORDS.iter().find_map(|word| rest.strip_prefix(word)).filter(|_| !is_quoted) {
            json.push_str("1e999");
            rest = after;
            continue;
        }
        is_quoted ^= sign == '"' && !is_escaped;
        is_escaped = sign == '\\' && !is_escaped;
        json.push(sign);
        rest = &rest[sign.len_utf8()..];
    }
    Cow::Owned(json)
}

fn inherited(envelope: &Object<'_>) -> Result<Map<String, Value>, InvalidEnvelope> {
    let fields = envelope.iter().map(|(name, value)| match serde_json::from_str(value.get()) {
        Ok(value) => Ok((name.clone(), value)),
        Err(source) => Err(InvalidEnvelope { field: name.clone(), source }),
    });
    fields.collect()
}

fn object(value: &RawValue) -> Option<Object<'_>> {
    serde_json::from_str(value.get()).ok()
}

fn write_key(fields: &Object<'_>) -> Option<String> {
    let (_, key) = fields.iter().find(|(name, _)| folded(name) == "writekey")?;
    serde_json::from_str(key.get()).ok()
}

/// Removes and returns the signature. It is also removed from the top level, because unknown fields there end up in the
/// context.
fn take_signature(call: &mut Map<String, Value>) -> Option<String> {
    let take = |fields: &mut Map<String, Value>| {
        let mut signature = None;
        fields.retain(|name, value| {
            let is_it = folded(name) == SIGNATURE;
            if is_it && let Value::String(text) = value {
                signature = Some(std::mem::take(text));
            }
            !is_it
        });
        signature.filter(|signature| !signature.is_empty())
    };
    let beside = take(call);
    call.get_mut("context").and_then(Value::as_object_mut).and_then(take).or(beside)
}

#[cfg(test)]
mod tests;
