//! The delivery attempts of a message, as the API reports them.

use jiff::Timestamp;

/// One delivery attempt, or several consecutive attempts that reached no provider for the same reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttemptSummary {
    /// When the last of the attempts ended.
    pub at: Timestamp,
    /// The provider that was called. Empty if none was called, or if its name was not recorded.
    pub provider: String,
    /// The outcome's name in the API, such as `accepted`.
    pub outcome: &'static str,
    /// The provider's response, or why there is none.
    pub response: String,
    /// The number of attempts that this summary covers.
    pub count: u32,
}

impl AttemptSummary {
    /// The [`outcome`](Self::outcome) of an attempt for which no provider could be called.
    pub const NOT_ASKED: &'static str = "not_asked";

    /// The [`outcome`](Self::outcome) of an attempt whose template failed before a provider was called.
    pub const RENDER_ERROR: &'static str = "render_error";

    /// How many of a message's newest attempts are reported. It exceeds the number of attempts after which an operator
    /// has to decide.
    pub const REPORTED_MAX: usize = 100;
}
