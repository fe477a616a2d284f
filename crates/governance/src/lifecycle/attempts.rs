//! Counts the delivery attempts of a send (one message to one customer on one channel), and decides whether another
//! attempt is safe. Each attempt needs a *permit* from the customer's actor.

use baton_model::format::DataFormat;
use baton_model::ids::Epoch;
use baton_model::send::{AttemptDeferral, Category, OutboundMessage, SendState};
use jiff::Timestamp;

use crate::context::PolicyContext;

/// The fields of [`SendState::Attempting`] as a struct.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AttemptState {
    /// When the first attempt was permitted.
    pub since: Timestamp,
    /// The epoch (the shard's period under one leader) of the latest permit.
    pub epoch: Epoch,
    /// The number of permitted attempts.
    pub permitted: u32,
    /// The number of attempts that are known to have failed.
    pub failed: u32,
    /// Why further attempts are suspended, if they are.
    pub hold: Option<AttemptDeferral>,
}

impl AttemptState {
    /// Returns whether an attempt is in flight or ended with an unknown outcome.
    pub fn may_have_delivered(&self) -> bool {
        self.permitted > self.failed
    }

    /// Counts one more attempt as failed.
    #[must_use]
    pub fn with_failure(self) -> Self {
        Self { failed: (self.failed + 1).min(self.permitted), ..self }
    }

    /// Stops counting the latest permit, because no attempt was made with it.
    #[must_use]
    pub fn with_permit_returned(self) -> Self {
        Self { permitted: self.permitted.saturating_sub(1).max(self.failed), ..self }
    }

    pub fn into_state(self) -> SendState {
        let Self { since, epoch, permitted, failed, hold } = self;
        SendState::Attempting { since, epoch, attempts: permitted, refused: failed, hold }
    }

    /// Returns the send's state with its attempts suspended by `hold`, or resumed if that is `None`.
    pub fn state_with_hold(&self, hold: Option<AttemptDeferral>) -> SendState {
        Self { hold, ..self.clone() }.into_state()
    }
}

/// Returns the attempts of a send in the `Attempting` state, or else `None`. A send that is only `Released` (queued for
/// delivery) has no attempt in flight, because each permit is stored before its attempt begins.
pub(crate) fn current(send: &OutboundMessage) -> Option<AttemptState> {
    match &send.state {
        SendState::Attempting { since, epoch, attempts, refused, hold } => Some(AttemptState {
            since: *since,
            epoch: *epoch,
            permitted: *attempts,
            failed: *refused,
            hold: hold.clone(),
        }),
        _ => None,
    }
}

/// When an attempt may be followed by another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RepeatPolicy {
    /// Attempts are repeated until one is accepted.
    Always,
    /// Only if all attempts so far are known to have failed. This applies to marketing if a provider has no idempotency
    /// keys or the key has expired, because it could then deliver the message twice.
    OnlyAfterFailure,
    /// The channel is declared `at_most_once`.
    Never,
}

impl RepeatPolicy {
    /// Derives the policy from the send's channel and category, and from how long its providers remember idempotency
    /// keys. A missing receipt is worse than a second one, and a second offer is worse than none.
    pub fn for_send(send: &OutboundMessage, context: &PolicyContext<'_>) -> Self {
        let Some(channel) = context.taxonomy.channels.get(&send.kind.channel) else { return Self::Always };
        let is_key_expired = || {
            let step_providers = context.message(send).map_or_default(|message| message.providers);
            let providers = context.capabilities.providers_of(step_providers, channel);
            let key_lifetime = providers.iter().filter_map(|name| context.capabilities.key_lifetimes.get(name)).min();
            let first_attempt = current(send).map_or(context.at, |attempts| attempts.since);
            key_lifetime
                .is_some_and(|key_lifetime| context.at.duration_since(first_attempt).unsigned_abs() >= *key_lifetime)
        };
        match channel.at_most_once {
            Some(true) => Self::Never,
            None if send.kind.category != Category::Marketing && context.format >= DataFormat::RETRIES_BY_CATEGORY => {
                Self::Always
            }
            None if !context.capabilities.key_lifetimes.is_empty() && is_key_expired() => Self::OnlyAfterFailure,
            Some(false) | None => Self::Always,
        }
    }

    /// Returns whether another attempt may follow `attempts`.
    pub fn allows(self, attempts: &AttemptState) -> bool {
        match self {
            Self::Always => true,
            Self::OnlyAfterFailure => !attempts.may_have_delivered(),
            Self::Never => attempts.permitted == 0,
        }
    }
}

/// Like [`current`], for a caller that has the outcome of an attempt. A `Released` send must then have had one permit.
pub(crate) fn current_or_first(send: &OutboundMessage) -> Option<AttemptState> {
    current(send).or(match send.state {
        SendState::Released { at, epoch } => {
            Some(AttemptState { since: at, epoch, permitted: 1, failed: 0, hold: None })
        }
        _ => None,
    })
}
