//! A request to a consumer of the change feed, which streams changes of customers to other systems.

use std::fmt;

/// The body of the request: a batch of changes, or a notice that the feed was interrupted.
#[derive(Clone, PartialEq, Eq)]
pub struct FeedNotice {
    /// `feed.changes` or `feed.interrupted`.
    pub kind: &'static str,
    /// A JSON object.
    pub data_json: String,
}

impl fmt::Debug for FeedNotice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("FeedNotice").field("kind", &self.kind).finish_non_exhaustive()
    }
}
