//! What is known of a send's attempts: whether it is *attempting*, and whether something may have been delivered.

use baton_model::ids::Epoch;
use baton_model::send::{AttemptDeferral, OutboundMessage, SendState};
use jiff::Timestamp;

use crate::world::World;

/// The attempts of a send that is attempting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Attempts {
    /// When the first was permitted.
    pub since: Timestamp,
    /// The activation that permitted the last.
    pub epoch: Epoch,
    /// How many were permitted.
    pub permitted: u32,
    /// How many are known to have failed.
    pub failed: u32,
    /// Why there is none for now.
    pub hold: Option<AttemptDeferral>,
}

impl Attempts {
    /// Whether some attempt is in flight or ended without an answer.
    pub fn in_doubt(&self) -> bool {
        self.permitted > self.failed
    }

    /// One more of them is known to have failed.
    #[must_use]
    pub fn with_failure(self) -> Self {
        Self { failed: (self.failed + 1).min(self.permitted), ..self }
    }

    /// The last permit was given back: no attempt was made with it.
    #[must_use]
    pub fn with_permit_returned(self) -> Self {
        Self { permitted: self.permitted.saturating_sub(1).max(self.failed), ..self }
    }

    /// The state of a send with these attempts.
    pub fn into_state(self) -> SendState {
        let Self { since, epoch, permitted, failed, hold } = self;
        SendState::Attempting { since, epoch, attempts: permitted, refused: failed, hold }
    }

    /// The state of a send with these attempts that is now held, or held no more.
    pub fn state_with(&self, hold: Option<AttemptDeferral>) -> SendState {
        Self { hold, ..self.clone() }.into_state()
    }
}

/// The attempts of a send that is attempting; `None` if none has begun: each permit is stored before its attempt begins.
pub(crate) fn made(send: &OutboundMessage) -> Option<Attempts> {
    match &send.state {
        SendState::Attempting { since, epoch, attempts, refused, hold } => {
            Some(Attempts { since: *since, epoch: *epoch, permitted: *attempts, failed: *refused, hold: hold.clone() })
        }
        _ => None,
    }
}

/// When an attempt may be followed by another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Repeats {
    /// Until one is accepted.
    Always,
    /// Only if all so far are known to have failed: its provider would deliver it twice.
    UnlessInDoubt,
    /// The document of its channel says so.
    Never,
}

impl Repeats {
    /// How it is with a send.
    pub fn of(send: &OutboundMessage, world: &World<'_>) -> Self {
        let Some(channel) = world.taxonomy.channels.get(&send.kind.channel) else { return Self::Always };
        let is_unkeyed = || {
            let of_step = world.message(send).map(|message| message.providers).unwrap_or_default();
            let providers = world.capabilities.providers_of(of_step, channel);
            let keys_last = providers.iter().filter_map(|name| world.capabilities.key_lifetimes.get(name)).min();
            let first_attempt = made(send).map_or(world.at, |attempts| attempts.since);
            keys_last.is_some_and(|keys_last| world.at.duration_since(first_attempt).unsigned_abs() >= *keys_last)
        };
        match channel.at_most_once {
            Some(true) => Self::Never,
            None if !world.capabilities.key_lifetimes.is_empty() && is_unkeyed() => Self::UnlessInDoubt,
            Some(false) | None => Self::Always,
        }
    }

    /// Whether another may follow these.
    pub fn allows(self, attempts: &Attempts) -> bool {
        match self {
            Self::Always => true,
            Self::UnlessInDoubt => !attempts.in_doubt(),
            Self::Never => attempts.permitted == 0,
        }
    }
}

/// [`made`], where an attempt is known to have ended: a send in the outbox has had a permit then.
pub(crate) fn made_or_first(send: &OutboundMessage) -> Option<Attempts> {
    made(send).or(match send.state {
        SendState::Released { at, epoch } => Some(Attempts { since: at, epoch, permitted: 1, failed: 0, hold: None }),
        _ => None,
    })
}
