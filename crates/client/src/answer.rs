//! The final result of sending one event.

use baton_wire::pb::v1 as pb;
use tonic::Status;

/// The final result of sending one event with [`Client::ingest`](crate::Client::ingest).
#[derive(Debug, Clone)]
pub enum Answer {
    /// The event was processed, and its effects are durable and applied.
    Accepted(pb::Accepted),
    /// The event had already been accepted.
    Duplicate,
    /// The event was rejected permanently. Sending it again will not help.
    Rejected(pb::Rejected),
    /// No final result arrived in time, so the event may or may not have been accepted. It is safe to send it again
    /// with the same `message_id`. The string is the reason why the last attempt had no result.
    Unanswered(String),
    /// The whole request that carried the event failed, with an error that a retry would not fix.
    Refused(Box<Status>),
}
