//! The outcome of one attempt to deliver a message through a provider.

use std::time::Duration;

use baton_model::value::Value;

/// How one attempt ended.
#[derive(Debug, Clone, PartialEq)]
pub enum ProviderOutcome {
    /// The provider accepted the message.
    Accepted {
        /// The provider's id for the message, or the response that contains it. Used for support requests and delivery
        /// reports.
        provider_message_id: Option<String>,
    },
    /// The message cannot be delivered, and a retry would fail in the same way.
    FailedPermanently {
        /// The provider's explanation.
        reason: String,
    },
    /// The recipient's address can never receive messages.
    InvalidAddress {
        /// The provider's explanation.
        reason: String,
    },
    /// The recipient has opted out of messages to this address.
    OptedOut {
        /// Where the opt-out is recorded, and since when.
        reason: String,
    },
    /// The message was certainly not accepted, but a retry may succeed.
    RetryLater {
        /// The provider's explanation, or the connection error.
        reason: String,
        /// The minimum delay that the provider requested.
        after: Option<Duration>,
    },
    /// The provider is healthy, but the recipient's side rejected the message temporarily, as with greylisting or a
    /// full mailbox.
    Postponed {
        /// The provider's explanation.
        reason: String,
    },
    /// No provider was called, because none is configured, free and healthy. The message is not at fault.
    NotAttempted {
        /// Why no provider was available.
        reason: String,
        /// The delay after which a retry may help, if known.
        after: Option<Duration>,
    },
    /// The provider rejected the request because of its rate limit. This does not count as an attempt.
    Throttled {
        /// The provider's explanation.
        reason: String,
        /// How long to pause all requests to the provider.
        after: Duration,
    },
    /// The provider rejects everything until the account's credentials, credit or sender are fixed. This does not count
    /// as an attempt. Its public name is `our_fault`.
    AccountProblem {
        /// The provider's explanation.
        reason: String,
    },
    /// A service responded to a journey's HTTP call, with any status.
    Responded {
        /// The HTTP status.
        status: u16,
        /// The body as parsed JSON, or else as a string. `None` if it is too large.
        body: Option<Value>,
    },
    /// The message may have been accepted: contact was lost between the request and the response.
    Unknown {
        /// How contact was lost.
        reason: String,
    },
    /// The provider took too long, and has no idempotency key. It may deliver this attempt and each further one.
    TimedOut {
        /// What timed out.
        reason: String,
    },
}

impl ProviderOutcome {
    /// Every value of [`Self::name`], for metrics by outcome.
    pub const NAMES: [&'static str; 8] =
        ["accepted", "failed", "retry", "unknown", "not_asked", "answered", "throttled", "our_fault"];

    /// Returns the outcome's name in metrics and records.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Accepted { .. } => Self::NAMES[0],
            Self::FailedPermanently { .. } | Self::InvalidAddress { .. } | Self::OptedOut { .. } => Self::NAMES[1],
            Self::RetryLater { .. } | Self::Postponed { .. } => Self::NAMES[2],
            Self::Unknown { .. } | Self::TimedOut { .. } => Self::NAMES[3],
            Self::NotAttempted { .. } => Self::NAMES[4],
            Self::Responded { .. } => Self::NAMES[5],
            Self::Throttled { .. } => Self::NAMES[6],
            Self::AccountProblem { .. } => Self::NAMES[7],
        }
    }

    /// Returns the explanation of a failure, or an empty string on success.
    pub fn reason(&self) -> &str {
        match self {
            Self::Accepted { .. } | Self::Responded { .. } => "",
            Self::FailedPermanently { reason }
            | Self::InvalidAddress { reason }
            | Self::OptedOut { reason }
            | Self::RetryLater { reason, .. }
            | Self::Postponed { reason }
            | Self::NotAttempted { reason, .. }
            | Self::Throttled { reason, .. }
            | Self::AccountProblem { reason }
            | Self::Unknown { reason }
            | Self::TimedOut { reason } => reason,
        }
    }
}
