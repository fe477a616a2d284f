//! The links that track opens and clicks of emails.

/// Resolves tracking links and records their use.
pub trait TrackingService: Send + Sync {
    /// Returns a link's target without waiting, or `None` if this cluster did not issue the link. With `should_record`,
    /// the open or click is recorded in the background.
    fn follow(&self, link: &str, should_record: bool, user_agent: &str) -> Option<TrackedTarget>;
}

/// The target of a tracking link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrackedTarget {
    /// The tracking pixel, which signals an open.
    Image,
    /// The original URL of a link in the email.
    Page(String),
}
