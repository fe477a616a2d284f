//! Events of senders that read no answer to a single event, and give up soon: the libraries of Segment and their relatives.

use std::sync::Arc;

use baton_model::access::ApiKey;
use futures::future::BoxFuture;

use crate::events::{EventAnswer, IngestEvent};

/// Does for a sender what a careful client does itself.
pub trait Intake: Send + Sync {
    /// Takes the calls of one request, and answers each in their order. What is not taken at once is tried again for some seconds. What
    /// is refused is noted where operators see it.
    fn take(&self, key: Arc<ApiKey>, calls: Vec<Result<Posted, Unreadable>>) -> BoxFuture<'_, Vec<EventAnswer>>;

    /// Tells operators that a request was sent to a path below `/v1` that does not exist.
    fn note_unknown_path(&self, path: &str);

    /// See [`Events::has_visitors`](crate::events::Events::has_visitors).
    fn has_visitors(&self) -> bool {
        false
    }
}

/// A call that is an event.
pub struct Posted {
    /// The event.
    pub event: IngestEvent,
    /// Whose it claims to be.
    pub identity: Identity,
}

/// Whose an event claims to be. It matters for browser keys alone.
pub enum Identity {
    /// A visitor's, whom the site does not know.
    Anonymous,
    /// A user's.
    Claimed,
    /// A user's, and this is to be the site's signature of their id.
    Signed(String),
}

/// A call that is no event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unreadable {
    /// The field that is wrong, if one is.
    pub field: Option<String>,
    /// What is wrong, and what to write instead.
    pub message: String,
}
