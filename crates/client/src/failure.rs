//! Classifies a failed call: whether it may have taken effect, and whether a retry may succeed.

use std::time::Duration;

use baton_net::was_not_sent;
use tonic::{Code, Status};
use tonic_types::StatusExt;

/// How a call failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallFailure {
    /// The node is unreachable, so the call certainly had no effect.
    NotSent,
    /// The node reports that the call had no effect, and may succeed later.
    NotApplied {
        /// The retry delay that the node requested.
        after: Duration,
    },
    /// The node reports that the call may have taken effect.
    Unknown {
        /// The retry delay that the node requested.
        after: Duration,
    },
    /// The connection broke or the call timed out, so it may have taken effect.
    ConnectionLost,
    /// The same call would fail again.
    Permanent,
}

impl CallFailure {
    /// Classifies a status. Baton's own statuses have details, so one without comes from the transport.
    pub(crate) fn from_status(status: &Status) -> Self {
        if was_not_sent(status) {
            return Self::NotSent;
        }
        let after = status.get_details_retry_info().and_then(|retry| retry.retry_delay).unwrap_or_default();
        match (status.code(), status.details().is_empty()) {
            (Code::Aborted, false) if is_revision_conflict(status) => Self::Permanent,
            (Code::Unavailable | Code::ResourceExhausted | Code::Aborted, false) => Self::NotApplied { after },
            (Code::Unknown | Code::DeadlineExceeded | Code::Cancelled, false) => Self::Unknown { after },
            (
                Code::Unavailable
                | Code::Unknown
                | Code::DeadlineExceeded
                | Code::Cancelled
                | Code::Internal
                | Code::Aborted,
                true,
            ) => Self::ConnectionLost,
            _ => Self::Permanent,
        }
    }

    /// Whether the call may be retried. One that is not idempotent must certainly have had no effect.
    pub(crate) fn may_retry(self, is_idempotent: bool) -> bool {
        match self {
            Self::NotSent | Self::NotApplied { .. } => true,
            Self::Unknown { .. } | Self::ConnectionLost => is_idempotent,
            Self::Permanent => false,
        }
    }

    /// Returns the retry delay that the node requested.
    pub(crate) fn after(self) -> Duration {
        match self {
            Self::NotApplied { after } | Self::Unknown { after } => after,
            Self::NotSent | Self::ConnectionLost | Self::Permanent => Duration::ZERO,
        }
    }
}

/// Whether the request is based on an outdated revision, which a retry would send again.
fn is_revision_conflict(status: &Status) -> bool {
    status
        .get_details_error_info()
        .is_some_and(|info| matches!(&*info.reason, "CONVERSATION_CONFLICT" | "DRAFT_CHANGED"))
}

#[cfg(test)]
mod tests {
    use tonic_types::ErrorDetails;

    use super::*;

    #[test]
    fn server_errors_are_distinguished_from_transport_errors() {
        let check = |status: Status, expected| assert_eq!(CallFailure::from_status(&status), expected, "{status:?}");
        let after = Duration::from_millis(250);
        let with_retry_info =
            |code| Status::with_error_details(code, "said", ErrorDetails::with_retry_info(Some(after)));
        check(with_retry_info(Code::Unavailable), CallFailure::NotApplied { after });
        check(with_retry_info(Code::ResourceExhausted), CallFailure::NotApplied { after });
        check(with_retry_info(Code::Unknown), CallFailure::Unknown { after });
        check(with_retry_info(Code::DeadlineExceeded), CallFailure::Unknown { after });
        check(with_retry_info(Code::Internal), CallFailure::Permanent);
        check(with_retry_info(Code::InvalidArgument), CallFailure::Permanent);
        let aborted = |reason| {
            Status::with_error_details(Code::Aborted, "said", ErrorDetails::with_error_info(reason, "baton", []))
        };
        check(aborted("CONVERSATION_CONFLICT"), CallFailure::Permanent);
        check(aborted("DRAFT_CHANGED"), CallFailure::Permanent);
        check(aborted("MERGED"), CallFailure::NotApplied { after: Duration::ZERO });
        for code in [Code::Unavailable, Code::Unknown, Code::Internal, Code::Cancelled, Code::DeadlineExceeded] {
            check(Status::new(code, "transport error"), CallFailure::ConnectionLost);
        }
        for code in [Code::Unimplemented, Code::OutOfRange, Code::Unauthenticated, Code::ResourceExhausted] {
            check(Status::new(code, "no"), CallFailure::Permanent);
        }
    }

    #[test]
    fn non_idempotent_calls_are_retried_only_if_they_had_no_effect() {
        let after = Duration::ZERO;
        for failure in [CallFailure::NotSent, CallFailure::NotApplied { after }] {
            assert!(failure.may_retry(false) && failure.may_retry(true), "{failure:?}");
        }
        for failure in [CallFailure::Unknown { after }, CallFailure::ConnectionLost] {
            assert!(!failure.may_retry(false) && failure.may_retry(true), "{failure:?}");
        }
        assert!(!CallFailure::Permanent.may_retry(true));
    }
}
