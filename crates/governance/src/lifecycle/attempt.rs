//! The identity and outcome of one attempt to deliver a send (one message to one customer on one channel).
//!
//! Each attempt needs a *permit* from the customer's actor. A permit that is *returned* unused does not count as an
//! attempt.

use baton_model::ids::Epoch;
use baton_model::inbox::InboxMessage;
use baton_model::reason::Reason;
use baton_model::send::SendState;
use baton_model::value::EncodedFields;

/// Identifies one attempt of a send, so that its outcome is not applied twice. Once the outcome is applied, the send's
/// counters no longer match, or its next permit belongs to another epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AttemptId {
    /// The epoch (the shard's period under one leader) in which the attempt was permitted.
    pub epoch: Epoch,
    /// The number of permits granted, including this one. It is 0 for a fetch of the message's catalog items ahead of
    /// the first permit.
    pub number: u32,
    /// The number of earlier attempts that are known to have failed.
    pub failed: u32,
}

impl AttemptId {
    /// Returns whether this attempt's `outcome` still applies to a send in `state`. An acceptance applies however late
    /// it arrives.
    pub fn would_change(self, outcome: &AttemptOutcome, state: &SendState) -> bool {
        match state {
            _ if outcome.is_accepted() => !matches!(state, SendState::Accepted { .. }),
            SendState::Released { .. } | SendState::Attempting { attempts: 0, .. } if self.number == 0 => true,
            SendState::Attempting { epoch, attempts, refused, .. } => {
                // The state's `refused` counts every known failure, temporary or permanent.
                (*epoch, *attempts, *refused) == (self.epoch, self.number, self.failed)
            }
            _ => false,
        }
    }
}

/// The provider of an attempt, and its response if it accepted the message. This is informational, and no decision
/// depends on it. An error response is in the outcome's [`Reason`] instead.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProviderReply {
    /// The provider's name. Empty if no provider was called.
    pub provider: String,
    /// The response as one line of bounded length. Empty if there was none.
    pub response: String,
    /// The number of parts of an SMS beyond the first, if its channel charges per part. It is used for the cost
    /// statistics, and is not stored with the attempt.
    pub extra_parts: u32,
}

/// The outcome of one permitted attempt. A timeout is an unknown outcome, never a failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AttemptOutcome {
    /// A provider accepted the message.
    Accepted,
    /// The service of a `call` step responded, with any status. The value has the fields `status` and `body`.
    Responded(EncodedFields),
    /// The message was rendered for the customer's in-app inbox, with this content.
    StoredInInbox(InboxMessage),
    /// These template variables were fetched from catalogs. If the fetch had a permit, that is returned. The next
    /// permit includes the variables.
    ItemsFetched(EncodedFields),
    /// A provider rejected the message permanently. No other provider is tried.
    Refused(Reason),
    /// The attempt failed temporarily and nothing was sent. The shard requests another permit later.
    Failed(Reason),
    /// No provider could be called, so the permit is returned. The shard requests another one later.
    NotAttempted(Reason),
    /// The message may have been sent. The shard requests another permit later, except on an at-most-once channel.
    Unknown(Reason),
    /// All retries are used up.
    Exhausted {
        /// The error of the last attempt.
        reason: Reason,
        /// Whether the last attempt may have delivered the message.
        maybe_delivered: bool,
    },
    /// The template could not be rendered, so nothing was sent.
    RenderError(Reason),
}

impl AttemptOutcome {
    /// Returns whether this outcome marks the send as accepted.
    pub fn is_accepted(&self) -> bool {
        matches!(self, Self::Accepted | Self::Responded(_) | Self::StoredInInbox(_))
    }

    /// Returns whether no attempt was made because the journey's spending budget or a pool of codes is used up. The
    /// send then leaves the outbox for a while.
    pub fn is_shortage(&self) -> bool {
        matches!(self, Self::NotAttempted(reason) if reason.code.is_shortage())
    }

    /// Returns whether the permit was not used for an attempt.
    pub fn returns_permit(&self) -> bool {
        matches!(self, Self::NotAttempted(_) | Self::ItemsFetched(_))
    }

    /// Returns the outcome's name in the API, which calls a permanent refusal `failed` and a temporary failure `retry`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Accepted | Self::StoredInInbox(_) => "accepted",
            Self::ItemsFetched(_) => "prepared",
            Self::Responded(_) => "answered",
            Self::Refused(_) => "failed",
            Self::Failed(_) => "retry",
            Self::NotAttempted(_) => "not_asked",
            Self::Unknown(_) => "unknown",
            Self::Exhausted { .. } => "exhausted",
            Self::RenderError(_) => "render_error",
        }
    }

    /// Returns why the attempt did not succeed, or `None` if it did.
    pub fn reason(&self) -> Option<&Reason> {
        match self {
            Self::Accepted | Self::Responded(_) | Self::StoredInInbox(_) | Self::ItemsFetched(_) => None,
            Self::Refused(reason)
            | Self::Failed(reason)
            | Self::NotAttempted(reason)
            | Self::Unknown(reason)
            | Self::Exhausted { reason, .. }
            | Self::RenderError(reason) => Some(reason),
        }
    }

    /// Returns a line for display: the status of a call, the error's detail, or the provider's response.
    pub fn detail(&self, reply: &ProviderReply) -> String {
        match self {
            Self::Responded(body) => body.get("status").map_or_default(|status| status.to_string()),
            outcome => outcome.reason().map_or(&reply.response, |reason| &reason.detail).clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use baton_model::reason::ReasonCode;
    use jiff::Timestamp;

    use super::*;

    #[test]
    fn an_outcome_applies_once_and_an_acceptance_applies_however_late() {
        let at = Timestamp::UNIX_EPOCH;
        let permitted = |epoch, attempts, refused| {
            let epoch = Epoch(epoch);
            SendState::Attempting { since: at, epoch, attempts, refused, hold: None }
        };
        let second = AttemptId { epoch: Epoch(2), number: 2, failed: 1 };
        let not_attempted = AttemptOutcome::NotAttempted(Reason::new(ReasonCode::Provider, "busy"));
        for (state, expected) in [
            (permitted(2, 2, 1), [true, true]),
            (permitted(2, 1, 1), [false, true]),
            (permitted(2, 2, 2), [false, true]),
            // The same counters in a later epoch, after the earlier epoch's permit was returned.
            (permitted(3, 2, 1), [false, true]),
            (SendState::Expired { at }, [false, true]),
            (SendState::Accepted { at, after_exit: false }, [false, false]),
        ] {
            let actual =
                [&not_attempted, &AttemptOutcome::Accepted].map(|outcome| second.would_change(outcome, &state));
            assert_eq!(actual, expected, "{state:?}");
        }
    }
}
