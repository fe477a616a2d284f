//! Ingests events from analytics libraries such as Segment's, which ignore per-event results and give up quickly. A
//! *call* is one item of a request, such as `track` or `identify`.

use std::sync::Arc;

use baton_model::access::ApiKey;
use baton_model::text_id::CustomerId;
use futures::future::BoxFuture;

use crate::events::{EventOutcome, IngestEvent};

/// Retries events and reports errors on behalf of senders that do neither.
pub trait AnalyticsIntake: Send + Sync {
    /// Ingests the calls of one request, and returns their outcomes in order. Temporary failures are retried for a few
    /// seconds. Rejections are recorded for operators.
    fn ingest(
        &self,
        key: Arc<ApiKey>,
        calls: Vec<Result<PostedEvent, InvalidCall>>,
    ) -> BoxFuture<'_, Vec<EventOutcome>>;

    /// Reports to operators that a request was sent to an unknown path below `/v1`.
    fn report_unknown_path(&self, path: &str);

    /// Returns whether an event with only an anonymous id belongs to a visitor, a customer who is not identified yet.
    fn has_visitors(&self) -> bool {
        false
    }
}

/// A call that was parsed into an event.
pub struct PostedEvent {
    /// The event.
    pub event: IngestEvent,
    /// The identity that the call claims.
    pub identity: ClaimedIdentity,
    /// The visitor with the call's anonymous id, if it has one.
    pub visitor: Option<CustomerId>,
}

/// How an event identifies its customer. This matters only for browser keys, which are public.
pub enum ClaimedIdentity {
    /// An anonymous visitor.
    Anonymous,
    /// A user id without proof.
    Claimed,
    /// A user id with the site's signature of it, which is not verified yet.
    Signed(String),
}

/// A call that cannot be parsed into an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidCall {
    /// The field that is wrong, if one is.
    pub field: Option<String>,
    /// What is wrong, and what to write instead.
    pub message: String,
}
