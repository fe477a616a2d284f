//! Why a call or a request of the Segment HTTP API is refused. Each message suggests a fix.

use serde_json::{Number, Value};

use super::request::{BATCH_CALLS_MAX, CALL_BYTES_MAX};
use crate::limits::{REQUEST_BYTES_MAX, too_many_values};

/// Why a JSON value is not an event.
#[derive(Debug, thiserror::Error)]
pub enum CallError {
    /// The value is neither a call nor a list of them.
    #[error("`{0}` is not an event: expected an object, such as {{\"userId\": \"ada\", \"event\": \"Signed Up\"}}")]
    NotAnEvent(Value),
    /// An element of a request's batch is not an object.
    #[error("the call is not a JSON object")]
    NotAnObject,
    /// The call has a value that JSON cannot represent.
    #[error("the call contains a value that is not valid JSON, such as NaN or a truncated emoji: {0}")]
    InvalidJson(#[source] serde_json::Error),
    /// The call exceeds [`CALL_BYTES_MAX`].
    #[error("the call is larger than {CALL_BYTES_MAX} bytes: omit fields that no rule uses")]
    TooLarge,
    /// The call and the fields that it inherits cannot be stored in one event.
    #[error("together with the batch's `context`, the call has {}", too_many_values())]
    TooManyValues,
    /// A field that the call inherits is invalid.
    #[error(transparent)]
    Envelope(#[from] InvalidEnvelope),
    /// The call names neither a customer nor a visitor.
    #[error("the event has no customer id: set `customer_id` or `userId`")]
    NoCustomer,
    /// The call's `type` is not an event type.
    #[error("unknown event type `{name}`: expected track, identify, page, screen, group or alias")]
    UnknownType {
        /// The type as it was written.
        name: String,
    },
    /// A field has a value of the wrong type.
    #[error("`{field}` is {found}: expected {expected}")]
    WrongType {
        /// The field's name as it was written.
        field: String,
        /// Its value.
        found: Value,
        /// What it can be.
        expected: &'static str,
    },
    /// An id is a floating-point number.
    #[error("`{field}` is the number {number}, which may have lost digits: send it as a string, in quotes")]
    FloatId {
        /// The field's name as it was written.
        field: String,
        /// Its value.
        number: Number,
    },
    /// A time is a number outside the plausible ranges.
    #[error("`{field}` is {number}, which is not a valid Unix time: use the format `2026-05-01T09:00:00Z`")]
    NotUnixTime {
        /// The field's name as it was written.
        field: String,
        /// Its value.
        number: Number,
    },
}

/// Why a whole request is refused.
#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    /// The body cannot be parsed.
    #[error("the body is not valid JSON: {0}")]
    InvalidJson(#[source] serde_json::Error),
    /// The endpoint takes one call, and the body is something else.
    #[error("the body is not a JSON object: expected a single call")]
    NotACall,
    /// The endpoint takes a batch, and the body is something else.
    #[error("the body has no list of calls: expected {{\"batch\": [{{\"type\": \"track\", …}}]}}")]
    NotABatch,
    /// The batch has more calls than Segment allows.
    #[error("the batch has {count} calls: send at most {BATCH_CALLS_MAX}")]
    TooManyCalls {
        /// How many it has.
        count: usize,
    },
    /// The calls exceed the size of a request once they have inherited the batch's fields.
    #[error(
        "the batch is too large with its `context` copied into each call ({bytes} bytes; the limit is \
         {REQUEST_BYTES_MAX})"
    )]
    TooLarge {
        /// Their size.
        bytes: usize,
    },
    /// A field that the calls inherit is invalid.
    #[error(transparent)]
    Envelope(#[from] InvalidEnvelope),
}

/// A field of a batch, such as `context`, cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error("cannot parse `{field}`: {source}")]
pub struct InvalidEnvelope {
    pub(super) field: String,
    pub(super) source: serde_json::Error,
}

impl CallError {
    pub(super) fn wrong_type(field: &str, found: Value, expected: &'static str) -> Self {
        Self::WrongType { field: field.to_owned(), found, expected }
    }
}
